/**
 * Simulates the guard processes of all hosts without the lease protocol, which has its own simulator. The first
 * candidate that reaches a quorum acquires a lease and keeps it. Statuses, facts and commands have the same format as
 * those of real guards.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type {
  GuardCommand,
  GuardReply,
  GuardStatus,
  LeaseHistory,
  LeaseStatus,
} from '../../daemon/lease/guard-api.ts';
import { majorityOf } from '../../daemon/lease/model.ts';
import type { ChosenConfig, Epoch, LeaseName } from '../../daemon/lease/model.ts';
import { candidatesFor } from '../../daemon/plan/leases/candidates.ts';
import { emptyDynamics } from '../../daemon/plan/leases/leases.ts';
import { leaseSubjects, plannerLeaseOf } from '../../daemon/plan/leases/leases.ts';
import type { LeaseSubject } from '../../daemon/plan/leases/leases.ts';
import type { Scheduler } from '../sim/scheduler.ts';
import { createChosenConfig } from '../unit/operations/fake-leases.ts';

const pollIntervalMs = 1_000;
/** How long a holder must be unreachable before another host takes over. */
const exclusionMs = 1_600;
const handoverMs = 600;
/** How long a host that released a lease must wait before acquiring it again. */
const restMs = 15_000;
const historyMax = 32;
const remainMs = 1_200;

export interface GuardsOptions {
  readonly env: string;
  readonly version: string;
  readonly voters: readonly HostId[];
  readonly scheduler: Scheduler;
  readonly wallMs: () => number;
  /** Whether both hosts are up and can reach each other. */
  readonly isReached: (from: HostId, to: HostId) => boolean;
  /** Returns the inputs of the committed plan, or null if there is none. */
  readonly inputs: () => PlanInputs | null;
  /** Returns all hosts of the environment. */
  readonly hosts: () => readonly HostId[];
  /** Called when the status of any guard has changed. */
  readonly changed: () => void;
}

interface Held {
  host: HostId | null;
  epoch: Epoch;
  isMoving: boolean;
  /** When the holder became unreachable, or null if it is reachable. */
  lostAtMs: number | null;
  /** The host that released the lease, and the time until which it may not acquire it again. */
  rest: { readonly host: HostId; readonly untilMs: number } | null;
  readonly history: LeaseHistory[];
}

interface Known {
  readonly name: LeaseName;
  readonly subject: LeaseSubject | null;
  readonly candidates: readonly HostId[];
}

export class PageGuards {
  /** Reasons why no host can acquire a service's lease, keyed by service name. */
  readonly refusals = new Map<string, string>();
  readonly #options: GuardsOptions;
  readonly #chosen: ChosenConfig;
  readonly #held = new Map<LeaseName, Held>();
  #known: readonly Known[] = [];

  constructor(options: GuardsOptions) {
    this.#options = options;
    this.#chosen = createChosenConfig(options.voters);
    this.#schedulePoll();
  }

  /** Returns the leases that a host currently holds with its cgroup gate open. */
  heldBy(host: HostId): ReadonlyMap<LeaseName, Epoch> {
    return new Map(
      [...this.#held].flatMap(([name, held]) =>
        held.host === host && !held.isMoving ? [[name, held.epoch] as const] : [],
      ),
    );
  }

