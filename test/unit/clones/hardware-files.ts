/** Writes the files from which a host reads its hardware; see TRELLIS_HARDWARE_ROOT. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export interface HardwareFiles {
  readonly uuid?: string;
  /** The addresses of physical interfaces. */
  readonly macs?: readonly string[];
  readonly cloud?: { readonly instance_id: string; readonly platform: string };
  /** More files, by their paths. */
  readonly files?: Readonly<Record<string, string>>;
}

export function writeHardware(
  root: string,
  { uuid, macs = [], cloud, files }: HardwareFiles,
): void {
  const all: Record<string, string> = { ...files };
  if (uuid !== undefined) all['sys/class/dmi/id/product_uuid'] = uuid;
  if (cloud !== undefined) all['run/cloud-init/instance-data.json'] = JSON.stringify({ v1: cloud });
  for (const [index, address] of macs.entries())
    for (const [name, text] of Object.entries({
      address,
      addr_assign_type: '0',
      'device/uevent': '',
    }))
      all[`sys/class/net/eth${index}/${name}`] = text;
  rmSync(root, { recursive: true, force: true });
  for (const [path, text] of Object.entries(all)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  }
}
