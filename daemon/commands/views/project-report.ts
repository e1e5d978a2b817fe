/**
 * Completes the daemon's response for a Compose project with what only the client knows: where each mount's data is, and
 * the differences from Docker Compose. The CLI's views and the web UI load this file, so keep its imports light.
 */
import type { Difference } from '../../../crdt/compose/differences.ts';
import type { ComposeMount, ComposeService } from '../../../crdt/compose/reading.ts';
import { count, firstOf, listed } from '../../../crdt/listed.ts';
import type { Protection } from '../../answers/protection.ts';
import type { ApplyNotes, Survival } from '../../answers/apply.ts';
import type { PlanAnswer } from '../../answers/edit.ts';
import type { PlanRows } from '../../answers/wire.ts';

/** These fields are a stable API: add fields, but never change or remove one. */
export interface ProjectReport {
  readonly data: readonly DataRow[];
  readonly survival: Survival;
  readonly protection?: Protection;
  readonly differences: readonly Difference[];
  /** The cluster-wide name of each service, by its name in the file. */
  readonly names: Readonly<Record<string, string>>;
}

interface DataRow {
  /** The volume or path as the file names it. For an anonymous volume, its path in the container. */
  readonly mount: string;
  readonly services: readonly string[];
  readonly handling: keyof typeof handlingTexts;
  /** Whether other hosts get a replica of what containers write to it. */
  readonly isReplicated: boolean;
  readonly isReadOnly: boolean;
}

const handlingTexts = {
  replicated: 'replicated',
  'one-host': 'stays on one host',
  'copied-once': 'copied once',
  'copied-on-change': 'copied when you change it',
  'copied-on-apply': 'copied on every apply',
  shared: 'on shared storage',
  'each-host': 'not replicated; each host has its own',
  memory: 'in memory',
} as const;

const handlings = {
  volume: 'replicated',
  directory: 'copied-once',
  file: 'copied-on-change',
  upload: 'copied-on-apply',
  pinned: 'one-host',
  shared: 'shared',
  share: 'shared',
  local: 'each-host',
  system: 'each-host',
  memory: 'memory',
} as const satisfies Record<ComposeMount['kind'], DataRow['handling']>;

interface Converted extends Pick<ProjectReport, 'names'> {
  readonly services: readonly ComposeService[];
  readonly mounts: readonly ComposeMount[];
  readonly differences: readonly Difference[];
  readonly canMove: boolean;
}

export function projectReport(project: Converted, answer: Partial<ApplyNotes>): ProjectReport {
  const survival = answer.survival ?? {
    survives: false,
    isReplicated: project.canMove && answer.replication !== undefined,
    obstacles: [
      { code: 'unchecked', message: 'The daemon is too old to check this.', remedy: 'Upgrade it.' },
    ],
  };
  const { protection } = answer;
  const { differences, names } = project;
  const data = dataRows(project, survival);
  return { data, survival, ...(protection && { protection }), differences, names };
}

function dataRows({ services, mounts }: Converted, { isReplicated }: Survival): readonly DataRow[] {
  const { followers = [], spread = [] } = Object.groupBy(services, ({ fields }) =>
    fields['follows'] === undefined ? 'spread' : 'followers',
  );
  const implied = { source: 'volumes declared by images', target: '', isReadOnly: false };
  const all: readonly ComposeMount[] = [
    // A service that is spread across hosts only gets a read-only copy of a file.
    ...mounts.map((one) =>
      one.kind === 'file' && spread.some(({ name }) => name === one.service)
        ? { ...one, kind: 'upload' as const }
        : one,
    ),
    ...followers.map(({ name }) => ({ ...implied, service: name, kind: 'volume' as const })),
    ...spread.map(({ name }) => ({ ...implied, service: name, kind: 'system' as const })),
  ];
  const groups = Map.groupBy(all, ({ source, target, kind }) => `${kind} ${source || target}`);
  const order = Object.keys(handlings);
  return [...groups.values()]
    .map((uses) => ({ ...uses[0]!, uses }))
    .toSorted((a, b) => order.indexOf(a.kind) - order.indexOf(b.kind))
    .map(({ source, target, kind, uses }) => ({
      mount: source || target,
      services: [...new Set(uses.map(({ service }) => service))],
      handling: kind === 'volume' && !isReplicated ? 'one-host' : handlings[kind],
      isReplicated: isReplicated && ['volume', 'directory', 'file'].includes(kind),
      isReadOnly: uses.every((use) => use.isReadOnly),
    }));
}

export function describeHandling({ handling, isReplicated }: DataRow): string {
  const text = handlingTexts[handling];
  if (handling !== 'copied-once' && handling !== 'copied-on-change') return text;
  return `${text}, then ${handlingTexts[isReplicated ? 'replicated' : 'one-host']}`;
}

export function describeSurvival({ survival, protection, data }: ProjectReport): string {
  if (!survival.survives) return 'The project is not protected against the loss of a host:';
  const written = (handling: DataRow['handling']): readonly string[] =>
    data.flatMap((row) =>
      row.handling === handling && !row.isReadOnly && !row.mount.endsWith('.sock') ? row.mount : [],
    );
  const [local, shared] = [written('each-host'), written('shared')];
  return [
    `The project survives the loss of any one host${protection?.state === 'protected' ? '' : ' once `trellis status` shows it as protected'}; the latest writes and files outside volumes can be lost.`,
    ...(local.length === 0 ? [] : [`Files in ${listed(local)} stay behind on the lost host.`]),
    ...(shared.length === 0 ? [] : [`The server of ${listed(shared)} must stay available.`]),
  ].join(' ');
}

export function describeDifference({ services, message, remedy }: Difference): string {
  return `${firstOf(services)}: ${message} ${remedy}`;
}

const equalRowsMax = 5;

/** Shortens a plan's rows: new secrets are left out, and many services with the same change share a row. */
function briefRows(rows: PlanRows): PlanRows {
  const shown = rows.filter(({ newSecrets }) => newSecrets === undefined);
  const groups = Map.groupBy(shown, ({ what, how }) => `${what}\n${how}`);
  return [...groups.values()].flatMap((equal) =>
    equal.length > equalRowsMax ? { ...equal[0]!, name: count(equal.length, 'service') } : equal,
  );
}

/** Leaves out the plan's rows that only `--verbose` shows. */
export function briefPlan(plan: PlanAnswer): PlanAnswer {
  return plan.services === undefined ? plan : { ...plan, services: briefRows(plan.services) };
}

/** Leaves out the notes that only `--verbose` shows. A replication method is shown if it is not the usual one. */
export function briefNotes<Answer extends Partial<ApplyNotes>>(answer: Answer): Answer {
  const { replication = [], survival } = answer;
  const unusual = replication.filter(
    ({ reason }) => reason !== null && survival?.isReplicated !== false,
  );
  return { ...answer, unseenImages: [], replication: unusual };
}
