/** Declares services: containers that run on the hosts of a role. */
import { stopGraceMsMax } from '../durations.ts';
import { settingNames } from '../containers/container-settings.ts';
import {
  checkTemplate,
  choice,
  scalarText,
  valueOf,
  reportInvalid,
  type FieldReader,
} from '../file/field-reader.ts';
import { join, type FileErrors, type FileNode } from '../file/file-tree.ts';
import { filesLevel } from '../files/model.ts';
import { hostServiceErrors, imageForm, imageGrants } from './image.ts';
import type { Service } from '../objects.ts';
import { longPairs } from '../file/short-forms.ts';
import { countForm, type CountSpec } from './count.ts';
import type { Form, Kind, Named, ObjectSpec } from './field.ts';
import { argvForm, flag, mark, nameOf, oneLeaf, oneOf, textMap, time, whole } from './forms.ts';
import { group } from './group.ts';
import { healthForm, type HealthSpec } from './health.ts';
import { leaseForm, type LeaseSpec } from './lease.ts';
import { networksForm } from './lists.ts';
import { placementDefault, placementForm, type PlacementSpec } from './placement.ts';
import { portsForm, publishForm, type PortSpec } from './ports.ts';
import { resources, size } from './resources.ts';
import { settingFields } from './settings.ts';
import { runForm, timeZoneForm } from './run.ts';
import { givenForm, mountOf, mountsForm, plannedForm, reloadForm } from './service-files.ts';
import { updateForm } from './update.ts';
import { secretsField } from './secret.ts';
import { isHostAddress } from '../addresses/host-address.ts';
import { dependsOn, type DependencySpec } from './depends-on.ts';
import { scaleForm } from './scale.ts';
import type { ServiceFields } from '../plugin-schema.ts';
import { formatWindows, isWindowText, parseWindows } from '../window-text.ts';
import {
  imageReferences,
  keyedBy,
  named,
  references,
  templateReferences,
} from '../privileges/references.ts';

/** A service as the user defined it. Omitted fields have their defaults. A complete `Service` is also a valid spec. */
export interface ServiceSpec
  extends
    ObjectSpec,
    Pick<Service, 'role' | 'image'>,
    Partial<Omit<Service, keyof Named | 'role' | 'image' | keyof PartialFields>>,
    PartialFields {}

interface PartialFields {
  readonly count?: CountSpec;
  readonly ports?: readonly PortSpec[];
  readonly health?: HealthSpec;
  readonly dependsOn?: readonly DependencySpec[];
  readonly placement?: PlacementSpec;
  readonly lease?: LeaseSpec;
}

/**
 * The largest accepted timestamp for a job run, in seconds. Lease numbers are derived from these timestamps and must
 * not overflow; see `daemon/jobs/`.
 */
const secondsMax = 2 ** 39;
const variablesMax = 512;

/** The `relocatable` field. It also accepts booleans, because YAML 1.1 tools and JSON write `yes` as true. */
const relocatable: Form<NonNullable<Service['relocatable']>> = {
  ...oneOf(['yes', 'no', 'careful']),
  schema: { enum: ['yes', 'no', 'careful', true, false] },
  read: (node, path, errors) => {
    if (valueOf(node) === true) return 'yes';
    if (valueOf(node) === false) return 'no';
    return choice(node, path, errors, ['yes', 'no', 'careful'] as const);
  },
};

/** Defines a service's `window` field: one maintenance window or a list of them. */
const windowForm: Form<string> = oneLeaf<string>({
  type: "a time range such as 'Sun 02:00-05:00 Europe/Berlin', or a list of them",
  schema: { type: ['string', 'array'], items: { type: 'string' } },
  read: (node, path, errors) => {
    const texts = node.kind === 'list' ? node.items.map(valueOf) : [valueOf(node)];
    const spans = parseWindows(texts.map(String).join(';'));
    return 'fault' in spans ? reportInvalid(node, path, errors, spans.fault) : formatWindows(spans);
  },
  isGood: isWindowText,
});

function readVariables(
  node: FileNode,
  path: string,
  errors: FileErrors,
): Record<string, string> | undefined {
  const map = longPairs(node);
  if (map.kind !== 'map') return reportInvalid(node, path, errors, 'must be a map of NAME: value');
  if (map.entries.length > variablesMax)
    errors.add(node, path, `${path}: more than ${variablesMax} variables`, { hasLimit: true });
  const variables: [string, string][] = [];
  for (const { key, at, value } of map.entries) {
    const where = join(path, key);
    if (!/^[^\s=\p{C}]{1,256}$/u.test(key))
      errors.add(
        at,
        where,
        `${where}: invalid variable name; use at most 256 characters, without spaces or =`,
      );
    const text = scalarText(value, where, errors);
    if (text === undefined) continue;
    checkTemplate(value, where, text, errors);
    variables.push([key, text]);
  }
  return Object.fromEntries(variables);
}

