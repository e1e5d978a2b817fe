/**
 * Keeps this host's tunnel in step with the member list. It does not wait for a plan, because hosts behind NAT need the
 * tunnel to form a quorum.
 */
import { z } from 'zod';
import { join } from 'node:path';
import { tunnelPort } from '../../crdt/addresses/tunnel-address.ts';
import {
  noTunnel,
  reaches,
  tunnelTopic,
  type EncryptionStage,
  type TunnelFact,
} from '../../crdt/facts/tunnel-fact.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { hostError, hostFailure } from '../shared/host-error.ts';
import { hasNetAdmin } from '../shared/network-rules.ts';
import { runTool } from '../../daemon/system/tools.ts';
import { uplinkMtu } from '../shared/uplinks.ts';
import { Device, type LivePeers } from './host/device.ts';
import { pathMtu, probe } from './host/probe.ts';
import { hostRoutes, rangeConflict } from './host/routes.ts';
import { networksOf, type TunnelConfig } from './host/scripts.ts';
import { Session } from './host/session.ts';
import {
  assignAddresses,
  endpointsOf,
  isRemote,
  membersOf,
  mtuOf,
  overheadBytes,
  rangeOf,
  relayOf,
  type Member,
  type Peer,
} from './mesh.ts';
import { defineState, StateFile } from '../../daemon/system/state.ts';
import { addressPort } from '../../daemon/net/format-address.ts';

const [text, nullable] = [z.string(), z.string().nullable()];
const stored = z.object({
  key: text,
  address: nullable,
  peers: z.array(
    z.object({ endpoint: nullable, relay: nullable, id: text, key: text, address: text }),
  ),
});

/** Without it, the host claims an address again, and learns its peers from their status. */
const peersState = defineState({
  name: 'peers.json',
  shape: stored,
  empty: { key: '', address: null, peers: [] },
  ifDamaged: 'recompute',
});

const pollMs = 10_000;
/** A firewall reload or a network manager may remove rules and routes. */
const restoreMs = 60_000;
const startMsMax = 20_000;
const debounceMs = 50;

export class TunnelAgent {
  readonly #context: HostContext;
  readonly #device: Device;
  readonly #state: StateFile<typeof peersState.empty>;
  /** The step of the switch that each plugin has applied. */
  readonly #stages = new Map<string, EncryptionStage>();
  #sessions = new Map<string, Session>();
  #fact: TunnelFact = noTunnel;
  #inputs: readonly unknown[] = [];
  #timer: { readonly cancel: () => void; readonly dueMs: number } | null = null;
  #running: Promise<unknown> = Promise.resolve();
  #unsubscribe: (() => void) | null = null;
  #startedMs: number | null = null;
  #restoredMs = -Infinity;
  #mtuTests = { count: 0, atMs: 0 };