  /** Returns the status that this host's guard would report. */
  status(self: HostId): GuardStatus {
    const { env, version, isReached } = this.#options;
    const voters = this.#chosen.config.voters.map((host) => {
      const isHeard = host === self || isReached(self, host);
      return { host, isReachable: isHeard, isSilent: false, lastHeardMs: isHeard ? 40 : 14_000 };
    });
    return {
      v: 1,
      env,
      self,
      session: 'a'.repeat(24),
      pid: 4711,
      version,
      chosen: this.#chosen,
      storesCopySets: true,
      voters,
      hasQuorum: this.#hasMajority(self),
      silentMs: 0,
      hasForgotten: false,
      isParked: false,
      gateFault: null,
      leases: this.#known.map((known) => this.#statusOf(self, known)),
      counters: {},
    };
  }

  async command(self: HostId, command: GuardCommand): Promise<GuardReply> {
    const name = 'name' in command ? command.name : null;
    const held = name === null ? undefined : this.#held.get(name);
    if (name === null || held?.host !== self)
      return refused('LEASE_NOT_HELD', 'another host holds it');
    if (command.kind === 'switch') return this.#switch(name, held, command);
    if (command.kind !== 'release')
      return refused('LEASE_DENIED', 'guards that are simulated only switch and release');
    const { scheduler } = this.#options;
    this.#note(held, 'released', command.reason);
    held.host = null;
    held.rest = { host: self, untilMs: scheduler.nowMs + restMs };
    this.#options.changed();
    return { isOk: true };
  }

  /** Re-evaluates all leases immediately. */
  look(): void {
    const before = JSON.stringify([...this.#held]);
    this.#known = this.#subjects();
    const names = new Set(this.#known.map(({ name }) => name));
    for (const name of this.#held.keys()) if (!names.has(name)) this.#held.delete(name);
    for (const known of this.#known) this.#decide(known);
    if (JSON.stringify([...this.#held]) !== before) this.#options.changed();
  }

  #schedulePoll(): void {
    this.#options.scheduler.after(pollIntervalMs, () => {
      this.look();
      this.#schedulePoll();
    });
  }

  #subjects(): Known[] {
    const { env, inputs, hosts } = this.#options;
    const planner = { name: plannerLeaseOf(env), subject: null, candidates: hosts() };
    const committed = inputs();
    if (committed === null) return [planner];
    const subjects = [...leaseSubjects(committed).values()].map((subject): Known => {
      const lastHolder = this.#held.get(subject.lease)?.host ?? null;
      const { hosts: candidates } = candidatesFor(subject, committed, {
        ...emptyDynamics,
        lastHolder,
      });
      return { name: subject.lease, subject, candidates };
    });
    return [planner, ...subjects];
  }

  #decide({ name, subject, candidates }: Known): void {
    const held = this.#heldOf(name);
    const { scheduler } = this.#options;
    if (held.isMoving) return;
    if (held.host !== null && this.#hasMajority(held.host) && isWanted(subject)) {
      held.lostAtMs = null;
      // If the holder is drained or has lost its role, hand the lease over as soon as there is another candidate.
      const [first] = candidates;
      const isLeaving = subject !== null && candidates.length > 1 && !this.#stays(subject, held);
      if (isLeaving && first !== undefined) this.#take(held, first, 'handed-over');
      return;
    }
    if (held.host !== null) {
      held.lostAtMs ??= scheduler.nowMs;
      if (isWanted(subject) && scheduler.nowMs - held.lostAtMs < exclusionMs) return;
      this.#note(held, 'expired', 'its time was over');
      held.host = null;
    }
    const next = candidates.find((host) => this.#mayTake(host, held, subject));
    if (next !== undefined) this.#take(held, next, 'acquired');
  }

  #stays(subject: LeaseSubject, { host }: Held): boolean {
    const inputs = this.#options.inputs();
    return (
      inputs?.hosts.some(({ id, isDrained, roles }) => {
        return id === host && !isDrained && roles.includes(subject.role);
      }) === true
    );
  }

  #mayTake(host: HostId, { rest }: Held, subject: LeaseSubject | null): boolean {
    const isResting = rest?.host === host && this.#options.scheduler.nowMs < rest.untilMs;
    return (
      !isResting &&
      isWanted(subject) &&
      this.#refusalOf(subject) === null &&
      this.#hasMajority(host)
    );
  }

  #refusalOf(subject: LeaseSubject | null): string | null {
    return subject?.services.flatMap(({ name }) => this.refusals.get(name) ?? [])[0] ?? null;
  }

  async #switch(
    name: LeaseName,
    held: Held,
    { to, reason }: GuardCommand & { kind: 'switch' },
  ): Promise<GuardReply> {
    const known = this.#known.find((one) => one.name === name);
    const others = (known?.candidates ?? []).filter((host) => host !== held.host);
    const next = to ?? others.find((host) => this.#mayTake(host, held, known?.subject ?? null));
    if (next === undefined || !others.includes(next))
      return refused('NO_CANDIDATE', 'no other host may take it');
    held.isMoving = true;
    this.#options.changed();
    await new Promise<void>((resolve) => this.#options.scheduler.after(handoverMs, resolve));
    this.#take(held, next, 'handed-over', reason);
    this.#options.changed();
    return { isOk: true, epoch: held.epoch, holder: next };
  }

  #take(held: Held, host: HostId, what: LeaseHistory['what'], why = 'it was free'): void {
    held.host = host;
    held.epoch += 1;
    held.isMoving = false;
    held.lostAtMs = null;
    this.#note(held, what, why);
  }

  #note(held: Held, what: LeaseHistory['what'], why: string): void {
    const { epoch, host, history } = held;
    if (host === null) return;
    history.push({ epoch, host, what, why, atWallMs: Math.round(this.#options.wallMs()) });
    if (history.length > historyMax) history.shift();
  }

  #heldOf(name: LeaseName): Held {
    const known = this.#held.get(name);
    if (known !== undefined) return known;
    const made = { host: null, epoch: 0, isMoving: false, lostAtMs: null, rest: null, history: [] };
    this.#held.set(name, made);
    return made;
  }

  #hasMajority(host: HostId): boolean {
    const { voters } = this.#chosen.config;
    const { isReached } = this.#options;
    const received = voters.filter((voter) => isReached(host, voter));
    return isReached(host, host) && received.length >= majorityOf(voters.length);
  }

  #statusOf(self: HostId, { name, subject, candidates }: Known): LeaseStatus {
    const held = this.#heldOf(name);
    const { host, epoch, isMoving, history } = held;
    const isOurs = host === self;
    const why = this.#refusalOf(subject) ?? '';
    return {
      name,
      title: subject?.title ?? `planner ${this.#options.env}`,
      state: !isOurs ? 'idle' : isMoving ? 'handing-over' : 'active',
      epoch,
      holder:
        host === null
          ? null
          : { owner: { host, session: 'a'.repeat(24) }, state: 'active', remainMs },
      remainMs: isOurs ? remainMs : null,
      gate: subject === null ? 'none' : isOurs ? 'open' : 'closed',
      profile: subject?.settings.profile ?? 'fast',
      onLoss: subject?.settings.onLoss ?? 'stop',
      candidates,
      mayAcquire: why === '',
      why,
      history,
    };
  }
}

/**
 * Whether a lease should have a holder. A stopped service needs none, but a storage lease is held even if no service
 * uses it.
 */
function isWanted(subject: LeaseSubject | null): boolean {
  if (subject === null || subject.storage !== null) return true;
  return subject.services.some(({ isEnabled }) => isEnabled);
}

function refused(code: string, reason: string): GuardReply {
  return { isOk: false, code, details: { reason } };
}
