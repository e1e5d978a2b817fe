/**
 * The list of model checker runs: the real rules at several model sizes, and one mutant for each broken rule. Used by
 * `check.ts` and `model.test.ts`.
 */

export interface ModelRun {
  readonly model: 'acquire' | 'renew' | 'chain' | 'copies';
  /** The name of the run, unique within its model. */
  readonly variant: string;
  /** Preprocessor definitions that set the model size and select the rule to break. */
  readonly defines: readonly string[];
  /**
   * The expected result. `safe`: no state violates an assertion. `caught`: a rule is broken, so there must be a
   * counterexample. `reached`: a state that is asserted to be unreachable must be reached, which shows that the model
   * is not vacuous.
   */
  readonly expects: 'safe' | 'caught' | 'reached';
  /** Whether `npm run test:full` includes this run. Other runs are only part of `npm run model`. */
  readonly isQuick: boolean;
}

const noEpochs = ['NO_EPOCH_RULE', 'NO_EPOCH_CHECK'];
const oneRestartEach = ['K=3', 'ACCEPTOR_RESTARTS=1', 'PROPOSER_RESTARTS=1'];
/**
 * The voter set changes {0} -> {0,1} -> {1}, or the reverse. This is the smallest chain in which two configurations
 * share no majority.
 */
const smallChain = ['NA=2', 'FIRST=1', 'STEPS=2', 'K=2'];

/** The voters change from {0,1} to {0,1,2}, whose majority need not include the one voter that stored a set. */
const growingPair = ['FIRST=3', 'PATH1=7'];
const shrinkingToPair = ['FIRST=7', 'PATH1=3'];
const replacedVoter = ['FIRST=1', 'PATH1=3', 'PATH2=2'];