  constructor(context: HostContext) {
    const { store, runDir, clock, log } = context;
    const dirs = { stateDir: store.pluginDir(tunnelTopic), runDir: join(runDir, tunnelTopic) };
    this.#context = context;
    this.#device = new Device(store.identity, dirs, {
      clock,
      log,
      requestReconcile: () => this.#schedule(0),
    });
    const shape = stored.refine(({ key }) => key === this.#device.publicKey);
    this.#state = new StateFile({ ...peersState, shape }, dirs);
  }

  async start(): Promise<void> {
    this.#fact = { ...noTunnel, key: this.#device.publicKey, address: this.#state.now.address };
    const { member, timers } = this.#context;
    this.#unsubscribe = member.node.onChange(timers.listener(() => this.#onChange()));
    // Forwarding rules depend on the published address, so it must be there before the first reconcile.
    await (this.#running = this.#poll());
  }

  async stop(): Promise<void> {
    this.#unsubscribe?.();
    this.#unsubscribe = null;
    await this.#running;
  }

  async purge(): Promise<void> {
    await this.stop();
    await this.#remove();
  }

  noteStage(plugin: string, stage: EncryptionStage): void {
    if (this.#stages.get(plugin) !== stage) this.#schedule(debounceMs);
    this.#stages.set(plugin, stage);
  }

  #onChange(): void {
    const { node } = this.#context.member;
    const { encryption, networkRange, networkMtu } = node.envView();
    const inputs = [
      encryption,
      networkRange,
      networkMtu,
      node.exclusion() === null,
      ...membersOf(node).flatMap((one) => [one.tunnel, circumstancesOf(one)]),
    ];
    if (inputs.length !== this.#inputs.length || inputs.some((one, i) => one !== this.#inputs[i]))
      this.#schedule(debounceMs);
    this.#inputs = inputs;
  }

  #schedule(delayMs: number): void {
    const { clock, timers } = this.#context;
    const dueMs = clock.monotonicMs() + delayMs;
    if (this.#unsubscribe === null || (this.#timer?.dueMs ?? Infinity) <= dueMs) return;
    this.#timer?.cancel();
    const cancel = timers.after(delayMs, () => {
      const poll = this.#running.then(() => {
        this.#timer = null;
        return this.#poll();
      });
      this.#running = Promise.allSettled([poll]);
      return poll;
    });
    this.#timer = { cancel, dueMs };
  }

  async #poll(): Promise<void> {
    const { node } = this.#context.member;
    let outcome: Pick<TunnelFact, 'state' | 'problem'>;
    try {
      outcome = { state: await this.#reconcile(), problem: null };
    } catch (error) {
      const { reason, todo } = hostFailure('', error).details!;
      outcome = { state: 'failed', problem: { text: String(reason), todo: String(todo) } };
      this.#restoredMs = -Infinity;
    }
    const { encryption = 'off' } = node.envView();
    const isApplied =
      outcome.state === 'unused' || [...this.#stages.values()].every((one) => one === encryption);
    this.#update({
      ...outcome,
      driver: this.#device.driver,
      ...(isApplied && { stage: encryption }),
    });
    if (node.envView().encryption !== undefined || node.fact(tunnelTopic, node.self.node) !== null)
      node.publishFact(tunnelTopic, this.#fact);
    if (outcome.state !== 'unused') this.#schedule(pollMs);
  }

  #update(changes: Partial<TunnelFact>): void {
    this.#fact = { ...this.#fact, ...changes };
  }

  async #reconcile(): Promise<TunnelFact['state']> {
    const { clock } = this.#context;
    const { node } = this.#context.member;
    const members = membersOf(node);
    const self = members.find(({ id }) => id === node.self.host);
    const isOn = (node.envView().encryption ?? 'off') !== 'off' && node.exclusion() === null;
    const isKnown = ({ fact }: Member): boolean =>
      fact !== undefined || this.#state.now.address !== null;
    if (
      self === undefined ||
      !isOn ||
      !members.some((one) => isKnown(one) && isRemote(self, one))
    ) {
      await this.#remove();
      return 'unused';
    }
    const { address, peers } = await this.#claimAddress(self, members);
    const isDue = clock.monotonicMs() - this.#restoredMs >= restoreMs;
    if (isDue) {
      const linkMtu = await uplinkMtu((args) => runTool('ip', args), self.address ?? '');
      this.#update({ mtu: linkMtu === null ? 0 : linkMtu - overheadBytes });
    }
    const mtu = mtuOf(node, members);
    const isChanged = await this.#device.save(configOf(address, mtu, peers));
    const live = await this.#device.read();
    if (live === null) return await this.#create();
    this.#startedMs = null;
    const { resets, next } = this.#stepSessions(self, members, peers, live);
    const config = configOf(address, mtu, next);
    await this.#device.setPeers(config, live, resets);
    await this.#device.save(config);
    await this.#state.save({ peers: next });
    if (isChanged || isDue || resets.size > 0 || this.#device.lacksRoutes(config)) {
      await this.#device.restore();
      this.#restoredMs = clock.monotonicMs();
    }
    this.#context.timers.once(() => this.#testMtu(next, mtu));
    return 'up';
  }

  async #claimAddress(
    self: Member,
    members: readonly Member[],
  ): Promise<{ readonly address: string; readonly peers: readonly Peer[] }> {
    if (!hasNetAdmin())
      throw hostError(
        'the daemon may not configure the network',
        'run it as root, or run `trellis env set network.encrypt off`',
      );
    const range = rangeOf(this.#context.member.node);
    const { needs } = this.#context.member.node.envView();
    const { address, peers } = assignAddresses(self, members, range, this.#state.now, needs);
    if (address !== null && address === this.#state.now.address) return { address, peers };
    await this.#remove();
    if (address === null)
      throw hostError(
        `${range} has no free address`,
        'choose a larger one with `trellis env set network.range`',
      );
    const routes = [...(await hostRoutes()), ...members.flatMap((one) => one.address ?? [])];
    const conflict = rangeConflict(range, [{ host: self.name, routes }]);
    if (conflict !== null) throw hostError(conflict.reason, conflict.todo);
    await this.#state.save({ key: this.#device.publicKey, address, peers });
    this.#update({ address });
    return { address, peers };
  }

  async #create(): Promise<'starting'> {
    const nowMs = this.#context.clock.monotonicMs();
    this.#sessions.clear();
    await this.#device.create();
    this.#startedMs = this.#device.isInstalling ? null : (this.#startedMs ?? nowMs);
    if (this.#startedMs === null) return 'starting';
    if (nowMs - this.#startedMs > startMsMax)
      throw hostError('wireguard-go does not start', `check ${this.#device.logPlace}`);
    this.#schedule(250);
    return 'starting';
  }

  /** Checks the direct paths, and then chooses a relay for each peer that has none. */
  #stepSessions(
    self: Member,
    members: readonly Member[],
    peers: readonly Peer[],
    live: LivePeers,
  ): { readonly resets: ReadonlyMap<string, string | undefined>; readonly next: readonly Peer[] } {
    const { clock, timers, member } = this.#context;
    const nowMs = clock.monotonicMs();
    const byId = new Map<string, Member>(members.map((one) => [one.id, one]));
    const observed = Map.groupBy(
      members.flatMap(({ tunnel }) => Object.entries(tunnel.seen)),
      ([id]) => id,
    );
    const resets = new Map<string, string | undefined>();
    const indirect: string[] = [];
    const seen: Record<string, string> = {};
    this.#sessions = new Map(
      peers.map(({ key }) => [key, this.#sessions.get(key) ?? new Session()]),
    );
    const checked = peers.map((peer) => {
      const [other, session] = [byId.get(peer.id)!, this.#sessions.get(peer.key)!];
      const reported = observed.get(peer.id)?.map(([, endpoint]) => endpoint) ?? [];
      const found = endpointsOf(self, other, reported, member.network.remoteAddresses(other.node));
      const endpoints = [...new Set([peer.endpoint ?? [], found].flat())];
      const circumstances = [
        circumstancesOf(self),
        circumstancesOf(other),
        other.tunnel.state,
        other.tunnel.indirect.includes(self.id),
        ...found.toSorted(),
      ];
      const action = session.step(live.get(peer.key), endpoints, circumstances.join(), nowMs);
      if (action === 'probe') timers.once(() => probe(timers, peer.address));
      else if (action !== 'wait') resets.set(peer.key, action.endpoint);
      this.#schedule(Math.min(pollMs, Math.max(debounceMs, session.dueMs - nowMs)));
      const endpoint = session.isDirect ? live.get(peer.key)!.endpoint : null;
      if (!session.isDirect) indirect.push(peer.id);
      if (endpoint !== null && endpoint !== addressPort(other.address ?? '', tunnelPort))
        seen[peer.id] = endpoint;
      return { ...peer, endpoint: endpoint ?? peer.endpoint };
    });
    this.#update({ state: 'up', indirect, seen, peerCount: peers.length });
    const current = { ...self, tunnel: this.#fact };
    const ids = new Set(peers.map(({ id }) => id));
    const { needs } = this.#context.member.node.envView();
    const relays: Record<string, string> = {};
    const next = checked.map((peer) => {
      const other = byId.get(peer.id)!;
      const relay =
        other.tunnel === noTunnel ? peer.relay : relayOf(current, other, members, needs);
      if (relay !== null && ids.has(relay)) relays[peer.id] = relay;
      return { ...peer, relay: relays[peer.id] ?? null };
    });
    this.#update({ relays });
    return { resets, next };
  }

  /** Sends full-size packets to one peer after another, and to those that have lost some. */
  async #testMtu(peers: readonly Peer[], mtu: number): Promise<void> {
    const [{ count, atMs }, nowMs] = [this.#mtuTests, this.#context.clock.monotonicMs()];
    if (nowMs - atMs < pollMs / 2) return;
    this.#mtuTests = { count: count + 1, atMs: nowMs };
    const chosen = peers.filter(
      ({ id }, i) =>
        reaches(this.#fact, id) && (i === count % peers.length || id in this.#fact.pathMtus),
    );
    const sizes = await Promise.all(
      chosen.map(
        async ({ id, address }) =>
          [id, (await pathMtu(this.#context.timers, address, mtu)) ?? mtu] as const,
      ),
    );
    this.#update({ pathMtus: Object.fromEntries(sizes.filter(([, size]) => size < mtu)) });
  }

  async #remove(): Promise<void> {
    await this.#device.remove();
    await this.#state.remove();
    this.#fact = { ...noTunnel, key: this.#device.publicKey, stage: this.#fact.stage };
    [this.#restoredMs, this.#startedMs] = [-Infinity, null];
  }
}

function circumstancesOf({ id, liveness, address, meta, fact }: Member): string {
  return [
    id,
    liveness === 'dead',
    address,
    meta['public-address'],
    fact?.bootId,
    fact?.addresses,
  ].join();
}

function configOf(address: string, mtu: number, peers: readonly Peer[]): TunnelConfig {
  const carried = Map.groupBy(peers, ({ id, relay }) => relay ?? id);
  const allowedOf = ({ id }: Peer): string =>
    (carried.get(id) ?? [])
      .flatMap((one) => networksOf(one.address))
      .toSorted()
      .join();
  return { address, mtu, peers: peers.map((peer) => ({ ...peer, allowed: allowedOf(peer) })) };
}
