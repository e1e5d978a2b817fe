/**
 * The firewall plugin. It manages one nftables table that only blocks traffic, and opens the ports of sites in other
 * firewalls. See ADR 24.
 *
 * Start reading at `policy.ts` and `table-text.ts`. `reconciler.ts` loads the table, `trial.ts` and `witness.ts` prevent
 * lockouts, and `report.ts` builds the report for users.
 */
import { PluginError, type PluginKey } from '../../api.ts';
import type {
  DesiredView,
  ItemFailure,
  Plugin,
  ReconcileOutcome,
  RunningPlugin,
} from '../../api.ts';
import type { DesiredFirewall } from '../schema/desired.ts';
import { firewallState, type State } from './files.ts';
import { FirewallReconciler, type Parts, type ActiveRules } from './reconciler.ts';
import { KernelTable, removeTable, tableNameOf, type TableOwner } from './kernel-table.ts';
import { HostInspector } from './host-inspector.ts';
import { thisMachine, type Machine, orNone } from './machine.ts';
import { keepOpened, openingsFor } from './other-firewalls.ts';
import type { FirewallPorts } from './ports.ts';
import type { FirewallReport, Kept } from './report-types.ts';
import { Trials } from './trial.ts';
import { Witness } from './witness.ts';
import { conflict } from '../../shared/network-rules.ts';
import { blocksMore } from './outgoing.ts';
import { StateFile } from '../../../daemon/system/state.ts';
import { oneAtATime } from '../../../daemon/base/one-at-a-time.ts';
import { hostError } from '../../shared/host-error.ts';
import { isOff, restrictsPorts, policyOf } from './policy.ts';
import { connectionsOf } from './connections.ts';
import { listenersOf, sshPortsOf } from './listeners.ts';
import { countsOf, droppingChains } from './counters.ts';
import { blockedCallerRows, rowsOf, type ReportInput, refusedRows } from './report.ts';
import { filterOf } from './verdict.ts';
import { unmanagedListeners, buildAllowlist } from './allowlist.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

export const firewallName: PluginKey<RunningFirewall> = 'firewall';

const tickMs = 500;
/**
 * How many times a failed load of the rules is retried quickly. After that it is only retried at the daemon's regular
 * reconcile interval, and ports may be open in the meantime.
 */
const retriesMax = 3;
/** How often other firewalls are rechecked while the site ports are unchanged, because one may be enabled at any time. */
const openEveryMs = 60_000;
/** How long new containers wait for their rules, so that a hung firewall cannot keep them from starting. */
const coverMsMax = 2_000;

/** `trialMs` is how long new rules stay active without being confirmed before they are reverted. */
export function firewallPlugin(
  ports: FirewallPorts,
  machine: Machine = thisMachine(),
  trialMs = 60_000,
): Plugin<RunningFirewall> {
  return {
    name: firewallName,
    async start(context) {
      const state = new StateFile<State>(firewallState, context);
      const host = { context, machine, ports, state };
      return new RunningFirewall({
        ...host,
        table: new KernelTable(context, machine),
        inspector: new HostInspector(host),
        trials: new Trials(context.clock, state, trialMs),
        witness: new Witness(context, ports),
      });
    },
  };
}

export class RunningFirewall implements RunningPlugin {
  readonly #parts: Parts;
  readonly #reconciler: FirewallReconciler;
  #desired: DesiredFirewall | undefined = undefined;
  #mark = '';
  /** Why the table does not match the desired state, or null if it does. */
  #fault: ItemFailure | null = null;
  #opened = { ports: '', atMs: -Infinity, failures: [] as readonly ItemFailure[] };
  /**
   * Makes `keep` (the `trellis firewall keep` command) and reconciles run one at a time. At most one of each is ever
   * waiting.
   */
  readonly #inTurn = oneAtATime();
  #isBusy = false;
  #retries = 0;
  /** The nftables tables that this machine created under previous host IDs. */
  readonly #previousTables = new Set<string>();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#reconciler = new FirewallReconciler(parts);
    parts.context.timers.every(tickMs, () => this.#tick());
  }

