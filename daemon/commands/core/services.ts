/** Commands for managing services and projects. */
import type { ApplyAnswer } from '../../answers/desired.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import type { ServiceLoadAnswer } from '../../answers/load.ts';
import type { ProjectGround, ProjectRow, ProjectDetails } from '../../answers/project.ts';
import type { ChangeAnswer } from '../../answers/rollout.ts';
import type { InstanceRow, ServiceDetails, ServiceRow } from '../../answers/service.ts';
import { command, section, typed } from '../command.ts';
import {
  booleanFlag,
  integerFlag,
  editsConfiguration,
  confirmDryRun,
  dryRunFlag,
  editFlags,
  expectedPlanParam,
  historyFlag,
  hostFlag,
  moveWaitFlags,
  labelFlags,
  maxFlag,
  nowFlag,
  readOnlyAccess,
  serviceTimeoutFlag,
  stringFlag,
  verboseFlag,
  waitFlag,
  watchFlag,
} from '../flags.ts';
import { editView } from '../views/edits.ts';
import {
  instanceList,
  projectLs,
  serviceChanged,
  serviceLs,
  serviceProgress,
  serviceShow,
  describeMoveError,
  projectMoved,
  projectShow,
} from '../views/services.ts';
import { applyReport } from '../views/desired.ts';
import { rollbackDryRun, versionList } from '../views/versions.ts';
import type { ProjectRollback, ProjectVersion } from '../../answers/history.ts';
import { serviceLoad } from '../views/load.ts';

export const anyServiceArg = {
  name: 'SERVICE',
  param: 'service',
  complete: 'service',
  max: 63,
} as const;
const serviceArg = { ...anyServiceArg, min: 1 } as const;
const projectArg = {
  name: 'PROJECT',
  param: 'project',
  complete: 'project',
  min: 1,
  max: 200,
} as const;

export const onlyHostFlag = hostFlag('Limit to the given host');
export const projectFlag = stringFlag('project', 'P', 'Limit to the services of this project', {
  complete: 'project',
  min: 1,
  max: 200,
});

const waitForServicesFlags = [
  { ...waitFlag, summary: 'Wait until the change is complete on all hosts' },
  watchFlag,
  serviceTimeoutFlag,
  expectedPlanParam,
] as const;
const noPlanFlag = booleanFlag('no-plan', 'Save the change without deploying it');
const savedChangeFlags = [noPlanFlag, dryRunFlag, ...waitForServicesFlags] as const;
const changeFlags = [{ ...noPlanFlag, only: 'api' }, dryRunFlag, ...waitForServicesFlags] as const;

const versionId = { min: 4, max: 64, pattern: [/^[0-9a-f]+$/] } as const;
const imageList = { kind: 'strings', max: 512, countMax: 1_000 } as const;

const serviceChange = { ...editsConfiguration, flags: changeFlags, view: serviceChanged } as const;

