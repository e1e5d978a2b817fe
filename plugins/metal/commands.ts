/** Commands for bare-metal machines and their operating systems. */
import {
  booleanFlag,
  confirmDryRun,
  dryRunFlag,
  durationFlag,
  hostArg,
  integerFlag,
  mutation,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
  timeoutFlag,
  waitFlag,
} from '../../daemon/commands/flags.ts';
import {
  machinesView,
  machineView,
  systemsView,
  systemChangesView,
  mirrorView,
} from './cli/views.ts';
import { formatPackageChange } from './format.ts';
import type {
  InstallAnswer,
  MachineList,
  MachineRow,
  MetalAnswer,
  MirrorRow,
  PackageChange,
  SegmentProbe,
  SystemChanges,
  SystemList,
} from './answers.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';

const hourMs = 3_600_000;
const acts = {
  ...mutation('admin'),
  otherEnv: 'forward',
  view: ({ plan }: MetalAnswer) => plan.join('\n') || 'no changes needed',
} as const;
const slow = { ...acts, timeLimitMs: 24 * hourMs } as const;
const machineArg = { name: 'ID', param: 'id', min: 1, max: 100 } as const;
const systemArg = {
  name: 'NAME',
  param: 'name',
  isName: true,
  isOptional: true,
  default: 'default',
} as const;
const forFlag = durationFlag('for', 'TIME', 'How long to answer (default: 1h)', {
  param: 'forMs',
  min: 60_000,
  max: 30 * 24 * hourMs,
  default: hourMs,
});
const toFlag = integerFlag('to', 'N', 'Version number (default: the latest)', { min: 1 });
const followFlags = [
  dryRunFlag,
  { ...waitFlag, summary: 'Wait until the hosts are ready' },
  {
    ...timeoutFlag,
    summary: 'Maximum time to wait (default: 1h)',
    max: 23 * hourMs,
    default: hourMs,
  },
] as const;

const newHostFlags = [
  stringsFlag('role', 'ROLE', 'Role of the new hosts (repeatable)', {
    param: 'roles',
    complete: 'role',
    isName: true,
    countMax: 32,
    default: [],
  }),
  stringFlag('name', 'NAME', 'Host name (default: ROLE-NNN)', { isName: true }),
  stringFlag(
    'address',
    'IP',
    'Static address (default: DHCP, or a free one if Trellis has a range)',
    { min: 1, max: 40 },
  ),
] as const;

