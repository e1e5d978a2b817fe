/** The commands that the explorer generates. `exemptions.ts` lists the other commands that change something. */
import { composePath } from './projects.ts';
import { role } from './setup.ts';
import type { CommandStep } from './steps.ts';

/** Randomly chosen values for a command's arguments. */
export interface Choices {
  readonly project: 'shop' | 'blog';
  /** A member of the project's environment. */
  readonly host: string;
  /** Whether that host is off. */
  readonly isOff: boolean;
  /** Quarantined data as 'STORAGE DATA --host HOST', if there is any. */
  readonly quarantined: string | undefined;
  pick<T>(...values: readonly T[]): T;
}

export interface GeneratedCommand {
  /** The share of seeds that use the command. */
  readonly share: number;
  /** Whether the command acts on the host where it is typed. */
  readonly isLocal?: true;
  /** Returns the arguments, or undefined if the command does not apply now. */
  args(choices: Choices): string | undefined;
}

const ofProject = ({ project }: Choices): string => project;
const ofDatabase = ({ project }: Choices): string => `${project}-db`;
const ofHost = ({ host }: Choices): string => host;
const ofRole = ({ host }: Choices): string => `${role} --host ${host}`;
const ofQuarantined = ({ quarantined }: Choices): string | undefined => quarantined;

export const generated: Readonly<Record<string, GeneratedCommand>> = {
  leave: { share: 0.3, isLocal: true, args: ({ pick }) => pick('', '', '', '--force') },
  'host remove': {
    share: 0.35,
    args: ({ host, isOff, pick }) =>
      `${host} ${isOff ? pick('', '', '--force') : pick('--drain', '--drain', '--force')}`,
  },
  'host drain': {
    share: 0.15,
    args: ({ host, pick }) => `${host} ${pick('', '--now', '--partly')}`,
  },
  'host undrain': { share: 0.04, args: ofHost },
  'host set': { share: 0.05, args: ({ host, pick }) => `${host} witness=${pick('true', 'false')}` },
  'env set': { share: 0.05, args: ({ pick, host }) => `voters ${pick('auto', host)}` },
  'role add': { share: 0.1, args: ofRole },
  'role rm': { share: 0.15, args: ofRole },
  'role stop': { share: 0.2, args: ofRole },
  'role start': { share: 0.05, args: ofRole },
  apply: { share: 0.15, args: ({ project }) => `-f ${composePath({ name: project })} --no-push` },
  down: { share: 0.2, args: ofProject },
  'plan apply': { share: 0.03, args: () => '' },
  'plan spread': { share: 0.03, args: () => '' },
  'project move': { share: 0.1, args: ({ project, host }) => `${project} ${host}` },
  'project stop': { share: 0.1, args: ofProject },
  'project start': { share: 0.04, args: ofProject },
  'project restart': { share: 0.05, args: ofProject },
  'service stop': { share: 0.04, args: ofDatabase },
  'service start': { share: 0.02, args: ofDatabase },
  'service restart': { share: 0.04, args: ofDatabase },
  'service update': {
    share: 0.05,
    args: (choices) => `${ofDatabase(choices)} --set-env VERSION=${choices.pick(1, 2, 3)}`,
  },
  'service rollback': { share: 0.03, args: ofDatabase },
  'lease switch': { share: 0.15, args: ofProject },
  'lease release': { share: 0.15, args: ofProject },
  'lease yield': { share: 0.15, isLocal: true, args: ({ pick }) => pick('', '--keep-parked') },
  'lease park': { share: 0.25, args: ofProject },
  'lease unpark': { share: 0.05, args: ofProject },
  'lease freeze': { share: 0.04, args: () => '' },
  'lease unfreeze': { share: 0.02, args: () => '' },
  'lease force-active': { share: 0.12, args: ({ project }) => `${project} --confirm ${project}` },
  'storage restore': { share: 0.15, args: ofQuarantined },
  'storage discard': { share: 0.15, args: ofQuarantined },
};

/** Commands that stop something on purpose, and those that undo them. */
const opposites: readonly (readonly [RegExp, string])[] = [
  [/^role stop (\S+ --host \S+)/, 'role start $1'],
  [/^role rm (\S+ --host \S+)/, 'role add $1'],
  [/^host drain (\S+)/, 'host undrain $1'],
  [/^host remove (\S+) --drain/, 'host undrain $1'],
  [/^host set (\S+) witness=true/, 'host set $1 witness=false'],
  [/^(project|service) stop (\S+)/, '$1 start $2'],
  [/^lease freeze/, 'lease unfreeze'],
  [/^down (\S+)/, 'apply -f /root/$1/compose.yaml --no-push'],
];

export function undoOf({ line }: CommandStep): readonly string[] {
  return opposites.flatMap(([pattern, opposite]) => {
    const found = pattern.exec(line)?.[0];
    return found === undefined ? [] : [`${found.replace(pattern, opposite)} --yes`];
  });
}
