/** Declares services: containers that run on the hosts of a role. */
import { settingNames } from '../containers/container-settings.ts';
import { formatSize, parseCpu, parseSize } from '../durations.ts';
import { cpuMin, memoryBytesMin } from '../least-resources.ts';
import {
  checkTemplate,
  choice,
  listOf,
  scalarText,
  texts,
  valueOf,
  wrong,
} from '../file/field-reader.ts';
import { join } from '../file/file-tree.ts';
import type { FieldReader } from '../file/field-reader.ts';
import type { FileErrors, FileNode } from '../file/file-tree.ts';
import { filesLevel } from '../files/model.ts';
import { imageNameFault } from '../containers/image-name.ts';
import type { Dependency, Service } from '../objects.ts';
import { serviceNames } from '../file/other-names.ts';
import { pointerOf } from '../document/pointer.ts';
import { longDependencies, longPairs } from '../file/short-forms.ts';
import { countForm } from './count.ts';
import type { CountSpec } from './count.ts';
import type { Form, Kind, Named, PartsOf, SaidObject } from './field.ts';
import {
  flag,
  isText,
  isTexts,
  mark,
  nameOf,
  oneLeaf,
  oneOf,
  textMap,
  time,
  whole,
} from './forms.ts';
import { findParts, fitsParts, group, printParts, storeParts } from './group.ts';
import { healthForm } from './health.ts';
import type { HealthSpec } from './health.ts';
import { leaseForm } from './lease.ts';
import type { LeaseSpec } from './lease.ts';
import { networksForm } from './lists.ts';
import { placementDefault, placementForm } from './placement.ts';
import type { PlacementSpec } from './placement.ts';
import { portsForm, publishForm } from './ports.ts';
import type { PortSpec } from './ports.ts';
import { settingFields } from './settings.ts';
import { runForm, timeZoneForm } from './run.ts';
import { givenForm, mountsForm, reloadForm } from './service-files.ts';
import { updateForm } from './update.ts';
import { windowForm } from './window.ts';

/** A service as the user defined it. Omitted fields have their defaults. A complete `Service` is also a valid spec. */
export interface ServiceSpec
  extends
    SaidObject,
    Pick<Service, 'role' | 'image'>,
    Partial<Omit<Service, keyof Named | 'role' | 'image' | keyof Partly>>,
    Partly {}

/** Service fields that may be specified partially. */
interface Partly {
  readonly count?: CountSpec;
  readonly ports?: readonly PortSpec[];
  readonly health?: HealthSpec;
  readonly dependsOn?: readonly DependencySpec[];
  readonly placement?: PlacementSpec;
  readonly lease?: LeaseSpec;
}

type DependencySpec = Pick<Dependency, 'service'> & Partial<Dependency>;

/** The largest timestamp, in seconds, that can still be used to number a lease; see `daemon/jobs/`. */
const secondsMax = 2 ** 39;
const variablesMax = 512;
const dependenciesMax = 128;
const imageCharsShown = 100;

const image: Form<string> = {
  type: 'the name of an image',
  schema: { type: 'string' },
  leaves: '',
  read: (node, path, errors) => {
    // Use the source text, because an image ID that consists only of digits is also a valid name.
    const name = node.kind === 'scalar' ? node.text : '';
    const fault = imageNameFault(name);
    return fault === null ? name : wrong(node, path, errors, fault);
  },
  store: (leaves, at, said) => leaves.set(at, said),
  // An invalid image name would fail differently on every host, or redirect a request to the container engine.
  find: (leaves, at) => {
    const name = leaves.text(at);
    const fault = name === undefined ? null : imageNameFault(name);
    if (fault !== null) leaves.refuse(`image ${name?.slice(0, imageCharsShown)} ${fault}`);
    return name;
  },
  print: (name) => name,
  fits: isText,
};

const command: Form<readonly string[]> = oneLeaf({
  type: 'a list of words, or one text that is split into words',
  schema: { type: ['array', 'string'], items: { type: ['string', 'number', 'boolean'] } },
  read: (node, path, errors) => texts(node, path, errors, { hasTemplates: true }),
  isGood: isTexts,
});

const amount = (value: unknown): boolean => Number.isFinite(value) && (value as number) >= 0;

