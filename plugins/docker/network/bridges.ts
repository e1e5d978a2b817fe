/** Creates, finds and removes the engine's bridge networks. All engine calls reject like `Engine.call`. */
import { networkInterfaces } from 'node:os';
import type { NetworkCreateOptions, NetworkInspectInfo } from 'dockerode';
import { uplinkMtu } from '../../shared/uplinks.ts';
import type { Engine } from '../engine/engine.ts';
import { reasonOf, statusIn, unlessMissing, conflict } from '../engine/errors.ts';
import { label, hostFilter, type Self } from '../labels.ts';
import { type Subnet, overlaps, parseRoutes, parseSubnet } from './subnets.ts';
import { readText } from '../../../daemon/system/atomic-file.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { Limiter } from '../queues.ts';
import { runTool } from '../../../daemon/system/tools.ts';

/**
 * How many subnets to try before giving up. The engine rejects a subnet if it has an overlap that Trellis could not
 * detect.
 */
const attemptsMax = 8;
/** Networks that were created at the same time would all choose the same subnet. */
const queueOf = memoized((_engine: Engine) => new Limiter(1));
const dockerMtu = 1_500;
const ipLimits = { timeoutMs: 10_000, charsMax: 8 << 20 };

export function listNetworks(engine: Engine, host?: Self): Promise<NetworkInspectInfo[]> {
  const options = host === undefined ? {} : { filters: { label: hostFilter(host) } };
  return engine.call('list networks', (abortSignal) =>
    engine.docker.listNetworks({ ...options, abortSignal }),
  );
}

/** Whether the network was created by something other than Trellis. */
export function isForeignNetwork({ Labels }: NetworkInspectInfo): boolean {
  return Labels?.[label.cluster] === undefined;
}

export function foreignNetworkError({ Id }: NetworkInspectInfo): Error {
  const todo = `run \`docker network rm ${Id.slice(0, 12)}\``;
  return conflict(`another network has its network's name; ${todo}`, todo);
}

/** Returns null if the network does not exist. */
export async function inspectNetwork(
  engine: Engine,
  name: string,
): Promise<NetworkInspectInfo | null> {
  try {
    return await unlessMissing(
      engine.call(`inspect network ${name}`, () => engine.docker.getNetwork(name).inspect()),
    );
  } catch (error) {
    // Docker before 25 allows two networks with one name, and then refuses to use either by that name.
    const networks = statusIn(error) === 400 ? await listNetworks(engine) : [];
    const foreign = networks.find((one) => one.Name === name && isForeignNetwork(one));
    throw foreign === undefined ? error : foreignNetworkError(foreign);
  }
}

export async function removeNetwork(engine: Engine, name: string, id = name): Promise<void> {
  await engine.call(`remove network ${name}`, (abortSignal) =>
    engine.docker.getNetwork(id).remove({ abortSignal }),
  );
}

/**
 * Creates a bridge network. Returns its ID, or the reason why the engine rejected its subnet. `advertise` is the address
 * at which other cluster members reach this host.
 */
export async function createBridge(
  engine: Engine,
  { clusterId, hostId }: Self,
  advertise: string,
  network: NetworkCreateOptions,
): Promise<{ readonly id: string } | { readonly refusal: string }> {
  // Docker gives every network an MTU of 1500. If the host's network has a smaller MTU, large packets from containers
  // are lost.
  const mtu = await uplinkMtu((args) => runTool('ip', args, ipLimits), advertise);
  const isSmaller = mtu !== null && mtu < dockerMtu;
  const options = {
    ...network,
    Driver: 'bridge',
    CheckDuplicate: true,
    Labels: { [label.cluster]: clusterId, [label.host]: hostId },
    Options: {
      ...network.Options,
      ...(isSmaller ? { 'com.docker.network.driver.mtu': String(mtu) } : {}),
    },
  };
  try {
    const { id } = await engine.call(`create network ${network.Name}`, (abortSignal) =>
      engine.docker.createNetwork({ ...options, abortSignal }),
    );
    return { id };
  } catch (error) {
    const [status, refusal] = [statusIn(error), reasonOf(error)];
    if (status === 403 || (status === 500 && /overlap/i.test(refusal))) return { refusal };
    throw error;
  }
}

/**
 * Calls `create` for the candidates that overlap nothing on this host, until it returns null instead of the reason for
 * a rejection. Returns null on success, and otherwise all the reasons.
 */
export async function tryFreeSubnets(
  engine: Engine,
  candidates: readonly Subnet[],
  create: (subnet: Subnet) => Promise<string | null>,
): Promise<readonly string[] | null> {
  return await queueOf(engine).run(async () => {
    const used = await usedSubnets(engine);
    const free = candidates.filter((one) => !used.some((other) => overlaps(one, other)));
    const refusals: string[] = [];
    for (const subnet of free.slice(0, attemptsMax)) {
      const refusal = await create(subnet);
      if (refusal === null) return null;
      refusals.push(refusal);
    }
    return refusals;
  });
}

export function noFreeSubnet(
  name: string,
  reason = 'every candidate overlaps an existing route',
): Error {
  return conflict(`no free private subnet for network ${name}: ${reason}`, 'run `trellis doctor`');
}

/** Lists the subnets of this host's routes, interfaces and engine networks, which a new network must not overlap. */
export async function usedSubnets(engine: Engine): Promise<Subnet[]> {
  // Every Linux system has /proc, and elsewhere there is nothing to overlap with.
  const routes = parseRoutes((await readText('/proc/net/route')) ?? '');
  const interfaces = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  const networks = (await listNetworks(engine)).flatMap(({ IPAM }) => IPAM?.Config ?? []);
  const texts = [...interfaces.map(({ cidr }) => cidr), ...networks.map((one) => one.Subnet)];
  return [...routes, ...texts.flatMap((text) => parseSubnet(text ?? '') ?? [])];
}
