/** The commands that the explorer generates. `exemptions.ts` lists the other commands that change something. */
import { gitArgs, overrides, releases, repositoryArgs, tokenArgs } from './extras.ts';
import { composePath, dataPath, domain, logName, type Project } from './projects.ts';
import { rentedHost, role, type Extra } from './setup.ts';
import type { CommandStep, Step } from './steps.ts';

/** Randomly chosen values for a command's arguments. */
export interface Choices {
  readonly project: Project['name'];
  /** A member of the project's environment. */
  readonly host: string;
  /** A member that is off, if there is one. */
  readonly offHost: string | undefined;
  /** Quarantined data as 'STORAGE DATA --host HOST', if there is any. */
  readonly quarantined: string | undefined;
  readonly hasSnapshots: boolean;
  readonly pick: <T>(...values: readonly T[]) => T;
}

export interface GeneratedCommand {
  /** How often seeds choose the command, compared with the others of its group. */
  readonly weight: number;
  /** Whether the command acts on the host where it is typed. */
  readonly isLocal?: true;
  /** Whether the command is typed on the project's primary. */
  readonly isOnPrimary?: true;
  /** A step without which the command would have nothing to do. */
  readonly before?: Step;
  /** Returns the arguments, or undefined if the command does not apply now. */
  args(choices: Choices): string | undefined;
}

const ofProject = ({ project }: Choices): string => project;
const ofDatabase = ({ project }: Choices): string => `${project}-db`;
const ofSecret = ({ project }: Choices): string => `${project}.password`;
const ofHost = ({ host }: Choices): string => host;
const ofRole = ({ host }: Choices): string => `${role} --host ${host}`;
const ofQuarantined = ({ quarantined }: Choices): string | undefined => quarantined;
const ofUpdate = ({ project, hasSnapshots }: Choices): string =>
  hasSnapshots ? project : `${project} --no-snapshot`;

export type Group = Readonly<Record<string, GeneratedCommand>>;

/** Commands that stop, pin or move a service. */
export const serviceCommands: Group = {
  down: { weight: 4, args: ofProject },
  'project stop': { weight: 2, args: ofProject },
  'project move': { weight: 2, args: ({ project, host }) => `${project} ${host}` },
  'service stop': { weight: 1, args: ofDatabase },
  // The next step then meets services that are still starting.
  'lease switch': { weight: 1, args: ({ project }) => `${project} --no-wait` },
  'lease release': { weight: 2, args: ofProject },
  'lease yield': {
    weight: 2,
    isLocal: true,
    args: ({ pick, host }) => pick('', '', '--keep-parked', `--undo --host ${host}`),
  },
  'lease park': { weight: 4, args: ofProject },
  'lease freeze': { weight: 1, args: ofProject },
};

/** Commands that take a host away from a service. */
export const hostCommands: Group = {
  leave: { weight: 4, isLocal: true, args: ({ pick }) => pick('', '', '', '--force') },
  'host remove': {
    weight: 6,
    args: ({ host, offHost, pick }) =>
      offHost === undefined
        ? `${host} ${pick('--drain', '--drain', '--force')}`
        : `${offHost} ${pick('', '--lose-majority', '--force')}`,
  },
  'host drain': { weight: 2, args: ({ host, pick }) => `${host} ${pick('', '--now', '--partly')}` },
  'host set': { weight: 1, args: ({ host, pick }) => `${host} witness=${pick('true', 'false')}` },
  'role rm': { weight: 1, args: ofRole },
  'role stop': { weight: 2, args: ofRole },
};

export const otherCommands: Group = {
  apply: { weight: 4, args: ({ project }) => `-f ${composePath({ name: project })} --no-push` },
  'env set': { weight: 1, args: ({ pick, host }) => `voters ${pick('auto', host)}` },
  'host undrain': { weight: 1, args: ofHost },
  'role add': { weight: 2, args: ofRole },
  'role start': { weight: 1, args: ofRole },
  'service scale': { weight: 1, args: ({ project, pick }) => `${project}-web ${pick(1, 3)}` },
  'plan apply': { weight: 1, args: () => 'ID' },
  'plan spread': { weight: 1, args: () => '' },
  'project start': { weight: 1, args: ofProject },
  'project restart': { weight: 1, args: ofProject },
  'project rollback': {
    weight: 2,
    args: ({ project, pick }) => `${project} --to ${pick('FIRST', 'PREVIOUS')}`,
  },
  'service start': { weight: 1, args: ofDatabase },
  'service restart': { weight: 1, args: ofDatabase },
  'service update': {
    weight: 1,
    args: (choices) => `${ofDatabase(choices)} --set-env VERSION=${choices.pick(1, 2, 3)}`,
  },
  'service rollback': { weight: 1, args: ofDatabase },
  'lease unpark': { weight: 1, args: ofProject },
  'lease unfreeze': { weight: 1, args: ofProject },
  'lease force-active': { weight: 4, args: ({ project }) => `${project} --confirm ${project}` },
  'storage restore': { weight: 2, args: ofQuarantined },
  'storage discard': { weight: 2, args: ofQuarantined },
};