const resources: PartsOf<Service['resources']> = {
  cpu: {
    about: 'Cores that the program may use, and that are reserved for it.',
    example: '0.5',
    form: oneLeaf<number>({
      type: "cores such as 0.5, or '500m', at least 0.01",
      schema: { type: ['number', 'string'] },
      read: (node, path, errors) => {
        const cores = parseCpu(valueOf(node));
        if (cores !== null && cores >= cpuMin && cores <= 1_024) return cores;
        return wrong(node, path, errors, "must be cores such as 0.5, or '500m', at least 0.01");
      },
      isGood: amount,
      // Older releases accepted smaller values, for which containers get the minimum.
      print: (cores) => Math.max(cpuMin, cores),
    }),
    privilege: 'none',
  },
  memoryBytes: {
    inFile: 'memory',
    about:
      'Memory that the program may use, and that is reserved for it. A program that needs more is killed.',
    example: '128Mi',
    form: oneLeaf<number>({
      type: 'a size such as 128Mi or 1Gi, at least 6Mi',
      schema: { type: ['string', 'integer'] },
      read: (node, path, errors) => {
        const bytes = parseSize(valueOf(node));
        if (bytes !== null && bytes >= memoryBytesMin) return bytes;
        return wrong(node, path, errors, "must be a size such as '128Mi' or '1Gi', at least 6Mi");
      },
      isGood: amount,
      print: formatSize,
    }),
    privilege: 'none',
  },
};

const dependency: PartsOf<Omit<Dependency, 'service'>> = {
  port: {
    about: 'A port that the service must have.',
    example: 'sql',
    form: nameOf('port'),
    privilege: 'none',
  },
  onChange: {
    about:
      'What happens to this service when a value of the other one changes, such as its address.',
    example: 'none',
    form: oneOf(['restart', 'none']),
    default: 'restart',
    privilege: 'none',
  },
};

const dependencyInFile = group<Dependency, DependencySpec>({
  service: {
    about: 'Name of the service.',
    example: 'db',
    form: nameOf('service'),
    isRequired: true,
    privilege: 'none',
  },
  ...dependency,
});

/** The `dependsOn` field. A dependency exists as long as the leaf with its name is true. */
const dependsOn: Form<Service['dependsOn'], readonly DependencySpec[]> = {
  type: `a list of at most ${dependenciesMax} names or maps`,
  schema: {
    type: ['array', 'string'],
    items: { anyOf: [{ type: 'string' }, dependencyInFile.schema] },
  },
  parts: dependencyInFile.parts!,
  isList: true,
  leaves: '/[^/]+(/(port|onChange))?',
  read: (node, path, errors) => {
    const list = listOf(longDependencies(node), path, errors, dependenciesMax);
    const seen = new Set<string>();
    return list?.items.flatMap((item, i) => {
      const at = `${path}[${i}]`;
      const one = dependencyInFile.read(item, at, errors);
      if (one === undefined) return [];
      if (seen.has(one.service))
        errors.add(item, at, `${at}: ${one.service} is listed twice; name each service once`);
      seen.add(one.service);
      return [one];
    });
  },
  store: (leaves, at, said) => {
    for (const one of said) {
      leaves.set(at + pointerOf(one.service), true);
      storeParts(dependency, leaves, at + pointerOf(one.service), one);
    }
  },
  find: (leaves, at) =>
    leaves.named(at.slice(1)).flatMap((service) => {
      const own = at + pointerOf(service);
      if (leaves.flag(own) !== true) return [];
      return [{ service, ...findParts(dependency, leaves, own) } as Dependency];
    }),
  print: (all) => all.map((one) => ({ service: one.service, ...printParts(dependency, one) })),
  fits: (value) =>
    Array.isArray(value) &&
    value.every(
      (one) => isText((one as Partial<Dependency> | null)?.service) && fitsParts(dependency, one),
    ),
};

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

function readVariables(
  node: FileNode,
  path: string,
  errors: FileErrors,
): Record<string, string> | undefined {
  const map = longPairs(node);
  if (map.kind !== 'map') return wrong(node, path, errors, 'must be a map of NAME: value');
  if (map.entries.length > variablesMax)
    errors.add(node, path, `${path}: more than ${variablesMax} variables`);
  const variables: [string, string][] = [];
  for (const { key, at, value } of map.entries) {
    const where = join(path, key);
    if (!/^[^\s=\p{C}]{1,256}$/u.test(key))
      errors.add(
        at,
        where,
        `${where}: not a name of a variable; use at most 256 characters, without spaces or =`,
      );
    const text = scalarText(value, where, errors);
    if (text === undefined) continue;
    checkTemplate(value, where, text, errors);
    variables.push([key, text]);
  }
  return Object.fromEntries(variables);
}

