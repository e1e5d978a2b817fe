/**
 * Describes an apply for API responses: the changed fields, and effects that the plan's steps do not show, such as
 * objects that are no longer in the file, and services that remain stopped.
 */
import type { ChangeSummary } from '../../../crdt/file/apply-result.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { pathsOverlap } from '../../../crdt/storage-path.ts';
import { writtenData } from '../../plan/data/written-paths.ts';
import type { ApartServices, ApplyNotes, ForeignFields } from '../../answers/apply.ts';
import { hideInLeaf } from '../../../crdt/file/redaction.ts';
import { sectionInFile, type ObjectKind } from '../../../crdt/kinds/kinds.ts';
import { segmentsOf } from '../../../crdt/document/leaves.ts';
import type { ApplyAnswer } from '../../answers/desired.ts';
import { refuse } from '../../base/errors.ts';

export interface Applied {
  readonly before: EnvView;
  readonly after: EnvView;
  readonly services: readonly string[];
  readonly summary: readonly ChangeSummary[];
}

export function applyNotes({
  before,
  after,
  services,
  summary,
}: Applied): Omit<ApplyNotes, 'unused'> {
  // The private network carries all ports between hosts.
  const isPlain = (after.encryption ?? 'off') === 'off';
  const apart = (isPlain ? services : [])
    .flatMap((name) => splitNetworkPairs(before, after, name))
    .slice(0, apartShownMax);
  const foreign = foreignFields(summary);
  return {
    ...(foreign.length === 0 ? {} : { foreign }),
    ...(apart.length === 0 ? {} : { apart }),
    absent: namesOf(summary, 'absent'),
    stopped: services.filter((name) => after.services.get(name)?.isEnabled === false),
  };
}

/** Maximum number of service pairs to report. The number of pairs grows quadratically. */
const apartShownMax = 100;

/**
 * For a service that newly joins a network, lists the other services on that network that may run on a different host.
 * This matters because names on a network resolve only within one host. Only services that use the same storage are
 * guaranteed to share a host.
 */
function splitNetworkPairs(before: EnvView, after: EnvView, name: string): ApartServices[] {
  const { networks = {}, follows } = after.services.get(name) ?? {};
  return Object.keys(networks).flatMap((network) => {
    if (!isNewIn(before, name, network)) return [];
    const others = [...after.services.values()].filter(
      (other) =>
        // If both services are new to the network, report the pair only once.
        (other.name > name || !isNewIn(before, other.name, network)) &&
        other.name !== name &&
        Object.hasOwn(other.networks ?? {}, network) &&
        (follows === undefined || other.follows !== follows),
    );
    return others.map((other) => ({ network, service: name, other: other.name }));
  });
}

function isNewIn({ services }: EnvView, name: string, network: string): boolean {
  return !Object.hasOwn(services.get(name)?.networks ?? {}, network);
}

/**
 * Throws CONFLICT if a service would write to the same files as a running service that is no longer in the file. Two
 * writers can corrupt the data, for example after a database service is renamed.
 */
export function refuseSharedFiles(
  { before, after, services, summary }: Applied,
  fileName: string,
): void {
  const absent = absentServices(summary).filter(
    (name) => after.services.get(name)?.isEnabled === true,
  );
  if (absent.length === 0) return;
  for (const name of services) {
    const had = new Set(writtenData(before, name));
    const fresh = writtenData(after, name).filter((path) => !had.has(path));
    for (const other of fresh.length === 0 ? [] : absent) {
      const path = writtenData(after, other).find((one) =>
        fresh.some((own) => pathsOverlap(own, one)),
      );
      if (path === undefined) continue;
      refuse(
        `${name} would write to ${path}, which ${other} also writes to; ${other} is no longer in ${fileName} but is still running`,
        `remove ${other} with \`--prune\`, or keep it and stop it with \`trellis service stop ${other}\``,
      );
    }
  }
}

/**
 * Throws CONFLICT if all problems are caused by services that were deleted from the file but still exist, for example
 * one that still occupies a port.
 */
export function refuseConflictsWithAbsent(
  problems: readonly string[],
  summary: readonly ChangeSummary[],
  fileName: string,
): void {
  const names = absentServices(summary);
  const blockers = problems.map((text) =>
    text.split(/[ ;:,]/).find((word) => names.includes(word)),
  );
  const [first] = blockers;
  if (first === undefined || blockers.includes(undefined)) return;
  refuse(
    `${[...new Set(blockers)].join(', ')} is no longer in ${fileName} but still causes a conflict: ${problems.at(-1)}`,
    'remove it with `--prune`',
  );
}

function absentServices(summary: readonly ChangeSummary[]): string[] {
  return summary.flatMap(({ kind, object, name }) =>
    kind === 'absent' && object === 'service' ? [name] : [],
  );
}

const changesShownMax = 10_000;

export function changesOf(
  summary: readonly ChangeSummary[],
): Pick<ApplyAnswer, 'changes' | 'more'> {
  const changes = summary
    .filter(({ kind }) => kind !== 'foreign')
    .flatMap(({ object, name, fields }) =>
      fields.map(({ pointer, from, to }) => ({ path: pathOf(object, name, pointer), from, to })),
    );
  const more = Math.max(0, changes.length - changesShownMax);
  return { changes: changes.slice(0, changesShownMax), more };
}

export function withOldTextHidden(change: ChangeSummary): ChangeSummary {
  const fields = change.fields.map((one) => ({ ...one, from: hideInLeaf(one.pointer, one.from) }));
  return { ...change, fields };
}

export function foreignFields(summary: readonly ChangeSummary[]): ForeignFields[] {
  return summary
    .filter(({ kind }) => kind === 'foreign')
    .slice(0, changesShownMax)
    .map(({ object, name, owner = '', fields }) => ({
      object: `${object} ${name}`,
      source: owner,
      fields: fields.map(({ pointer }) => segmentsOf(pointer).join('/')),
    }));
}

export function namesOf(summary: readonly ChangeSummary[], kind: ChangeSummary['kind']): string[] {
  return summary.filter((one) => one.kind === kind).map(({ object, name }) => `${object} ${name}`);
}

/** Returns a field's path, such as 'services/site/ports/http/container'. */
export function pathOf(object: ObjectKind, name: string, pointer: string): string {
  return [sectionInFile(object), name, ...segmentsOf(pointer)].join('/');
}
