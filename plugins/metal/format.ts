/** Text that the CLI and the web UI share. */
import type { MachineRow, PackageChange } from './answers.ts';
import { formatBytes } from '../../daemon/base/sizes.ts';
import type { InspectedDisk } from '../shared/block-devices.ts';

export function formatDisk({ id, sizeBytes, contents }: InspectedDisk): string {
  return `${id} ${formatBytes(sizeBytes)} ${contents}`;
}

export function formatPackageChange({ name, from, to }: PackageChange): string {
  return from && to ? `~ ${name} ${from} -> ${to}` : `${to ? '+' : '-'} ${name} ${to || from}`;
}

export function machineFacts(row: MachineRow): readonly (readonly [string, string])[] {
  const { mac, address, model, cpu, firmware, serial, uuid } = row;
  const facts = { MAC: mac, address, model, CPU: cpu, firmware, serial, UUID: uuid };
  return Object.entries(facts).filter(([, value]) => value !== '');
}