export const serviceKind: Kind<Omit<Service, keyof ServiceFields>, ServiceSpec, 'services'> = {
  section: 'services',
  isRemovalHarmless: true,
  about: 'Containers that run on the hosts of a role.',
  countMax: 10_000,
  nameRefersTo: named('service name'),
  otherNames: {
    args: 'command',
    cmd: 'command',
    constraints: 'placement.where',
    container_name: 'hostname',
    cpu: 'resources.cpu',
    cpus: 'resources.cpu',
    deploy: 'count',
    env_file: 'env',
    environment: 'env',
    healthcheck: 'health',
    healthCheck: 'health',
    instances: 'count',
    links: 'dependsOn',
    mem_limit: 'resources.memory',
    memory: 'resources.memory',
    pids_limit: 'pidsMax',
    replicas: 'count',
    scale: 'count',
    stdin_open: 'stdin',
    stop_grace_period: 'stopGrace',
    volumes: 'follows` with the name of a storage, and `mounts',
  },
  later: {
    storage: 'storage (use follows)',
    config: 'config inside a service',
  },
  storedLast: [...settingNames, 'isEnabled', 'restarts'],
  notes: { rolledBack: { level: 5 } },
  fields: {
    role: {
      title: 'role',
      promotion: 'travels',
      about: 'The role whose hosts run the service.',
      example: 'web',
      form: nameOf('role'),
      isRequired: true,
      refersTo: named('role'),
      privilege: 'none',
    },
    image: {
      title: 'image',
      promotion: 'travels',
      about:
        'The container image, from a registry or uploaded with `trellis image push`. With feature level 7, `systemd://UNIT` runs a systemd unit instead, and `external://HOST` stands for a server outside the cluster.',
      example: 'demo/site:1',
      form: imageForm,
      isRequired: true,
      change: 'restart',
      refersTo: imageReferences,
      privilege: imageGrants,
    },
    command: {
      title: 'command',
      promotion: 'travels',
      about:
        "Arguments for the image's entrypoint. Defaults to the image's command. Templates such as `{{services.db.host}}` are expanded.",
      example: '[httpd, -f]',
      form: argvForm,
      default: [],
      change: 'restart',
      isFreeText: true,
      refersTo: templateReferences,
      privilege: 'none',
    },
    count: {
      title: 'number of instances',
      promotion: 'initial',
      about: 'The number of instances to run.',
      example: '{ perHost: 1 }',
      form: countForm,
      default: { perRole: { min: 1, max: 1 } },
      refersTo: 'parts',
      privilege: 'parts',
    },
    scale: {
      title: 'autoscaling',
      promotion: 'initial',
      about:
        'Adjusts the number of instances to the load, between the `min` and `max` of `count.perRole`.',
      example: '{ cpu: 70% }',
      form: scaleForm,
      level: 7,
      change: 'nothing',
      refersTo: 'parts',
      privilege: 'parts',
    },
    ports: {
      title: 'ports',
      promotion: 'travels',
      about: 'The ports that the container listens on, and how they are published.',
      example: '[{ name: http, container: 80, host: 8080 }]',
      form: portsForm,
      default: [],
      change: 'restart',
      refersTo: 'parts',
      privilege: 'parts',
    },
    publish: {
      title: 'port publishing',
      promotion: (reach) => (isHostAddress(reach) ? 'local' : 'travels'),
      inFile: 'ports',
      about: 'The hosts on which each published port is open.',
      form: publishForm,
      level: 2,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    env: {
      title: 'environment variables',
      promotion: 'travels',
      about:
        'Environment variables for the container. Templates such as `{{services.db.host}}` are expanded.',
      example: '{ DB: "{{services.db.host}}" }',
      form: { ...textMap(readVariables), type: 'a map of NAME: value' },
      default: {},
      change: 'restart',
      isFreeText: true,
      refersTo: templateReferences,
      privilege: 'none',
    },
    resources: {
      title: 'CPU and memory',
      promotion: 'initial',
      about: 'CPU and memory limits, which are also reserved on the host.',
      example: '{ cpu: 0.5, memory: 128Mi }',
      form: group(resources, {
        later: {
          network: 'resources.network (network reservations)',
        },
      }),
      default: {},
      change: 'restart',
      refersTo: 'parts',
      privilege: 'parts',
    },
    health: {
      title: 'health check',
      promotion: 'travels',
      about:
        "The health check for each instance. An unhealthy instance gets no site traffic, and no other traffic while a healthy instance exists. Defaults to the image's health check.",
      example: '{ http: /healthz, interval: 2s }',
      form: healthForm,
      change: 'restart',
      refersTo: templateReferences,
      privilege: 'parts',
    },
    dependsOn: {
      title: 'dependencies',
      promotion: 'travels',
      about: 'Services that are started before this one when they run on the same host.',
      example: '[db]',
      form: dependsOn,
      default: [],
      refersTo: keyedBy('dependency'),
      privilege: 'parts',
    },
    relocatable: {
      title: 'relocation policy',
      promotion: 'travels',
      about:
        'When the service may move to another host. By default it moves when its host fails or is drained, and with `trellis plan spread` or `trellis plan make-room`. `careful`: the same, but a ready instance waits for its maintenance window. `yes`: it also moves automatically, to free capacity or balance load. `no`: it never moves automatically, even if its host fails.',
      example: 'no',
      form: relocatable,
      refersTo: 'none',
      privilege: 'none',
    },
    placement: {
      title: 'placement',
      promotion: 'initial',
      about: "Which of the role's hosts are preferred.",
      example: '{ where: { dc: east } }',
      form: placementForm,
      default: placementDefault,
      refersTo: 'parts',
      privilege: 'parts',
    },
    isExclusive: {
      title: 'exclusivity',
      promotion: 'travels',
      inFile: 'exclusive',
      about:
        'Uses a lease to ensure that at most one instance runs, even during a network partition.',
      example: 'true',
      form: {
        ...mark,
        read: (...file) => (flag.read(...file) === true ? true : undefined),
        // Do not export `exclusive` for a job, because every job is exclusive (runs on one host at a time) anyway.
        print: (value, of) => ((of as Partial<Service>).run === undefined ? value : undefined),
      },
      change: 'restart',
      refersTo: 'none',
      privilege: 'none',
    },
    follows: {
      title: 'storage',
      promotion: 'travels',
      about:
        'The storage that the service uses. The service runs on the host where the storage is active.',
      example: 'data',
      form: nameOf('storage'),
      change: 'restart',
      refersTo: named('storage'),
      privilege: 'none',
    },
    lease: {
      title: 'lease settings',
      promotion: 'travels',
      about:
        "The service's lease settings. Requires `exclusive: true`, or `follows` with exclusive storage.",
      example: '{ profile: wan }',
      form: leaseForm,
      refersTo: 'parts',
      privilege: 'parts',
    },
    ...settingFields,
    update: {
      title: 'update policy',
      promotion: 'travels',
      about: 'How instances are replaced during a rollout.',
      example: '{ order: stop-first }',
      form: updateForm,
      level: 5,
      change: 'nothing',
      refersTo: 'parts',
      privilege: 'parts',
    },
    window: {
      title: 'maintenance window',
      promotion: 'initial',
      about:
        'The maintenance window for steps that cause downtime; other steps run at any time. Times are UTC unless a zone is given. Defaults to the window set with `trellis env set window`.',
      example: 'Sun 02:00-05:00 Europe/Berlin',
      form: windowForm,
      level: 5,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    run: {
      title: 'job schedule',
      promotion: 'travels',
      about:
        'Makes the service a job, which runs on one host at a time. Use `once` to run it after each change, or a crontab schedule: minute, hour, day of month, month, day of week. By default the service runs continuously.',
      example: "'0 3 * * *'",
      form: runForm,
      level: 5,
      refersTo: 'none',
      privilege: 'none',
    },
    timeZone: {
      title: 'schedule time zone',
      promotion: 'travels',
      about: 'The time zone of the `run` schedule. Defaults to UTC.',
      example: 'Europe/Berlin',
      form: timeZoneForm,
      level: 5,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    runSince: {
      title: 'next run',
      promotion: 'stays',
      inFile: null,
      about:
        "The time of the last edit that changed the job's schedule or what it runs. Set automatically.",
      form: whole({ min: 0, max: secondsMax }),
      level: 5,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    runAsked: {
      title: 'manual run',
      promotion: 'stays',
      inFile: null,
      about: 'The time of the last manual run request. Set by `trellis job run`.',
      form: whole({ min: 0, max: secondsMax }),
      level: 5,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    allow: {
      title: 'allowed networks',
      promotion: 'initial',
      about:
        "The networks that may connect to the service's published ports, in addition to the cluster's hosts. By default, each port's `expose` setting decides.",
      example: '[192.0.2.0/24]',
      form: networksForm,
      level: 6,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    files: {
      title: 'files',
      promotion: 'travels',
      about: "Configuration files from the `files` section to mount in the service's containers.",
      example: '[{ file: shop.ini, mount: /etc/shop.ini }]',
      form: mountsForm,
      level: filesLevel,
      change: 'restart',
      refersTo: (text) => references('file', mountOf(text).file),
      privilege: 'parts',
    },
    secrets: secretsField,
    reload: {
      title: 'reload method',
      promotion: 'travels',
      about:
        'How to notify the process when a file with `onChange: reload` changes: a signal, or a command to run in the container. Defaults to HUP.',
      example: '[nginx, -s, reload]',
      form: reloadForm,
      level: filesLevel,
      change: 'nothing',
      isFreeText: true,
      refersTo: 'none',
      privilege: 'none',
    },
    given: {
      title: 'configuration values and files',
      promotion: 'stays',
      inFile: null,
      about: 'The values and files that the service uses. Set by the planner.',
      form: givenForm,
      level: filesLevel,
      change: 'restart',
      refersTo: 'none',
      privilege: 'none',
    },
    dependencyRevisions: {
      title: 'restart',
      promotion: 'stays',
      inFile: null,
      about: 'Changes whenever a dependency requires a restart. Set by the planner.',
      form: plannedForm('revisions', (value) => typeof value === 'string'),
      level: 8,
      change: 'restart',
      refersTo: 'none',
      privilege: 'none',
    },
    onIsolation: {
      title: 'behavior when isolated',
      promotion: 'travels',
      about:
        'Whether to keep or stop the service when its host has had no contact with any other host for 3 s.',
      example: 'stop',
      form: oneOf(['keep', 'stop']),
      default: 'keep',
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    stopGraceMs: {
      title: 'stop grace period',
      promotion: 'travels',
      inFile: 'stopGrace',
      about: 'How long to wait for the process to exit before killing it.',
      example: '30s',
      form: time({ minMs: 0, maxMs: stopGraceMsMax }),
      default: 10_000,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    healthStartIntervalMs: {
      title: 'health check start interval',
      promotion: 'travels',
      inFile: 'healthStartInterval',
      about:
        'The time between `exec` health checks during their start period. Applies to new containers, with Docker 25 or newer.',
      example: '1s',
      form: time({ minMs: 1, maxMs: 86_400_000 }),
      change: 'nothing',
      level: 8,
      refersTo: 'none',
      privilege: 'none',
    },
    memoryReservationBytes: {
      title: 'memory reservation',
      promotion: 'initial',
      inFile: 'memoryReservation',
      about:
        'The memory that another host must have left for the service to count as protected. The default is `resources.memory`.',
      example: '512Mi',
      form: size,
      change: 'nothing',
      level: 9,
      refersTo: 'none',
      privilege: 'none',
    },
    isEnabled: {
      title: 'stopped or started',
      promotion: 'stays',
      inFile: null,
      about: 'Set by `trellis service stop` and `start`. A stopped service keeps its placements.',
      form: flag,
      default: true,
      refersTo: 'none',
      privilege: 'none',
    },
    restarts: {
      title: 'restart',
      promotion: 'stays',
      inFile: null,
      about: 'A counter that `trellis service restart` increments.',
      form: whole({ min: 0, max: Number.MAX_SAFE_INTEGER }),
      default: 0,
      change: 'restart',
      refersTo: 'none',
      privilege: 'none',
    },
  },
  check: (spec, file) => {
    const { run, restart } = spec;
    const { fields, path, errors } = file;
    checkBefore(spec, file);
    for (const [name, words] of hostServiceErrors(spec, serviceKind.fields))
      errors.add(
        (fields.get(name) ?? fields.get('image'))!.at,
        join(path, name),
        `${path}.${name} ${words}`,
      );
    if (isJobWithRestart(run, restart)) file.report('restart', jobRestartError);
  },
  judge: (service, leaves) => {
    const { run, restart, isExclusive } = service;
    for (const [name, words] of hostServiceErrors(service, serviceKind.fields))
      leaves.refuse(`${name} ${words}`);
    if (isJobWithRestart(run, restart)) leaves.refuse(`/restart ${jobRestartError}`);
    if (run !== undefined && isExclusive !== true) leaves.refuse('/run requires /isExclusive');
  },
};

const jobRestartError = 'cannot be used for a job, which starts according to `run`: remove it';

function isJobWithRestart(run: string | undefined, restart: string | undefined): boolean {
  return run !== undefined && restart !== undefined && restart !== 'never';
}

/**
 * Rejects `update.before` for exclusive services and services with storage, because the command would run while the
 * previous instances are still writing to their files.
 */
function checkBefore(
  { update, isExclusive, follows }: Partial<ServiceSpec>,
  { fields, path, errors }: FieldReader,
): void {
  const at = fields.get('update')?.at;
  if (at === undefined || update?.before === undefined) return;
  if (isExclusive !== true && follows === undefined) return;
  const why = follows === undefined ? '`exclusive`' : 'storage';
  const words = `cannot be used for a service with ${why}: define a separate service with \`run: once\``;
  errors.add(at, `${path}.update`, `${path}.update.before ${words}`);
}
