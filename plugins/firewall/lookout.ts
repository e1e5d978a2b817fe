/** Finds out what only this host knows and a policy needs: its interfaces, the ports of SSH, and where members really come from. */
import type { HostId } from '../../crdt/ids.ts';
import type { PluginContext } from '../api.ts';
import type { DesiredFirewall } from '../firewall-api.ts';
import { bridgeNameOf } from '../shared/bridge.ts';
import type { State, StateFile } from './files.ts';
import { listeningMark, sshPortsOf } from './listeners.ts';
import type { Machine } from './machine.ts';
import type { Surroundings } from './policy.ts';
import type { FirewallPorts } from './ports.ts';

/** Listeners are compared so often, and SSH is asked where they differ, or after the longer time. */
const markEveryMs = 20_000;
const sshEveryMs = 600_000;
/** Of each member, besides those that it names itself. */
const seenMax = 2;

export class Lookout {
  readonly #context: PluginContext;
  readonly #machine: Machine;
  readonly #ports: FirewallPorts;
  readonly #state: StateFile;
  #ssh = { mark: '', markedMs: -Infinity, askedMs: -Infinity };

  constructor(parts: {
    context: PluginContext;
    machine: Machine;
    ports: FirewallPorts;
    state: StateFile;
  }) {
    this.#context = parts.context;
    this.#machine = parts.machine;
    this.#ports = parts.ports;
    this.#state = parts.state;
  }

  /** Changes when something does that no view tells of. */
  mark(desired: DesiredFirewall): string {
    const seen = this.#ports.peers().flatMap(({ seenAt }) => seenAt);
    const containers = desired.inside === undefined ? [] : this.#ports.containers();
    return JSON.stringify([seen, this.#ports.ownPorts(), containers, this.#ports.sharedBridges()]);
  }

  /** The next look asks SSH again. */
  doubt(): void {
    this.#ssh = { mark: '', markedMs: -Infinity, askedMs: -Infinity };
  }

  /** Rejects as `mustRun`: nothing is closed while the ports of SSH are not known. */
  async look(desired: DesiredFirewall): Promise<Surroundings> {
    const mayCloseSsh =
      desired.policy === 'closed' ||
      desired.rules.some(({ kind, from }) => kind !== 'number' && from !== undefined);
    if (mayCloseSsh) await this.#lookAtSsh();
    await this.#state.save({
      members: this.#members(desired),
      sharedBridges: this.#sharedBridges(),
    });
    return this.known(desired);
  }

  /** Without asking any tool. */
  known(desired: DesiredFirewall): Surroundings {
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
      containers: desired.inside === undefined ? [] : this.#ports.containers(),
    };
  }

  #sharedBridges(): readonly string[] {
    return this.#ports.sharedBridges() ?? this.#state.now.sharedBridges;
  }

  async #lookAtSsh(): Promise<void> {
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs - this.#ssh.markedMs < markEveryMs) return;
    const mark = await listeningMark(this.#machine);
    if (mark !== this.#ssh.mark || nowMs - this.#ssh.askedMs > sshEveryMs) {
      const sshPorts = await sshPortsOf(this.#machine);
      // While SSH is being upgraded nobody answers: its ports stay as they were.
      if (sshPorts.length > 0) await this.#state.save({ sshPorts });
      this.#ssh.askedMs = nowMs;
    }
    this.#ssh = { ...this.#ssh, mark, markedMs: nowMs };
  }

  /** A member that has not been heard since this daemon started is where it was: its containers may run on without its daemon. */
  #members({ members }: DesiredFirewall): State['members'] {
    const now = new Map(this.#ports.peers().map(({ host, seenAt }) => [host, seenAt]));
    const known: Record<HostId, State['members'][HostId]> = {};
    for (const { host, addresses } of members) {
      const before = this.#state.now.members[host] ?? { said: [], seen: [] };
      const said = addresses.length > 0 ? addresses : before.said;
      // A host that has moved does not come from its former addresses any more: they may be a stranger's now.
      const hasMoved = !before.said.some((address) => said.includes(address));
      const all = [...(now.get(host) ?? []), ...(hasMoved ? [] : before.seen)];
      const others = all.filter((one) => !said.includes(one) && !before.said.includes(one));
      known[host] = { said, seen: [...new Set(others)].slice(0, seenMax) };
    }
    return known;
  }
}
