/**
 * Reads the identifiers of this machine from local files. None of them is reliable alone, so a host is only ever
 * compared with its own past.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { jsonOrNull } from '../../crdt/json.ts';
import { readTextOrEmpty } from '../base/system-calls.ts';

export interface Hardware {
  /** The ID of the cloud instance, as cloud-init found it during this boot. */
  readonly instanceId: string | null;
  /** The DMI product UUID. */
  readonly uuid: string | null;
  /** The permanent addresses of the physical network interfaces, except those on USB. */
  readonly macs: readonly string[];
}

const macsMax = 16;

/** Placeholders that the firmware of many boards shares. */
const dummyUuids = [
  '03000200-0400-0500-0006-000700080009',
  '12345678-1234-5678-90ab-cddeefaabbcc',
  'fefefefe-fefe-fefe-fefe-fefefefefefe',
];

/** Tests set TRELLIS_HARDWARE_ROOT to a directory that takes the place of `/`. */
export function readHardware(root: string = process.env['TRELLIS_HARDWARE_ROOT'] ?? '/'): Hardware {
  const uuid = readUuid(root);
  const macs = readMacs(root).filter((mac) => uuid !== null || isFromVendor(mac));
  return { instanceId: readInstanceId(root), uuid, macs: macs.slice(0, macsMax) };
}

/** Compares two sets of identifiers. A value that is missing on either side counts as unchanged. */
export function isSameMachine(before: Hardware, now: Hardware): boolean {
  const uuid = before.uuid === null || now.uuid === null ? null : isSameUuid(before.uuid, now.uuid);
  const hasMacs = before.macs.some(isFromVendor) && now.macs.some(isFromVendor);
  const mac = !hasMacs || now.macs.some((one) => before.macs.includes(one));
  if (before.instanceId === null || now.instanceId === null) return uuid !== false && mac;
  // Some hypervisors change the instance ID whenever its cloud-init settings are edited.
  return before.instanceId === now.instanceId || (uuid === true && mac);
}

/** Many boards invent a locally administered address at each boot, and report it as permanent. */
function isFromVendor(mac: string): boolean {
  return !/^.[26ae]/.test(mac);
}

/** Updates the identifiers of one machine. Those that are missing now are kept, because devices can appear late. */
export function mergeHardware(before: Hardware, now: Hardware): Hardware {
  return {
    instanceId: now.instanceId ?? before.instanceId,
    uuid: now.uuid ?? before.uuid,
    macs: [...new Set([...now.macs, ...before.macs])].slice(0, macsMax),
  };
}

export function formatHardware({ instanceId, uuid, macs }: Hardware): string {
  const parts = [
    instanceId === null ? '' : `instance ${instanceId}`,
    uuid === null ? '' : `UUID ${uuid}`,
    macs.length === 0 ? '' : `MAC ${macs.slice(0, 4).join(' ')}`,
  ];
  return parts.filter((part) => part !== '').join(', ') || 'no hardware identifiers';
}

function readInstanceId(root: string): string | null {
  const data = jsonOrNull(readValue(join(root, 'run/cloud-init/instance-data.json')));
  const { v1 } = (data ?? {}) as { v1?: { instance_id?: unknown; platform?: unknown } | null };
  const id = v1?.instance_id;
  // On these platforms the ID is a constant, is copied with the disk, or changes when the instance is renamed.
  if (['nocloud', 'none', 'lxd'].some((name) => name === v1?.platform)) return null;
  return typeof id === 'string' && /^(?!iid-)[!-~]{1,128}$/.test(id) ? id : null;
}

function readUuid(root: string): string | null {
  // An LXC container sees the UUID of whichever server it runs on.
  if (readValue(join(root, 'run/systemd/container')).startsWith('lxc')) return null;
  const uuid = readValue(join(root, 'sys/class/dmi/id/product_uuid'));
  if (!/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(uuid) || /^[0f-]+$/.test(uuid)) return null;
  return dummyUuids.some((dummy) => isSameUuid(dummy, uuid)) ? null : uuid;
}

/** SMBIOS versions disagree about the byte order of the first three groups. */
function isSameUuid(a: string, b: string): boolean {
  const swapped = b
    .split('-')
    .map((group, index) => (index < 3 ? group.match(/../g)?.toReversed().join('') : group));
  return a === b || a === swapped.join('-');
}

function readMacs(root: string): string[] {
  const net = join(root, 'sys/class/net');
  return (existsSync(net) ? readdirSync(net) : [])
    .map((name) => join(net, name))
    .filter((dir) => existsSync(join(dir, 'device')))
    .filter((dir) => !readValue(join(dir, 'device/modalias')).startsWith('usb:'))
    .filter((dir) => readValue(join(dir, 'addr_assign_type')) === '0')
    .map((dir) => readValue(join(dir, 'address')))
    .filter((mac) => /^[\da-f]{2}(:[\da-f]{2}){5}$/.test(mac) && !/^[0f:]+$/.test(mac));
}

function readValue(path: string): string {
  // Many machines lack the file, and only root may read the UUID.
  return readTextOrEmpty(path).trim().toLowerCase();
}
