/** Lists a host's hardware without device names, which can change with every boot. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readDisks, readMemory } from '../../inventory/hardware.ts';
import { namesIn, readValue, type Source } from '../../inventory/source.ts';
import { listingOf, type Listing } from '../listing.ts';
import { formatBytes } from '../../../daemon/sdk/basics.ts';

type Item = readonly [string, string];

/** Kernels reserve different amounts of memory. */
const memoryTolerance = 0.03;

export async function listHardware(root: string, accepted: Listing | null): Promise<Listing> {
  const source = { root, gaps: [] };
  const model = /^(?:model name|Model|Hardware)\s*:\s*(.+)$/m.exec(
    await readValue(source, 'proc/cpuinfo'),
  )?.[1];
  const cores = (await readValue(source, 'proc/stat')).match(/^cpu\d/gm)?.length ?? 0;
  const measured = Math.round((await readMemory(source)).totalBytes / 2 ** 20);
  const known = Number.parseInt(accepted?.get('memory') ?? '', 10);
  return listingOf([
    ['cpu', `${cores} x ${model ?? 'unknown model'}`],
    ['memory', `${Math.abs(measured - known) < known * memoryTolerance ? known : measured} MiB`],
    ...(await listDisks(source)),
    ...(await listCards(source)),
  ]);
}

export async function listDisks(source: Source): Promise<readonly Item[]> {
  const disks = (await readDisks(source)).map(
    async ({ name, model, sizeBytes }): Promise<Item[]> => {
      const read = (file: string) => readValue(source, `sys/block/${name}/${file}`);
      const flags = [await read('removable'), await read('hidden')];
      if (flags.includes('1') || !existsSync(join(source.root, 'sys/block', name, 'device')))
        return [];
      const serial =
        (await read('serial')) || (await read('device/serial')) || (await read('device/wwid'));
      const label = serial.replaceAll(/\s+/g, ' ') || 'without serial number';
      return [[`disk ${label}`, `${formatBytes(sizeBytes)} ${model}`.trim()]];
    },
  );
  return (await Promise.all(disks)).flat();
}

async function listCards(source: Source): Promise<readonly Item[]> {
  const cards = (await namesIn(source, 'sys/class/net')).map(async (name): Promise<Item[]> => {
    const read = (file: string) => readValue(source, `sys/class/net/${name}/${file}`);
    const device = join(source.root, 'sys/class/net', name, 'device');
    if (!existsSync(device) || existsSync(join(device, 'physfn'))) return [];
    // Bonding replaces a card's address, and some cards get a random one.
    const isPermanent = (await read('addr_assign_type')) === '0';
    const address =
      (await read('bonding_slave/perm_hwaddr')) ||
      (isPermanent ? await read('address') : 'without fixed address');
    const ids = [await read('device/vendor'), await read('device/device')].filter(Boolean);
    return [[`network card ${address}`, ids.join(':').replaceAll('0x', '') || 'present']];
  });
  return (await Promise.all(cards)).flat();
}
