/**
 * Consequences of an apply that no step of a plan tells: objects that the file has no longer, files that nobody uses
 * any more, services that stay stopped. Pure but for its errors.
 */
import type { ChangeSummary } from '../../../crdt/file/apply-result.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { pathsOverlap } from '../../../crdt/storage-path.ts';
import { ClusterError } from '../../errors.ts';
import { writtenData, writtenPaths } from '../../plan/written-paths.ts';
import type { ApartServices, ApplyNotes, UnusedFiles } from './apply-answers.ts';
import { foreignFields, namesOf } from './file-changes.ts';

interface Applied {
  readonly before: EnvView;
  readonly after: EnvView;
  /** Names of the services in the file. */
  readonly services: readonly string[];
  readonly summary: readonly ChangeSummary[];
}

export function applyNotes({ before, after, services, summary }: Applied): ApplyNotes {
  const apart = services.flatMap((name) => apartFrom(before, after, name)).slice(0, apartShownMax);
  const foreign = foreignFields(summary);
  return {
    ...(foreign.length === 0 ? {} : { foreign }),
    ...(apart.length === 0 ? {} : { apart }),
    absent: namesOf(summary, 'absent'),
    stopped: services.filter((name) => after.services.get(name)?.isEnabled === false),
    unused: unusedFiles(before, after),
  };
}

/** Pairs of services: each has all others beside it. */
const apartShownMax = 100;

/** Said when a service joins a network: names there are known only on one host, and only what follows one storage is on one. */
function apartFrom(before: EnvView, after: EnvView, name: string): ApartServices[] {
  const { networks = {}, follows } = after.services.get(name) ?? {};
  return Object.keys(networks).flatMap((network) => {
    if (!isNewIn(before, name, network)) return [];
    const others = [...after.services.values()].filter(
      (other) =>
        // Of two that are both new it is said once.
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
 * Two programs that write to the same files, one of which its file has forgotten, may destroy them: a database that was renamed.
 * Throws CONFLICT.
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
      throw new ClusterError('CONFLICT', {
        reason: `${name} would write to ${path} beside ${other}, which runs and is no longer in ${fileName}`,
        todo: `take ${other} away with \`--prune\`, or keep it and stop it with \`trellis service stop ${other}\``,
      });
    }
  }
}

/** `problems`: in words. Throws CONFLICT where each of them is with a service that the file has forgotten, such as one port for two. */
export function refuseInTheWay(
  problems: readonly string[],
  summary: readonly ChangeSummary[],
  fileName: string,
): void {
  const names = absentServices(summary);
  const inTheWay = problems.map((text) =>
    text.split(/[ ;:,]/).find((word) => names.includes(word)),
  );
  const [first] = inTheWay;
  if (first === undefined || inTheWay.includes(undefined)) return;
  throw new ClusterError('CONFLICT', {
    reason: `${[...new Set(inTheWay)].join(', ')} is no longer in ${fileName}, and in the way: ${problems.at(-1)?.replace(/; publish another$/, '')}`,
    todo: 'take it away with `--prune`',
  });
}

function absentServices(summary: readonly ChangeSummary[]): string[] {
  return summary.flatMap(({ kind, object, name }) =>
    kind === 'absent' && object === 'service' ? [name] : [],
  );
}

const filesShownMax = 100;

/** Where a service wrote before, and none does any more, in storage that stays. */
function unusedFiles(before: EnvView, after: EnvView): UnusedFiles[] {
  const used = [...after.services.keys()].flatMap((name) => [
    ...writtenPaths(after, name).values(),
  ]);
  const found = new Map<string, UnusedFiles>();
  for (const { name, follows = '' } of before.services.values()) {
    if (after.storage.get(follows)?.path !== before.storage.get(follows)?.path) continue;
    const now = writtenPaths(after, name);
    for (const [target, path] of writtenPaths(before, name)) {
      const instead = now.get(target);
      // A directory above or below it shows other files at the same place.
      const isSeen = used.some((one) => pathsOverlap(one, path));
      if (found.has(path) || instead === path || (instead === undefined && isSeen)) continue;
      found.set(path, { path, ...(instead === undefined ? {} : { service: name, instead }) });
    }
  }
  return [...found.values()].slice(0, filesShownMax);
}
