/** Reads an environment's settings from the replicated configuration: hosts, images, cluster port numbers and policies. */
import { compareText } from './codec.ts';
import type { Hash, HostId } from './ids.ts';
import { segmentsOf, type LeafValue } from './document/leaves.ts';
import type { DrainOptions, EnvView, HostSettings } from './model.ts';
import { firstLevel, levelOf } from './levels.ts';
import { readImagePorts } from './containers/image-ports.ts';
import { isServiceNumber } from './addresses/numbers.ts';
import { isAddressIndex } from './addresses/service-address.ts';
import { isWindowText } from './window-text.ts';
import type { ImageEntry } from './objects.ts';
import type { PluginSettings } from './plugin-schema.ts';
import { pluginSchemas } from '../plugins/generated/schema.ts';
import { approvalPointer } from './approval.ts';
import { parseImageKey } from './stored-images.ts';

type Policy = 'autoApply' | 'voters' | 'isFrozen' | 'needs' | 'window' | 'approval' | 'failover';

export interface Settings extends PluginSettings, Pick<EnvView, Policy> {
  /** The settings of each host, sorted by host ID. */
  readonly hosts: ReadonlyMap<HostId, HostSettings>;
  /** The images stored in the cluster, sorted by `imageKey`. */
  readonly images: ReadonlyMap<string, ImageEntry>;
  /** The stored cluster port number of each service port, including ports that were removed. */
  readonly numbers: ReadonlyMap<string, number>;
  /** Each service's stored index into the list of service IP addresses, including services that were removed. */
  readonly addresses: ReadonlyMap<string, number>;
}

const votersMax = 7;
const hostIdPattern = /^[0-9a-f]{32}$/;

interface HostDraft {
  name?: string;
  roles: Record<string, boolean>;
  meta: Record<string, string>;
  isDrained: boolean;
  isFrozen?: true;
  drain?: DrainOptions;
}

/** Reads an environment's settings, ignoring invalid values and fields from newer releases. */
export function readSettings(leaves: ReadonlyMap<string, LeafValue>): Settings {
  const hosts = new Map<HostId, HostDraft>();
  const images = new Map<string, ImageEntry>();
  const exposed = new Map<string, readonly string[]>();
  const numbers = new Map<string, number>();
  const addresses = new Map<string, number>();
  let autoApply: EnvView['autoApply'] = 'safe';
  const voters = votersOf(leaves.get('/voters') ?? null);
  const isFrozen = leaves.get('/frozen') === true;
  const needs = levelOf(leaves.get('/needs'));
  const window = leaves.get('/window');
  for (const pointer of [...leaves.keys()].toSorted(compareText)) {
    const value = leaves.get(pointer) ?? null;
    const [group, ...path] = segmentsOf(pointer);
    if (value === null) continue;
    if (group === 'hosts') {
      readHost(hosts, path, value);
    } else if (group === 'images' && path.length === 1) {
      readImage(images, path[0]!, value, exposed.get(path[0]!));
    } else if (group === 'exposed' && path.length === 1) {
      // Settings are read in sorted order, and '/exposed' sorts before '/images', so an image's exposed ports are known
      // by the time the image is read.
      exposed.set(path[0] ?? '', readImagePorts(value));
    } else if (group === 'numbers' && path.length === 2 && isServiceNumber(value)) {
      numbers.set(`${path[0]}/${path[1]}`, value);
    } else if (group === 'addresses' && path.length === 1 && isAddressIndex(value)) {
      addresses.set(path[0] ?? '', value);
    } else if (group === 'autoApply' && value === 'off') {
      autoApply = 'off';
    }
  }
  const ofPlugins = pluginSchemas.map(({ settings }) => settings?.read(leaves));
  const more = {
    ...(Object.assign({}, ...ofPlugins) as PluginSettings),
    ...(needs === firstLevel ? {} : { needs }),
    ...(isWindowText(window) && { window }),
    ...(leaves.get('/failover') === 'manual' && { failover: 'manual' as const }),
    ...(leaves.get(approvalPointer) === 'plans' && { approval: 'plans' as const }),
  };
  return { hosts, images, numbers, addresses, autoApply, voters, isFrozen, ...more };
}

function readHost(hosts: Map<HostId, HostDraft>, path: readonly string[], value: LeafValue): void {
  const [id, field, key] = path;
  if (id === undefined || field === undefined || !hostIdPattern.test(id)) return;
  const host = hosts.get(id as HostId) ?? { roles: {}, meta: {}, isDrained: false };
  hosts.set(id as HostId, host);
  if (field === 'name' && typeof value === 'string') host.name = value;
  else if (field === 'drained' && typeof value === 'boolean') host.isDrained = value;
  else if (field === 'drain' && key !== undefined)
    host.drain = { ...host.drain, ...drainTermOf(key, value) };
  else if (field === 'frozen' && key === undefined && value === true) host.isFrozen = true;
  else if (field === 'roles' && key !== undefined && typeof value === 'boolean')
    host.roles[key] = value;
  else if (field === 'meta' && key !== undefined && typeof value === 'string')
    host.meta[key] = value;
}

function drainTermOf(key: string, value: LeafValue): DrainOptions {
  if (key === 'boot' && typeof value === 'string') return { boot: value };
  if (key === 'sinceMs' && Number.isSafeInteger(value)) return { sinceMs: value as number };
  return key === 'now' && value === true ? { isNow: true } : {};
}

/** Parses the list of hosts that vote on leases. Returns null unless it has 1 to `votersMax` distinct host IDs. */
function votersOf(value: LeafValue): EnvView['voters'] {
  if (!Array.isArray(value) || value.length === 0 || value.length > votersMax) return null;
  const ids = value as readonly unknown[];
  const isGood = (id: unknown): boolean => typeof id === 'string' && hostIdPattern.test(id);
  if (!ids.every(isGood) || new Set(ids).size !== ids.length) return null;
  return (ids as readonly HostId[]).toSorted(compareText);
}

/** Stored instead of the repository that an image was pulled from, if an operator has pushed it. */
export const pushedOrigin = ':pushed';

export function isPushedImage(value: LeafValue): boolean {
  return Array.isArray(value) && value[4] === pushedOrigin;
}

function readImage(
  images: Map<string, ImageEntry>,
  key: string,
  value: LeafValue,
  ports: readonly string[] | undefined,
): void {
  const { reference, project } = parseImageKey(key);
  const image = imageIn(reference, value);
  // The shared version sorts before those of projects.
  const shared = images.get(reference);
  if (image !== null)
    images.set(key, {
      ...image,
      ...(project !== undefined && { project }),
      ...(ports && { ports }),
    });
  else if (project !== undefined && shared !== undefined)
    images.set(reference, { ...shared, notFor: [...(shared.notFor ?? []), project] });
}

function imageIn(reference: string, value: LeafValue): ImageEntry | null {
  if (!Array.isArray(value)) return null;
  const [manifest, imageId, sizeBytes, platform, pulledFrom] = value as readonly unknown[];
  if (typeof manifest !== 'string' || !/^[0-9a-f]{64}$/.test(manifest)) return null;
  if (typeof imageId !== 'string' || typeof sizeBytes !== 'number') return null;
  const more = {
    ...(typeof platform === 'string' && { platform }),
    ...(typeof pulledFrom === 'string' && pulledFrom !== pushedOrigin && { pulledFrom }),
  };
  return { reference, manifest: manifest as Hash, imageId, sizeBytes, ...more };
}
