/** Commands for managing hosts and their roles. */
import {
  booleanFlag,
  editsConfiguration,
  confirmDryRun,
  dryRunFlag,
  editFlags,
  expectedPlanParam,
  historyFlag,
  hostArg,
  integerFlag,
  labelFlags,
  mutation,
  readOnlyAccess,
  serviceTimeoutFlag,
  stringFlag,
  stringsFlag,
  timeoutFlag,
  waitFlag,
  waitTimeLimitMs,
  edits,
} from '../flags.ts';
import { command, section, typed } from '../command.ts';
import { editView } from '../views/edits.ts';
import {
  hostDetails,
  hostDrained,
  hostRemoved,
  soleCopyList,
  hostTable,
  roleDetails,
  roleTable,
} from '../views/hosts.ts';
import { hostLoad } from '../views/load.ts';
import type { ReconnectAnswer } from '../../answers/cluster.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import type {
  DrainAnswer,
  HostDetails,
  HostRemovedAnswer,
  SoleCopiesAnswer,
  HostRow,
  LackingParts,
  RescanAnswer,
  RoleRow,
  WaitedAnswer,
} from '../../answers/host.ts';
import type { HostLoadAnswer } from '../../answers/load.ts';

/** Long enough for a connection attempt to a host's old addresses to time out first. */
export const reconnectMsMax = 45_000;

const optionalHostArg = { ...hostArg, isOptional: true } as const;
const roleArg = { name: 'ROLE', param: 'role', complete: 'role', isName: true } as const;
const rolesArg = {
  ...roleArg,
  param: 'roles',
  isMany: true,
  isOptional: true,
  countMax: 64,
  default: [],
} as const;

const roleChangeFlags = [
  stringsFlag('host', 'H', 'Host to change (repeatable; default: this host)', {
    param: 'hosts',
    complete: 'host',
    max: 64,
    countMax: 1_000,
  }),
  stringsFlag('all-but', 'R', 'Select every role except R (repeatable)', {
    param: 'allBut',
    complete: 'role',
    isName: true,
    countMax: 64,
  }),
  ...editFlags,
] as const;

const roleChange = { ...edits, positionals: [rolesArg], flags: roleChangeFlags } as const;