export const snapshotCommands: Group = {
  'storage snapshot': { weight: 1, args: ofProject },
  'storage rollback': { weight: 2, args: ({ project }) => `${project} --to 2s` },
  'storage convert': {
    weight: 3,
    args: ({ project, hasSnapshots }) => `${project} --to ${hasSnapshots ? 'rsync' : 'snapshots'}`,
  },
};

export const secretCommands: Group = {
  'secret put': { weight: 4, args: ofSecret },
  'secret import': { weight: 1, args: ({ project }) => `- --prefix ${project}.` },
  'secret rollback': { weight: 2, args: ofSecret },
  'secret rm': { weight: 1, args: ofSecret },
};

/** The commands of the seeds that deploy other versions, apart from those that deploy them. */
export const deploymentCommands: Group = {
  'project rollback': {
    weight: 6,
    args: ({ project, pick }) =>
      `${project} ${pick('', '--with-data', '--before 2', '--to FIRST')}`,
  },
  'project deployments': {
    weight: 1,
    args: ({ project, pick }) => `${project} --confirm ${pick('', '', '--rehearse')}`,
  },
  'storage copy': {
    weight: 1,
    before: {
      kind: 'command',
      host: 'any',
      line: 'project stop shop --wait --yes',
      isBackground: false,
    },
    args: ({ project }) => `${project} volumes/data volumes/records`,
  },
};

export const forkCommands: Group = {
  'project fork': {
    weight: 6,
    args: ({ project, pick }) =>
      `${project} ${pick('', '', '--no-wait', '--at 2s', '--expires 20s', '--rm fork')}`,
  },
  'project rehearse': { weight: 2, args: ({ pick }) => `shop ${pick('on', 'on', 'off')}` },
  'backup verify': { weight: 1, args: ({ pick }) => `shop ${pick('', '--every 1m')}` },
  'git previews': { weight: 1, args: ({ pick }) => `shop ${pick('--branch *', '--off')}` },
};

/** `backup schedule` stands for the web UI's form. */
export const settingCommands: Group = {
  'project set-variables': { weight: 1, args: ({ pick }) => `shop STORED=${pick('one', 'two')}` },
  'backup schedule': { weight: 1, args: ({ pick }) => `shop ${pick(3, 4)}` },
};

const gitCommands: Group = {
  'git add': { weight: 1, args: () => gitArgs },
  'git sync': {
    weight: 4,
    args: ({ pick }) => `shop --no-wait ${pick('', '--overwrite', '--rehearse')}`,
  },
  'git pause': { weight: 1, args: () => 'shop' },
  'git resume': { weight: 2, args: () => 'shop --no-wait' },
  'git webhook': { weight: 1, args: () => 'shop' },
  'git rm': { weight: 1, args: () => 'shop' },
  'token rm': { weight: 1, args: () => 'git-prod-shop' },
};

/** The commands for one of several projects that share a tag, a network and a domain. */
const sharingCommands: Group = {
  apply: {
    weight: 10,
    args: ({ project, pick }) =>
      `-f ${composePath({ name: project })} ${pick('--prune', ...Object.keys(overrides).map((file) => `-f /root/${project}/${file}.yaml`))}`,
  },
  'site add': {
    weight: 3,
    args: ({ project, pick }) =>
      `${pick(domain, `${domain}/blog`, `${domain}/extra`, `${domain}/extra`, `${domain}/extra --take-from shop`, `other.test --alias ${domain}`)} --service ${project}-web --port 80 --tls off --no-wait`,
  },
  'image update': { weight: 6, before: { kind: 'publish image', edits: [] }, args: ofUpdate },
  'project rollback': {
    weight: 6,
    args: ({ project, pick }) => `${project} ${pick('', '--with-data', '--to FIRST')}`,
  },
  'storage snapshot': { weight: 2, args: ({ project, pick }) => `${project} ${pick('a', 'b')}` },
  'storage rollback': snapshotCommands['storage rollback']!,
  down: { weight: 3, args: ofProject },
  'project stop': { weight: 2, args: ofProject },
  'project start': otherCommands['project start']!,
  'project restart': otherCommands['project restart']!,
  'project move': serviceCommands['project move']!,
  'service update': otherCommands['service update']!,
  'project set-variables': {
    weight: 4,
    args: ({ project, pick }) =>
      `${project} ${pick('MODE=one file', 'MODE=two secret', 'STORED=one', 'DB_PASSWORD=explorer')}`,
  },
  'project isolate': { weight: 1, args: ofProject },
  'image rm': { weight: 2, args: () => '--unused' },
  'secret put': { weight: 2, args: ofSecret },
  'secret rollback': { weight: 1, args: ofSecret },
  'project fork': { ...forkCommands['project fork']!, weight: 3 },
};

