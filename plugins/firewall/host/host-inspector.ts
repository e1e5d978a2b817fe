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
import type { StateFile } from '../../../daemon/system/state.ts';

/**
 * How often to check whether the host's listening sockets have changed. SSH ports are detected again when they have, or
 * after `sshEveryMs`.
 */
const markEveryMs = 20_000;
const sshEveryMs = 600_000;
/** The maximum number of observed addresses kept per member, in addition to those that it reports. */
const seenMax = 2;

export interface HostAccess {
  readonly context: PluginContext;
  readonly machine: Machine;
  readonly ports: FirewallPorts;
  readonly state: StateFile<State>;
}

export class HostInspector {
  readonly #host: HostAccess;
  #ssh = { mark: '', markedMs: -Infinity, askedMs: -Infinity };

  constructor(host: HostAccess) {
    this.#host = host;
  }

  /**
   * Returns a fingerprint of the firewall's inputs that are not part of the desired state, such as peer and container
   * addresses.
   */
  mark(desired: DesiredFirewall): string {
    const { ports } = this.#host;
    const seen = ports.peers().flatMap(({ seenAt }) => seenAt);
    const containers = desired.inside === undefined ? [] : ports.containers();
    const cluster = desired.outgoing && ports.clusterAddresses?.();
    return JSON.stringify([seen, ports.ownPorts(), containers, ports.sharedBridges(), cluster]);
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
    await this.#host.state.save({
      members: this.#members(desired),
      sharedBridges: this.#sharedBridges(),
    });
    return this.known(desired);
  }

  /** Returns the cached host information without running any tool. */
  known(desired: DesiredFirewall): HostState {
    const members = Object.entries(this.#members(desired));
    return {
      bridge: bridgeNameOf(this.#host.context.self),
      sharedBridges: this.#sharedBridges(),
      interfaces: this.#host.machine.interfaces(),
      ownPorts: this.#host.ports.ownPorts(),
      sshPorts: this.#host.state.now.sshPorts,
      memberAddresses: Object.fromEntries(
        members.map(([host, { said, seen }]) => [host, [...said, ...seen]]),
      ),
      ...(desired.outgoing && { clusterAddresses: this.#host.ports.clusterAddresses?.() ?? [] }),
      containers: desired.inside === undefined ? [] : this.#host.ports.containers(),
    };
  }

  #sharedBridges(): readonly string[] {
    return this.#host.ports.sharedBridges() ?? this.#host.state.now.sharedBridges;
  }

  async #detectSshPorts(): Promise<void> {
    const nowMs = this.#host.context.clock.monotonicMs();
    if (nowMs - this.#ssh.markedMs < markEveryMs) return;
    const mark = await listeningMark(this.#host.machine);
    if (mark !== this.#ssh.mark || nowMs - this.#ssh.askedMs > sshEveryMs) {
      const sshPorts = await sshPortsOf(this.#host.machine);
      // Keep the previous ports if none are found, as happens while SSH is being upgraded.
      if (sshPorts.length > 0) await this.#host.state.save({ sshPorts });
      this.#ssh.askedMs = nowMs;
    }
    this.#ssh = { ...this.#ssh, mark, markedMs: nowMs };
  }

  /**
   * Returns each cluster member's addresses. For a member that has not been heard from since this daemon started, the
   * saved addresses are used, because its containers may be running even though its daemon is not.
   */
  #members({ members }: DesiredFirewall): State['members'] {
    const now = new Map(this.#host.ports.peers().map(({ host, seenAt }) => [host, seenAt]));
    const known: Record<HostId, State['members'][HostId]> = {};
    for (const { host, addresses } of members) {
      const before = this.#host.state.now.members[host] ?? { said: [], seen: [] };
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
