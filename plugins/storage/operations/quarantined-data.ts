/**
 * Reports quarantined data (files that Trellis moved aside instead of deleting) in `status` and in findings, once per
 * storage. It uses disk space until an operator restores or discards it.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { ReportedQuarantine } from '../../../crdt/facts/storage-fact.ts';
import { firstOf, listed } from '../../../crdt/listed.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import { inspectAdvice, isDifferingReplica } from '../quarantine/text.ts';
import { allLostWrites } from './lost-writes.ts';
import { objectRefs, type Symptom } from '../../../daemon/base/problem.ts';
import { storageFactOf } from '../../../daemon/exclusive/storage-facts.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';

/** A quarantined directory and the name of the host that has it. */
interface Quarantined {
  readonly host: string;
  readonly aside: ReportedQuarantine;
}

/** Each storage has at most one problem with each of these codes, in this order. */
const problemCodes = ['set-aside', 'converted', 'moved'] as const;
type ProblemCode = (typeof problemCodes)[number];

/** Maximum number of quarantined directories named per storage, largest first. */
const namedMax = 3;

/** Lists quarantined data, sorted by storage name. Data that `lost-writes.ts` or `problems.ts` reports is excluded. */
export function quarantineProblems(node: NodeApi): readonly Symptom[] {
  const byStorage = [...reportableByStorage(node)].toSorted(([a], [b]) => compareText(a, b));
  const problems: Symptom[] = [];
  for (const [name, all] of byStorage) {
    for (const code of problemCodes) {
      const withCode = all.filter(({ aside }) => problemCodeOf(aside.name) === code);
      if (withCode.length > 0) problems.push(describeQuarantined(node, name, code, withCode));
    }
  }
  return problems;
}

/** Groups the quarantined data that needs an operator by its storage's name, or by path if the storage was removed. */
function reportableByStorage(node: NodeApi): ReadonlyMap<string, readonly Quarantined[]> {
  const configured = [...node.envView().storage.values()];
  const storageNames = new Map<string, string>(configured.map(({ id, name }) => [id, name]));
  const lostWrites = allLostWrites(node);
  const groups = new Map<string, Quarantined[]>();
  for (const host of envMembers(node)) {
    const fact = storageFactOf(node, host);
    for (const aside of fact?.asides ?? []) {
      const name = storageNames.get(aside.storage) ?? aside.path;
      const row = fact?.storage.find(({ id }) => id === aside.storage);

      // The host deletes these two kinds of replicas automatically once it has a new replica with all of their data:
      // that of an earlier storage at the same path, and that left from a change of replication method.
      if (isOfPreviousStorage(aside.name) && row?.isInSync === false) continue;
      if (aside.name.startsWith('aside-converted-') && storageNames.has(aside.storage)) continue;

      // These two are reported as other problems.
      if (isDifferingReplica(aside.name) && row !== undefined) continue;
      const lost = lostWrites.get(name);
      if (lost?.host === host.name && lost.aside === aside.name) continue;

      groups.set(name, [...(groups.get(name) ?? []), { host: host.name, aside }]);
    }
  }
  return groups;
}

/**
 * Says where else a quarantined snapshot is. Snapshots are replicated, and each host quarantines its own when it stops
 * using them. Returns null for other data, and if no other online host can have the snapshot.
 */
export function otherCopies(node: NodeApi, { host, aside }: Quarantined): string | null {
  if (!/^aside-(snapshot|before-rollback)-/.test(aside.name)) return null;
  const others = node
    .hosts()
    .filter(({ name, liveness }) => name !== host && liveness === 'alive')
    .map((other) => ({ name: other.name, fact: storageFactOf(node, other) }));
  const withSameName = others.filter(({ fact }) =>
    fact?.asides?.some(({ storage, name }) => storage === aside.storage && name === aside.name),
  );
  if (withSameName.length > 0)
    return `a snapshot of the same name is on ${listed(withSameName.map(({ name }) => name))}`;
  const row = others
    .flatMap(({ fact }) => fact?.storage ?? [])
    .find(({ id, method }) => id === aside.storage && method === 'snapshots');
  if (row === undefined) return null;
  return `other hosts have it too if \`trellis storage snapshots ${row.name}\` lists it`;
}

export function isBeforeConvert(aside: string): boolean {
  return aside.startsWith('aside-before-convert');
}

function problemCodeOf(aside: string): ProblemCode {
  if (isBeforeConvert(aside)) return 'converted';
  return aside.startsWith('aside-before-move') ? 'moved' : 'set-aside';
}

/** Whether the quarantined data is a replica of other storage that previously used the same path. */
function isOfPreviousStorage(name: string): boolean {
  return /^aside-copy-[^-]{8}-\d+-\d+/.test(name);
}

/** `name` is the storage's name, or its path if the storage was removed. `all` must not be empty. */
function describeQuarantined(
  node: NodeApi,
  name: string,
  code: ProblemCode,
  all: readonly Quarantined[],
): Symptom {
  const sorted = all.toSorted(compareLargestFirst);
  const largest = sorted[0]!;
  const args = `${name} ${largest.aside.name} --host ${largest.host}`;
  const common = {
    subject: name,
    objects: objectRefs('storage', [name]),
    sinceWallMs: Math.max(...sorted.map(({ aside }) => aside.atMs)),
    statusField: 'setAside',
  } as const;
  if (code !== 'set-aside') {
    const operation = code === 'moved' ? 'move' : 'conversion';
    return {
      ...common,
      code,
      text: `the files from before the ${operation} are still kept: ${firstOf(sorted.map(formatQuarantined), namedMax)}`,
      todo: `once its services work as expected, free the space with \`trellis storage discard ${args}\``,
    };
  }
  const inspect = inspectAdvice(name, largest.aside.name, largest.host);
  const restore = `restore it with \`trellis storage restore ${args}\``;
  const discard = `delete it permanently with \`trellis storage discard ${args}\``;
  const isConfigured = node.envView().storage.has(name);
  return {
    ...common,
    text: describeDiskUse(node, sorted),
    todo: isConfigured
      ? `${inspect}; then ${restore}, or ${discard}`
      : `${inspect}; then ${discard}`,
  };
}

/** Names the data that may be the only copy, and gives one example of the snapshots that other hosts have too. */
function describeDiskUse(node: NodeApi, all: readonly Quarantined[]): string {
  const soleCopies: string[] = [];
  const snapshots: string[] = [];
  for (const data of all) {
    const elsewhere = otherCopies(node, data);
    if (elsewhere === null) soleCopies.push(formatQuarantined(data));
    else snapshots.push(`${formatQuarantined(data)}: ${elsewhere}`);
  }
  const sentences: string[] = [];
  if (soleCopies.length > 0)
    sentences.push(
      `quarantined data that may exist nowhere else is using disk space: ${firstOf(soleCopies, namedMax)}`,
    );
  if (snapshots.length > 0)
    sentences.push(`quarantined snapshots are using disk space, such as ${snapshots[0]}`);
  return sentences.join('; ');
}

function compareLargestFirst(a: Quarantined, b: Quarantined): number {
  return (
    (b.aside.bytes ?? 0) - (a.aside.bytes ?? 0) ||
    compareText(a.host, b.host) ||
    compareText(a.aside.name, b.aside.name)
  );
}

function formatQuarantined({ host, aside: { name, bytes } }: Quarantined): string {
  return bytes === null ? `${name} (${host})` : `${name} (${host}, ${formatBytes(bytes)})`;
}