export const modelRuns: readonly ModelRun[] = [
  safe('acquire', 'rules, 2 attempts', ['K=2'], 'quick'),
  safe('acquire', 'rules, 3 attempts', ['K=3']),
  safe('acquire', 'rules, 3 attempts, 3 ticks', [...oneRestartEach, 'DP=3']),
  safe('acquire', 'rules, 4 attempts, 1 voter restart', [
    'K=4',
    'ACCEPTOR_RESTARTS=1',
    'PROPOSER_RESTARTS=0',
  ]),
  reached('acquire', ['K=2', 'REACH=2']),
  caught('acquire', 'no quarantine', ['K=3', 'NO_QUARANTINE'], 'quick'),
  caught('acquire', 'quarantine one tick short', ['K=3', 'SHORT_QUARANTINE'], 'quick'),
  caught('acquire', 'scalar quorum', ['K=3', 'SCALAR_QUORUM'], 'quick'),
  caught('acquire', 'late timer', ['K=3', 'LATE_TIMER'], 'quick'),
  caught('acquire', 'volatile epochs', ['K=3', 'VOLATILE_EPOCH'], 'quick'),
  caught('acquire', 'overwriting acceptor', ['K=3', 'OVERWRITE']),
  // These two rules mask each other: in this model, breaking one is harmless, and only breaking both causes a
  // violation.
  safe('acquire', 'masked: timer late at promises', ['K=2', 'LATE_AT_QUORUM']),
  caught(
    'acquire',
    '2012: timer late, overwriting',
    [
      'K=3',
      'ACCEPTOR_RESTARTS=1',
      'PROPOSER_RESTARTS=0',
      'LATE_AT_QUORUM',
      'OVERWRITE',
      ...noEpochs,
    ],
    'quick',
  ),

  safe('renew', 'rules, 2 attempts', ['K=2'], 'quick'),
  safe('renew', 'rules, 3 attempts, 1 voter restart', ['K=3', 'ACCEPTOR_RESTARTS=1']),
  safe('renew', 'rules, 3 attempts', ['K=3']),
  safe('renew', 'rules, no epochs', [...oneRestartEach, ...noEpochs]),
  safe('renew', 'pair, 3 attempts', ['PAIR', 'K=3'], 'quick'),
  safe('renew', 'pair, 4 attempts', ['PAIR', 'K=4']),
  reached('renew', ['K=3', 'REACH=2']),
  caught('renew', '2012 overwriting acceptor', ['K=3', 'OVERWRITE', 'PROMISE_WHEN_BUSY'], 'quick'),
  caught('renew', 'overwriting acceptor', [...oneRestartEach, 'OVERWRITE']),
  caught(
    'renew',
    'owner-only release',
    ['K=3', 'ACCEPTOR_RESTARTS=0', 'OWNER_ONLY_RELEASE'],
    'quick',
  ),
  caught(
    'renew',
    'release by host',
    ['K=3', 'DP=1', 'ACCEPTOR_RESTARTS=1', 'RELEASE_BY_HOST'],
    'quick',
  ),
  safe('renew', 'masked: owner by host, epochs', [...oneRestartEach, 'OWNER_BY_HOST']),
  caught('renew', 'owner by host, no epochs', [...oneRestartEach, 'OWNER_BY_HOST', ...noEpochs]),
  caught('renew', 'late timer', ['K=3', 'ACCEPTOR_RESTARTS=1', 'LATE_TIMER']),
  caught('renew', 'renewal after expiry', ['PAIR', 'K=3', 'RENEW_AFTER_EXPIRY'], 'quick'),

  safe('chain', 'rules, {0} two steps', smallChain, 'quick'),
  safe('chain', 'rules, {0} two steps, renewals', [
    'NA=2',
    'FIRST=1',
    'STEPS=2',
    'K=3',
    'ACCEPTOR_RESTARTS=0',
    'RENEW',
  ]),
  safe('chain', 'rules, {0,1} one step', ['NA=3', 'FIRST=3', 'STEPS=1', 'K=2']),
  // By symmetry, it does not matter which voter is removed.
  safe('chain', 'rules, {0,1,2}, {0,1}', [
    'NA=3',
    'FIRST=7',
    'STEPS=1',
    'K=2',
    'PATH1=3',
    'PATH2=0',
  ]),
  safe('chain', 'rules, {0,1,2}, {0,1,2,3}', [
    'NA=4',
    'FIRST=7',
    'STEPS=1',
    'K=2',
    'PATH1=15',
    'PATH2=0',
    'ACCEPTOR_RESTARTS=0',
  ]),
  safe('chain', 'rules, {0,1}, {0,1,2}, {1,2}', [
    'NA=3',
    'FIRST=3',
    'STEPS=2',
    'K=2',
    'ACCEPTOR_RESTARTS=0',
    'PATH1=7',
    'PATH2=6',
  ]),
  reached('chain', [...smallChain, 'REACH=2']),
  caught('chain', 'no spacing', [...smallChain, 'NO_SPACING'], 'quick'),
  caught('chain', 'two voters at once', [...smallChain, 'TWO_AT_ONCE'], 'quick'),
  caught('chain', 'no floor', [...smallChain, 'NO_FLOOR'], 'quick'),
  caught('chain', 'old configuration served', [...smallChain, 'NO_CONFIG_CHECK'], 'quick'),

  safe('copies', 'rules, 1 voter restart', ['RESTARTS=1'], 'quick'),
  safe('copies', 'rules, 3 sets', ['SETS=3']),
  safe('copies', 'rules, 2 attempts', ['K=2']),
  safe('copies', 'pair, 2 attempts, 1 restart', ['FIRST=3', 'K=2', 'RESTARTS=1'], 'quick'),
  safe('copies', '{0,1}, {0,1,2}', [...growingPair, 'SETS=1'], 'quick'),
  safe('copies', '{0,1}, {0,1,2}, 2 sets', growingPair),
  safe('copies', '{0,1,2}, {0,1}', [...shrinkingToPair, 'SETS=1'], 'quick'),
  safe('copies', '{0}, {0,1}, {1}', [...replacedVoter, 'SETS=1'], 'quick'),
  safe('copies', '{0}, {0,1}, {1}, 2 sets', replacedVoter),
  safe('copies', '{0,1}, {0,1,2}, {1,2}', [...growingPair, 'PATH2=6', 'SETS=1']),
  reached('copies', ['REACH=1'], 'failover happens'),
  reached('copies', ['REACH=2', ...replacedVoter], 'release to new voters happens'),
  reached('copies', ['REACH=3', 'FIRST=3', 'K=2'], 'return after a park happens'),
  caught('copies', 'candidate ignores the set', ['NO_CHECK'], 'quick'),
  caught('copies', 'only promises are checked', ['PROMISES_ONLY', 'SETS=1'], 'quick'),
  caught('copies', 'candidate stamps the set', ['RESTAMP', 'K=2', 'SETS=1'], 'quick'),
  caught('copies', 'set from any host', ['ANY_SENDER'], 'quick'),
  caught('copies', 'older set replaces newer', ['OLDER_SET'], 'quick'),
  caught('copies', 'confirmed before on disk', ['CONFIRM_EARLY', 'RESTARTS=1'], 'quick'),
  caught('copies', 'one voter of three', ['ONE_VOTER'], 'quick'),
  caught('copies', 'pair ignores a change', ['IGNORE_INTENT', ...growingPair, 'SETS=1'], 'quick'),
  caught('copies', 'new pair needs one', ['PAIR_AT_ONCE', ...shrinkingToPair, 'SETS=1'], 'quick'),
  caught('copies', 'abandoned change resumes', ['OLD_PROPOSAL', ...growingPair, 'SETS=1'], 'quick'),
  caught('copies', 'no freeze', ['NO_FREEZE'], 'quick'),
  caught('copies', 'thaw before stored', ['THAW_WHEN_SENT'], 'quick'),
  caught('copies', 'unstored addition ignored', ['LISTED_WHEN_STORED'], 'quick'),
  caught('copies', 'unconfirmed standby added', ['ADD_UNCONFIRMED'], 'quick'),
  caught('copies', 'park before stored', ['PARK_UNSTORED'], 'quick'),
  caught('copies', 'park with a standby', ['PARK_WITH_STANDBY'], 'quick'),
  caught('copies', 'release before stored', ['RELEASE_UNSTORED'], 'quick'),
  caught('copies', 'release without last write', ['RELEASE_UNFLUSHED'], 'quick'),
  caught('copies', 'release with inherited set', ['RELEASE_INHERITED'], 'quick'),
  caught('copies', 'set not passed on', ['NOT_PASSED_ON', ...replacedVoter], 'quick'),
  caught('copies', 'inherited set stays', ['KEEP_INHERITED'], 'quick'),
];

function safe(
  model: ModelRun['model'],
  variant: string,
  defines: readonly string[],
  share: 'quick' | 'long' = 'long',
): ModelRun {
  return { model, variant, defines, expects: 'safe', isQuick: share === 'quick' };
}

function caught(
  model: ModelRun['model'],
  variant: string,
  defines: readonly string[],
  share: 'quick' | 'long' = 'long',
): ModelRun {
  return {
    model,
    variant: `mutant: ${variant}`,
    defines,
    expects: 'caught',
    isQuick: share === 'quick',
  };
}

function reached(
  model: ModelRun['model'],
  defines: readonly string[],
  variant = 'change of owner happens',
): ModelRun {
  return {
    model,
    variant,
    defines,
    expects: 'reached',
    isQuick: true,
  };
}
