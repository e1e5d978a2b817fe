/**
 * Reconciles the nftables table with the desired state: builds the policy, activates a stricter allowlist provisionally
 * until it is confirmed, and closes connections that are now forbidden.
 */
import type { DesiredFirewall } from '../schema/desired.ts';
import { connectionsOf, closeConnection, closedMax, type Connection } from './connections.ts';
import type { KernelTable } from './kernel-table.ts';
import { listenersOf } from './listeners.ts';
import type { HostInspector, HostAccess } from './host-inspector.ts';
import { orNone } from './machine.ts';
import {
  closesAnything,
  isOff,
  policyOf,
  type Policy,
  type HostState,
  type Port,
} from './policy.ts';
import { tableOf, type Table } from './table-text.ts';
import type { LockoutRisk, Trial, Trials } from './trial.ts';
import { changedPorts, filterOf } from './verdict.ts';
import { isNarrower, unmanagedListeners, buildAllowlist, type Allowlist } from './allowlist.ts';
import type { Witness } from './witness.ts';
import { blocksMore, outgoingChains } from './outgoing.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { bootRulesName } from './files.ts';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { reasonOf } from '../../../daemon/base/errors.ts';

export interface Parts extends HostAccess {
  readonly table: KernelTable;
  readonly inspector: HostInspector;
  readonly trials: Trials;
  readonly witness: Witness;
}

export interface ActiveRules {
  readonly desired: DesiredFirewall;
  readonly policy: Policy;
  readonly local: HostState;
  readonly kept: Allowlist;
  readonly trial: Trial | null;
}

