import type { Hash } from '../../../crdt/ids.ts';
import type { MachineReport, SystemVersion } from '../../../plugins/metal/records.ts';

const hash = 'a'.repeat(64) as Hash;

export const sampleVersion = (number: number, builtMs = number): SystemVersion => ({
  system: 'default',
  number,
  release: 'trixie',
  builtMs,
  builder: '',
  sizeBytes: 3e8,
  keep: [],
  options: [],
  files: {
    vmlinuz: hash,
    initrd: hash,
    'root.squashfs': hash,
    'undionly.kpxe': hash,
    'snponly.efi': hash,
    Packages: hash,
    installed: hash,
  },
});

/** `contents` describes each disk. */
export const sampleReport = (key: string, mac: string, contents = ['empty']): MachineReport => ({
  key: key as Hash,
  storedKeys: [],
  state: 'waiting',
  model: 'PC',
  serial: '',
  uuid: '03000200',
  cpu: 'x86',
  cores: 8,
  memoryBytes: 2 ** 35,
  firmware: 'UEFI',
  macs: [mac],
  events: [],
  disks: contents.map((one, index) => ({
    name: `nvme${index}n1`,
    id: `S4EV${index}`,
    model: '',
    sizeBytes: 5e11,
    isRemovable: false,
    contents: one,
    isEmpty: one === 'empty',
    fingerprint: 'f',
  })),
});
