/** The steps of a sequence, and their text form, which the explorer prints and `sequences.txt` stores. */
import { isEdit, type Edit } from './edits.ts';
import { allFeatures, projectNames, type Feature, type Project } from './projects.ts';
import { extras, layouts, methods, type Setup } from './setup.ts';
import type { State } from './state.ts';

export const hostActions = [
  'power off',
  'power on',
  'stop daemon',
  'kill daemon',
  'start daemon',
  'fill disk',
  'free disk',
  'break storage plugin',
  'repair storage plugin',
  'docker network prune',
  'docker system prune',
  'docker restart',
] as const;
export type HostAction = (typeof hostActions)[number];

export const phases = ['building', 'held', 'rolling-out', 'undoing'] as const;
export type Phase = (typeof phases)[number];

export interface CommandStep {
  readonly kind: 'command';
  /** `any` stands for the first host whose daemon runs. */
  readonly host: string;
  /** The words after `trellis`, separated by spaces. */
  readonly line: string;
  /** Whether the next step begins while the command runs. */
  readonly isBackground: boolean;
  /** The outcome that a handwritten sequence requires, with a regular expression for the output. */
  readonly expected?: { readonly outcome: string; readonly pattern: string };
}

export type Step =
  | CommandStep
  | { readonly kind: 'host'; readonly host: string; readonly action: HostAction }
  | { readonly kind: 'join'; readonly host: string }
  /** The host's tag moves to the latest build, which the next `apply` there deploys. */
  | { readonly kind: 'docker pull'; readonly host: string }
  | { readonly kind: 'isolate'; readonly hosts: readonly string[] }
  | { readonly kind: 'wait'; readonly seconds: number }
  | { readonly kind: 'jump'; readonly hours: number }
  /** From then on, the client writes less often, and simulated daemons react later. */
  | { readonly kind: 'slow down' }
  /** Leaves the cluster alone for a minute, and then runs the Truth and Advice checks. */
  | { readonly kind: 'check status' }
  /** Cuts the power of a primary whose project is still called protected a minute after the last step. */
  | { readonly kind: 'check protection' }
  /** Powers off the host that deploys `shop` from Git or updates its images, once a deployment is in this phase. */
  | { readonly kind: 'cut deployer'; readonly phase: Phase; readonly isRequired?: boolean }
  /** Ends all faults. */
  | { readonly kind: 'heal all' }
  /** Each of these offers the first version with the given edits, whatever was offered before. */
  | { readonly kind: 'publish image' | 'edit' | 'push'; readonly edits: readonly Edit[] }
  | { readonly kind: 'pause writes' | 'resume writes' | 'power off all' | 'power on all' };

export interface Sequence {
  readonly setup: Setup;
  readonly steps: readonly Step[];
}

/** Returns the next step, or null at the end. */
export type StepSource = (state: State) => Step | null;

export function sourceOf({ steps }: Sequence): StepSource {
  const left = [...steps];
  return () => left.shift() ?? null;
}

export function formatStep(step: Step): string {
  switch (step.kind) {
    case 'command': {
      const { host, line, isBackground, expected } = step;
      const end = expected === undefined ? '' : ` -> ${expected.outcome} ${expected.pattern}`;
      return `${host}: trellis ${line}${isBackground ? ' &' : ''}${end.trimEnd()}`;
    }
    case 'host':
      return `${step.host}: ${step.action}`;
    case 'join':
    case 'docker pull':
      return `${step.host}: ${step.kind}`;
    case 'isolate':
      return step.hosts.length === 0 ? 'heal network' : `isolate ${step.hosts.join(' ')}`;
    case 'wait':
      return `wait ${step.seconds}s`;
    case 'jump':
      return `jump ${step.hours}h`;
    case 'cut deployer':
      return `power off deployer while ${step.phase}${step.isRequired === true ? ' -> ok' : ''}`;
    case 'publish image':
    case 'edit':
    case 'push':
      return [step.kind, ...step.edits].join(' ');
    case 'slow down':
    case 'check status':
    case 'check protection':
    case 'heal all':
    case 'pause writes':
    case 'resume writes':
    case 'power off all':
    case 'power on all':
      return step.kind;
  }
}

