/**
 * Formats the notes on storage, networks and images that come with a plan or an apply. Keep the imports light, because
 * the CLI and the web UI load this file too.
 */
import { listed } from '../../../crdt/listed.ts';
import type {
  ReplicationNote,
  SettledStorage,
  ApartServices,
  ImageToBuild,
  UnseenImage,
  UnusedFiles,
} from '../../answers/apply.ts';
import { formatWaiting } from './format-waiting.ts';

const rsyncLimits =
  'rsync is limited to 200,000 files and 1 GB of constantly changing files, and pauses services while it copies the changing files';

/** Formats the replication methods as lines. Storage with the same method and reason shares a line. */
export function replicationLines(
  notes: readonly ReplicationNote[],
  noun = 'storage',
): readonly string[] {
  const groups = new Map<string, string[]>();
  for (const { storage, method, isNew, reason, hasNetworkVolumes } of notes) {
    const isImport = isNew && method === 'snapshots';
    const text = [
      `${isNew ? 'will be ' : ''}replicated with ${method}${isImport ? ' if the disks of all its hosts support them, and otherwise with rsync' : ''}`,
      ...(reason === null ? [] : [reason]),
      ...(isImport
        ? ['existing files are copied once into btrfs, which needs space for that copy']
        : []),
      ...(hasNetworkVolumes === true ? ['files on NFS and CIFS volumes are not replicated'] : []),
    ].join('; ');
    groups.set(text, [...(groups.get(text) ?? []), storage]);
  }
  return [
    ...[...groups].map(([text, names]) => `${noun} ${listed(names)}: ${text}`),
    ...(notes.some(({ method }) => method === 'rsync') ? [rsyncLimits] : []),
  ];
}

export function formatExistingStorage({
  storage,
  hosts,
  beginOn,
  isCopied,
}: SettledStorage): string {
  const stays = hosts.length === 0 ? '' : ` and stays on ${hosts.join(' and ')}`;
  const todo = isCopied
    ? `run \`trellis lease switch ${storage} --to ${beginOn}\` to move it`
    : `run \`trellis storage init ${storage} --on ${beginOn}\` to use the files on ${beginOn} instead`;
  return `storage ${storage} already exists${stays}: ${todo}`;
}

export function formatUnusedFiles({ path, service, instead, text }: UnusedFiles): string {
  if (text !== undefined) return text;
  return service === undefined
    ? `${path} is no longer used; its data is kept`
    : `${service} now uses ${instead} without the data in ${path}: that data is kept, and is used again if you restore the old name`;
}

interface SplitNetworkGroup {
  /** The service names, such as 'db, web and worker'. */
  readonly services: string;
  /** The network names, such as 'network back' or 'networks back and front'. */
  readonly networks: string;
}

/** Merges pairs of services into one group for each set of services that share the same networks. */
export function splitNetworkGroups(apart: readonly ApartServices[]): readonly SplitNetworkGroup[] {
  const networks = [...Map.groupBy(apart, ({ network }) => network)].map(([name, pairs]) => ({
    name,
    services: [...new Set(pairs.flatMap(({ service, other }) => [service, other]))].toSorted(),
  }));
  return [...Map.groupBy(networks, ({ services }) => services.join()).values()].map((group) => {
    const names = group.map(({ name }) => name);
    return {
      services: listed(group[0]!.services, namedMax),
      networks: `${names.length === 1 ? 'network' : 'networks'} ${listed(names, namedMax)}`,
    };
  });
}

const namedMax = 5;

export function formatUnseenImage({ image, services, waiting, isLookedFor }: UnseenImage): string {
  const known = isLookedFor
    ? 'is not in the cluster or on this host (registries were not checked)'
    : 'is not in the cluster (the container engine and registries were not checked)';
  const verb = services.length === 1 ? 'starts' : 'start';
  const then = `${services.join(', ')} ${verb} once a host has the image`;
  return [`image ${image} ${known}: ${then}`, ...formatWaiting(waiting)].join('; ');
}

export function formatImageToBuild({ service, image, from, isFallback }: ImageToBuild): string {
  return isFallback
    ? `${service}: ${image} would be pulled, or built from ${from} if no registry has it`
    : `${service}: would be built from ${from}`;
}
