/** Describes the private network for `network show`, the alerts and `doctor`. */
import { tunnelPort } from '../../../crdt/addresses/tunnel-address.ts';
import { compareText } from '../../../crdt/codec.ts';
import { reaches } from '../../../crdt/facts/tunnel-fact.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { Symptom } from '../../../daemon/base/problem.ts';
import { pathMtu } from '../host/probe.ts';
import { isRemote, membersOf, mtuOf, rangeOf, type Member } from '../mesh.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { Timers } from '../../timers.ts';
import { bad, good, type NamedCheck } from '../../../daemon/health/check-result.ts';
import type { HostPair, NetworkAnswer } from '../../../daemon/map/connections.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { waitAtMost } from '../../../daemon/operations/until.ts';

const pairsMax = 500;
const connectMs = 15_000;
/** With more hosts, direct pairs are not listed, and `doctor` tests only this many peers. */
const listedHostsMax = 20;
const port = `port ${tunnelPort}/udp`;
const openPort = `open ${port} between the hosts, or on one member that both can reach`;

const isOnline = ({ liveness }: Member): boolean => liveness !== 'dead';
const lostAbove = (size: number): string =>
  `full-size packets are lost, but packets of ${size} bytes arrive`;
const lowerMtu = (size: number): string => `run \`trellis env set network.mtu ${size}\``;

function sortedMembers(node: NodeApi): readonly Member[] {
  if ((node.envView().encryption ?? 'off') === 'off') return [];
  return membersOf(node).toSorted((a, b) => compareText(a.name, b.name));
}

/** Only online hosts count as evidence. A tunnel can work while the daemon at its other end is down. */
function pairOf(a: Member, b: Member, members: readonly Member[]): HostPair {
  const ends = [
    { own: a, id: b.id },
    { own: b, id: a.id },
  ].filter(({ own }) => isOnline(own));
  const pair = { from: a.name, to: b.name, relay: null, pathMtu: null };
  const offline = [a, b].find((one) => !isOnline(one));
  const down = [a, b].find(({ tunnel }) => tunnel.state !== 'up');
  const relays = new Set(ends.map(({ own, id }) => own.tunnel.relays[id]));
  const relay = relays.has(undefined) ? undefined : members.find(({ id }) => relays.has(id));
  if (ends.length === 0) return { ...pair, path: 'unknown', details: 'both hosts are offline' };
  const isRelayCut = relay !== undefined && [a, b].some(({ id }) => !reaches(relay.tunnel, id));
  if (
    down !== undefined ||
    isRelayCut ||
    relays.size > 1 ||
    !ends.every(({ own, id }) => reaches(own.tunnel, id))
  ) {
    const cause = down === undefined ? `${port} is blocked` : `${down.name} has no tunnel`;
    return {
      ...pair,
      path: 'unreachable',
      details: offline === undefined ? cause : `${offline.name} is offline`,
    };
  }
  const size = Math.min(...ends.map(({ own, id }) => own.tunnel.pathMtus[id] ?? Infinity));
  const details: string[] = [];
  if (relay) details.push(`through ${relay.name}, because NAT or a firewall blocks ${port}`);
  if (size !== Infinity) details.push(`the MTU is too large: ${lostAbove(size)}`);
  return {
    ...pair,
    path: relay === undefined ? 'direct' : 'relayed',
    relay: relay?.name ?? null,
    pathMtu: size === Infinity ? null : size,
    details: details.join('; '),
  };
}

/** Returns the pairs that either end reports as an exception, without visiting all pairs. */
function unusualPairs(members: readonly Member[]): readonly HostPair[] {
  const indexes = new Map<string, number>(members.map(({ id }, i) => [id, i]));
  const pairs = new Map<string, HostPair>();
  for (const [own, { tunnel }] of members.entries())
    for (const id of [...tunnel.indirect, ...Object.keys(tunnel.pathMtus)]) {
      const other = indexes.get(id) ?? own;
      const [a, b] = [Math.min(own, other), Math.max(own, other)];
      if (a !== b) pairs.set(`${a} ${b}`, pairOf(members[a]!, members[b]!, members));
    }
  return [...pairs.values()];
}

