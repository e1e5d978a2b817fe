/** Commands for managing the floating addresses of roles and the static address of a host. */
import type { FloatingAddressRow } from './service.ts';
import {
  booleanFlag,
  editsConfiguration,
  confirmDryRun,
  dryRunFlag,
  durationFlag,
  editFlags,
  mutation,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
  waitTimeLimitMs,
  formatTable,
  command,
  section,
  typed,
  editView,
} from '../../daemon/sdk/commands.ts';
import type { EditAnswer } from '../../daemon/sdk/basics.ts';

export interface StaticIpAnswer {
  /** The actions that were taken, or that a dry run would take. */
  readonly plan: readonly string[];
  /** The result, and the next step for the user. */
  readonly next: string;
}

const roleArg = { name: 'ROLE', param: 'role', complete: 'role', isName: true } as const;

const floating = section('sites', {
  'address ls': command({
    summary: 'List floating addresses and the hosts that hold them',
    ...readOnlyAccess,
    examples: ['trellis address ls'],
    answer: typed<readonly FloatingAddressRow[]>(),
    view: (rows, { style }) =>
      rows.length === 0
        ? 'No role has a floating address. Add one with `trellis address set ROLE ADDRESS`.'
        : formatTable(
            ['ADDRESS', 'ROLE', 'HOST', 'STATE', 'DETAILS'],
            rows.flatMap(({ address, role, hosts }) =>
              hosts.length === 0
                ? [[address, role, '-', '-', 'no host has this role']]
                : hosts.map(({ name, state, reason }) => [address, role, name, state, reason]),
            ),
            style,
          ),
  }),
  'address set': command({
    summary: 'Give a role a floating IP address',
    about:
      "One of the role's hosts holds the address, and another takes over if that host fails or is drained. Choose an unused address in the hosts' network.",
    ...editsConfiguration,
    access: 'admin',
    positionals: [roleArg, { name: 'ADDRESS', param: 'address', max: 100 }],
    flags: [
      stringFlag(
        'hook',
        'PROGRAM',
        "Program that a host runs when it takes over the address, or 'off'",
        { max: 200 },
      ),
      ...editFlags,
    ],
    examples: ['trellis address set edge 192.0.2.10'],
    audited: ['address', 'hook'],
    answer: typed<EditAnswer>(),
    view: editView,
  }),
  'address rm': command({
    summary: "Remove a role's floating address",
    ...editsConfiguration,
    positionals: [roleArg],
    flags: [...editFlags],
    examples: ['trellis address rm edge --yes'],
    answer: typed<EditAnswer>(),
    view: editView,
    confirm: confirmDryRun,
  }),
});

const ofHost = section('hosts', {
  'host static-ip': command({
    summary: 'Give this host a static IPv4 address, with automatic rollback',
    about:
      'Run this as root on the host itself, which must use systemd-networkd. The previous settings return unless the host reaches another host in time, ' +
      'even if your SSH session ends. If no other host is online, log in again and confirm with --keep.',
    ...mutation('local'),
    isSocketOnly: true,
    timeLimitMs: waitTimeLimitMs,
    positionals: [{ name: 'ADDRESS', param: 'address', isOptional: true, max: 100 }],
    flags: [
      stringFlag('gateway', 'IP', 'Default gateway', { max: 100 }),
      stringsFlag('dns', 'IP', 'DNS server (default: keep the configured ones)', {
        max: 100,
        countMax: 8,
      }),
      durationFlag('confirm-timeout', 'TIME', 'Time until the rollback (default: 60s)', {
        param: 'confirmTimeoutMs',
        min: 10_000,
        max: 600_000,
        default: 60_000,
      }),
      booleanFlag('keep', 'Confirm the change that is in progress'),
      booleanFlag('revert', "Return to the host's own network settings"),
      dryRunFlag,
    ],
    examples: [
      'trellis host static-ip 192.0.2.7/24 --gateway 192.0.2.1 --dns 192.0.2.53',
      'trellis host static-ip --revert',
    ],
    audited: ['address', 'gateway', 'dns'],
    answer: typed<StaticIpAnswer>(),
    view: ({ next }) => next,
    confirm: confirmDryRun,
  }),
});

export default { ...floating, ...ofHost };
