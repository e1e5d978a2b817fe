/**
 * Works out the wish for this host's guard from all that is known of the cluster: which leases there are, which of them this host
 * would take now, and which hosts are to vote. Where this host has to wait for something, the wish says so.
 */
import type { HostId } from '../../crdt/ids.ts';
import { nextWanted } from '../lease/chain/voters.ts';
import type { LeaseName } from '../lease/model.ts';
import type { OwnMember } from '../member/own-member.ts';
import { holdersOf } from '../plan/holders.ts';
import type { Clock } from '../ports.ts';
import { guardDesired, leaseOutlooks } from './desired.ts';
import type { LeaseDesiredInput, LeaseOutlook } from './desired.ts';
import { FirstTurns } from './first-turns.ts';
import type { Founding } from './founding.ts';
import { Hearing, unheardLeases } from './hearing.ts';
import { gatherLeaseInput, leaseFactsOf, rivalsOf, standbyInput } from './input.ts';
import type { LeaseLink } from './link.ts';
import { PrimaryWait } from './primary-wait.ts';
import type { LeaseProbes } from './probes.ts';
import { Standbys } from './standbys.ts';
import type { StartWatch } from './start-watch.ts';
import type { StorageEpochs } from './storage-epochs.ts';
import { VoterHosts } from './voter-hosts.ts';
import type { LeaseWorkload } from './workload.ts';

export interface GuardWishParts {
  readonly member: OwnMember;
  readonly clock: Clock;
  readonly link: Pick<LeaseLink, 'status' | 'push'>;
  readonly workload: Pick<LeaseWorkload, 'isNearlyReady' | 'unpreparedReason'>;
  readonly founding: Founding;
  readonly starts: StartWatch;
  readonly probes: Pick<LeaseProbes, 'failing'>;
  readonly storageEpochs: StorageEpochs;
  /** Something that could wait is to be made ready now. */
  readonly requestReconcile: () => void;
}

/** Before the plugins have looked at this host it would say that it is ready for nothing; not longer than this. */
const firstPushMsMax = 5_000;

export class GuardWish {
  readonly #parts: GuardWishParts;
  readonly #firstTurns = new FirstTurns();
  readonly #standbys = new Standbys();
  readonly #hearing = new Hearing();
  readonly #primaryWait = new PrimaryWait();
  readonly #voterHosts = new VoterHosts();
  #startedAtMs = 0;
  #hasLooked = false;
  /** This host is about to leave the cluster, and takes nothing any more. */
  isLeaving = false;

  constructor(parts: GuardWishParts) {
    this.#parts = parts;
  }

  start(): void {
    this.#startedAtMs = this.#parts.clock.monotonicMs();
  }

  /** Time alone changes the wish. */
  get isWaiting(): boolean {
    const parts = [this.#hearing, this.#primaryWait, this.#standbys];
    return parts.some(({ isWaiting }) => isWaiting) || !this.#hasLooked;
  }

  /** The docker plugin has looked at this host. */
  onLooked(): void {
    this.#hasLooked = true;
  }

  /** The lease is about to be handed over to this host. */
  hurry(lease: LeaseName): void {
    this.#standbys.hurry(lease);
  }

  /** See `ExclusiveControl.askLater`. */
  later(leases: ReadonlySet<LeaseName>): ReadonlyMap<LeaseName, string> {
    return this.#standbys.later(leases, this.#standbyInput());
  }

  /** Tells the guard. Returns what the wish was made of; null: it is too early for one. */
  push(): {
    readonly input: LeaseDesiredInput;
    readonly outlooks: readonly LeaseOutlook[];
  } | null {
    const { clock, link, requestReconcile } = this.#parts;
    const known = this.#input();
    const outlooks = leaseOutlooks(known);
    if (this.#standbys.isWaiting && this.#standbys.isDue(this.#standbyInput(outlooks)))
      requestReconcile();
    const hasQuorum = link.status()?.hasQuorum === true;
    const hasHeard = this.#hearing.look(hasQuorum, clock.monotonicMs());
    const unheard = hasHeard ? [] : unheardLeases(outlooks, known);
    const now = { hasHeard, nowMs: clock.monotonicMs() };
    const voters = link.status()?.voters ?? [];
    const reachable = voters.filter(({ isReachable }) => isReachable).map(({ host }) => host);
    const awaited = this.#primaryWait.refusals(outlooks, { ...known, reachable }, now);
    const input: LeaseDesiredInput = {
      ...known,
      unready: new Map([...this.#unready(outlooks), ...unheard, ...awaited]),
      isNearlyReady: (lease, others) => !awaited.has(lease) && known.isNearlyReady(lease, others),
    };
    const isEarly = clock.monotonicMs() < this.#startedAtMs + firstPushMsMax;
    if (!this.#hasLooked && isEarly) return null;
    link.push(guardDesired(input, outlooks));
    return { input, outlooks };
  }

  #input(): LeaseDesiredInput {
    const { member, link, founding, starts, workload, probes, storageEpochs } = this.#parts;
    return gatherLeaseInput(member.node, {
      status: link.status(),
      isFounded: founding.isFounded,
      votersWanted: this.#votersWanted(),
      engine: member.ownFact.published?.engine ?? 'absent',
      startFailures: starts.refusals(),
      isNearlyReady: (...of) => this.#hearing.hasHeard && workload.isNearlyReady(...of),
      failingProbes: probes.failing(),
      storageEpochs: storageEpochs.look(),
      storageUses: storageEpochs.uses(),
      isLeaving: this.isLeaving,
    });
  }

  /** A lease that is taken before its container can be started is held for nothing; what is new begins on the best host. */
  #unready(outlooks: readonly LeaseOutlook[]): ReadonlyMap<LeaseName, string> {
    const { member, workload } = this.#parts;
    const unready = new Map(this.#turnsOfOthers(outlooks));
    for (const { subject, candidates } of outlooks) {
      const isCandidate = candidates.hosts.includes(member.node.self.host);
      if (!isCandidate || !subject.services.some(({ isEnabled }) => isEnabled)) continue;
      const why = workload.unpreparedReason(subject.lease);
      if (why !== null) unready.set(subject.lease, why);
    }
    return unready;
  }

  #turnsOfOthers(outlooks: readonly LeaseOutlook[]): ReadonlyMap<LeaseName, string> {
    const { node } = this.#parts.member;
    return this.#firstTurns.refusals(outlooks, {
      self: node.self.host,
      nowMs: this.#parts.clock.monotonicMs(),
      known: this.#parts.link.status()?.leases ?? [],
      held: holdersOf(leaseFactsOf(node)),
      rival: rivalsOf(node),
      placements: node.leaseInputs()?.previous ?? [],
    });
  }

  #standbyInput(outlooks = leaseOutlooks(this.#input())): ReturnType<typeof standbyInput> {
    const nowMs = this.#parts.clock.monotonicMs();
    const turnsOfOthers = this.#turnsOfOthers(outlooks);
    return standbyInput(this.#parts.member.node, outlooks, { nowMs, turnsOfOthers });
  }

  /** Null while no voters are known here: nobody tends what it cannot see. */
  #votersWanted(): readonly HostId[] | null {
    const { member, clock, link } = this.#parts;
    const current = link.status()?.chosen?.config.voters;
    if (current === undefined) return null;
    const hosts = this.#voterHosts.look(member.node, {
      current,
      nowMs: clock.monotonicMs(),
      isLeaving: this.isLeaving,
    });
    return nextWanted({ hosts, current, operatorChoice: member.node.envView().voters });
  }
}
