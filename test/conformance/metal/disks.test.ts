/** Tests on real block devices that data is never taken for an empty disk, and that only the approved disk is accepted. */
import { execSync } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { approvedDisk } from '../../../plugins/metal/live/install.ts';
import { chooseDisk } from '../../../plugins/metal/operations/choose-target.ts';
import {
  cleanSerial,
  inspectDisk,
  listBlockDevices,
} from '../../../plugins/shared/block-devices.ts';

const sh = (script: string) => execSync(script, { encoding: 'utf8', stdio: 'pipe' }).trim();
const put = (bytes: string, at: string) =>
  `printf '${bytes}' | dd of=$f bs=1 seek=${at} conv=notrunc`;

async function disk(id: string, script = ':', size = '16G') {
  const path = sh(
    `set -e; f=$(mktemp -p /var/tmp); trap 'rm $f' EXIT; truncate -s ${size} $f; (${script}) >&2; losetup -f --show $f`,
  );
  onTestFinished(() => void sh(`losetup -d ${path}`));
  return await inspectDisk({ ...(await listBlockDevices([path]))[0]!, id });
}

test.each([
  ['ext4', 'mkfs.ext4 -q -O ^has_journal $f 8M', /ext4/],
  ['swap', 'mkswap $f', /swap/],
  ['a LUKS header', put('LUKS\\272\\276\\0\\1', '0'), /LUKS/],
  [
    'a RAID 0.90 superblock',
    put('\\374\\116\\053\\251', String(2 ** 34 - 65_536)),
    /raid|unrecognized/,
  ],
  ['only a backup GPT header', put('EFI PART', String(2 ** 34 - 512)), /unrecognized/],
  [
    'random bytes in the middle',
    'dd if=/dev/urandom of=$f bs=1M seek=8191 count=2 conv=notrunc',
    /unrecognized/,
  ],
])('a disk with %s is used only if --erase names it', async (_, script, contents) => {
  const used = await disk('USED', script);
  expect(used).toMatchObject({ isEmpty: false, contents: expect.stringMatching(contents) });
  expect(() => chooseDisk('m', [used], {})).toThrow('no empty internal disk');
  expect(() => chooseDisk('m', [used], { disk: 'USED' })).toThrow('--erase USED');
  expect(chooseDisk('m', [used], { erase: 'used' })).toBe(used);
});

test('the default is the smallest empty disk that is large enough and not removable', async () => {
  const [large, small, tiny] = [
    await disk('L', ':', '40G'),
    await disk('S', ':', '20G'),
    await disk('T', ':', '1G'),
  ];
  expect(chooseDisk('m', [large, { ...small, id: 'A', isRemovable: true }, tiny, small], {})).toBe(
    small,
  );
  expect(() => chooseDisk('m', [tiny], { disk: 'T' })).toThrow('smaller than 16 GiB');
  expect(() => chooseDisk('m', [large, small], { disk: 'L', erase: 'S' })).toThrow(
    'different disks',
  );
});

test('a read error counts as data', async () => {
  const broken = await inspectDisk({ ...(await disk('B')), sizeBytes: 2 ** 35 });
  expect(broken.isEmpty).toBe(false);
  expect(() => chooseDisk('m', [broken], { erase: 'B' })).toThrow('unreadable');
});

test('an approval covers neither a swapped disk nor one that has changed', async () => {
  const [empty, other] = [await disk('A'), await disk('B', 'mkswap $f')];
  expect((await approvedDisk([other, empty], empty, 'code')).disk.name).toBe(empty.name);
  await expect(approvedDisk([{ ...other, id: 'A' }], empty, 'code')).rejects.toThrow('has changed');
  await expect(approvedDisk([other], empty, 'code')).rejects.toThrow('0 disks');
  sh(`mkswap /dev/${other.name}`);
  await expect(approvedDisk([other], other, 'code')).rejects.toThrow('has changed');
});

test('placeholder serial numbers are ignored', () => {
  const serials = [
    'To be filled by O.E.M.',
    'Default string',
    '0000000',
    '0x0000',
    '0123456789ABCDEF',
    ' WD 31\u001B',
  ];
  expect(serials.map(cleanSerial)).toEqual(['', '', '', '', '', 'WD_31_']);
});