export const serviceKind: Kind<Service, ServiceSpec, 'services'> = {
  section: 'services',
  about: 'Containers that run on the hosts of a role.',
  countMax: 10_000,
  otherNames: serviceNames,
  later: {
    storage: 'storage (use follows)',
    config: 'config inside a service',
    secrets: 'secrets',
  },
  storedLast: [...settingNames, 'isEnabled', 'restarts'],
  notes: { rolledBack: { level: 5 } },
  fields: {
    role: {
      title: 'role',
      about: 'The role of the hosts that run the service.',
      example: 'web',
      form: nameOf('role'),
      isRequired: true,
      privilege: 'none',
    },
    image: {
      title: 'image',
      about: 'The image of the containers, from a registry or from `trellis image push`.',
      example: 'demo/site:1',
      form: image,
      isRequired: true,
      change: 'restart',
      privilege: 'none',
    },
    command: {
      title: 'command',
      about:
        "Arguments for the image's entry point. Absent: the image's own. Templates such as `{{services.db.host}}` are filled in.",
      example: '[httpd, -f]',
      form: command,
      default: [],
      change: 'restart',
      isFreeText: true,
      privilege: 'none',
    },
    count: {
      title: 'number of instances',
      about: 'How many instances run.',
      example: '{ perHost: 1 }',
      form: countForm,
      default: { perRole: { min: 1, max: 1 } },
      privilege: 'parts',
    },
    ports: {
      title: 'ports',
      about: 'Ports on which the program listens, and where they are reached from outside.',
      example: '[{ name: http, container: 80, host: 8080 }]',
      form: portsForm,
      default: [],
      change: 'restart',
      privilege: 'parts',
    },
    publish: {
      title: 'where its ports are open',
      inFile: 'ports',
      about: 'How far fixed ports reach, by port.',
      form: publishForm,
      level: 2,
      change: 'nothing',
      privilege: 'none',
    },
    env: {
      title: 'environment variables',
      about: 'Variables of the program. Templates such as `{{services.db.host}}` are filled in.',
      example: '{ DB: "{{services.db.host}}" }',
      form: { ...textMap(readVariables), type: 'a map of NAME: value' },
      default: {},
      change: 'restart',
      isFreeText: true,
      privilege: 'none',
    },
    resources: {
      title: 'CPU and memory',
      about: 'Limits and reservations on the host.',
      example: '{ cpu: 0.5, memory: 128Mi }',
      form: group(resources, {
        later: {
          disk: 'resources.disk (disk reservations)',
          network: 'resources.network (network reservations)',
        },
      }),
      default: {},
      change: 'restart',
      privilege: 'parts',
    },
    health: {
      title: 'health check',
      about:
        'How to check that an instance is healthy. Unhealthy instances get no traffic while another one is healthy, and none from a site. Absent: the check of the image.',
      example: '{ http: /healthz, interval: 2s }',
      form: healthForm,
      change: 'restart',
      privilege: 'parts',
    },
    dependsOn: {
      title: 'services that it needs',
      about: 'Services that are started before it on the same host.',
      example: '[db]',
      form: dependsOn,
      default: [],
      privilege: 'parts',
    },
    relocatable: {
      title: 'whether it may move',
      about:
        'Whether the service moves to another host. Absent: when its host dies or is drained, and with `trellis plan spread` or `trellis plan make-room`. `careful`: the same, but an instance that serves waits for its maintenance window. `yes`: also by itself, to make room or to spread. `no`: not even when its host dies.',
      example: 'no',
      form: relocatable,
      privilege: 'none',
    },
    placement: {
      title: 'choice of hosts',
      about: 'Which hosts of the role are preferred.',
      example: '{ where: { dc: east } }',
      form: placementForm,
      default: placementDefault,
      privilege: 'parts',
    },
    isExclusive: {
      title: 'whether it may run twice',
      inFile: 'exclusive',
      about:
        'Runs the service at most once, even while hosts cannot reach each other, under a lease.',
      example: 'true',
      form: {
        ...mark,
        read: (...file) => (flag.read(...file) === true ? true : undefined),
        // Jobs are implicitly exclusive, so the field is not exported for them.
        print: (value, of) => ((of as Partial<Service>).run === undefined ? value : undefined),
      },
      change: 'restart',
      privilege: 'none',
    },
    follows: {
      title: 'storage that it uses',
      about:
        'The storage that the service uses. The service runs on the host where the storage is active.',
      example: 'data',
      form: nameOf('storage'),
      change: 'restart',
      privilege: 'none',
    },
    lease: {
      title: 'lease settings',
      about: 'Settings of its lease. Needs `exclusive: true`, or storage that is exclusive.',
      example: '{ profile: wan }',
      form: leaseForm,
      privilege: 'parts',
    },
    ...settingFields,
    update: {
      title: 'how it is updated',
      about: 'How its instances are replaced when the service changes.',
      example: '{ order: stop-first }',
      form: updateForm,
      level: 5,
      change: 'nothing',
      privilege: 'parts',
    },
    window: {
      title: 'maintenance window',
      about:
        'When steps that cost an outage may be taken. Everything else goes on at any time. Without a zone it is UTC. Absent: as `trellis env set window` says.',
      example: 'Sun 02:00-05:00 Europe/Berlin',
      form: windowForm,
      level: 5,
      change: 'nothing',
      privilege: 'none',
    },
    run: {
      title: 'when it runs',
      about:
        'Makes the service a job, which runs on one host at a time: `once` after each change, or a schedule as in crontab: minute, hour, day of the month, month, day of the week. Absent: it runs all the time.',
      example: "'0 3 * * *'",
      form: runForm,
      level: 5,
      privilege: 'none',
    },
    timeZone: {
      title: 'time zone of its schedule',
      about: 'The time zone in which the schedule of `run` counts. Absent: UTC.',
      example: 'Europe/Berlin',
      form: timeZoneForm,
      level: 5,
      change: 'nothing',
      privilege: 'none',
    },
    runSince: {
      title: 'its next run',
      inFile: null,
      about: 'Set by every edit that gives the job a new schedule or something new to do.',
      form: whole({ min: 0, max: secondsMax }),
      level: 5,
      change: 'nothing',
      privilege: 'none',
    },
    runAsked: {
      title: 'a run that was asked for',
      inFile: null,
      about: 'Set by `trellis job run`.',
      form: whole({ min: 0, max: secondsMax }),
      level: 5,
      change: 'nothing',
      privilege: 'none',
    },
    allow: {
      title: 'who is let in',
      about:
        'Networks that may use its fixed ports, besides the hosts of the cluster. Absent: as `expose` of each port says.',
      example: '[192.0.2.0/24]',
      form: networksForm,
      level: 6,
      change: 'nothing',
      privilege: 'none',
    },
    files: {
      title: 'files',
      about: 'Files of the section `files` that its containers have.',
      example: '[{ file: shop.ini, mount: /etc/shop.ini }]',
      form: mountsForm,
      level: filesLevel,
      change: 'restart',
      privilege: 'parts',
    },
    reload: {
      title: 'how it reloads',
      about:
        'Tells the program that a file with `onChange: reload` has new content: a signal, or a command that runs in the container. Absent: HUP.',
      example: '[nginx, -s, reload]',
      form: reloadForm,
      level: filesLevel,
      change: 'nothing',
      isFreeText: true,
      privilege: 'none',
    },
    given: {
      title: 'values and files that it uses',
      inFile: null,
      about: 'Set by plans.',
      form: givenForm,
      level: filesLevel,
      change: 'restart',
      privilege: 'none',
    },
    onIsolation: {
      title: 'what it does when its host is cut off',
      about: 'What happens when its host has heard no other host for 3 s.',
      example: 'stop',
      form: oneOf(['keep', 'stop']),
      default: 'keep',
      change: 'nothing',
      privilege: 'none',
    },
    stopGraceMs: {
      title: 'time to stop',
      inFile: 'stopGrace',
      about: 'Time in which the program must end before it is killed.',
      example: '30s',
      form: time({ minMs: 0, maxMs: 3_600_000 }),
      default: 10_000,
      change: 'nothing',
      privilege: 'none',
    },
    isEnabled: {
      title: 'whether it runs',
      inFile: null,
      about: 'Set by `trellis service stop` and `start`: it keeps its places.',
      form: flag,
      default: true,
      privilege: 'none',
    },
    restarts: {
      title: 'restart',
      inFile: null,
      about: 'Raised by `trellis service restart`.',
      form: whole({ min: 0, max: Number.MAX_SAFE_INTEGER }),
      default: 0,
      change: 'restart',
      privilege: 'none',
    },
  },
  check: (said, file) => {
    const { run, restart } = said;
    const { fields, path, errors } = file;
    checkBefore(said, file);
    const entry = isStartedByItself(run, restart) ? fields.get('restart') : undefined;
    if (entry !== undefined)
      errors.add(entry.at, join(path, 'restart'), `${path}.restart ${jobRestartWords}`);
  },
  judge: ({ run, restart, isExclusive }, leaves) => {
    if (isStartedByItself(run, restart)) leaves.refuse(`/restart ${jobRestartWords}`);
    if (run !== undefined && isExclusive !== true) leaves.refuse('/run needs /isExclusive');
  },
};

const jobRestartWords = 'is not for a job, which begins when `run` says: leave it out';

function isStartedByItself(run: string | undefined, restart: string | undefined): boolean {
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
  const words = `is not for a service with ${why}: make it a service of its own with \`run: once\``;
  errors.add(at, `${path}.update`, `${path}.update.before ${words}`);
}
