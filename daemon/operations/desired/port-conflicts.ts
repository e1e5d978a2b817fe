/**
 * Rejects a file that publishes a port that another service, SSH or Trellis already uses. The check runs before anything
 * is written, and the error includes the line number and possible fixes.
 */
import {
  formatPortClash,
  clusterPortClashes,
  type PortClash,
  describePortClash,
} from '../../../crdt/addresses/cluster-ports.ts';
import { FileErrors, parseTree, type ErrorDetails } from '../../../crdt/file/file-tree.ts';
import { claimsWith, mayShare } from '../../../crdt/addresses/host-claims.ts';
import type { HostId } from '../../../crdt/ids.ts';
import {
  earlierPortsMax,
  firstLevel,
  narrowPortsLevel,
  raisedLimitsLevel,
} from '../../../crdt/levels.ts';
import type { Problem } from '../../../crdt/document/problem.ts';
import type { EnvView, HostView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import { hostNames } from '../../member/host-names.ts';
import type { NodeApi } from '../../node-api.ts';
import { leaseNameOfService } from '../../plan/leases/leases.ts';
import { fileError } from './file-errors.ts';
import { ClusterError } from '../../base/errors.ts';
import type { OperationContext } from '../operation.ts';
import { sshPort, type OwnPorts, type SshHosts } from './file-reading.ts';
import { hostFactOf } from '../../health/state/host-rows.ts';
import { entryOf, nodeAt } from '../../../crdt/compose/nodes.ts';
import { envMembers } from '../../exclusive/members.ts';
import { callOf } from '../../commands/call.ts';
import { leaseTopic } from '../../exclusive/facts.ts';

interface Views {
  readonly before: EnvView;
  readonly after: EnvView;
}

export interface GivenFile {
  /** Omitted if a command has made the services. */
  readonly text?: string | undefined;
  readonly services: readonly { readonly name: string }[];
  readonly fileName: string;
}

/** Maximum file size in characters for which line numbers are looked up, because the lookup blocks the daemon. */
const searchedMax = 64 << 10;

/**
 * Formats problems as messages. In a port conflict, the service that already had the port in `before` keeps it, and the
 * error names the new service.
 */
export function formatProblems(
  problems: readonly Problem[],
  views: Views,
): Record<'others' | 'clashes', readonly string[]> {
  const all = clusterPortClashes(views.after.services.values(), { isWide: isWideIn(views.after) });
  const unordered = new Set(all.map(formatPortClash));
  const others = problems.map(({ detail }) => detail).filter((detail) => !unordered.has(detail));
  const clashes = others.length === problems.length ? [] : clashesOf(views);
  return { others, clashes: clashes.map(describePortClash) };
}

function clashesOf({ before, after }: Views): readonly PortClash[] {
  const isFirst = ({ name }: Service, port: string): boolean => hadPort(before, name, port);
  return clusterPortClashes(after.services.values(), { isFirst, isWide: isWideIn(after) });
}

function hadPort({ services }: EnvView, name: string, port: string): boolean {
  const ports = services.get(name)?.ports ?? [];
  return ports.some((one) => `${one.host}/${one.protocol}` === port);
}

function isWideIn({ needs = firstLevel }: EnvView): boolean {
  return needs < narrowPortsLevel;
}

/**
 * Throws FILE_INVALID if a service has more ports than the previous Trellis release accepts, unless the environment's
 * feature level has been raised to allow that.
 */
export function refuseManyPorts(given: GivenFile, { needs = firstLevel, services }: EnvView): void {
  if (needs >= raisedLimitsLevel) return;
  const words = `publishing more than ${earlierPortsMax} ports requires feature level ${raisedLimitsLevel}; upgrade all hosts and run \`trellis env set level ${raisedLimitsLevel}\`, or publish fewer ports`;
  const many = [...services.values()].filter(({ ports }) => ports.length > earlierPortsMax);
  refuse(
    given,
    many.map(({ name }) => ({ service: name, words })),
    true,
  );
}

/**
 * Throws FILE_INVALID if a service in the file publishes a port that another service has reserved across the
 * environment.
 */
export function refuseOwnedPorts(node: NodeApi, given: GivenFile, views: Views): void {
  const hosts = envMembers(node);
  const isWide = isWideIn(views.after);
  refuse(
    given,
    clashesOf(views).map(({ port, owner, other }) => {
      const alone = hosts.length > 1 ? ', or `mode: host` (`reach: host`)' : '';
      const isNarrow = isWide || port.includes(':');
      const more = isNarrow
        ? ''
        : `, or publish it on one host only: prefix it with \`127.0.0.1:\` (\`reach: loopback\`)${alone}`;
      return {
        service: other.name,
        takenPort: port,
        words: `port ${port} belongs to service ${owner.name}; publish another${more}`,
      };
    }),
  );
}

/**
 * Throws FILE_INVALID if a service with storage is given a port that another service uses on the same host. Resolving
 * this would mean moving a service, with downtime that the user did not ask for.
 */
export function refuseSameHostPorts(
  node: NodeApi,
  given: GivenFile,
  { before, after }: Views,
): void {
  const inputs = node.committedPlan()?.inputs;
  if (inputs === undefined) return;
  const claimsOf = claimsWith([...after.images.values()], inputs.hosts);
  const homeOf = serviceHostLookup(node);
  const names = hostNames(node);
  const changed = [...after.services.values()].filter((service) => {
    const was = before.services.get(service.name);
    return was !== undefined && was !== service && service.follows !== undefined;
  });
  const taken = changed.flatMap((service) => {
    const home = homeOf(service, true);
    if (home === null || !service.isEnabled) return [];
    const declared = claimsOf(before.services.get(service.name)!).filter((one) => !one.isGuessed);
    const had = new Set(declared.map(({ key }) => key));
    const fresh = claimsOf(service).filter(({ key, isGuessed }) => !isGuessed && !had.has(key));
    if (fresh.length === 0) return [];
    const others = [...after.services.values()].filter(
      (one) => one.isEnabled && one.follows !== service.follows && homeOf(one) === home,
    );
    return fresh.flatMap((claim) => {
      const owner = others.find((other) =>
        claimsOf(other).some(
          (one) =>
            one.key === claim.key && !mayShare({ ...claim, service }, { ...one, service: other }),
        ),
      );
      if (owner === undefined) return [];
      const host = names.get(home) ?? home;
      const move = `move one of the services first with \`trellis lease switch ${service.follows}\``;
      const words = `port ${claim.key.split('/')[0]} of ${host} belongs to service ${owner.name}, and ${service.name} has its data on ${host}; publish another, or ${move}`;
      return [{ service: service.name, words, takenPort: claim.key }];
    });
  });
  refuse(given, taken, true);
}

/**
 * Returns a function that finds the host on which a service runs or is planned to run. If its `hasBegun` argument is
 * true, it returns null for an exclusive service whose lease no host holds yet, because that service can still start on
 * any host.
 */
function serviceHostLookup(node: NodeApi): (service: Service, hasBegun?: boolean) => HostId | null {
  const committed = node.committedPlan();
  const holders = node.leaseHolders();
  const places = new Map(
    committed?.plan.placements.map(({ service, host }) => [service as string, host]),
  );
  return ({ id }, hasBegun = false) => {
    const lease = committed === null ? null : leaseNameOfService(id, committed.inputs);
    const holder = lease === null ? undefined : holders.get(lease)?.host;
    return holder ?? (hasBegun && lease !== null ? null : (places.get(id) ?? null));
  };
}

/**
 * Throws a file error for the given port problems. `isOfFile` means that all of the services are in the file, so each
 * is reported even if its line is not found.
 */
function refuse(
  { text, services, fileName }: GivenFile,
  taken: readonly (ErrorDetails & { readonly service: string; readonly words: string })[],
  isOfFile = false,
): void {
  if (taken.length === 0) return;
  const errors = new FileErrors(fileName);
  const isSearched = text !== undefined && text.length <= searchedMax;
  const tree = isSearched ? parseTree(text, new FileErrors(fileName)) : null;
  for (const { service, words, ...details } of taken) {
    const path = `services.${service}.ports`;
    const entry = entryOf(nodeAt(tree ?? undefined, 'services'), service);
    const found = entryOf(entry?.value, 'ports') ?? entry;
    const isOwn = isOfFile || (text === undefined && services.some(({ name }) => name === service));
    const at = found?.at ?? (isOwn ? { line: 0, column: 0 } : null);
    // Skip a service that is not found in the file's text, because it is defined elsewhere. The caller reports that
    // conflict with a more general message.
    if (at !== null) errors.add(at, path, `${path}: ${words}`, details);
  }
  if (errors.count > 0) throw fileError(fileName, errors.sorted());
}

/** Finds the ports that Trellis itself uses on each host. A service that published one of them could not start there. */
export function ownPortsOf(node: NodeApi): OwnPorts[] {
  return envMembers(node).map((host) => {
    const { peerPort, apiPort } = hostFactOf(node, host) ?? {};
    const leasePort = node.fact(leaseTopic, host.node)?.value.leasePort;
    const ports = [peerPort, apiPort, leasePort].filter((port) => port !== undefined);
    return { name: host.name, roles: host.roles, ports, apiPort };
  });
}

/** Asks every host of the environment which ports SSH listens on, because a published port is opened on all of them. */
export async function sshHostsOf(context: OperationContext, node: NodeApi): Promise<SshHosts> {
  const hosts = envMembers(node);
  const ports = await Promise.all(hosts.map((host) => sshPortsOn(context, host)));
  const names = (isMeant: (own: readonly number[] | undefined) => boolean): string[] =>
    hosts.filter((_, i) => isMeant(ports[i])).map(({ name }) => name);
  // If a service already publishes port 22, ignore hosts that did not respond, so that they do not block changes to
  // that service.
  const isPublished = [...node.envView().services.values()].some((service) =>
    service.ports.some(({ host, protocol }) => host === sshPort && protocol === 'tcp'),
  );
  return {
    listening: names((own) => own?.includes(sshPort) === true),
    unknown: isPublished ? [] : names((own) => own === undefined),
  };
}

/** Returns a host's SSH ports, or undefined if the host does not report them. */
async function sshPortsOn(
  context: OperationContext,
  { id }: HostView,
): Promise<readonly number[] | undefined> {
  try {
    // Request a firewall preview (`as`), because it lists the SSH ports even before the host has any rules, and fails
    // if the host cannot determine its listening ports.
    return (await context.remote(id, callOf('firewall/show', { as: 'off' }))).sshPorts;
  } catch (error) {
    if (error instanceof ClusterError) return undefined;
    throw error;
  }
}