export class FirewallReconciler {
  readonly #parts: Parts;
  /** The active rules, or null if this daemon has not loaded a table. */
  activeRules: ActiveRules | null = null;
  /** Fingerprints of `activeRules`, used to detect cheaply that nothing has changed. */
  #keys = { inputs: '', limits: '' };
  /** True if a table may exist in the kernel, possibly left by an earlier daemon. */
  #mayHaveTable: boolean;
  /** The ports whose existing connections still have to be checked against the new rules, or null for all ports. */
  #unswept: readonly Port[] | null = [];
  /** How many rounds of closing forbidden connections have run since the table was last loaded. */
  #sweeps = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#mayHaveTable = existsSync(join(parts.context.stateDir, bootRulesName));
  }

  async restore(): Promise<void> {
    if (this.#mayHaveTable && this.activeRules === null) await this.#parts.table.restore();
  }

  /**
   * Applies the desired rules and resolves to the changes. Rejects with TOOL_MISSING or COMMAND_FAILED, in which case
   * the previous rules stay active.
   */
  async keep(desired: DesiredFirewall | undefined): Promise<readonly string[]> {
    const { inspector, trials, witness, state } = this.#parts;
    if (desired === undefined || isOff(desired)) return this.remove();
    const isClosed = desired.policy === 'closed';
    if (isClosed && state.now.taken === null) inspector.forgetSshPorts();
    const local = await inspector.look(desired);
    const inputs = JSON.stringify([desired, local]);
    const known = inputs === this.#keys.inputs ? this.activeRules?.policy : undefined;
    const policy = known ?? policyOf(desired, local);
    if (!isClosed && !closesAnything(policy) && desired.outgoing === undefined)
      return this.remove();
    if (!isClosed) await state.save({ taken: null });
    else if (state.now.taken === null)
      await state.save({
        taken: unmanagedListeners(await listenersOf(this.#parts.machine), policy),
      });
    await trials.want(
      isClosed ? buildAllowlist(state.now.taken ?? [], desired.hostPorts) : null,
      desired.outgoing?.limits,
    );
    const wanted = { desired, policy, local };
    const changes = await this.#load(wanted, inputs);
    const trial = trials.running;
    witness.ask(trial?.id ?? null);
    if (trial === null) return changes;
    if (trials.risk?.mayPass !== false) trials.risk = await this.#lockoutRisk(trial, policy, local);
    if (trials.risk !== null || !(await trials.confirm())) return changes;
    witness.ask(null);
    return [...changes, ...(await this.#load(wanted, inputs))];
  }

  async remove(): Promise<readonly string[]> {
    const { table, trials, witness, state } = this.#parts;
    if (!this.#mayHaveTable && state.now.taken === null) return [];
    await table.remove();
    await trials.want(null);
    await state.save({ taken: null });
    witness.ask(null);
    [this.activeRules, this.#mayHaveTable, this.#unswept] = [null, false, []];
    return ['firewall rules removed'];
  }

  /**
   * Closes the existing connections that the confirmed rules forbid. Rejects if a tool fails, and continues at the next
   * call.
   */
  async sweep(): Promise<readonly string[]> {
    const { machine, context } = this.#parts;
    if (this.activeRules === null || this.#unswept?.length === 0) return [];
    const { policy, kept, local, desired } = this.activeRules;
    const admits = filterOf(policy, kept, local.interfaces);
    const all = await connectionsOf(machine, this.#unswept);
    // The containers of a removed service keep their connections while they shut down.
    const removed = new Set(
      local.containers.flatMap(({ instance, address }) =>
        Object.hasOwn(desired.inside?.instances ?? {}, instance) ? [] : address,
      ),
    );
    const forbidden = all.filter((one) => one.isOpen && !admits(one) && !removed.has(one.source));
    for (const one of forbidden.slice(0, closedMax)) await closeConnection(machine, one);
    if (forbidden.length <= closedMax || ++this.#sweeps >= sweepsMax) this.#unswept = [];
    else
      context.requestReconcile('some connections that the firewall rules now block are still open');
    const count = Math.min(forbidden.length, closedMax);
    return count === 0 ? [] : [`closed the connections of ${count} blocked clients`];
  }

  async #load(
    wanted: Omit<ActiveRules, 'kept' | 'trial'>,
    inputs: string,
  ): Promise<readonly string[]> {
    const { policy, desired, local } = wanted;
    const { table, trials, state } = this.#parts;
    const [{ kept, outgoing }, trial, before] = [state.now, trials.running, this.activeRules];
    const limits = JSON.stringify([kept, outgoing, trial?.id]);
    const isSame = inputs === this.#keys.inputs && limits === this.#keys.limits;
    if (before !== null && isSame && table.isTrusted) return [];
    const exceptions = desired.outgoing?.exceptions ?? [];
    const tableWith = (tried: Trial | null): Table => {
      const chains = outgoingChains(exceptions, local, outgoing, tried?.outgoing);
      return tableOf(policy, kept, tried?.allowlist, chains);
    };
    const atBoot = tableWith(null);
    const now = trial === null ? atBoot : tableWith(trial);
    this.#mayHaveTable = true;
    const loaded = await table.keep({ table: now, atBoot, trial }).catch((error: unknown) => {
      // The new rules never became active, so discard their confirmation period. The next attempt starts a new one.
      if (trial !== null && trial !== before?.trial) trials.forget();
      throw error;
    });
    this.activeRules = { ...wanted, kept, trial };
    this.#keys = { inputs, limits };
    if (loaded === 'same') return [];
    this.#sweeps = 0;
    const isAll =
      loaded === 'made' ||
      before === null ||
      isNarrower(kept, before.kept) ||
      !isSameValue(before.policy.otherPorts, policy.otherPorts);
    this.#unswept =
      isAll || this.#unswept === null
        ? null
        : [...this.#unswept, ...changedPorts(before.policy, policy)].slice(0, unsweptMax);
    if (trial !== null && trial !== before?.trial)
      return [
        `${blocksMore(trial.outgoing, outgoing) ? 'restricted outgoing traffic' : 'closed the ports that are not explicitly allowed'}, pending confirmation`,
      ];
    if (trial === null && before?.trial != null)
      return [
        trials.hasLapsed
          ? 'reverted unconfirmed firewall rules'
          : 'replaced trial firewall rules with confirmed ones',
      ];
    return [`firewall rules for ${policy.rules.length} ports ${isSame ? 'restored' : 'loaded'}`];
  }

  /**
   * Whether the new, unconfirmed allowlist would block every current SSH session. Returns false if that cannot be
   * determined.
   */
  async isEverySessionCut(): Promise<boolean> {
    const { machine, trials, context } = this.#parts;
    if (this.activeRules === null || trials.running === null) return false;
    const { policy, local } = this.activeRules;
    const admits = filterOf(policy, trials.running.allowlist, local.interfaces);
    const all = await orNone(context, connectionsOf(machine, null));
    const sessions = all.filter(({ isOpen }) => isOpen).filter(isSshOf(local));
    return sessions.length > 0 && !sessions.some(admits);
  }

  /** Returns why the new, unconfirmed allowlist might lock someone out, or null if no risk is detected. */
  async #lockoutRisk(trial: Trial, policy: Policy, local: HostState): Promise<LockoutRisk | null> {
    const { machine, witness, state, trials } = this.#parts;
    const unreached = {
      reason: 'no other cluster member has opened a new connection to this host',
      mayPass: true,
    };
    const isReached = witness.isReached(trial.id);
    // Do not list the connections every second. List them only when the new rules are first loaded, and again right
    // before they are confirmed.
    if (!isReached && trials.risk !== null) return unreached;
    let open: readonly Connection[];
    try {
      open = (await connectionsOf(machine, null)).filter(({ isOpen }) => isOpen);
    } catch (error) {
      return { reason: `cannot check SSH sessions: ${reasonOf(error)}`, mayPass: false };
    }
    const before = filterOf(policy, state.now.kept, local.interfaces);
    const after = filterOf(policy, trial.allowlist, local.interfaces);
    const cut = open.filter((one) => before(one) && !after(one));
    // Close the UDP flows that the new rules forbid now, because they may be VPN tunnels. Otherwise an operator could
    // log in through one, confirm the rules, and be locked out as a result.
    const tunnels = cut.filter(({ protocol }) => protocol === 'udp').slice(0, closedMax);
    for (const one of tunnels) await closeConnection(machine, one);
    const isSsh = isSshOf(local);
    const [session, tunnel] = [cut.find(isSsh), open.some(isSsh) ? tunnels[0] : undefined];
    if (session !== undefined)
      return {
        reason: `${session.source} has an SSH session on port ${session.port}/tcp, which would be closed`,
        mayPass: false,
      };
    if (tunnel !== undefined)
      return {
        reason: `${tunnel.source} uses port ${tunnel.port}/udp, which would be closed and may carry an SSH session`,
        mayPass: false,
      };
    const vpn = local.interfaces.find(({ name }) => vpnInterface.test(name));
    const isCutOff =
      trial.outgoing?.deny.includes('all') === true &&
      blocksMore(trial.outgoing, state.now.outgoing);
    if (isCutOff && vpn !== undefined)
      return { reason: `the VPN on ${vpn.name} may need outgoing connections`, mayPass: false };
    return isReached ? null : unreached;
  }
}

const vpnInterface = /^(wg|tun\d|tailscale|zt|nebula|wt\d)/;

function isSshOf({ sshPorts }: HostState): (one: Connection) => boolean {
  const ports = sshPorts.length > 0 ? sshPorts : [22];
  return ({ protocol, answeredAt }) => protocol === 'tcp' && ports.includes(answeredAt);
}

/**
 * The maximum number of changed ports to remember for checking existing connections. Dropping the rest is safe, because
 * with this many, `connectionsOf` lists the connections of all ports anyway.
 */
const unsweptMax = 16;
/** The maximum number of rounds of closing forbidden connections. Any that remain after that are left open. */
const sweepsMax = 200;
