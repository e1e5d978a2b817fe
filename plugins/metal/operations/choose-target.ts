/** Decides what a machine is installed on: one of its disks, or a volume. */
import type commands from '../commands.ts';
import { listed } from '../../../crdt/listed.ts';
import { ClusterError, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { planRootVolume, type RootVolumePlan } from '../../block/service.ts';
import type { KnownMachine } from '../netboot/machines.ts';
import type { MachineApproval } from '../records.ts';
import { isInSpan, subnetSpan } from '../schema/addresses.ts';
import type { InspectedDisk } from '../../shared/block-devices.ts';
import { formatDisk } from '../format.ts';
import { provisionerOf } from './choose-address.ts';
import { findHost } from '../../../daemon/operations/find-host.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';

export type InstallParams = ParamsOf<(typeof commands)['hw install']>;

export interface Target {
  readonly disk: MachineApproval['disk'];
  readonly volume?: RootVolumePlan;
  /** The further disks that become pools. */
  readonly pools: readonly string[];
  /** For the confirmation: the target, a sentence about the disks that stay as they are, and further lines. */
  readonly text: string;
  readonly untouched: string;
  readonly notes: readonly string[];
}

export function chooseTarget(
  context: OperationContext,
  given: InstallParams,
  parts: { tools: HostTools; machine: KnownMachine; name: string; planned: Map<string, number> },
): Target {
  const { tools, machine, name, planned } = parts;
  const { disks } = machine.sighting!.report!;
  const untouched = (used: readonly string[]): string => {
    const kept = disks.flatMap(({ id }) => (used.includes(id) ? [] : id));
    return kept.length > 0 ? ` Not touched: ${listed(kept)}.` : '';
  };
  const node = nodeOf(context);
  const from = given.clone === undefined ? given.diskless : findHost(node, given.clone);
  if (from === undefined) {
    const { id, fingerprint, isEmpty, contents } = chooseDisk(machine.id, disks, given);
    const pools = disks.flatMap((one) =>
      given.pools && one.isEmpty && !one.isRemovable && one.id !== id ? one.id : [],
    );
    const notes = [
      ...(isEmpty ? [] : [`All data on ${id} is destroyed: ${contents}.`]),
      ...pools.map((one) => `The empty disk ${one} becomes a pool.`),
    ];
    const disk = { id, fingerprint };
    return { disk, pools, text: id, untouched: untouched([id, ...pools]), notes };
  }
  if (given.pools || (given.disk ?? given.erase) !== undefined)
    throw new ClusterError('USAGE', {
      reason: 'a diskless host takes none of --disk, --erase and --pools',
      command: 'hw install',
    });
  const { subnet, isPrivate } = provisionerOf(node, machine).netboot;
  if (!isPrivate)
    refuse(
      `any machine in ${subnet} could read the volume of a diskless host that is switched off`,
      'if you trust them all, run `trellis hw open --private`',
    );
  const volume = planRootVolume(tools, context, {
    host: name,
    machine: machine.id,
    from,
    planned,
    isNear: ({ address }) => isInSpan(subnetSpan(subnet), address ?? ''),
  });
  const disk = { id: volume.name, fingerprint: '' };
  return { disk, volume, pools: [], text: volume.text, untouched: untouched([]), notes: [] };
}

const diskBytesMin = 16 * 2 ** 30;

export function isDefaultDisk({ isEmpty, isRemovable, sizeBytes }: InspectedDisk): boolean {
  return isEmpty && !isRemovable && sizeBytes >= diskBytesMin;
}

/** A disk with data is chosen only if `erase` names it. */
export function chooseDisk(
  machine: string,
  disks: readonly InspectedDisk[],
  given: { readonly disk?: string | undefined; readonly erase?: string | undefined },
): InspectedDisk {
  const all = disks.map(formatDisk).join('; ') || 'none';
  const find = (name: string | undefined): InspectedDisk | undefined => {
    if (name === undefined) return undefined;
    const wanted = name.trim().toLowerCase();
    const found = disks.filter((one) =>
      [one.id, one.name, `/dev/${one.name}`].some((text) => text.toLowerCase() === wanted),
    );
    if (found.length === 1) return found[0];
    refuse(`${machine} has ${found.length || 'no'} disks named ${name}`, `choose one of: ${all}`);
  };
  const [named, erased] = [find(given.disk), find(given.erase)];
  if (named && erased && named !== erased)
    refuse(
      '--disk and --erase name different disks',
      'omit one; only the disk for the system is written',
    );
  const [smallest] = disks
    .filter(isDefaultDisk)
    .toSorted((a, b) => a.sizeBytes - b.sizeBytes || a.id.localeCompare(b.id));
  const disk = named ?? erased ?? smallest;
  if (disk === undefined)
    refuse(
      `${machine} has no empty internal disk of at least 16 GiB (its disks: ${all})`,
      'name a disk with --disk, or with --erase to destroy its data',
    );
  if (disk.sizeBytes < diskBytesMin)
    refuse(`disk ${disk.id} is smaller than 16 GiB`, 'choose another disk');
  if (disk.fingerprint === '')
    refuse(`disk ${disk.id} is ${disk.contents}`, 'replace it, or choose another disk');
  if (!disk.isEmpty && disk !== erased)
    refuse(`disk ${disk.id} holds data: ${disk.contents}`, `to destroy it, use --erase ${disk.id}`);
  return disk;
}
