/**
 * Collects the local information that a firewall policy needs: the host's interfaces, its SSH ports, and the addresses
 * that other cluster members actually connect from.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { PluginContext } from '../../api.ts';
import type { DesiredFirewall } from '../schema/desired.ts';
import { bridgeNameOf } from '../../shared/bridge.ts';
import type { State } from './files.ts';
import { listeningMark, sshPortsOf } from './listeners.ts';
import type { Machine } from './machine.ts';
import { type HostState, restrictsPorts } from './policy.ts';
import type { FirewallPorts } from './ports.ts';
import type { StateFile } from '../../shared/state.ts';

/**
 * How often to check whether the host's listening sockets have changed. SSH ports are detected again when they have, or
 * after `sshEveryMs`.
 */
const markEveryMs = 20_000;
const sshEveryMs = 600_000;
/** The maximum number of observed addresses kept per member, in addition to those that it reports. */
const seenMax = 2;

export class HostInspector {
  readonly #context: PluginContext;
  readonly #machine: Machine;
  readonly #ports: FirewallPorts;
  readonly #state: StateFile<State>;
  #ssh = { mark: '', markedMs: -Infinity, askedMs: -Infinity };

  constructor(
    context: PluginContext,
    machine: Machine,
    ports: FirewallPorts,
    state: StateFile<State>,
  ) {
    this.#context = context;
    this.#machine = machine;
    this.#ports = ports;
    this.#state = state;
  }

  /**
   * Returns a fingerprint of the firewall's inputs that are not part of the desired state, such as peer and container
   * addresses.
   */
  mark(desired: DesiredFirewall): string {
    const seen = this.#ports.peers().flatMap(({ seenAt }) => seenAt);
    const containers = desired.inside === undefined ? [] : this.#ports.containers();
    return JSON.stringify([
      seen,
      this.#ports.ownPorts(),
      containers,
      this.#ports.sharedBridges(),
      desired.outgoing && this.#ports.clusterAddresses?.(),
    ]);
  }

  /** Forces the SSH ports to be detected again on the next check. */
  forgetSshPorts(): void {
    this.#ssh = { mark: '', markedMs: -Infinity, askedMs: -Infinity };
  }

  /**
   * Refreshes the host information that the firewall rules depend on. Rejects if a tool fails, so that no port is
   * closed while the SSH ports are unknown.
   */
  async look(desired: DesiredFirewall): Promise<HostState> {
    if (desired.policy === 'closed' || restrictsPorts(desired)) await this.#detectSshPorts();
    await this.#state.save({
      members: this.#members(desired),
      sharedBridges: this.#sharedBridges(),
    });
    return this.known(desired);
  }

  /** Returns the cached host information without running any tool. */
  known(desired: DesiredFirewall): HostState {
    const members = Object.entries(this.#members(desired));
    return {
      bridge: bridgeNameOf(this.#context.self),
      sharedBridges: this.#sharedBridges(),
      interfaces: this.#machine.interfaces(),
      ownPorts: this.#ports.ownPorts(),
      sshPorts: this.#state.now.sshPorts,
      memberAddresses: Object.fromEntries(
        members.map(([host, { said, seen }]) => [host, [...said, ...seen]]),
      ),
      ...(desired.outgoing && { clusterAddresses: this.#ports.clusterAddresses?.() ?? [] }),
      containers: desired.inside === undefined ? [] : this.#ports.containers(),
    };
  }

  #sharedBridges(): readonly string[] {
    return this.#ports.sharedBridges() ?? this.#state.now.sharedBridges;
  }

  async #detectSshPorts(): Promise<void> {
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs - this.#ssh.markedMs < markEveryMs) return;
    const mark = await listeningMark(this.#machine);
    if (mark !== this.#ssh.mark || nowMs - this.#ssh.askedMs > sshEveryMs) {
      const sshPorts = await sshPortsOf(this.#machine);
      // Keep the previous ports if none are found, as happens while SSH is being upgraded.
      if (sshPorts.length > 0) await this.#state.save({ sshPorts });
      this.#ssh.askedMs = nowMs;
    }
    this.#ssh = { ...this.#ssh, mark, markedMs: nowMs };
  }

  /**
   * Returns each cluster member's addresses. For a member that has not been heard from since this daemon started, the
   * saved addresses are used, because its containers may be running even though its daemon is not.
   */
  #members({ members }: DesiredFirewall): State['members'] {
    const now = new Map(this.#ports.peers().map(({ host, seenAt }) => [host, seenAt]));
    const known: Record<HostId, State['members'][HostId]> = {};
    for (const { host, addresses } of members) {
      const before = this.#state.now.members[host] ?? { said: [], seen: [] };
      const said = addresses.length > 0 ? addresses : before.said;
      // Drop the observed addresses of a host that has moved, because they may now belong to someone else.
      const hasMoved = !before.said.some((address) => said.includes(address));
      const all = [...(now.get(host) ?? []), ...(hasMoved ? [] : before.seen)];
      const others = all.filter((one) => !said.includes(one) && !before.said.includes(one));
      known[host] = { said, seen: [...new Set(others)].slice(0, seenMax) };
    }
    return known;
  }
}
