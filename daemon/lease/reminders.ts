/**
 * A guard process's periodic messages that do not belong to a single lease: asking voters for notifications when leases
 * become free, asking peers for the current voter configuration, and raising the alarm that the daemon is down.
 */
import type { Watch } from './wire/messages.ts';
import type { LeaseName } from './model.ts';
import type { EventContext } from './event-context.ts';
import type { CoreParts } from './commands.ts';

/** How often a host that is waiting for leases asks the voters again to notify it when they become free. */
const watchIntervalMs = 3_000;
/**
 * The interval and number of requests for the voter configuration that a guard sends to all peers after starting
 * without saved state.
 */
const askIntervalMs = 1_000;
const asksMax = 4;
/** Maximum number of leases in one periodic status query to the voters. */
const doubtfulMax = 8;
/** How long the daemon must be down before an alarm is raised. */
const daemonDownMs = 5_000;

export class Reminders {
  readonly #parts: CoreParts;
  #watchMs = -Infinity;
  #rounds = 0;
  /** The round-robin position in the list of leases whose holder is uncertain. */
  #doubtfulFrom = 0;
  #askMs = Infinity;
  #asksLeft = 0;
  #daemonAlarmMs = Infinity;

  constructor(parts: CoreParts) {
    this.#parts = parts;
  }