export function networkStatus(node: NodeApi): NetworkAnswer {
  const members = sortedMembers(node);
  const isLarge = members.length > listedHostsMax;
  const all = isLarge
    ? unusualPairs(members)
    : members.flatMap((a, i) =>
        members.slice(i + 1).flatMap((b) => (isRemote(a, b) ? pairOf(a, b, members) : [])),
      );
  const isFine = (pair: HostPair): number =>
    Number(pair.path !== 'unreachable' && pair.pathMtu === null);
  const pairs = all.toSorted((a, b) => isFine(a) - isFine(b)).slice(0, pairsMax);
  return {
    encryption: node.envView().encryption ?? 'off',
    range: rangeOf(node),
    mtu: mtuOf(node, members),
    hosts: members.map((one) => {
      const { address, state, problem, driver } = one.tunnel;
      const details =
        problem === null ? (state === 'up' ? driver : '') : `${problem.text}; ${problem.todo}`;
      return { name: one.name, address, state: isOnline(one) ? state : 'offline', details };
    }),
    pairs,
    omittedPairs: isLarge ? (members.length * (members.length - 1)) / 2 - pairs.length : 0,
  };
}

export function networkProblems(node: NodeApi): readonly Symptom[] {
  const members = sortedMembers(node);
  const online = members.filter(isOnline);
  const problems = online.flatMap(({ name, tunnel: { problem } }): Symptom[] => {
    if (problem === null) return [];
    const text = `${name} has no tunnel: ${problem.text}`;
    return [{ subject: `tunnel of ${name}`, text, todo: problem.todo, holdMs: 5_000 }];
  });
  const up = new Set(online.flatMap(({ name, tunnel }) => (tunnel.state === 'up' ? name : [])));
  const pairs = unusualPairs(members).filter(({ from, to }) => up.has(from) && up.has(to));
  const named = (some: readonly HostPair[]): string =>
    firstOf(some.map(({ from, to }) => `${from} - ${to}`));
  const blocked = pairs.filter(({ path }) => path === 'unreachable');
  if (blocked.length > 0)
    problems.push({
      subject: 'blocked tunnels',
      text: `${port} is blocked between hosts: ${named(blocked)}`,
      todo: openPort,
    });
  const narrow = pairs.filter((pair) => pair.pathMtu !== null);
  const size = narrow.reduce((least, pair) => Math.min(least, pair.pathMtu!), Infinity);
  if (narrow.length > 0)
    problems.push({
      subject: 'tunnel MTU',
      text: `the MTU is too large for ${named(narrow)}: ${lostAbove(size)}`,
      todo: lowerMtu(size),
      holdMs: 60_000,
    });
  return problems;
}

/** Waits for new tunnels. A missing one is only a warning, because the applied services may not need it. */
export async function waitForTunnels(context: OperationContext, timeoutMs: number): Promise<void> {
  const node = nodeOf(context);
  const pending = (): readonly string[] => {
    const starting = sortedMembers(node).filter(
      (one) => isOnline(one) && one.tunnel.state === 'starting',
    );
    return [
      ...starting.map(({ name }) => `${name} has no tunnel yet`),
      ...networkProblems(node).map(({ text }) => text),
    ];
  };
  await waitAtMost(context, Math.min(timeoutMs, connectMs), () => pending().length === 0 || null);
  const problems = pending();
  if (problems.length > 0)
    context.progress(
      `warning: services may not reach each other: ${firstOf(problems)}; run \`trellis network show\``,
    );
}

/** Sends a full-size packet to each online peer. */
export function tunnelChecks(node: NodeApi, timers: Timers): readonly NamedCheck[] {
  const members = sortedMembers(node);
  const self = members.find(({ id }) => id === node.self.host);
  if (self === undefined || self.tunnel.state === 'unused') return [];
  const mtu = mtuOf(node, members);
  const check = async (peer: Member) => {
    const { path, details, relay } = pairOf(self, peer, members);
    const down = [self, peer].find(({ tunnel }) => tunnel.state !== 'up')?.tunnel;
    if (down !== undefined || peer.tunnel.address === null)
      return bad(
        `unreachable: ${details}: ${down?.problem?.text ?? 'it is starting'}`,
        down?.problem?.todo ?? 'try again in a moment',
      );
    const size = await pathMtu(timers, peer.tunnel.address, mtu);
    if (size === null) return bad(`unreachable: ${port} is blocked`, openPort);
    const how = path === 'relayed' ? `relayed through ${relay}` : 'direct';
    return size < mtu
      ? bad(`${how}; the MTU ${mtu} is too large: ${lostAbove(size)}`, lowerMtu(size))
      : good(`${how}; packets of ${mtu} bytes arrive`);
  };
  return members
    .filter((one) => isOnline(one) && isRemote(self, one))
    .toSorted((a, b) => Number(reaches(self.tunnel, a.id)) - Number(reaches(self.tunnel, b.id)))
    .slice(0, listedHostsMax)
    .map((peer) => [`tunnel to ${peer.name}`, () => check(peer)]);
}
