/** Mutants of the set of current copies, and the options under which its rules matter. See `mutants.ts`. */
import type { Mutant } from './mutants.ts';
import { calmLinks, replicatedLease, type LeaseWorldOptions } from './options.ts';

const replicating: Partial<LeaseWorldOptions> = {
  hostCount: 3,
  voterCount: 3,
  witness: null,
  isFounded: true,
  ttlMsMax: 1_600,
  leases: [replicatedLease],
  candidates: [[0, 1, 2]],
  links: { ...calmLinks, loss: 0.02, duplicate: 0.1, park: 0.05, parkMsMax: 4_000 },
  exactVolatile: false,
  syncMsMax: 40,
  engineStartMsMax: 20,
  daemonAnswers: 1,
  replicationStalls: 0.03,
  faults: ['power', 'isolate'],
  faultEveryMs: 8_000,
  faultForMsMax: 5_000,
  acts: [],
  actEveryMs: 5_000,
  forMs: 80_000,
};

/** Options for runs with many changes of holder, each under one kind of stress. */
export const copyRuns = {
  crashes: replicating,
  fullDisks: { ...replicating, faults: ['disk-full', 'disk-full', 'power'], faultEveryMs: 2_500 },
  deadDaemons: { ...replicating, faults: ['daemon-kill', 'kill', 'power'], faultEveryMs: 3_000 },
  releases: {
    ...replicating,
    faults: ['one-way', 'disk-full', 'storm'],
    acts: ['release', 'switch', 'start-failed'],
    faultEveryMs: 3_000,
  },
  parks: { ...replicating, faults: ['disk-full', 'power'], acts: ['park'], faultEveryMs: 3_000 },
  lostCandidates: { ...replicating, acts: ['candidates', 'release'], replicationStalls: 0.1 },
  changes: {
    ...replicating,
    voterCount: 2,
    faults: ['isolate', 'one-way', 'power'],
    acts: ['voters', 'release', 'may-acquire'],
    actEveryMs: 1_500,
    gossip: 0.5,
  },
} as const satisfies Record<string, Partial<LeaseWorldOptions>>;

const proposer = 'daemon/lease/holder/proposer.ts';
const holder = 'daemon/lease/holder/current-copies.ts';
const source = 'daemon/lease/holder/handover-source.ts';
const voter = 'daemon/lease/voter/copy-sets.ts';