export function formatSequence({ setup, steps }: Sequence): string {
  const cluster = `cluster ${setup.layout}${setup.hasStaging ? ' staging' : ''}`;
  return [
    [cluster, ...(setup.method === 'btrfs' ? [] : [setup.method]), ...setup.extras].join(' '),
    ...setup.projects.map((project) => ['project', project.name, ...project.features].join(' ')),
    ...steps.map(formatStep),
  ].join('\n');
}

function parseStep(text: string): Step {
  const [, host, rest = ''] = /^(h\d+|rented-1|any): (.+)$/.exec(text) ?? [];
  const [word, ...values] = text.split(' ');
  const action = hostActions.find((one) => one === rest);
  if (host !== undefined && action !== undefined) return { kind: 'host', host, action };
  if (host !== undefined && (rest === 'join' || rest === 'docker pull'))
    return { kind: rest, host };
  if (host !== undefined && rest.startsWith('trellis ')) {
    const [command = '', outcome, pattern = ''] = rest.split(/ -> (ok|fails) ?/);
    const expected = outcome !== undefined && { expected: { outcome, pattern } };
    const line = command.replaceAll(/^trellis | &$/g, '');
    return { kind: 'command', host, line, isBackground: command.endsWith(' &'), ...expected };
  }
  if (text === 'heal network') return { kind: 'isolate', hosts: [] };
  if (word === 'isolate') return { kind: 'isolate', hosts: values };
  if (/^wait [\d.]+s$/.test(text)) return { kind: 'wait', seconds: Number.parseFloat(values[0]!) };
  if (/^jump \d+h$/.test(text)) return { kind: 'jump', hours: Number.parseFloat(values[0]!) };
  const [, during, required] = /^power off deployer while (\S+)( -> ok)?$/.exec(text) ?? [];
  const phase = phases.find((one) => one === during);
  if (phase !== undefined)
    return { kind: 'cut deployer', phase, isRequired: required !== undefined };
  const offer = (['publish image', 'edit', 'push'] as const).find((one) =>
    `${text} `.startsWith(`${one} `),
  );
  const edits = text.split(' ').slice(offer?.split(' ').length);
  if (offer !== undefined && edits.every(isEdit)) return { kind: offer, edits };
  const plain = [
    'slow down',
    'check status',
    'check protection',
    'heal all',
    'pause writes',
    'resume writes',
    'power off all',
    'power on all',
  ] as const;
  const kind = plain.find((one) => one === text);
  if (kind === undefined) throw new Error(`invalid step: ${text}`);
  return { kind };
}

function parseProject(text: string): Project {
  const [, word, ...given] = text.split(' ');
  const name = projectNames.find((one) => one === word);
  const isFeature = (one: string): one is Feature => allFeatures.some((known) => known === one);
  if (name === undefined || !given.every(isFeature)) throw new Error(`invalid project: ${text}`);
  return { name, features: given };
}

/** Parses what `formatSequence` prints. Lines that begin with `#` are comments. */
export function parseSequence(text: string): Sequence {
  const [first = '', ...lines] = text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
  const [, layout = '', staging, rest = ''] =
    /^cluster (\w+)( staging)?((?: \w+)*)$/.exec(first) ?? [];
  const words = rest.split(' ').slice(1);
  const chosen = extras.filter((one) => words.includes(one));
  const method = methods.find((one) => words.includes(one));
  if (!Object.hasOwn(layouts, layout) || chosen.length + (method ? 1 : 0) < words.length)
    throw new Error(`invalid cluster: ${first}`);
  const isProject = (line: string): boolean => line.startsWith('project ');
  return {
    setup: {
      layout: layout as Setup['layout'],
      hasStaging: staging !== undefined,
      method: method ?? 'btrfs',
      extras: chosen,
      projects: lines.filter(isProject).map(parseProject),
    },
    steps: lines.filter((line) => !isProject(line)).map(parseStep),
  };
}

/** Parses a file of sequences. Empty lines separate them, and a comment at the beginning of each is its title. */
export function parseSequences(text: string): readonly (Sequence & { readonly title: string })[] {
  return text
    .split(/\n\s*\n/)
    .filter((block) => /^\s*cluster /m.test(block))
    .map((block) => ({ title: /^# (.*)/.exec(block.trim())?.[1] ?? '', ...parseSequence(block) }));
}