  nextMs(): number {
    return Math.min(this.#watchMs, this.#askMs, this.#daemonAlarmMs);
  }

  tick(turn: EventContext): void {
    if (turn.authorityMs >= this.#watchMs) this.#watchAll(turn);
    if (turn.authorityMs >= this.#daemonAlarmMs) this.#alarmDaemon(turn);
    if (turn.authorityMs >= this.#askMs) this.#askPeers(turn);
  }

  /**
   * Requests the voter configuration from peers as soon as they are known. This guard lost state, and the voters may
   * have changed.
   */
  mustAsk(): void {
    this.#asksLeft = asksMax;
  }

  /**
   * Schedules an immediate query of the voters about awaited leases, and of peers about the voter configuration if
   * needed, because the peers or leases may have changed.
   */
  onDesired(turn: EventContext): void {
    this.#watchMs = turn.authorityMs;
    if (this.#asksLeft > 0 || this.#parts.shared.electorate === null)
      this.#askMs = Math.min(this.#askMs, turn.authorityMs);
  }

  onVoters(turn: EventContext): void {
    this.#watchMs = turn.authorityMs;
  }

  /** Schedules an alarm because the daemon disconnected without announcing a shutdown. */
  onDaemonGone(turn: EventContext): void {
    this.#daemonAlarmMs = turn.authorityMs + daemonDownMs;
  }

  onDaemonHere(): void {
    this.#daemonAlarmMs = Infinity;
  }

  #watchAll(turn: EventContext): void {
    this.#watchMs = turn.authorityMs + watchIntervalMs;
    const names: LeaseName[] = [];
    let isHolding = false;
    for (const lease of this.#parts.agents.leases()) {
      isHolding ||= lease.isHolding;
      if (lease.needsWatch) names.push(lease.name);
    }
    this.sendWatch(names, turn);
    if (this.#rounds++ % 2 === 0) this.#probeVoters({ names, isHolding }, turn);
  }

  /**
   * Sends the voters a query about some lease, just to learn whether they are up, if this host would otherwise have no
   * contact with them. A lease holder does not need this, because it hears from them with every renewal. A host that
   * cannot acquire any lease does, and so does a voter that follows all its leases through its own votes. Called every
   * second polling interval.
   *
   * A host that is not a voter also asks about leases that it is not waiting for, because it is told only who acquired
   * them, not whether they were renewed or ended. Every host asks about the leases that were reported as parked.
   */
  #probeVoters(
    own: { readonly names: readonly LeaseName[]; readonly isHolding: boolean },
    turn: EventContext,
  ) {
    const voters = this.#parts.shared.electorate?.voters ?? [];
    let asked = this.#someDoubtful(own.names, voters.includes(turn.self), turn);
    if (asked.length > 0 && voters.includes(turn.self)) turn.send(turn.self, this.#watch(asked));
    // Any lease of this environment will do, because the voters know it too.
    const first = this.#parts.desired.listed.keys().next().value;
    const hearsNobody =
      !own.isHolding && own.names.every((one) => this.#isTrackedLocally(one, turn));
    if (asked.length === 0 && hearsNobody && first !== undefined) asked = [first];
    if (asked.length === 0) return;
    for (const voter of voters) if (voter !== turn.self) turn.send(voter, this.#watch(asked));
  }

  /**
   * Returns the next round-robin batch of leases whose holder is uncertain, excluding those in `names`, which the
   * voters were already asked about.
   */
  #someDoubtful(names: readonly LeaseName[], isVoter: boolean, turn: EventContext): LeaseName[] {
    const waiting = new Set(names);
    const all: LeaseName[] = [];
    for (const lease of this.#parts.agents.leases()) {
      const { name } = lease;
      if (
        this.#parts.desired.isListed(name) &&
        !waiting.has(name) &&
        lease.isDoubtful(isVoter, turn)
      )
        all.push(name);
    }
    if (all.length <= doubtfulMax) return all;
    const start = this.#doubtfulFrom % all.length;
    this.#doubtfulFrom = start + doubtfulMax;
    return [...all.slice(start), ...all.slice(0, start)].slice(0, doubtfulMax);
  }

  /**
   * Asks the voters to report the state of these leases. Pass only the leases that need it: voters respond once per
   * lease, so asking about all leases each time one is lost could cause a hundred thousand responses. Remote voters are
   * not asked about leases that this host follows as a voter itself.
   */
  sendWatch(names: readonly LeaseName[], turn: EventContext): void {
    const voters = this.#parts.shared.electorate?.voters;
    if (!voters || names.length === 0) return;
    const unheard = names.filter((name) => !this.#isTrackedLocally(name, turn));
    for (const voter of voters) {
      const wanted = voter === turn.self ? names : unheard;
      if (wanted.length > 0) turn.send(voter, this.#watch(wanted));
    }
  }

  /**
   * Whether this host, as a voter, has currently granted the lease to another host. If so, it sees every renewal and
   * release, and need not ask other voters when the lease ends.
   */
  #isTrackedLocally(name: LeaseName, turn: EventContext): boolean {
    const { chain, acceptor } = this.#parts;
    if (!chain.isVoter() || acceptor.isSilent(turn)) return false;
    const seen = acceptor.peek(name, turn.monoMs);
    return seen?.state === 'active' && seen.owner.host !== turn.self;
  }

  #watch(names: readonly LeaseName[]): Watch {
    return { kind: 'watch', env: this.#parts.chain.askRef().env, names };
  }

  #askPeers(turn: EventContext): void {
    if (this.#asksLeft > 0) this.#asksLeft--;
    // Keep asking while no voters are known, because the guard can do nothing without them.
    const mustAsk = this.#asksLeft > 0 || this.#parts.shared.electorate === null;
    this.#askMs = mustAsk ? turn.authorityMs + askIntervalMs : Infinity;
    const ref = this.#parts.chain.askRef();
    for (const peer of this.#parts.desired.peers)
      if (peer !== turn.self) turn.send(peer, { kind: 'config-ask', ...ref });
  }

  #alarmDaemon(turn: EventContext): void {
    this.#daemonAlarmMs = Infinity;
    for (const lease of this.#parts.agents.leases()) {
      if (!lease.isHolding || !lease.hasGate) continue;
      const text =
        'the daemon on the lease holder is not running; the guard process continues to renew the lease';
      turn.event('lease.daemon-down', 'alarm', lease.name, text);
    }
  }
}
