/**
 * Reports quarantined data (files that Trellis moved aside instead of deleting) in `status` and in findings, once per
 * storage. It uses disk space until an operator restores or discards it.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { ReportedQuarantine } from '../../../crdt/facts/storage-fact.ts';
import { firstOf, listed } from '../../../crdt/listed.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import { storageFactOf } from '../../../daemon/sdk/storage.ts';
import { inspectAdvice, isDifferingReplica } from '../quarantine/text.ts';
import { allLostWrites } from './lost-writes.ts';
import { objectRefs, type Symptom } from '../../../daemon/base/problem.ts';
import { type NodeApi, envMembers } from '../../../daemon/sdk/cluster.ts';

interface Found {
  readonly host: string;
  readonly aside: ReportedQuarantine;
}

/** Maximum number of quarantined directories named per storage, largest first. */
const namedMax = 3;

/** Lists quarantined data, sorted by storage name. Data that `lost-writes.ts` or `problems.ts` reports is excluded. */
export function quarantineProblems(node: NodeApi): readonly Symptom[] {
  const view = node.envView();
  const names = new Map([...view.storage.values()].map(({ id, name }) => [id as string, name]));
  const groups = new Map<string, Found[]>();
  const lostWrites = allLostWrites(node);
  for (const host of envMembers(node)) {
    const fact = storageFactOf(node, host);
    for (const aside of fact?.asides ?? []) {
      const row = fact?.storage.find(({ id }) => id === aside.storage);
      // Do not report the replica of an earlier storage at the same path yet. It is deleted automatically once the host
      // has a new replica that contains all of its data.
      if (isOfPreviousStorage(aside.name) && row?.isInSync === false) continue;
      const name = names.get(aside.storage) ?? aside.path;
      if (isDifferingReplica(aside.name) && row !== undefined) continue;
      const lost = lostWrites.get(name);
      if (lost?.host === host.name && lost.aside === aside.name) continue;
      // Do not report a replica left from a change of replication method. The standby host deletes it once it has the
      // new replica.
      if (aside.name.startsWith('aside-converted-') && names.has(aside.storage)) continue;
      groups.set(name, [...(groups.get(name) ?? []), { host: host.name, aside }]);
    }
  }
  return [...groups]
    .toSorted(([a], [b]) => compareText(a, b))
    .flatMap(([name, found]) =>
      (['set-aside', 'converted', 'moved'] as const)
        .map((code) => found.filter((one) => codeOf(one.aside.name) === code))
        .filter(({ length }) => length > 0)
        .map((some) => describeQuarantined(node, name, some)),
    );
}

/**
 * Says where else a quarantined snapshot is. Snapshots are replicated, and each host quarantines its own when it stops
 * using them. Returns null for other data, and if no other online host can have the snapshot.
 */
export function otherCopies(node: NodeApi, { host, aside }: Found): string | null {
  if (!/^aside-(snapshot|before-rollback)-/.test(aside.name)) return null;
  const others = node
    .hosts()
    .filter(({ name, liveness }) => name !== host && liveness === 'alive')
    .map((one) => ({ name: one.name, fact: storageFactOf(node, one) }));
  const same = others.filter(({ fact }) =>
    fact?.asides?.some(({ storage, name }) => storage === aside.storage && name === aside.name),
  );
  if (same.length > 0)
    return `a snapshot of the same name is on ${listed(same.map(({ name }) => name))}`;
  const row = others
    .flatMap(({ fact }) => fact?.storage ?? [])
    .find(({ id, method }) => id === aside.storage && method === 'snapshots');
  if (row === undefined) return null;
  return `other hosts have it too if \`trellis storage snapshots ${row.name}\` lists it`;
}

export function isBeforeConvert(aside: string): boolean {
  return aside.startsWith('aside-before-convert');
}

function codeOf(aside: string): 'set-aside' | 'converted' | 'moved' {
  if (isBeforeConvert(aside)) return 'converted';
  return aside.startsWith('aside-before-move') ? 'moved' : 'set-aside';
}

/** Whether the quarantined data is a replica of other storage that previously used the same path. */
function isOfPreviousStorage(name: string): boolean {
  return /^aside-copy-[^-]{8}-\d+-\d+/.test(name);
}

/** `name` is the storage's name, or its path if the storage was removed. */
function describeQuarantined(node: NodeApi, name: string, all: readonly Found[]): Symptom {
  const isWanted = node.envView().storage.has(name);
  const found = all.toSorted(
    (a, b) =>
      (b.aside.bytes ?? 0) - (a.aside.bytes ?? 0) ||
      compareText(a.host, b.host) ||
      compareText(a.aside.name, b.aside.name),
  );
  const named = found.map(({ host, aside: { name: one, bytes } }) => {
    const size = bytes === null ? '' : `, ${formatBytes(bytes)}`;
    return `${one} (${host}${size})`;
  });
  const first = found[0]!;
  const which = `${name} ${first.aside.name} --host ${first.host}`;
  const restore = isWanted ? `restore it with \`trellis storage restore ${which}\`, or ` : '';
  const common = {
    subject: name,
    objects: objectRefs('storage', [name]),
    sinceWallMs: Math.max(...found.map(({ aside }) => aside.atMs)),
    statusField: 'setAside',
  } as const;
  const code = codeOf(first.aside.name);
  if (code !== 'set-aside')
    return {
      ...common,
      code,
      text: `the files from before the ${code === 'moved' ? 'move' : 'conversion'} are still kept: ${firstOf(named, namedMax)}`,
      todo: `once its services work as expected, free the space with \`trellis storage discard ${which}\``,
    };
  const copies = found.map((one) => otherCopies(node, one));
  const sole = named.filter((_, index) => copies[index] === null);
  const shared = named.flatMap((one, index) =>
    copies[index] === null ? [] : `${one}: ${copies[index]}`,
  );
  const texts = [
    sole.length > 0 &&
      `quarantined data that may exist nowhere else is using disk space: ${firstOf(sole, namedMax)}`,
    shared.length > 0 && `quarantined snapshots are using disk space, such as ${shared[0]}`,
  ];
  return {
    ...common,
    text: texts.filter(Boolean).join('; '),
    todo: `${inspectAdvice(name, first.aside.name, first.host)}; then ${restore}delete it permanently with \`trellis storage discard ${which}\``,
  };
}
