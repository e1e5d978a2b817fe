/**
 * Mutants of the lease code, each with one rule broken. An invariant must catch every mutant, which reveals invariants
 * that check nothing. Run them with `npm run sim -- --mutants`. Each search pattern must occur exactly once in the
 * source, so update the mutant when the source changes.
 *
 * `falls` lists the invariants that may catch the mutant. `hunt.first` lists seeds that are known to catch it quickly,
 * and `count` is the number of seeds to try after those. `script` names a scripted scenario for bugs that a random
 * search rarely finds.
 */
import { copyMutants } from './copy-mutants.ts';
import { calmLinks, serviceLease } from './options.ts';
import type { LeaseWorldOptions } from './options.ts';

export interface Mutant {
  readonly name: string;
  /** The rule of the specification that this mutant breaks. */
  readonly breaks: string;
  readonly file: string;
  readonly edits: readonly {
    /** The file to edit. Defaults to the mutant's `file`. */
    readonly file?: string;
    readonly find: string;
    readonly replace: string;
  }[];
  readonly falls: readonly string[];
  readonly hunt: {
    readonly first?: readonly number[];
    readonly count?: number;
    readonly script?: string;
    readonly options?: Partial<LeaseWorldOptions>;
  };
}

const acceptor = 'daemon/lease/voter/acceptor.ts';
const answers = 'daemon/lease/voter/acceptor-responses.ts';
const voterLease = 'daemon/lease/voter/voter-lease.ts';
const proposer = 'daemon/lease/holder/proposer.ts';
const core = 'daemon/lease/core.ts';
const agent = 'daemon/lease/holder/agent.ts';
const tenure = 'daemon/lease/holder/tenure.ts';
const eligibility = 'daemon/lease/holder/eligibility.ts';
const gate = 'daemon/lease/holder/gate.ts';
const chain = 'daemon/lease/chain/chain.ts';
const chainVoter = 'daemon/lease/chain/chain-voter.ts';
const voterConfig = 'daemon/lease/chain/voter-config.ts';
const voterMemory = 'daemon/lease/voter/voter-memory.ts';
const handoverSource = 'daemon/lease/holder/handover-source.ts';

const safety = ['I1', 'I2', 'I5', 'I6', 'I8', 'I9'];

/** Options for runs in which the voter set changes constantly. */
const changing: Partial<LeaseWorldOptions> = {
  acts: ['voters', 'voters', 'voters', 'switch'],
  actEveryMs: 1_200,
  ttlMsMax: 1_600,
  forMs: 60_000,
};

/** Options for runs in which a disk corrupts the guard's log while the voter set changes. */
const damaging: Partial<LeaseWorldOptions> = {
  ...changing,
  hostCount: 4,
  voterCount: 3,
  faults: ['log-damage', 'isolate', 'kill'],
  faultEveryMs: 4_000,
};

/** Options for runs in which operators constantly force the voter set and messages are delayed. */
const forcing: Partial<LeaseWorldOptions> = {
  hostCount: 3,
  voterCount: 3,
  links: { ...calmLinks, park: 0.15, parkMsMax: 3_700 },
  faults: ['power', 'stop', 'flap'],
  acts: ['force-voters', 'switch'],
  faultEveryMs: 4_000,
  actEveryMs: 700,
  ttlMsMax: 1_600,
  forMs: 80_000,
};