export default section('experimental', {
  'hw open': command({
    summary: 'Let unknown machines boot from the network for a while',
    about:
      'Booting writes to no disk, and your DHCP server keeps assigning addresses. The first use offers to make this host a provisioner and to build a system.',
    ...slow,
    audited: ['macs', 'subnet', 'range'],
    answer: typed<MetalAnswer>(),
    flags: [
      forFlag,
      stringsFlag('mac', 'MAC', 'Answer only this machine (repeatable)', {
        param: 'macs',
        max: 40,
        countMax: 256,
        default: [],
      }),
      stringFlag('subnet', 'SUBNET', "Subnet of the machines (default: this host's)", { max: 40 }),
      stringFlag('range', 'RANGE', 'Addresses to lease if the subnet has no DHCP server, or off', {
        max: 40,
      }),
      booleanFlag(
        'private',
        'Declare that all machines in the subnet are trusted, which diskless hosts need',
        { param: 'isPrivate' },
      ),
      dryRunFlag,
    ],
    examples: [
      'trellis hw open --dry-run',
      'trellis hw open --mac 52:54:00:12:34:56 --for 10m --dry-run',
    ],
    confirm: confirmDryRun,
  }),
  'hw close': command({
    summary: 'Stop answering unknown machines, and end rescues',
    about: 'Waiting machines that have data on a disk reboot into their own system.',
    ...acts,
    answer: typed<MetalAnswer>(),
    examples: ['trellis hw close'],
  }),
  'hw ls': command({
    summary: 'List machines that have booted from the network',
    ...readOnlyAccess,
    otherEnv: 'forward',
    examples: ['trellis hw ls'],
    answer: typed<MachineList>(),
    view: machinesView,
  }),
  'hw show': command({
    summary: "Show a machine's hardware, disks and boot timeline",
    about:
      'ID can also be a MAC address, a serial number or a host name. For later changes to the hardware of a host, see `trellis check diff hardware`.',
    ...readOnlyAccess,
    otherEnv: 'forward',
    positionals: [machineArg],
    examples: ['trellis hw show k7m2-9xqa'],
    answer: typed<MachineRow>(),
    view: machineView,
  }),
  'hw install': command({
    summary: 'Install a system on waiting machines, and let them join',
    about:
      "Compare the ID with the one on the machine's screen. A disk with data is written only if --erase names it; --yes does not imply that.",
    ...slow,
    audited: ['ids', 'address', 'disk', 'erase', 'diskless', 'clone'],
    answer: typed<InstallAnswer>(),
    positionals: [{ ...machineArg, param: 'ids', isMany: true, isOptional: true, countMax: 256 }],
    flags: [
      ...newHostFlags,
      stringFlag('system', 'NAME', 'System to install (default: default)', { isName: true }),
      stringFlag('disk', 'DISK', 'Empty disk to install on (default: the smallest)', { max: 300 }),
      stringFlag('erase', 'DISK', 'Install on this disk, and destroy its data', { max: 300 }),
      integerFlag(
        'next',
        'N',
        'Approve the next N machines whose disks are all empty, while this command runs',
        { min: 1, max: 256 },
      ),
      booleanFlag(
        'pools',
        'Turn the other empty disks into pools for iSCSI volumes; implies --wait',
      ),
      stringFlag(
        'diskless',
        'SIZE',
        'Install on an iSCSI volume of this size, such as 20Gi, instead of a disk',
        { max: 32 },
      ),
      stringFlag('clone', 'HOST', 'Host to clone', { max: 64, only: 'api' }),
      ...followFlags,
    ],
    examples: [
      'trellis hw install k7m2-9xqa --role web --wait',
      'trellis hw install --next 20 --role web',
    ],
    confirm: async (run) => {
      const { dryRun } = await import('../../daemon/commands/confirm.ts');
      const { plan, machines } = await dryRun<InstallAnswer>(run);
      // A MAC address could belong to another boot, with other disks, by the time that the user confirms.
      return { lines: plan, params: { ids: machines.map(({ id }) => id) } };
    },
  }),
  'hw clone': command({
    summary: "Install a waiting machine as a diskless host that starts with another's files",
    about:
      'The clone gets its own name, address and keys, and no containers. The source may keep running if its pool is on btrfs or XFS.',
    ...slow,
    audited: ['id', 'address'],
    answer: typed<InstallAnswer>(),
    positionals: [hostArg, machineArg],
    flags: [...newHostFlags, ...followFlags],
    examples: ['trellis hw clone web-001 k7m2-9xqa --role web --wait'],
    confirm: confirmDryRun,
  }),
  'hw reboot': command({
    summary: 'Restart a machine that has booted from the network',
    ...acts,
    audited: ['id'],
    answer: typed<MetalAnswer>(),
    positionals: [machineArg],
    examples: ['trellis hw reboot k7m2-9xqa'],
  }),
  'hw forget': command({
    summary: "Withdraw a machine's approval, and restart it",
    ...acts,
    audited: ['id'],
    answer: typed<MetalAnswer>(),
    positionals: [machineArg],
    examples: ['trellis hw forget k7m2-9xqa'],
  }),
  'hw rescue': command({
    summary: 'Let a host boot from the network into a root shell on its console',
    about:
      'There, `trellis live repair` rewrites the system and the boot loader, and keeps the data. To reinstall the host instead, use `trellis hw install ID --erase DISK`.',
    ...slow,
    answer: typed<MetalAnswer>(),
    positionals: [{ name: 'HOST', param: 'host', complete: 'host', max: 64 }],
    flags: [forFlag],
    examples: ['trellis hw rescue h2'],
  }),
  'hw probe': command({
    summary: "Find the other DHCP servers or the used addresses in this provisioner's subnet",
    ...readOnlyAccess,
    access: 'admin',
    withoutEnv: true,
    flags: [
      stringsFlag('addresses', 'IP', 'Addresses to check', { max: 15, countMax: 32, default: [] }),
    ],
    answer: typed<SegmentProbe>(),
  }),
  'hw release': command({
    summary: 'Make this provisioner restart and forget a machine',
    ...mutation('admin'),
    withoutEnv: true,
    positionals: [{ name: 'MAC', param: 'mac', max: 17 }],
    audited: ['mac'],
    answer: typed<MetalAnswer>(),
  }),
  'system build': command({
    summary: 'Build the next version of an operating system image',
    about:
      'Builds on this host, which needs Debian or Ubuntu and 5 GiB of free space. No host reboots. See `trellis help file systems`.',
    ...slow,
    answer: typed<MetalAnswer>(),
    privilege: 'depends',
    positionals: [systemArg],
    flags: [booleanFlag('offline', 'Use only the packages of the previous version')],
    examples: ['trellis system build storage', 'trellis system build --offline'],
  }),
  'system update': command({
    summary: 'Roll out a version of a system, one host at a time',
    about:
      'Each host writes its spare partition, drains, and boots it once. Unless it is then healthy for a minute, it rolls back and the update stops.',
    ...slow,
    answer: typed<MetalAnswer>(),
    positionals: [systemArg],
    flags: [
      toFlag,
      stringsFlag(
        'host',
        'HOST',
        'Host to update (repeatable; default: all that run this system)',
        { param: 'hosts', complete: 'host', max: 64, countMax: 1_000, default: [] },
      ),
      durationFlag(
        'trial',
        'TIME',
        'Time from boot until an unhealthy host rolls back (default: 10m)',
        { param: 'trialMs', min: 120_000, max: hourMs, default: 600_000 },
      ),
      booleanFlag('now', 'Ignore maintenance windows'),
      ...followFlags,
    ],
    examples: ['trellis system update --wait', 'trellis system update --to 1 --host h2'],
    confirm: confirmDryRun,
  }),
  'system cancel': command({
    summary: 'Stop a system update, or give up a failed one',
    ...acts,
    answer: typed<MetalAnswer>(),
    examples: ['trellis system cancel'],
  }),
  'system ls': command({
    summary: 'List the versions of systems, and the progress of an update',
    ...readOnlyAccess,
    examples: ['trellis system ls'],
    answer: typed<SystemList>(),
    view: systemsView,
  }),
  'system show': command({
    summary: "Show a host's system, and the local changes that an update would drop",
    ...readOnlyAccess,
    otherEnv: 'forward',
    positionals: [{ name: 'HOST', param: 'host', complete: 'host', max: 64, isOptional: true }],
    flags: [
      stringsFlag('keep', 'PATH', 'Paths that the update keeps', {
        max: 300,
        countMax: 500,
        pattern: [/^[\w/.@+-]+$/],
        only: 'api',
      }),
    ],
    examples: ['trellis system show h2'],
    answer: typed<SystemChanges>(),
    view: systemChangesView,
  }),
  'system diff': command({
    summary: 'List the packages that differ between two versions of a system',
    ...readOnlyAccess,
    otherEnv: 'forward',
    positionals: [systemArg],
    flags: [
      { ...toFlag, name: 'from', summary: 'Version to compare with (default: the one before)' },
      toFlag,
    ],
    examples: ['trellis system diff --from 1'],
    answer: typed<readonly PackageChange[]>(),
    view: (rows) => rows.map(formatPackageChange).join('\n') || 'The packages are the same.',
  }),
  'system rm': command({
    summary: 'Remove a system and its versions',
    ...acts,
    answer: typed<MetalAnswer>(),
    positionals: [{ name: 'NAME', param: 'name', isName: true }],
    flags: [dryRunFlag],
    examples: ['trellis system rm storage'],
    confirm: confirmDryRun,
  }),
  'mirror check': command({
    summary: 'Verify the images and packages of all systems, and fetch damaged ones again',
    about: 'Exits with code 1 if no online host has a good copy of a file.',
    ...mutation('operator'),
    otherEnv: 'forward',
    timeLimitMs: hourMs,
    flags: [booleanFlag('here', 'Check only this host', { only: 'api' })],
    examples: ['trellis mirror check'],
    answer: typed<readonly MirrorRow[]>(),
    view: mirrorView,
    isFailure: (rows) => rows.some(({ missing }) => missing.length > 0),
  }),
});