export const serviceCommands = section('services', {
  ps: command({
    call: 'service/ps',
    summary: 'List instances and their status',
    about:
      'The PORTS column shows only the first few host ports. Run `trellis service show SERVICE` to see all ports, including container ports and those on the service address.',
    ...readOnlyAccess,
    positionals: [{ ...anyServiceArg, isOptional: true }],
    flags: [
      onlyHostFlag,
      projectFlag,
      booleanFlag('all', 'Include instances on dead hosts, with status unknown', { short: 'a' }),
      verboseFlag('Show a row for each standby, and the epoch of each lease'),
    ],
    examples: ['trellis ps', 'trellis ps --project shop', 'trellis ps site --json'],
    answer: typed<readonly InstanceRow[]>(),
    view: instanceList,
  }),
  'service ls': command({
    summary: 'List services with their desired and running instance counts',
    ...readOnlyAccess,
    examples: ['trellis service ls'],
    answer: typed<readonly ServiceRow[]>(),
    view: serviceLs,
  }),
  'service load': command({
    summary: "Show a service's resource usage and availability",
    about:
      'Without --since, shows the last hour of each instance. Usage is not available if the daemon itself runs in a container.',
    ...readOnlyAccess,
    positionals: [serviceArg],
    flags: [historyFlag],
    examples: ['trellis service load site', 'trellis service load site --since 7d'],
    answer: typed<ServiceLoadAnswer>(),
    view: serviceLoad,
  }),
  'service show': command({
    summary: "Show a service's configuration, addresses and instances",
    ...readOnlyAccess,
    positionals: [serviceArg],
    examples: ['trellis service show site'],
    answer: typed<ServiceDetails>(),
    view: serviceShow,
  }),
  'service scale': command({
    summary: 'Set the number of instances of a service',
    about:
      'COUNT is a number (N) or a range (MIN-MAX). It is the total across all hosts of the role, or the number per host with --per-host. A Compose service without data is spread across the hosts, as with `deploy.replicas`.',
    ...editsConfiguration,
    positionals: [serviceArg, { name: 'COUNT', param: 'count' }],
    flags: [
      booleanFlag('per-host', 'Treat COUNT as the number of instances per host'),
      ...savedChangeFlags,
    ],
    examples: [
      'trellis service scale site 4 --dry-run',
      'trellis service scale site 4',
      'trellis service scale agent 1 --per-host',
    ],
    audited: ['count'],
    answer: typed<EditAnswer>(),
    view: serviceChanged,
  }),
  'service start': command({
    summary: 'Start a stopped service',
    ...serviceChange,
    positionals: [serviceArg],
    examples: ['trellis service start site --wait'],
    answer: typed<EditAnswer>(),
  }),
  'service stop': command({
    summary: 'Stop all instances of a service, keeping them assigned to their hosts',
    ...serviceChange,
    positionals: [serviceArg],
    examples: ['trellis service stop site'],
    answer: typed<EditAnswer>(),
  }),
  'service rm': command({
    summary: 'Remove a service that was created by a command, not by a file',
    about:
      'Use this for services such as those created by `trellis site add --image`. If a file defines the service, delete it from the file and run `trellis apply --prune`.',
    ...editsConfiguration,
    positionals: [serviceArg],
    flags: [...editFlags, ...labelFlags],
    examples: ['trellis service rm shop'],
    answer: typed<EditAnswer>(),
    view: editView,
    confirm: confirmDryRun,
  }),
  'service restart': command({
    summary: 'Recreate the instances of a service one at a time',
    ...editsConfiguration,
    positionals: [serviceArg],
    flags: [...changeFlags, nowFlag],
    examples: ['trellis service restart site --wait', 'trellis service restart site --now'],
    answer: typed<EditAnswer>(),
    view: serviceChanged,
  }),
  'service update': command({
    summary: 'Update the image or environment variables of a service',
    about:
      "Other settings are not changed. The next `trellis apply` of the service's file reports the difference. With only --now, a rollout that is " +
      'in progress replaces its remaining instances at once.',
    ...editsConfiguration,
    positionals: [serviceArg],
    flags: [
      stringFlag(
        'image',
        'IMAGE',
        'New image; pushed to the cluster if it exists only on this host',
        { complete: 'image', min: 1, max: 300 },
      ),
      {
        name: 'set-env',
        short: 'e',
        kind: 'variables',
        value: 'K=V',
        param: 'variables',
        pairsOf: 'env',
        summary: 'Set an environment variable (same as `--env K=V`); K without a value removes it',
      },
      nowFlag,
      { ...dryRunFlag, view: applyReport },
      ...waitForServicesFlags,
      ...labelFlags,
    ],
    examples: [
      'trellis service update site --image demo/site:7.2 --wait',
      'trellis service update site --env LOG_LEVEL=debug --dry-run',
      'trellis service update site --now',
    ],
    answer: typed<ApplyAnswer>(),
    view: applyReport,
  }),
  'service rollout': command({
    alias: ['service', 'progress'],
    call: 'service/progress',
    summary: 'Show the progress of rollouts for each instance',
    about: "With SERVICE, shows that service's most recent rollout, even if it has finished.",
    ...readOnlyAccess,
    positionals: [{ ...serviceArg, isOptional: true }],
    examples: ['trellis service rollout', 'trellis service rollout site'],
    answer: typed<readonly ChangeAnswer[]>(),
    view: serviceProgress,
  }),
  'service rollback': command({
    summary: 'Roll a service back to its previous version',
    about:
      'The cluster keeps the previous version and its image, so you do not need to specify one. Without SERVICE, all services in the most recent change are rolled back. The number of ' +
      'instances is not changed. Running the command again undoes the rollback.',
    ...editsConfiguration,
    positionals: [{ ...serviceArg, isOptional: true }],
    flags: [...savedChangeFlags, nowFlag],
    examples: [
      'trellis service rollback site --dry-run',
      'trellis service rollback site --wait',
      'trellis service rollback',
    ],
    answer: typed<EditAnswer>(),
    view: serviceChanged,
    confirm: async (run) =>
      run.params['service'] === undefined ? await confirmDryRun(run) : { lines: [] },
  }),
  'project ls': command({
    summary: 'List projects with their hosts and services',
    ...readOnlyAccess,
    flags: [booleanFlag('all', 'Also list projects from Git that have no services yet')],
    examples: ['trellis project ls'],
    answer: typed<readonly ProjectRow[]>(),
    view: projectLs,
  }),
  'project show': command({
    summary: 'Show the state of a project, and whether it survives the loss of a host',
    ...readOnlyAccess,
    positionals: [{ name: 'PROJECT', param: 'project', complete: 'project', max: 4_096 }],
    examples: ['trellis project show shop'],
    answer: typed<ProjectDetails>(),
    view: projectShow,
  }),
  'project move': {
    call: 'lease/switch',
    summary: 'Move a project and its data to another host',
    about:
      'The target host prepares first. The project is then stopped ' +
      'gracefully and started on the target. Without HOST, the best candidate that is ready is used. ' +
      'The command succeeds when the services are ready on the target.',
    positionals: [
      { name: 'PROJECT', param: 'name', complete: 'project' },
      { name: 'HOST', param: 'to', isOptional: true, complete: 'host' },
    ],
    flags: [dryRunFlag, ...moveWaitFlags],
    examples: ['trellis project move shop', 'trellis project move shop h2 --yes'],
    view: projectMoved,
    describeError: describeMoveError,
    confirm: confirmDryRun,
  },
  'project start': command({
    summary: 'Start the stopped services of a project',
    ...serviceChange,
    positionals: [projectArg],
    examples: ['trellis project start shop --wait'],
    answer: typed<EditAnswer>(),
  }),
  'project stop': command({
    summary: 'Stop all services of a project, keeping them assigned to their hosts',
    about: 'PROJECT is the name of a Compose project or the path of an applied desired-state file.',
    ...serviceChange,
    positionals: [projectArg],
    examples: ['trellis project stop shop --dry-run', 'trellis project stop shop'],
    answer: typed<EditAnswer>(),
  }),
  'project restart': command({
    summary: 'Recreate all running instances of a project',
    ...serviceChange,
    positionals: [projectArg],
    examples: ['trellis project restart shop --wait'],
    answer: typed<EditAnswer>(),
  }),
  'project versions': command({
    summary: 'List the versions of a project, or show what one of them changed',
    ...readOnlyAccess,
    positionals: [
      projectArg,
      { name: 'VERSION', param: 'version', isOptional: true, ...versionId },
    ],
    flags: [maxFlag],
    examples: ['trellis project versions shop', 'trellis project versions shop 3f2a91b0c4d2'],
    answer: typed<readonly ProjectVersion[]>(),
    view: versionList,
  }),
  'project rollback': command({
    summary: 'Return a project to an earlier version',
    about:
      'Restores the services of that version with their images, files and secrets, and removes services that were added later. Storage settings, backup schedules and domains are kept, and so is the data without --with-data.',
    ...editsConfiguration,
    positionals: [projectArg],
    flags: [
      integerFlag(
        'before',
        'NUMBER',
        'Return to the version before this deployment (default: the latest)',
        { min: 1 },
      ),
      stringFlag(
        'to',
        'VERSION',
        'Return to this version from `trellis project versions`',
        versionId,
      ),
      booleanFlag(
        'with-data',
        'Also restore the snapshot from before the deployment, without the writes since',
      ),
      booleanFlag('keep-secrets', 'Keep the current values of secrets'),
      noPlanFlag,
      { ...dryRunFlag, view: rollbackDryRun },
      ...waitForServicesFlags,
      nowFlag,
    ],
    examples: [
      'trellis project rollback shop --to 3f2a91b0c4d2 --wait',
      'trellis project rollback shop --before 7 --with-data',
    ],
    audited: ['to'],
    answer: typed<ProjectRollback>(),
    view: serviceChanged,
    confirm: async (run) => (await import('../confirm.ts')).previewRollback(run),
  }),
  'project ground': command({
    summary: 'Show the roles, hosts and existing data that are available to a project',
    ...readOnlyAccess,
    positionals: [{ name: 'PROJECT', param: 'project', isName: true }],
    flags: [
      {
        name: 'uses',
        kind: 'strings',
        summary: 'Host directories and devices that the project needs',
      },
      {
        ...imageList,
        name: 'images',
        summary: 'Images that run on the host network without declared ports',
      },
      { ...imageList, name: 'checks', summary: 'Images to inspect for a health check' },
    ],
    answer: typed<ProjectGround>(),
  }),
});