export const mutants: readonly Mutant[] = [
  {
    name: 'overwriting-acceptor',
    breaks: '2.6 2(ii): an unexpired grant is never replaced',
    file: acceptor,
    edits: [
      {
        find: 'if (granted === null || isSameOwner(granted, asker)) return 0;',
        replace: 'if (granted === null || granted !== undefined) return 0;',
      },
    ],
    falls: ['I1', 'I2', 'I5', 'I6'],
    hunt: { count: 40 },
  },
  {
    name: 'owner-by-host',
    breaks: '2.4: an owner is a session, not a host',
    file: voterLease,
    edits: [
      {
        find: 'return a.session === b.session && a.host === b.host;',
        replace: 'return a.host === b.host;',
      },
    ],
    falls: safety,
    hunt: { script: 'releaseOfAnotherLife' },
  },
  {
    name: 'release-by-owner-only',
    breaks: '2.6 3: a release ends grants up to its ballot',
    file: acceptor,
    edits: [{ find: 'compareBallots(lease.granted, ballot) <= 0;', replace: 'ballot !== null;' }],
    falls: safety,
    hunt: { script: 'releaseOfEarlierTenure' },
  },
  {
    name: 'no-quarantine',
    breaks: '2.11: a voter that lost its state does not vote',
    file: acceptor,
    edits: [
      {
        find: 'return this.#options.hasForgotten() || turn.monoMs < this.#silentUntilMs;',
        replace: 'return turn.monoMs < 0;',
      },
    ],
    falls: ['I1', 'I2', 'I5', 'I6', 'I7'],
    hunt: { script: 'quarantine' },
  },
  {
    name: 'half-quarantine',
    breaks: '2.2: quarantine outlasts the longest lease',
    file: 'daemon/lease/profiles.ts',
    edits: [{ find: '  return ttlMsMax;', replace: '  return ttlMsMax / 2;' }],
    falls: ['I1', 'I2', 'I5', 'I6', 'I7'],
    hunt: { script: 'quarantine' },
  },
  {
    name: 'volatile-epochs',
    breaks: '2.6 2: epochs are durable',
    file: answers,
    edits: [
      {
        find: 'if (owner && !isAsSaved) {',
        replace: 'if (false && owner && !isAsSaved) {',
      },
    ],
    falls: ['I8', 'I9', 'I5', 'I14'],
    hunt: { count: 80 },
  },
  {
    name: 'answer-before-fsync',
    breaks: '2.6 2: fsync before the reply',
    file: answers,
    edits: [
      {
        find: 'if (lease === null || lease.pending === 0) turn.send(to, message);',
        replace: 'if (lease === null || lease.pending >= 0) turn.send(to, message);',
      },
    ],
    falls: ['I8', 'I9', 'I18', 'I14'],
    hunt: { first: [105], count: 300, options: { syncMsMax: 400 } },
  },
  {
    name: 'anybody-may-hold',
    breaks: '2.6 0: grants to candidates only',
    file: acceptor,
    edits: [
      {
        find: 'const isEligible = this.#isEligible(message, from, turn);',
        replace: 'const isEligible = true;',
      },
      { find: 'if (!this.#isEligible(message, from, turn)) {', replace: 'if (false) {' },
    ],
    falls: ['I21'],
    hunt: { count: 100, options: { acts: ['candidates', 'switch'], actEveryMs: 700 } },
  },
  {
    name: 'busy-voter-promises',
    breaks: '2.6 1: no promise while another host holds the lease',
    file: acceptor,
    edits: [
      {
        find: 'if (isParkedByOther) this.#watchers.hintPark(lease, turn);',
        replace:
          'if (!lease.promised || compareBallots(ballot, lease.promised) > 0) lease.promised = ballot;',
      },
    ],
    falls: ['L3'],
    hunt: { count: 40 },
  },
  {
    name: 'forgotten-park',
    breaks: 'a parked lease never expires',
    file: answers,
    edits: [
      { find: 'if (lease.savedParked !== parkedEpoch) {', replace: 'if (parkedEpoch < 0) {' },
    ],
    falls: ['I18', 'I1', 'I2'],
    hunt: { script: 'parkedForHours' },
  },
  {
    name: 'park-that-expires',
    breaks: 'a parked lease never expires',
    file: acceptor,
    edits: [
      {
        find: 'const blockedMs = this.#blockedMs(lease, ballot, turn.monoMs);',
        replace:
          'const blockedMs = this.#blockedMs(lease, ballot, turn.monoMs);\n    if (turn.monoMs > lease.untilMs + 3_600_000) lease.parked = null;',
      },
    ],
    falls: ['I18', 'I1', 'I2'],
    hunt: { script: 'parkedForHours' },
  },
  {
    name: 'unpark-ends-park-at-once',
    breaks: 'an unpark without a majority changes nothing',
    file: acceptor,
    edits: [
      {
        find: 'else if (lease.parked && endsPark(message)) lease.parked = null;',
        replace: 'else if (lease.parked) lease.parked = null;',
      },
    ],
    falls: ['I18', 'I1', 'I2'],
    hunt: { script: 'unparkInVain' },
  },
  {
    name: 'force-forgets-parks',
    breaks: 'forcing the voters ends parked leases',
    file: core,
    edits: [{ find: 'endsParks: () => this.#agents.endParks(this.#turn),', replace: '' }],
    falls: ['I18', 'I1', 'I2'],
    hunt: { script: 'forcedWhileParked' },
  },
  {
    name: 'shorter-renewal-counts',
    breaks: 'a renewal never shortens a grant',
    file: acceptor,
    edits: [
      {
        find: 'lease.untilMs = isSameTenure ? Math.max(lease.untilMs, untilMs) : untilMs;',
        replace: 'lease.untilMs = untilMs;',
      },
    ],
    falls: safety,
    hunt: { script: 'shorterProfile' },
  },
  {
    name: 'renewal-after-expiry',
    breaks: '2.8: an expired lease is never renewed',
    file: proposer,
    edits: [
      {
        find: "if (isExtending && !this.tenure.isHeld(turn)) return this.#fail('late', turn);",
        replace: '',
      },
      {
        find: "if (turn.authorityMs >= attempt.untilMs) return this.#fail('late', turn);\n    const isExtending",
        replace: 'const isExtending',
      },
      {
        file: agent,
        find: 'if (lease.isHolding && !lease.proposer.tenure.isHeld(turn)) lease.lose(turn);',
        replace:
          'if (lease.isHolding && turn.authorityMs > lease.proposer.tenure.untilMs + 800) lease.lose(turn);',
      },
    ],
    falls: ['I1', 'I2', 'I3', 'I5', 'I17'],
    hunt: { script: 'suspendedLoop' },
  },
  {
    name: 'scalar-quorum',
    breaks: 'P4: a quorum consists of distinct voters',
    file: proposer,
    edits: [
      {
        find: 'attempt.accepted |= bit;',
        replace: 'attempt.accepted = (attempt.accepted << 1) | 1;',
      },
    ],
    falls: ['I5'],
    hunt: { script: 'scalarCount' },
  },
  {
    name: 'ballot-reuse',
    breaks: '2.4: a ballot is never reused',
    file: core,
    edits: [{ find: 'this.#shared.ballots.last = memory.ballots;', replace: '' }],
    falls: ['I10', 'I7'],
    hunt: { count: 60, options: { faults: ['kill', 'kill', 'partition'], restartMsMax: 80 } },
  },
  {
    name: 'late-timer',
    breaks: 'P1: authority counts from before the first message',
    file: proposer,
    edits: [
      {
        find: 'tenure.untilMs = isExtended ? Math.max(tenure.untilMs, attempt.untilMs) : attempt.untilMs;',
        replace: 'tenure.untilMs = turn.authorityMs + this.profile.authorityMs;',
      },
      { find: '#grant(attempt: Attempt): Outcome {', replace: '#grant(attempt, turn) {' },
      { find: 'return this.#grant(attempt);', replace: 'return this.#grant(attempt, turn);' },
    ],
    falls: ['I5'],
    hunt: { count: 40 },
  },
  {
    name: 'authority-not-derived',
    breaks: '2.2: D_P fits into D_A',
    file: proposer,
    edits: [
      {
        find: 'const authorityMs = Math.min(this.profile.authorityMs, authorityWithin(exclusionMs));',
        replace: 'const authorityMs = exclusionMs;',
      },
    ],
    falls: ['I5', 'I1', 'I2'],
    hunt: { count: 60 },
  },
  {
    name: 'pair-ignores-full',
    breaks: '2.13: full majorities once a voter is about to leave',
    file: tenure,
    edits: [{ find: ' && !isFull', replace: '' }],
    falls: safety,
    hunt: { count: 200, options: { ...changing, voterCount: 2, hostCount: 3 } },
  },
  {
    name: 'pair-renews-at-once',
    breaks: '2.13: one voter renews only after both have granted',
    file: tenure,
    edits: [{ find: ' && this.isFullUnder(ref) ? 1', replace: ' ? 1' }],
    falls: safety,
    hunt: { script: 'growFromOne' },
  },
  {
    name: 'pair-acquires-with-one',
    breaks: '2.13: acquisition needs both of two voters',
    file: proposer,
    edits: [
      {
        find: '    const needed =\n',
        replace: '    const needed = count === 2 && !attempt.isFull ? 1 :\n',
      },
    ],
    falls: safety,
    hunt: { count: 60, options: { voterCount: 2, hostCount: 2, faults: ['partition', 'isolate'] } },
  },
  {
    name: 'no-intent',
    breaks: '2.13: two voters record an intent before changing',
    file: chainVoter,
    edits: [
      {
        find: 'if (voters.length !== 2 || this.#intentN === n) return [];',
        replace: 'if (n >= 0 || voters.length !== 2) return [];',
      },
    ],
    falls: [...safety, 'I12'],
    hunt: { script: 'votedPair' },
  },
  {
    name: 'volatile-intent',
    breaks: '2.13: intent is durable',
    file: chain,
    edits: [
      {
        find: "if (record.kind === 'intent') intentN = record.isOn ? record.n : null;",
        replace: '',
      },
    ],
    falls: [...safety, 'I12'],
    hunt: { script: 'forgottenIntent' },
  },
  {
    name: 'no-spacing',
    breaks: 'R2: a voter waits between configurations',
    file: chainVoter,
    edits: [
      {
        find: 'return Math.max(0, Math.ceil(fromMs + wait - now.monoMs));',
        replace: 'return 0 * (fromMs + wait);',
      },
    ],
    falls: [...safety, 'I12', 'I14'],
    hunt: { first: [31], count: 400, options: changing },
  },
  {
    name: 'many-voters-at-once',
    breaks: 'R1: a configuration changes only one voter',
    file: voterConfig,
    edits: [
      { find: "if (changed > 1) return 'more than one voter changes in one step';", replace: '' },
      {
        find: "if (distance(electorate, config.voters) > 1) return 'more than one voter changes in one step';",
        replace: '',
      },
      {
        find: 'const added = wanted.find((host) => !current.includes(host));',
        replace:
          'if (wanted.join() !== current.join()) return wanted;\n  const added = wanted.find((host) => !current.includes(host));',
      },
    ],
    falls: [...safety, 'I12'],
    hunt: { count: 60, options: changing },
  },
  {
    name: 'old-voters-accepted',
    breaks: 'R3: older configurations are refused',
    file: core,
    edits: [
      {
        find: 'if (message.n === ref.n && message.generation === ref.generation && message.env === ref.env)',
        replace: 'if (message.n <= ref.n && message.env === ref.env)',
      },
    ],
    falls: [...safety, 'I12', 'I13'],
    hunt: { count: 100, options: changing },
  },
  {
    name: 'no-floors',
    breaks: 'R4: a configuration carries epoch floors',
    file: core,
    edits: [
      {
        find: 'raiseFloors: (floors, rest) => this.#acceptor.leases.raiseFloors(floors, rest),',
        replace: 'raiseFloors: () => {},',
      },
    ],
    falls: [...safety, 'I14'],
    hunt: { script: 'floorsOfNewVoters' },
  },
  {
    name: 'start-before-cleared',
    breaks: 'old processes are killed before a thaw',
    file: gate,
    edits: [
      {
        find: 'if (epoch === this.epoch || epoch === this.#clearedFor || (isResumable && !this.isEmpty))',
        replace: 'if (epoch > 0)',
      },
    ],
    falls: ['I16'],
    hunt: { script: 'lateStart' },
  },
  {
    name: 'own-attempts-hide-owners',
    breaks: 'a frozen workload resumes only if no other host held the lease',
    file: proposer,
    edits: [
      {
        find: 'isOurs && message.maxEpoch <= this.tenure.sinceUsMax(attempt.electorate.ref);',
        replace: 'isOurs;',
      },
    ],
    falls: ['I16'],
    hunt: { script: 'frozenBehindAttempts' },
  },
  {
    name: 'late-attempts-hide-owners',
    breaks: 'a host owns an epoch only if a majority accepted it',
    file: proposer,
    edits: [
      {
        find: 'this.tenure.heldEpoch = Math.max(this.tenure.heldEpoch, attempt.ownLeast);',
        replace:
          'if (attempt.isUninterrupted) this.tenure.heldEpoch = Math.max(this.tenure.heldEpoch, attempt.epochSeen);',
      },
    ],
    falls: ['I16'],
    hunt: { script: 'frozenBehindLateAccept' },
  },
  {
    name: 'floors-hide-owners',
    breaks: 'floors record one owner per epoch, but voters may have seen two',
    file: tenure,
    edits: [
      {
        find: 'return this.isFullUnder(ref) ? this.heldEpoch + 1 : this.heldEpoch;',
        replace: 'return this.heldEpoch + (ref.n < 0 ? 0 : 1);',
      },
    ],
    falls: ['I16'],
    hunt: { script: 'frozenBehindFloors' },
  },
  {
    name: 'own-attempt-ends-frozen-work',
    breaks: 'a frozen workload resumes if no other host held the lease',
    file: tenure,
    edits: [
      {
        find: 'return this.isFullUnder(ref) ? this.heldEpoch + 1 : this.heldEpoch;',
        replace: 'return this.heldEpoch + (ref.n < 0 ? 1 : 0);',
      },
    ],
    falls: ['I16'],
    hunt: { script: 'frozenAfterFailure' },
  },
  {
    name: 'opens-before-it-looks',
    breaks: 'I15: a restarted guard checks its lease before opening a gate',
    file: gate,
    edits: [
      {
        find: "if (this.state !== 'freezing' && !isClearing) return;",
        replace:
          "if (this.state === 'opening') this.#act(turn, 'thaw');\n    if (this.state !== 'freezing' && !isClearing) return;",
      },
    ],
    falls: ['I15'],
    hunt: { first: [338], count: 400 },
  },
  {
    name: 'opens-without-time-left',
    breaks: 'I15: a gate is open only while the lease is held',
    file: gate,
    edits: [
      {
        find: "if (desired === 'open' && turn.authorityMs < untilMs - this.profile.freezeBeforeMs) {",
        replace: "if (desired === 'open') {",
      },
      {
        find: 'if (isUnfrozen) return this.untilMs - this.profile.freezeBeforeMs;',
        replace: 'if (isUnfrozen) return this.untilMs + 400;',
      },
    ],
    falls: ['I1', 'I3', 'I15'],
    hunt: { count: 60 },
  },
  {
    name: 'never-closed',
    breaks: '2.16: the gate freezes before the lease expires',
    file: gate,
    edits: [
      {
        find: "this.#close(\n        turn,\n        desired === 'open' ? 'the lease is about to expire' : 'the lease is not held',\n      );",
        replace: '',
      },
    ],
    falls: ['I1', 'I15'],
    hunt: { count: 60 },
  },
  {
    name: 'release-before-empty',
    breaks: '2.9 4: release only after the gate is empty',
    file: handoverSource,
    edits: [
      {
        find: "if (giving.step === 'clearing' && this.#host.isGateEmpty) {",
        replace: "if (giving.step === 'clearing') {",
      },
      { find: 'this.#host.isGateEmpty && this.#host.copies', replace: 'this.#host.copies' },
    ],
    falls: ['I1', 'I2', 'I11'],
    hunt: { script: 'releaseOfEarlierTenure' },
  },
  {
    name: 'goes-on-after-sleep',
    breaks: '2.3: a host resets its state after a suspend',
    file: core,
    edits: [
      {
        find: "if (event.kind === 'clock' && event.what === 'suspend') this.#onSuspend(now);",
        replace: '',
      },
    ],
    falls: ['I1', 'I2', 'I5', 'I7', 'I17'],
    hunt: { count: 60, options: { faults: ['sleep', 'partition', 'isolate'] } },
  },
  {
    name: 'holder-on-slow-clock',
    breaks: '2.3: suspended time counts against the lease',
    file: tenure,
    edits: [
      {
        find: 'return turn.authorityMs < this.untilMs;',
        replace: 'return turn.monoMs < this.untilMs;',
      },
    ],
    falls: ['I1', 'I3', 'I15', 'I17', 'I5'],
    hunt: {
      count: 80,
      options: { faults: ['sleep', 'partition', 'isolate'], faultForMsMax: 1_000 },
    },
  },
  {
    name: 'frozen-still-acquires',
    breaks: 'I19: a frozen lease is never acquired',
    file: eligibility,
    edits: [{ find: "if (this.isFrozen) return 'frozen';", replace: '' }],
    falls: ['I19'],
    hunt: { count: 100, options: { acts: ['freeze', 'switch'], actEveryMs: 700 } },
  },
  {
    name: 'park-kept-to-oneself',
    breaks: '2.17: a parked lease can be unparked or forced',
    file: 'daemon/lease/voter/acceptor-watchers.ts',
    edits: [
      {
        find: 'if (lease?.parked?.owner.host !== from || turn.monoMs < lease.parkPassedOnAtMs) return;',
        replace: 'if (lease === null || lease.parked === null || from !== "") return;',
      },
    ],
    falls: ['L1', 'script'],
    hunt: { script: 'unparkAmongStrangers' },
  },
  {
    name: 'ended-park-stays',
    breaks: 'a later holder clears a park whose end a voter has missed',
    file: 'daemon/lease/holder/proposer.ts',
    edits: [{ find: "message.why === 'parked' && (attempt", replace: 'false && (attempt' }],
    falls: ['L1'],
    hunt: { script: 'missedUnpark' },
  },
  {
    name: 'one-force-remembered',
    breaks: '2.12 force: survivors keep what they granted',
    file: chainVoter,
    edits: [
      {
        find: 'const isAsked = forcedGenerations(this.#state).includes(chosen.config.generation);',
        replace: 'const isAsked = this.#state.force?.generation === chosen.config.generation;',
      },
    ],
    falls: [...safety, 'I7'],
    hunt: { first: [251], count: 500, options: forcing },
  },
  {
    name: 'votes-on-with-lost-middle',
    breaks: '2.11: a voter with a corrupted log does not vote',
    file: voterMemory,
    edits: [{ find: 'this.#isLost = record.isOn;', replace: 'this.#isLost = false;' }],
    falls: ['I7'],
    hunt: { count: 40, options: damaging },
  },
  {
    name: 'let-in-by-an-old-link',
    breaks: '2.12 R5: only a newer configuration readmits a voter that lost state',
    file: voterMemory,
    edits: [{ find: 'if (compareRefs(config, beyond) <= 0) return false;', replace: '' }],
    falls: ['I7'],
    hunt: { count: 200, options: damaging },
  },
  {
    name: 'park-of-nothing-stays',
    breaks: '2.17: a host releases a parked lease whose workload is gone',
    file: 'daemon/lease/holder/agents.ts',
    edits: [
      {
        find: 'isOwnPark ? this.add(message.name) : this.#byName.get(message.name);',
        replace: 'this.#byName.get(message.name);',
      },
    ],
    falls: ['script'],
    hunt: { script: 'parkOfNothing' },
  },
  {
    name: 'park-of-removed-lease-forgotten',
    breaks: '2.17: a parked lease blocks voter changes',
    file: 'daemon/lease/desired-leases.ts',
    edits: [{ find: '!this.#peers.has(host) && !this.#listed', replace: '!this.#listed' }],
    falls: ['I18', 'I1', 'I2'],
    hunt: { script: 'removedWhileParked' },
  },
  {
    name: 'fence-forgotten',
    breaks: '2.16 stonith: no start before fencing succeeds',
    file: tenure,
    edits: [{ find: 'this.unfenced = state.unfenced ?? [];', replace: 'this.unfenced = [];' }],
    falls: ['I16'],
    hunt: {
      count: 300,
      options: {
        leases: [{ ...serviceLease, fence: 'command' }],
        candidates: [[0, 1, 2]],
        faults: ['kill', 'kill', 'isolate'],
        restartMsMax: 80,
        faultEveryMs: 700,
        hostCount: 3,
        voterCount: 3,
      },
    },
  },
  {
    name: 'waits-for-ever',
    breaks: 'attempt window: a queued attempt starts when a slot is free',
    file: 'daemon/lease/holder/attempt-window.ts',
    edits: [
      {
        find: 'if (this.#waiting.size === 0) return none;',
        replace: 'if (this.#waiting.size >= 0) return none;',
      },
    ],
    falls: ['L1'],
    hunt: { count: 60, options: { attemptsMax: 1 } },
  },
  {
    name: 'nobody-greets',
    breaks: 'status: every guard knows whether voters are reachable',
    file: 'daemon/lease/reminders.ts',
    edits: [
      {
        find: '!own.isHolding && own.names.every(',
        replace: '!own.isHolding && own.names.length > 0 && own.names.every(',
      },
    ],
    falls: ['L1'],
    hunt: { count: 60, options: { hostCount: 5, voterCount: 5 } },
  },
  {
    name: 'tick-for-everybody',
    breaks: '2.10: an epoch is granted to one owner',
    file: 'daemon/lease/holder/proposer.ts',
    edits: [
      {
        find: 'attempt.epoch = Math.max(attempt.epochSeen, this.#epochSeen, this.tenure.serveEpoch) + 1;',
        replace: 'attempt.epoch = Math.max(this.#epochSeen, this.tenure.serveEpoch) + 1;',
      },
      {
        find: 'this.#ballots.last = counter;\n    if (epoch > this.#epochSeen) this.#epochSeen = epoch;',
        replace: 'this.#ballots.last = counter;',
      },
      {
        file: acceptor,
        find: 'if (epoch > lease.maxEpoch || (epoch === lease.maxEpoch && isOfOwner)) return null;',
        replace: 'if (epoch >= 0) return null;',
      },
    ],
    falls: ['Y10'],
    hunt: { count: 40, options: { acts: ['tick'], actEveryMs: 300 } },
  },
  ...copyMutants,
];