/** The commands for each extra of a cluster. */
export const extraCommands: Readonly<Record<Extra, Group>> = {
  backups: {
    'backup run': { weight: 4, args: () => 'shop' },
    'backup restore': {
      weight: 8,
      args: ({ pick, host }) => `shop ${pick('', '', `--on ${host}`, '--as copy')}`,
    },
    'backup resume': { weight: 1, args: () => 'shop' },
    'backup check': { weight: 1, args: () => 'offsite' },
    'repository add': { weight: 1, args: () => repositoryArgs },
    'repository init': { weight: 1, args: () => 'offsite --replace' },
    'repository rm': { weight: 1, args: () => 'offsite' },
    'storage rm': { weight: 1, args: ({ pick }) => pick('shop', 'copy') },
  },
  upgrade: {
    upgrade: {
      weight: 6,
      args: ({ pick, host }) =>
        `${pick('--all', host)} --release ${pick('latest', 'latest', releases.broken)} --observe 3s ${pick('--detach', '--timeout 20s')}`,
    },
    'upgrade cancel': { weight: 1, args: () => '' },
    'upgrade rollback': { weight: 2, args: () => '--timeout 20s' },
  },
  provider: {
    apply: {
      weight: 6,
      args: ({ pick }) =>
        `-f /root/${pick('release', 'release', 'idle', 'rent')}/notes.yaml --no-push`,
    },
    'volume rm': { weight: 2, args: () => `NOTES --host ${rentedHost}` },
    'capacity authorize': { weight: 1, args: ({ pick }) => pick('', '--revoke') },
  },
  git: gitCommands,
  pushes: gitCommands,
  token: {
    apply: {
      weight: 4,
      args: ({ pick }) =>
        `-f ${composePath({ name: 'shop' })} -f /root/shop/build-${pick(1, 2)}.yaml --no-push --keep-secrets ${pick('', '--overwrite')} WITH-TOKEN`,
    },
    'project set-variables': {
      weight: 4,
      args: ({ project, pick }) =>
        `${project} MODE=${pick('one', 'two', '')} ${pick('file', 'local', 'secret')} ${pick('', '', 'WITH-TOKEN')}`,
    },
    'project rollback': otherCommands['project rollback']!,
    'token create': { weight: 1, args: () => `${tokenArgs} --expires 1h` },
    'token rm': { weight: 2, args: () => 'ci' },
  },
  registry: {
    'image update': { weight: 4, before: { kind: 'publish image', edits: [] }, args: ofUpdate },
    'image auto-update': {
      weight: 2,
      before: { kind: 'publish image', edits: [] },
      args: ofUpdate,
    },
    'project rollback': otherCommands['project rollback']!,
  },
  sharing: sharingCommands,
  level9: {},
  adopted: {
    eject: { weight: 1, isOnPrimary: true, args: ({ project }) => `${project} EXPORT` },
    cp: {
      weight: 1,
      args: ({ project, pick }) =>
        pick(
          `${project}-db:${dataPath}/${logName} EXPORT`,
          `${composePath({ name: project })} ${project}-db:${dataPath}`,
        ),
    },
  },
  iscsi: {
    'pool add': { weight: 1, args: ({ host }) => `${host} --size 6Gi` },
    'pool rm': { weight: 4, args: ({ host }) => `${host} --timeout 30s` },
    'pool discard': { weight: 1, args: () => 'shop' },
    'storage grow': { weight: 2, args: () => 'shop +1Gi --timeout 20s' },
    'storage repair': { weight: 3, args: () => 'shop' },
  },
};

export const generated: Group = Object.fromEntries(
  [
    deploymentCommands,
    ...Object.values(extraCommands),
    secretCommands,
    snapshotCommands,
    forkCommands,
    serviceCommands,
    hostCommands,
    otherCommands,
  ].flatMap((group) => Object.entries(group)),
);

/** Commands that stop something on purpose, and those that undo them. */
const opposites: readonly (readonly [RegExp, string])[] = [
  [/^role stop (\S+ --host \S+)/, 'role start $1'],
  [/^role rm (\S+ --host \S+)/, 'role add $1'],
  [/^host drain (\S+)/, 'host undrain $1'],
  [/^host remove (\S+) --drain/, 'host undrain $1'],
  [/^host set (\S+) witness=true/, 'host set $1 witness=false'],
  [/^(project|service) stop (\S+)/, '$1 start $2'],
  [/^eject (\S+)/, 'project start $1'],
  [/^lease freeze (\S+)/, 'lease unfreeze $1'],
  [/^repository rm offsite/, `repository add ${repositoryArgs}`],
  [/^down (\S+)/, 'apply -f /root/$1/compose.yaml --no-push'],
];

export function undoOf({ host, line }: CommandStep): readonly string[] {
  if (/^lease yield(?! --undo)/.test(line)) return [`lease yield --undo --host ${host} --yes`];
  return opposites.flatMap(([pattern, opposite]) => {
    const found = pattern.exec(line)?.[0];
    return found === undefined ? [] : [`${found.replace(pattern, opposite)} --yes`];
  });
}