  reconcile(view: DesiredView): Promise<ReconcileOutcome> {
    return this.#serialized(async () => {
      const outcome = { changes: [] as string[], failures: [] as ItemFailure[] };
      if (this.#parts.context.timers.stopped.aborted) return outcome;
      // Do not build rules right after the daemon starts: until the other hosts have reported their addresses, the
      // rules would block them.
      if (view.isEarly === true && this.#reconciler.activeRules === null) return this.#whileEarly();
      this.#desired = view.firewall;
      if (!this.#parts.machine.hasRight)
        return { changes: [], failures: unprivilegedFailures(view.firewall) };
      if (view.firewall !== undefined) this.#mark = this.#parts.inspector.mark(view.firewall);
      const step = async (item: keyof typeof consequences, work: Promise<readonly string[]>) => {
        try {
          outcome.changes.push(...(await work));
          return null;
        } catch (error) {
          outcome.failures.push(failureOf(item, error));
          return outcome.failures.at(-1) ?? null;
        }
      };
      await step('former-firewall', this.#removePreviousTables());
      this.#fault = await step('firewall', this.#reconciler.keep(view.firewall));
      const unswept = await step('firewall-connections', this.#reconciler.sweep());
      // Failing to close forbidden connections, usually because conntrack is not installed, raises an alert only if an
      // operator has configured firewall rules. `trellis doctor` reports the missing tool in any case.
      if (unswept !== null && !hasCustomRules(view.firewall)) outcome.failures.pop();
      await step('other-firewall', this.#open());
      outcome.failures.push(...this.#opened.failures, ...this.#trialFailures());
      return outcome;
    });
  }

  /**
   * Loads the rules for addresses that were just allocated, so that a new container is never open to other projects, and its
   * first connection is not delayed. Never rejects.
   */
  async coverNewAddresses(): Promise<void> {
    const { timers } = this.#parts.context;
    const done = new AbortController();
    const load = this.#serialized(async () => {
      if (timers.stopped.aborted || this.#reconciler.activeRules?.desired.inside === undefined)
        return;
      await this.#reconciler.keep(this.#desired).catch((error: unknown) => {
        this.#fault = failureOf('firewall', error);
      });
    });
    await Promise.race([load, timers.pause(coverMsMax, done.signal)]);
    done.abort();
  }

  /** Reports the active rules, or returns null if no desired state with a firewall has arrived yet. */
  async describe(): Promise<FirewallReport | null> {
    if (this.#desired === undefined) return null;
    const listed = await describeActive(this.#parts, this.#desired, this.#reconciler.activeRules);
    const { trials, state } = this.#parts;
    const outgoing = this.#reconciler.activeRules && (trials.running ?? state.now).outgoing;
    return { ...this.#status(), ...listed, ...(outgoing && { outgoing }) };
  }

  /** Previews a policy without changing anything. Rejects with TOOL_MISSING or COMMAND_FAILED. */
  async suppose(desired: DesiredFirewall): Promise<FirewallReport> {
    return {
      state: 'supposed',
      ...(await describePreview(this.#parts, desired, this.#reconciler.activeRules)),
    };
  }

  /**
   * Returns the SSH and Trellis ports that the firewall never blocks. SSH ports are only included if a rule could
   * otherwise block them.
   */
  neverClosed(): readonly number[] {
    return this.#reconciler.activeRules?.policy.neverClosed ?? [];
  }

  /** Returns the ufw or firewalld commands that would open these site ports. Rejects with COMMAND_FAILED. */
  async openings(ports: readonly number[]): Promise<readonly string[]> {
    const { machine } = this.#parts;
    return machine.hasRight ? await openingsFor(machine, { ports, link: this.#link() }) : [];
  }

  /**
   * Makes unconfirmed firewall rules permanent, after an operator has verified that they lock nobody out. Rejects with
   * CONFLICT if they clearly do, or with TOOL_MISSING or COMMAND_FAILED.
   */
  keep(): Promise<Kept> {
    return this.#serialized(async () => {
      const { trials, context } = this.#parts;
      if (context.timers.stopped.aborted || (trials.running === null && !trials.hasLapsed))
        return 'nothing';
      if (await this.#reconciler.isEverySessionCut()) {
        throw hostError(
          'cannot confirm the new rules because every SSH session on this host uses a port that they close',
          'log in again and run this command in the new session; if that fails, keep the port open with `trellis firewall allow PORT`',
        );
      }
      const isKept = await trials.confirm();
      if (!isKept) trials.forget();
      context.requestReconcile('an operator ran `trellis firewall keep`');
      await this.#reconciler.keep(this.#desired);
      return isKept || trials.running === null ? 'kept' : 'again';
    });
  }

  /**
   * Schedules the removal of the firewall table that this machine created under a previous host ID, because its
   * outdated rules would keep blocking traffic.
   */
  forget(member: TableOwner): void {
    if (tableNameOf(member) === this.#parts.table.name) return;
    this.#previousTables.add(tableNameOf(member));
    this.#parts.context.requestReconcile(
      "found firewall rules from this host's previous cluster membership",
    );
  }

  /** Stops the plugin. The nftables table stays loaded, and unconfirmed rules expire on their own. */
  async stop(): Promise<void> {
    await this.#serialized(() => Promise.resolve(this.#parts.table.stop()));
  }

  async purge(): Promise<void> {
    const { machine, state } = this.#parts;
    await this.stop();
    if (machine.hasRight) {
      await this.#reconciler.remove();
      await keepOpened(machine, state, { ports: [], link: null });
    }
    await state.remove();
  }

  #serialized<T>(work: () => Promise<T>): Promise<T> {
    return this.#inTurn(() => {
      this.#isBusy = true;
      return work().finally(() => (this.#isBusy = false));
    });
  }

  async #removePreviousTables(): Promise<readonly string[]> {
    for (const name of this.#previousTables) {
      await removeTable(this.#parts.machine, name);
      this.#previousTables.delete(name);
    }
    return [];
  }

  async #whileEarly(): Promise<ReconcileOutcome> {
    const pending = ['waiting for the status of other hosts'];
    try {
      if (this.#parts.machine.hasRight) await this.#reconciler.restore();
      return { changes: [], failures: [], pending };
    } catch (error) {
      return { changes: [], failures: [failureOf('firewall', error)], pending };
    }
  }

  #tick(): void {
    const { context, inspector, trials, witness } = this.#parts;
    witness.answer();
    if (this.#fault === null) this.#retries = 0;
    else if (this.#fault.code === 'COMMAND_FAILED' && !this.#isBusy && this.#retries++ < retriesMax)
      context.requestReconcile('trying again to load the firewall rules');
    if (this.#desired === undefined || this.#reconciler.activeRules === null) return;
    const mark = inspector.mark(this.#desired);
    if (mark !== this.#mark || trials.running !== null)
      context.requestReconcile(
        'cluster members or containers changed, or new firewall rules are waiting for confirmation',
      );
    this.#mark = mark;
  }

  #link(): string | null {
    const own = `${this.#desired?.advertise}/`;
    const links = this.#parts.machine.interfaces();
    return (
      links.find(({ addresses }) => addresses.some((one) => one.startsWith(own)))?.name ?? null
    );
  }

  /**
   * Opens site ports in other firewalls. A port restricted to some networks is only opened while the Trellis table
   * blocks everyone else.
   */
  async #open(): Promise<readonly string[]> {
    const { machine, state, context } = this.#parts;
    const guarded = this.#reconciler.activeRules?.policy.rules.filter(
      ({ desired, from }) => desired.kind === 'site' && from !== null,
    );
    const ports = (this.#desired?.rules ?? [])
      .filter(({ kind, protocol }) => kind === 'site' && protocol === 'tcp')
      .filter(
        ({ port, from }) =>
          from === undefined || guarded?.some((one) => one.port === port) === true,
      )
      .map(({ port }) => port);
    const nowMs = context.clock.monotonicMs();
    if (ports.join() === this.#opened.ports && nowMs - this.#opened.atMs < openEveryMs) return [];
    const { changes, denied } = await keepOpened(machine, state, { ports, link: this.#link() });
    const failures = denied.map((port) =>
      conflict(
        `other-firewall ${port}`,
        `a ufw rule blocks port ${port}/tcp, which a site listens on`,
        'find the rule with `ufw status numbered`, and remove it with `ufw delete NUMBER`',
      ),
    );
    this.#opened = { ports: ports.join(), atMs: nowMs, failures };
    return changes;
  }

  /**
   * Reports unconfirmed firewall rules that were reverted or need an operator's confirmation. Rules that will be
   * confirmed automatically once another host connects are not reported.
   */
  #trialFailures(): readonly ItemFailure[] {
    const { running, hasLapsed, risk } = this.#parts.trials;
    if (hasLapsed) {
      const why = risk === null ? '' : `: ${risk.reason}`;
      const remedy = blocksMore(this.#desired?.outgoing?.limits, this.#parts.state.now.outgoing)
        ? 'allow the networks that this host needs with `trellis env set outgoing.allow`'
        : 'allow the port with `trellis firewall allow PORT`';
      const todo = `${remedy}, or try the rules again with \`trellis firewall keep\``;
      const reason = `new firewall rules were reverted because they were not confirmed${why}`;
      return [conflict('firewall-trial', reason, todo)];
    }
    if (running === null || risk?.mayPass !== false) return [];
    const todo = 'log in again, and run `trellis firewall keep` in the new session';
    const reason = `new firewall rules will be reverted unless they are confirmed: ${risk.reason}`;
    return [conflict('firewall-trial', reason, todo)];
  }

  #status(): Pick<FirewallReport, 'state' | 'reason' | 'leftMs'> {
    const { machine, trials } = this.#parts;
    if (this.#desired !== undefined && isOff(this.#desired))
      return {
        state: 'none',
        reason: 'the firewall is off; enable it with `trellis env set firewall own`',
      };
    if (!machine.hasRight)
      return { state: 'none', reason: `${unprivileged.reason}; ${unprivileged.todo}` };
    if (this.#fault !== null) return { state: 'failed', reason: this.#fault.message };
    const reason = this.#trialFailures()[0]?.message;
    if (trials.hasLapsed) return { state: 'taken-back', reason: reason ?? '' };
    if (trials.running !== null)
      return {
        state: 'trial',
        leftMs: Math.round(trials.running.leftMs()),
        reason:
          reason ??
          'the rules will be confirmed as soon as another cluster member opens a new connection',
      };
    return this.#reconciler.activeRules === null
      ? { state: 'none', reason: 'no ports need to be closed on this host' }
      : { state: 'in-force' };
  }
}

function hasCustomRules(desired: DesiredFirewall | undefined): boolean {
  if (desired === undefined || desired.policy === 'off') return false;
  return desired.policy !== 'own' || desired.outgoing !== undefined || restrictsPorts(desired);
}

const unprivileged = {
  reason: 'the firewall is inactive because the daemon lacks the privileges to change the network',
  todo: 'run the daemon as root or with the NET_ADMIN capability',
};

/**
 * An unprivileged daemon is a deliberate choice, so it is only reported if an operator might rely on rules: those that they
 * configured, or those that keep the services on this host apart.
 */
function unprivilegedFailures(desired: DesiredFirewall | undefined): readonly ItemFailure[] {
  const { instances = {}, isolated = {} } = desired?.inside ?? {};
  const services = new Set(Object.values(instances));
  const separates = Object.values(isolated).some((callers) => callers.length < services.size);
  return hasCustomRules(desired) || separates
    ? [conflict('firewall', unprivileged.reason, unprivileged.todo)]
    : [];
}

const consequences = {
  firewall: 'the firewall rules are not active',
  'former-firewall':
    "firewall rules from this host's previous cluster membership may still block ports",
  'firewall-connections': 'connections that the firewall now forbids may still be open',
  'other-firewall': 'another firewall may block the ports of sites',
};

/**
 * Builds a firewall failure. It is never marked as transient, because services also run without a firewall, so no
 * command should wait for it to clear. The next periodic reconcile retries.
 */
function failureOf(item: keyof typeof consequences, error: unknown): ItemFailure {
  const { code = 'COMMAND_FAILED', details = {} } = error instanceof PluginError ? error : {};
  const isMissing = code === 'TOOL_MISSING';
  const reason = `${consequences[item]}: ${isMissing ? `${String(details['tool'])} is not installed` : reasonOf(error)}`;
  const { how, todo: remedy } = details as { how?: string; todo?: string };
  const usual = 'run `trellis firewall show` for details; Trellis retries automatically';
  const todo = isMissing ? `install it with: ${how}` : (remedy ?? usual);
  return { ...conflict(item, reason, todo), code, details: { ...details, reason, todo } };
}

type Listed = Pick<FirewallReport, 'rows' | 'refused' | 'others' | 'sshPorts'>;

/** Gathers the host data for a report of the active rules. */
async function describeActive(
  parts: Parts,
  desired: DesiredFirewall,
  active: ActiveRules | null,
): Promise<Listed> {
  const { context, machine, state, table } = parts;
  const sshPorts = await orNone(context, sshPortsOf(machine));
  const local = active?.local ?? { ...parts.inspector.known(desired), sshPorts };
  const policy = active?.policy ?? policyOf(desired, local);
  const isTried = active?.trial != null && active.trial.leftMs() > 0;
  const found: ReportInput = {
    desired: active?.desired ?? desired,
    // Add the SSH ports for the report. The policy itself includes them only when one of its rules could block them.
    policy: {
      ...policy,
      neverClosed: [...new Set([...policy.neverClosed, ...(active?.kept == null ? sshPorts : [])])],
    },
    local: { ...local, sshPorts: [...local.sshPorts, ...sshPorts] },
    allowlist: (isTried ? active.trial?.allowlist : active?.kept) ?? null,
    isClosing: active !== null,
    taken: state.now.taken ?? [],
    listeners: await orNone(context, listenersOf(machine)),
    opened: state.now.opened,
    counts: active === null ? {} : await countsOf(machine, table.name),
  };
  const others = machine.hasRight ? await orNone(context, droppingChains(machine)) : [];
  return { rows: rowsOf(found), refused: blockedCallerRows(found), others };
}

/**
 * Previews the effect of a firewall policy. Rejects with TOOL_MISSING or COMMAND_FAILED instead of returning an
 * incomplete, misleading preview.
 */
async function describePreview(
  parts: Parts,
  desired: DesiredFirewall,
  active: ActiveRules | null,
): Promise<Listed> {
  const { context, machine, state } = parts;
  const sshPorts = await orNone(context, sshPortsOf(machine));
  const local = { ...parts.inspector.known(desired), sshPorts };
  const policy = policyOf(desired, local);
  const listeners = await listenersOf(machine);
  const taken = state.now.taken ?? unmanagedListeners(listeners, policy);
  const allowlist = desired.policy === 'closed' ? buildAllowlist(taken, desired.hostPorts) : null;
  const isClosing = !isOff(desired);
  const { opened } = state.now;
  const found = { desired, policy, local, allowlist, isClosing, taken, listeners, opened };
  const admits = filterOf(policy, allowlist, local.interfaces);
  const seen = isClosing ? await connectionsOf(machine, null) : [];
  const admitsNow = active && filterOf(active.policy, active.kept, active.local.interfaces);
  const blocked = seen.filter((one) => !admits(one) && admitsNow?.(one) !== false);
  return { rows: rowsOf(found), refused: refusedRows(found, blocked), others: [], sshPorts };
}
