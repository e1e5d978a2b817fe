/**
 * Matches images against the CPU architectures of the hosts that will run them. It detects when hosts need different
 * images, and reports images that no host can run before anything starts.
 */
import { readInventoryFact, inventoryTopic } from '../../../crdt/facts/inventory-fact.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import {
  matchesPlatform,
  architectureIn,
  architecturesOf,
} from '../../../crdt/containers/platforms.ts';
import { ClusterError } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { regularMembers } from '../../exclusive/members.ts';
import { nodeOf, type OperationContext } from '../operation.ts';

/**
 * The feature level from which a service can be pinned to a multi-platform digest, so that each host pulls the image
 * for its own platform.
 */
export const versionLevel = 4;

export type ImageUser = Pick<Service, 'name' | 'role' | 'image'> & { readonly platform?: string };

interface KnownHost {
  readonly name: string;
  /** The CPU architectures that the host can run, native architecture first. */
  readonly processors: readonly [string, ...string[]];
  /** Whether the list of architectures is complete. If false, the host may also be able to emulate others. */
  readonly areAll: boolean;
}

/**
 * Returns the hosts that have a role that one of the services runs on. If no host does, returns all hosts, because the
 * role may be about to be assigned to them.
 */
export function hostsFor(node: NodeApi, services: readonly ImageUser[]): readonly HostView[] {
  const all = regularMembers(node);
  const roles = new Set(services.map(({ role }) => role));
  const carriers = all.filter((host) => host.roles.some((role) => roles.has(role)));
  return carriers.length === 0 ? all : carriers;
}

/** Returns the hosts' CPU architectures, skipping hosts that have not reported one. */
function withArchitectures(node: NodeApi, hosts: readonly HostView[]): readonly KnownHost[] {
  return hosts.flatMap(({ name, node: id }) => {
    const { architecture, emulated } = readInventoryFact(node.fact(inventoryTopic, id)?.value);
    if (architecture === null) return [];
    const processors = architecturesOf(architecture, emulated ?? []);
    return [{ name, processors, areAll: emulated !== null }];
  });
}

/** Returns the CPU architecture that most hosts have, or null if none has reported one. */
export function commonArchitecture(node: NodeApi): string | null {
  const groups = Map.groupBy(
    withArchitectures(node, hostsFor(node, [])),
    ({ processors }) => processors[0],
  );
  return [...groups].toSorted(([, a], [, b]) => b.length - a.length)[0]?.[0] ?? null;
}

/** Whether the hosts have different CPU architectures, so that a single image cannot run on all of them. */
export function haveMixedArchitectures(node: NodeApi, hosts: readonly HostView[]): boolean {
  return new Set(withArchitectures(node, hosts).map(({ processors: [own] }) => own)).size > 1;
}

/**
 * Throws CONFLICT listing every service whose image no host can run. `platforms` maps images to their platform, where
 * known.
 */
export function refuseUnrunnable(
  context: OperationContext,
  services: readonly ImageUser[],
  platforms: ReadonlyMap<string, string>,
): void {
  const [node, isFromGit] = [nodeOf(context), context.editing?.commit !== undefined];
  const faults = services.flatMap((service) => {
    const platform = platforms.get(service.image) ?? service.platform;
    const hosts = hostsFor(node, [service]);
    const reported = withArchitectures(node, hosts);
    if (platform === undefined || reported.length < hosts.length || reported.length === 0)
      return [];
    if (reported.some(({ processors, areAll }) => !areAll || matchesPlatform(platform, processors)))
      return [];
    return `${service.name} needs ${architectureIn(platform)}, but ${formatArchitectures(reported)}`;
  });
  if (faults.length === 0) return;
  const pull = isFromGit ? '' : ', or check the registry again with `trellis apply --pull`';
  throw new ClusterError('CONFLICT', {
    reason: faults.join('; '),
    todo: `build or choose an image for these hosts${pull}; \`platform\` in a Compose file selects the architecture`,
  });
}

/**
 * Describes the images that some hosts with the service's role cannot run, such as 'x:1 is built for amd64, but h3 is
 * arm64'.
 */
export function platformWarnings(
  node: NodeApi,
  services: readonly ImageUser[],
  platforms: ReadonlyMap<string, string>,
): readonly string[] {
  // Do not warn below this feature level, because the suggested fix (each host pulls the image for its own platform) is
  // not available.
  if ((node.envView().needs ?? firstLevel) < versionLevel) return [];
  return [...platforms].flatMap(([image, platform]) => {
    // Skip services that set `platform` explicitly, because the operator has then chosen the architecture on purpose.
    const users = services.filter((one) => one.image === image && one.platform === undefined);
    const reported = users.length === 0 ? [] : withArchitectures(node, hostsFor(node, users));
    const incompatible = reported.filter(
      ({ processors, areAll }) => areAll && !matchesPlatform(platform, processors),
    );
    if (incompatible.length === 0) return [];
    return `${image} is built for ${architectureIn(platform)}, but ${formatArchitectures(incompatible)}`;
  });
}

/** Lists hosts by CPU architecture, such as 'h1, h2 are amd64, h3 is arm64'. */
function formatArchitectures(hosts: readonly KnownHost[]): string {
  const byKind = Map.groupBy(hosts, ({ processors: [own] }) => own);
  return [...byKind]
    .map(
      ([kind, of]) =>
        `${of.map(({ name }) => name).join(', ')} ${of.length === 1 ? 'is' : 'are'} ${kind}`,
    )
    .join(', ');
}