export const copyMutants: readonly Mutant[] = [
  {
    name: 'any-copy-will-do',
    breaks: 'only a current copy takes over',
    file: proposer,
    edits: [
      {
        find: 'return this.copiesSeen?.hosts.includes(turn.self) === false;',
        replace: 'return false;',
      },
    ],
    falls: ['C1'],
    hunt: { count: 60, options: copyRuns.crashes },
  },
  {
    name: 'force-obeys-the-set',
    breaks: 'an operator can force any copy',
    file: proposer,
    edits: [{ find: "purpose !== 'acquire' || isForced ||", replace: "purpose !== 'acquire' ||" }],
    falls: ['L1'],
    hunt: { count: 60, options: copyRuns.lostCandidates },
  },
  {
    name: 'set-not-on-disk',
    breaks: 'a set survives a restart of the voters',
    file: 'daemon/lease/voter/voter-leases.ts',
    edits: [
      {
        find: 'if (record.copies !== null) this.raiseCopies(',
        replace: 'if (false) this.raiseCopies(',
      },
    ],
    falls: ['C1'],
    hunt: { count: 100, options: copyRuns.releases },
  },
  {
    name: 'set-confirmed-early',
    breaks: 'a set is confirmed once it is on disk',
    file: voter,
    edits: [
      { find: 'else if (!isNewerSet(copies, lease.savedCopies)) this', replace: 'else this' },
    ],
    falls: ['C1'],
    hunt: { script: 'setInPowerCut' },
  },
  {
    name: 'older-set-wins',
    breaks: 'a voter takes only a newer set',
    file: voter,
    edits: [
      {
        find: 'if (isNewerSet(copies, lease.copies)) {',
        replace:
          'if (copies.counter !== lease.copies?.counter || copies.epoch !== lease.copies.epoch) {',
      },
    ],
    falls: ['C1'],
    hunt: { script: 'delayedSet' },
  },
  {
    name: 'set-with-every-report',
    breaks: 'a set is written only when it changes',
    file: holder,
    edits: [
      {
        find: '    memory.isInUse = true;\n    for (',
        replace: '    memory.isInUse = true;\n    this.#electorate = null;\n    for (',
      },
    ],
    falls: ['C2'],
    hunt: { count: 10, options: copyRuns.crashes },
  },
  {
    name: 'set-on-one-voter',
    breaks: 'a set is stored by a quorum',
    file: holder,
    edits: [
      {
        find: 'count < this.#host.proposer.tenure.renewalQuorum(electorate, this.#isFull)',
        replace: 'count < 1',
      },
    ],
    falls: ['C1'],
    hunt: { script: 'setOnOneVoter' },
  },
  {
    name: 'standby-stays-listed',
    breaks: 'the guard removes a late standby',
    file: holder,
    edits: [{ find: '=== true) return atMs > oldestMs;', replace: '=== true) return true;' }],
    falls: ['L1'],
    hunt: { script: 'standbyOffline' },
  },
  {
    name: 'writes-while-overdue',
    breaks: 'an unstored removal freezes the workload',
    file: 'daemon/lease/holder/gate-contents.ts',
    edits: [{ find: ' || host.copies.isOverdue', replace: '' }],
    falls: ['C1'],
    hunt: { script: 'setOnOneVoter' },
  },
  {
    name: 'late-standby-added',
    breaks: 'only a recently confirmed standby is added',
    file: holder,
    edits: [{ find: 'mayJoin && atMs > oldestMs + copyTimes.joinMarginMs', replace: 'mayJoin' }],
    // No write is lost, because the workload stays frozen while a late standby is listed.
    falls: ['L1'],
    hunt: { script: 'standbyOffline' },
  },
  {
    name: 'park-before-the-set',
    breaks: 'a park waits for the set of the holder alone',
    file: 'daemon/lease/holder/parking.ts',
    edits: [{ find: ' && this.#isOnlyCurrentCopy;', replace: ';' }],
    falls: ['C1'],
    hunt: { script: 'parkWithoutSet' },
  },
  {
    name: 'release-before-the-set',
    breaks: 'a release waits for the last set',
    file: source,
    edits: [{ find: ' && this.#host.copies.isStored(turn)', replace: '' }],
    falls: ['C1'],
    hunt: { first: [27], count: 200, options: copyRuns.releases },
  },
  {
    name: 'release-with-standbys',
    breaks: 'the last set lists only complete copies',
    file: source,
    edits: [{ find: "giving === null || giving.step === 'preparing'", replace: 'true' }],
    falls: ['C1'],
    hunt: { count: 100, options: copyRuns.releases },
  },
  {
    name: 'sets-not-passed-on',
    breaks: 'new voters inherit the sets',
    file: 'daemon/lease/chain/chain-proposer.ts',
    edits: [{ find: '...(copies.length > 0 && { copies }),', replace: '' }],
    falls: ['C1'],
    hunt: { first: [58], count: 200, options: copyRuns.changes },
  },
  {
    name: 'set-only-for-old-voters',
    breaks: 'a holder writes its set to new voters',
    file: holder,
    edits: [
      { find: 'electorate !== this.#electorate ||', replace: 'this.#electorate === null ||' },
    ],
    falls: ['L1'],
    hunt: { count: 100, options: copyRuns.changes },
  },
  {
    name: 'inherited-set-stays',
    breaks: 'a new holder replaces the inherited set',
    file: holder,
    edits: [{ find: 'inheritedMs: turn.authorityMs,', replace: 'inheritedMs: null,' }],
    falls: ['C1'],
    hunt: { script: 'inheritedSet' },
  },
];