export const hostCommands = section('hosts', {
  'host ls': command({
    summary: 'List hosts and their status',
    about: 'A host is joining, ready, suspect, dead, draining, drained or left.',
    ...readOnlyAccess,
    examples: ['trellis host ls', 'trellis host ls --json'],
    answer: typed<readonly HostRow[]>(),
    view: hostTable,
  }),
  'host show': command({
    summary: 'Show detailed information about a host',
    ...readOnlyAccess,
    positionals: [optionalHostArg],
    examples: ['trellis host show', 'trellis host show h2'],
    answer: typed<HostDetails>(),
    view: hostDetails,
  }),
  'host load': command({
    summary: "Show a host's resource usage and availability",
    about:
      'Without --since, shows the last hour from memory, with a sample every 30 seconds. With --since, it also works while the host is offline.',
    ...readOnlyAccess,
    positionals: [optionalHostArg],
    flags: [historyFlag],
    examples: [
      'trellis host load',
      'trellis host load h2 --since 30d',
      'trellis host load h2 --json',
    ],
    answer: typed<HostLoadAnswer>(),
    view: hostLoad,
  }),
  'host set': command({
    summary: "Set a host's metadata, or stop it from acquiring leases automatically",
    about:
      'An empty value removes the key. A frozen host does not acquire leases automatically. It keeps the leases that it already holds, and ' +
      'fencing still applies.',
    ...editsConfiguration,
    positionals: [
      hostArg,
      {
        name: 'KEY=VALUE',
        param: 'pairs',
        isMany: true,
        isOptional: true,
        max: 400,
        countMax: 64,
        default: [],
      },
    ],
    flags: [
      stringFlag('frozen', 'on|off', 'Prevent the host from acquiring leases automatically', {
        choices: ['on', 'off'],
      }),
      ...editFlags,
    ],
    examples: [
      'trellis host set h2 dc=east',
      'trellis host set h2 dc=',
      'trellis host set h2 --frozen on',
    ],
    audited: ['pairs'],
    answer: typed<EditAnswer>(),
    view: editView,
  }),
  'host rename': command({
    summary: 'Rename a host',
    ...edits,
    positionals: [hostArg, { name: 'NAME', param: 'name', isName: true }],
    examples: ['trellis host rename h2 web-1'],
    answer: typed<EditAnswer>(),
  }),
  'host reconnect': command({
    summary: 'Reconnect to a host at its new address',
    about:
      'This is needed only if all hosts changed their addresses at the same time. Run it on one host, once for each unreachable host. ' +
      'The hosts then exchange their new addresses.',
    ...mutation('local'),
    timeLimitMs: 2 * reconnectMsMax,
    positionals: [hostArg, { name: 'ADDRESS', param: 'address' }],
    flags: [dryRunFlag],
    examples: ['trellis host reconnect h2 192.168.7.12'],
    audited: ['address'],
    answer: typed<ReconnectAnswer>(),
    view: ({ host, wasConnected }) =>
      wasConnected ? `${host} is already connected` : `connected to ${host}`,
  }),
  'host rescan': command({
    summary: "Detect a host's hardware and software again",
    ...readOnlyAccess,
    access: 'local',
    positionals: [optionalHostArg],
    examples: ['trellis host rescan', 'trellis host rescan h2'],
    answer: typed<RescanAnswer>(),
    view: ({ host }) => `refreshed the inventory of ${host}`,
  }),
  'host accept-paths': command({
    summary: 'Accept that the bind mounts of a host have changed',
    about:
      'A service does not start while a host path that it mounts is on another file system than before, has become read-only, or has ' +
      'changed its type. After an intended change, this command lets the services start on the paths as they are now.',
    ...mutation('operator'),
    positionals: [hostArg],
    flags: [dryRunFlag],
    examples: ['trellis host accept-paths h2'],
    answer: typed<{ readonly plan: readonly string[] }>(),
    confirm: confirmDryRun,
    view: ({ plan }) => plan.join('\n') || 'no host path has changed',
  }),
  'host drain': command({
    summary: 'Move instances off a host and stop placing new ones on it',
    about:
      'Each instance is removed once its replacement is ready. The command returns when nothing more can move, and lists what remains. ' +
      "If you interrupt it, the drain continues. The drain is rejected if a service's data exists only on that host. With --partly, " +
      'such services keep running there and everything else moves. With --wait, the command also fails if an instance fits on no other host.',
    ...editsConfiguration,
    positionals: [hostArg],
    flags: [
      booleanFlag('until-boot', 'End the drain automatically after the host reboots'),
      booleanFlag('now', 'Ignore the maintenance window and stop running jobs'),
      booleanFlag('partly', 'Leave services on the host if their data exists only there'),
      dryRunFlag,
      {
        ...waitFlag,
        summary: 'Fail unless all movable instances are running elsewhere before the timeout',
      },
      serviceTimeoutFlag,
      expectedPlanParam,
      booleanFlag(
        'follow',
        'Wait until no more instances are moving, or until the timeout, and list the rest in `left`',
        { only: 'api' },
      ),
    ],
    examples: [
      'trellis host drain h2 --dry-run',
      'trellis host drain h2 --wait',
      'trellis host drain h2 --until-boot',
      'trellis host drain h2 --partly',
    ],
    fixed: { follow: true },
    answer: typed<DrainAnswer>(),
    view: hostDrained,
  }),
  'host undrain': command({
    summary: 'Allow a drained host to run services again',
    ...edits,
    positionals: [hostArg],
    examples: ['trellis host undrain h2'],
    answer: typed<EditAnswer>(),
  }),
  'host remove': command({
    summary: 'Permanently remove a host from the cluster',
    about:
      'Use --drain for an online host. Without it, the command refuses to remove a voter that is needed for quorum. ' +
      'In that case, choose new voters first with `trellis env force-voters`. ' +
      'A host with data that no other online host has is removed only with --force.',
    ...editsConfiguration,
    positionals: [hostArg],
    flags: [
      booleanFlag(
        'drain',
        'Move instances and images to other hosts first, and let the host clean up',
      ),
      booleanFlag(
        'force',
        'Remove the host even if it is online, or has the only copy of some data',
      ),
      booleanFlag(
        'lose-majority',
        'Remove the host even if too few voting hosts remain to grant leases',
      ),
      dryRunFlag,
      waitFlag,
      serviceTimeoutFlag,
      expectedPlanParam,
    ],
    examples: ['trellis host remove h3', 'trellis host remove h3 --yes'],
    answer: typed<HostRemovedAnswer>(),
    view: hostRemoved,
    confirm: confirmDryRun,
  }),
  'host sole-copies': command({
    summary: 'List the data that no other online host has',
    about:
      'Use this before you erase a machine. The command fails if the host has such data, unless it is the last host. ' +
      'Storage whose service runs on the host is listed too, because its last writes move only in a handover.',
    ...readOnlyAccess,
    positionals: [optionalHostArg],
    examples: ['trellis host sole-copies', 'trellis host sole-copies h3'],
    answer: typed<SoleCopiesAnswer>(),
    view: soleCopyList,
    isFailure: ({ copies, isLastHost }) => copies.length > 0 && !isLastHost,
  }),
  'host depart': command({
    summary: 'Make this host leave the cluster, unless it has the only copy of any data',
    ...editsConfiguration,
    withoutEnv: true,
    flags: [booleanFlag('force', 'Leave even with the only copy of some data'), dryRunFlag],
    answer: typed<{ readonly blobs: readonly string[] }>(),
  }),
  'host wait': command({
    summary: 'Wait until a host reaches a given state',
    ...readOnlyAccess,
    timeLimitMs: waitTimeLimitMs,
    positionals: [hostArg],
    flags: [
      stringFlag('for', 'STATE', 'State to wait for (default: ready)', {
        param: 'state',
        choices: ['joining', 'starting', 'ready', 'suspect', 'dead', 'draining', 'drained', 'left'],
        default: 'ready',
      }),
      booleanFlag(
        'healthy',
        "Also wait until the host's instances run and pass their health checks",
      ),
      timeoutFlag,
    ],
    examples: ['trellis host wait h3 --for ready --timeout 60s'],
    answer: typed<WaitedAnswer>(),
    view: ({ host, state, waitedMs }) => `${host} is ${state} (${(waitedMs / 1000).toFixed(1)} s)`,
  }),
  'role ls': command({
    summary: 'List roles with their hosts and services',
    ...readOnlyAccess,
    examples: ['trellis role ls'],
    answer: typed<readonly RoleRow[]>(),
    view: roleTable,
  }),
  'role show': command({
    summary: 'Show a role with its hosts and services',
    ...readOnlyAccess,
    positionals: [roleArg],
    examples: ['trellis role show web'],
    answer: typed<RoleRow>(),
    view: roleDetails,
  }),
  'role add': command({
    summary: 'Assign roles to hosts',
    ...roleChange,
    examples: [
      'trellis role add web database --host h2',
      'trellis role add --all-but lb --host h2',
    ],
    answer: typed<EditAnswer>(),
  }),
  'role rm': command({
    summary: 'Remove roles from hosts',
    ...roleChange,
    examples: ['trellis role rm web --host h2'],
    answer: typed<EditAnswer>(),
  }),
  'role stop': command({
    summary: 'Stop roles on hosts until they are started again',
    about:
      "The roles' services stop on these hosts, and move to other hosts with the role where possible. `trellis host ls` shows the stopped roles.",
    ...roleChange,
    examples: ['trellis role stop web --host h2'],
    answer: typed<EditAnswer>(),
  }),
  'role start': command({
    summary: 'Start stopped roles on hosts',
    ...roleChange,
    examples: ['trellis role start web --host h2'],
    answer: typed<EditAnswer>(),
  }),
  'role create': command({
    summary: 'Create a role',
    ...editsConfiguration,
    positionals: [{ name: 'ROLE', param: 'role', isName: true }],
    flags: [
      integerFlag('min-hosts', 'N', 'Minimum number of hosts that the role needs (default: 0)'),
      booleanFlag('dedicated', 'Do not allow hosts with this role to have any other role', {
        param: 'isDedicated',
        isOptional: true,
      }),
      ...editFlags,
      ...labelFlags,
    ],
    examples: ['trellis role create web --min-hosts 2'],
    answer: typed<EditAnswer>(),
    view: editView,
  }),
  'role delete': command({
    summary: 'Delete a role that no service uses',
    ...editsConfiguration,
    positionals: [roleArg],
    flags: [...editFlags, ...labelFlags],
    examples: ['trellis role delete web --yes'],
    answer: typed<EditAnswer>(),
    view: editView,
    confirm: confirmDryRun,
  }),
  'host lacks': command({
    summary: 'List which of the given directories and devices are missing on this host',
    ...readOnlyAccess,
    access: 'operator',
    withoutEnv: true,
    answer: typed<LackingParts>(),
  }),
});
