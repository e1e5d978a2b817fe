/** Finds the storage data that only one host has: of current storage, of removed storage, and in quarantine. */
import { hostTopic } from '../../../crdt/facts/host-fact.ts';
import type { Leftover, StorageFact } from '../../../crdt/facts/storage-fact.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';
import { primaryIncludes, replicaOf } from '../includes-version.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import { storageTopic } from '../../../crdt/facts/storage-fact.ts';
import type { StorageFactRow } from '../../../crdt/facts/storage-fact.ts';
import { envDoc, type NodeApi } from '../../../daemon/node-api.ts';
import { formatSpan, mayHaveHadRole } from '../../../daemon/health/state/storage-copies.ts';
import {
  rememberedNumbers,
  storageFactFilter,
  storageFactOf,
  storageLease,
} from '../../../daemon/exclusive/storage-facts.ts';
import { servicesOn } from '../../../daemon/health/state/replicas.ts';
import { withCopySets } from '../../../daemon/exclusive/copy-sets.ts';
import type { CopySurvey, SoleCopy } from '../../../daemon/operations/data/copy-survey.ts';
import { isVoterMajority } from '../../../daemon/exclusive/reported-leases.ts';
import { hasHeardFromOthers } from '../../../daemon/member/first-contact.ts';
import { mayHaveFiles, replicaHostsLevel } from '../../../crdt/replica-hosts.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import { isProjectStorage } from '../../../crdt/projects/ownership.ts';

interface Evidence {
  readonly survey: CopySurvey;
  readonly host: HostView;
  readonly own: StorageFact;
  /** The age of `own`, or null if the host has just responded. */
  readonly ageMs: number | null;
  /** The leases under which the host runs containers. */
  readonly running: ReadonlySet<string>;
  readonly others: readonly { readonly host: HostView; readonly fact: StorageFact }[];
}

const nothing: StorageFact = { v: 1, storage: [] };

export async function soleStorageCopies(
  host: HostView,
  survey: CopySurvey,
): Promise<readonly SoleCopy[]> {
  const { value, ageMs } = await survey.own(storageTopic);
  const own = withRemovalsApplied(survey.node, value ?? nothing);
  const storage = [...survey.node.envView().storage.values()].filter(
    ({ id, role, driver, isShared }) =>
      driver !== 'iscsi' &&
      isShared !== true &&
      (own.storage.some((row) => row.id === id) ||
        (mayHaveFiles(survey.node.committedPlan()?.inputs, id, host.id) &&
          (value === null ? mayHaveHadRole(survey.node, host, role) : host.roles.includes(role)))),
  );
  const needsOthers = storage.length > 0 || own.left !== undefined || own.replicas !== undefined;
  const [containers, statuses] = needsOthers
    ? await Promise.all([survey.own(instancesTopic), survey.others(storageTopic)])
    : [null, []];
  const trusted = storageFactFilter(survey.node);
  const others = statuses.map((one) => {
    const fact = trusted(one.host.id, one.value ?? nothing);
    return { host: one.host, fact: withCopySets(survey.node, one.host.id, fact) };
  });
  const running = new Set(
    (containers?.value?.instances ?? []).flatMap(({ state, lease }) =>
      state === 'running' && lease ? [lease] : [],
    ),
  );
  const evidence = { survey, host, own, ageMs, running, others };
  const copies = [
    ...storage.flatMap((one) => {
      const copy = currentCopy(one, evidence);
      if (copy === null) return [];
      return isNewestElsewhere(one, evidence)
        ? copy
        : { ...copy, services: servicesOn(survey.node, one) };
    }),
    ...leftoverCopies(evidence),
    ...soleSnapshots(evidence),
    ...quarantinedCopies(evidence),
  ];
  if (ageMs === null && value === null && copies.length === 0) return unreportedCopies(evidence);
  if (ageMs !== null && value === null) return [...copies, ...(await unknownLeftovers(evidence))];
  if (ageMs === null) return copies;
  const reported = `as ${host.name} reported ${formatSpan(ageMs)} ago`;
  return copies.map((copy) => ({ ...copy, details: `${copy.details}, ${reported}` }));
}

/** A host that has not applied the removal of a storage, as when it is offline, does not report its data as kept yet. */
function withRemovalsApplied(node: NodeApi, fact: StorageFact): StorageFact {
  const reader = node.reader(envDoc(node));
  const removed = fact.storage.filter(
    ({ id, hasFiles }) =>
      hasFiles !== false && reader.leaf(id as Storage['id'], '/deleted') === true,
  );
  if (removed.length === 0) return fact;
  const kept = ({ id, epoch, version }: StorageFactRow): Leftover => ({
    storage: id,
    path: String(reader.leaf(id as Storage['id'], '/path')),
    ...(epoch > 0 && { versions: [{ epoch, version }] }),
  });
  const { replicas = [], files = [] } = Object.groupBy(removed, ({ state }) =>
    state === 'replica' ? 'replicas' : 'files',
  );
  return {
    ...fact,
    left: [...(fact.left ?? []), ...files.map(kept)],
    replicas: [...(fact.replicas ?? []), ...replicas.map(kept)],
  };
}

/** A host whose storage plugin has not started cannot list the data that it has kept or quarantined. */
function unreportedCopies({ survey: { node }, host }: Evidence): readonly SoleCopy[] {
  const reader = node.reader(envDoc(node));
  const used = [...rememberedNumbers(node, 'uses').keys()];
  const names = new Set(used.flatMap((id) => reader.leaf(id as Storage['id'], '/name') ?? []));
  // A daemon that is still starting checks again before it leaves.
  const isReady = node.fact(hostTopic, host.node)?.value.isReady === true;
  if (names.size === 0 || !isReady) return [];
  return [
    {
      what: `any files of storage ${firstOf([...names].map(String))} that it has kept or quarantined`,
      details: 'its storage plugin has not reported them',
      todo: `run \`trellis doctor\` on ${host.name} to see why`,
    },
  ];
}

/** Without a report, an offline host may have the files of any removed storage of its roles that no other host has kept. */
async function unknownLeftovers({ survey, host }: Evidence): Promise<readonly SoleCopy[]> {
  const reader = survey.node.reader(envDoc(survey.node));
  const removed = [...rememberedNumbers(survey.node, 'uses').keys()]
    .map((id) => reader.leaves(id as Storage['id']))
    .filter((one) => one.get('/deleted') === true)
    .filter((one) => mayHaveHadRole(survey.node, host, String(one.get('/role'))));
  if (removed.length === 0) return [];
  const kept = (await survey.others(storageTopic)).flatMap(
    ({ value }) => value?.left?.map(({ path }) => path) ?? [],
  );
  const inUse = [...survey.node.envView().storage.values()].map(({ path }) => path);
  const paths = new Set(removed.map((one) => String(one.get('/path'))));
  return [...paths.difference(new Set([...kept, ...inUse]))].map((path) => ({
    what: `any files that it has kept in ${path}`,
    details: `${host.name} has not reported them`,
    todo: `bring ${host.name} back online`,
  }));
}

function currentCopy(storage: Storage, evidence: Evidence): SoleCopy | null {
  const { host, own, ageMs } = evidence;
  const { id, name, path, driver } = storage;
  const what = `storage ${name} in ${path}`;
  const row = own.storage.find((one) => one.id === id);
  const bringBack = `bring ${host.name} back online`;
  if (driver === 'sync' && mayHaveTakenOver(evidence)) {
    const details = `${host.name} may have taken over, and too few voters respond to rule that out`;
    return { what, details, todo: 'bring a majority of the voters back online' };
  }
  // A host reports a storage before it has checked the path for files.
  if (row === undefined || (row.hasFiles === undefined && row.epoch === 0))
    return isNewestElsewhere(storage, evidence)
      ? null
      : {
          what,
          details: `${host.name} has not reported it, and no other online host has its newest data`,
          todo: ageMs === null ? 'run `trellis storage ls` to see why' : bringBack,
        };
  if (row.isLost === true || row.hasFiles === false) return null;
  if (driver === 'local' || row.epoch === 0) {
    const how = isProjectStorage(storage)
      ? 'remove `copies: 0` and run'
      : 'replicate it with `driver: sync` and';
    const replicate = `${how} \`trellis apply\`, or move its files off ${host.name}`;
    return { what, details: 'it is not replicated', todo: ageMs === null ? replicate : bringBack };
  }
  if (isReplicated(storage, row, evidence)) return null;
  const content = row.state === 'active' ? 'the primary data' : 'a replica';
  return {
    what,
    details: `${content} at epoch ${row.epoch}; ${describeOthers(storage, evidence)}`,
    todo:
      ageMs === null
        ? `bring another host with the role ${storage.role} online, and wait until \`trellis storage ls\` shows it in sync`
        : bringBack,
  };
}

/** Whether the host, which does not respond, may have become the primary without the knowledge of those that do. */
function mayHaveTakenOver({ survey, others, ageMs }: Evidence): boolean {
  const responded = others.map(({ host }) => host.id);
  return ageMs !== null && !isVoterMajority(survey.node, responded);
}

/** Whether another host was the last to use the storage, by the epochs and use counters that all members remember. */
function isNewestElsewhere(
  { id, driver, begin }: Storage,
  { survey, host, others, ageMs }: Evidence,
): boolean {
  const newest = rememberedNumbers(survey.node, driver === 'sync' ? 'epochs' : 'uses').get(id) ?? 0;
  // Until its first use, a storage consists of the files on the host that initializes it.
  if (newest === 0 && begin?.host === host.id) return false;
  const isNewest = (row: StorageFactRow): boolean =>
    driver === 'sync' ? row.state === 'active' && row.epoch >= newest : (row.use ?? 0) >= newest;
  // A host that has just joined remembers nothing, and learns these numbers only from the other hosts.
  const hasHeard = ageMs === null || hasHeardFromOthers(survey.node);
  return (
    (newest === 0 && hasHeard) ||
    others.some(({ fact }) => fact.storage.some((row) => row.id === id && isNewest(row)))
  );
}

function isReplicated({ id }: Storage, row: StorageFactRow, evidence: Evidence): boolean {
  const { survey, others, running, ageMs } = evidence;
  const version = { storage: id, epoch: row.epoch, version: row.version };
  if (others.some(({ fact }) => primaryIncludes(fact, version))) return true;
  const replicas = others.flatMap(({ fact }) => replicaOf(fact, version) ?? []);
  const complete = replicas.filter((replica) => replica.version >= row.version);
  if (row.state !== 'active') return complete.length > 0;
  // A host that is online but no longer reports its storage may have written since its last report.
  if (ageMs !== null && evidence.host.liveness === 'alive') return false;
  const lease = storageLease(survey.node.env, id);
  const isWritten = running.has(lease) || survey.keptLeases.includes(lease);
  // A running service has writes that no version includes yet. Only a handover transfers those.
  // Its host may be unreachable only because the daemon is down.
  if (isWritten)
    return ageMs === null && survey.willHandOver && replicas.some(({ isInSync }) => isInSync);
  // A standby is not in sync if the primary may have been written to after its last report, as under a parked lease.
  const isVersionCurrent = row.reason === null && (ageMs !== null || row.isLate !== true);
  return isVersionCurrent && complete.some(({ isInSync }) => isInSync);
}

function describeOthers({ id }: Storage, { others }: Evidence): string {
  const described = others.flatMap(({ host: { name }, fact }) => {
    const row = fact.storage.find((one) => one.id === id);
    if (row === undefined) return [];
    if (row.state === 'active') return `${name} took over without its last writes`;
    if (row.state === 'absent') return `${name} has no complete replica`;
    if (row.state === 'failed') return `replication to ${name} has failed`;
    if (row.lagMs === null) return `the replica on ${name} is of unknown age`;
    return row.lagMs === 0
      ? `the replica on ${name} may lack its last writes`
      : `the replica on ${name} is ${formatSpan(row.lagMs)} behind`;
  });
  return described.length === 0 ? 'no other online host has a replica' : described.join(', ');
}

/** Lists the data of storage that was removed, as by `trellis down`, or whose role this host has lost. */
function leftoverCopies({ survey, host, own, ageMs, others }: Evidence): readonly SoleCopy[] {
  const leftovers = [
    ...(own.left ?? []).map((one) => ({ ...one, what: `the files kept in ${one.path}` })),
    ...(own.replicas ?? []).map((one) => ({ ...one, what: `the replica kept for ${one.path}` })),
  ];
  const wanted = new Map([...survey.node.envView().storage.values()].map((one) => [one.id, one]));
  return leftovers.flatMap(({ what, storage, path, versions: [version] = [], atMs }) => {
    const isElsewhere = ({ fact }: Evidence['others'][number]): boolean =>
      version !== undefined && primaryIncludes(fact, { ...version, storage });
    if (others.some(isElsewhere)) return [];
    const role = wanted.get(storage as Storage['id'])?.role;
    const reuse =
      role === undefined
        ? 'run `trellis apply` to use and replicate the data again'
        : `run \`trellis role add ${role} --host ${host.name}\` to use the data again`;
    const isReplica = !own.left?.some((one) => one.path === path);
    const save = isReplica ? reuse : `${reuse}, or move the files out of ${path}`;
    return {
      what,
      details: atMs === undefined ? 'no longer in use' : `unused for ${ageOf(atMs, survey)}`,
      todo: ageMs === null ? save : `bring ${host.name} back online`,
    };
  });
}

/** A new standby does not receive earlier snapshots, so those stay behind when the copies of a storage move. */
function soleSnapshots({ survey, host, own, ageMs, others }: Evidence): readonly SoleCopy[] {
  const snapshotsIn = ({ storage, replicas = [] }: StorageFact) =>
    [...storage.map((row) => ({ ...row, storage: row.id, path: null })), ...replicas].flatMap(
      (one) => (one.permanentSnapshots ?? []).map((snapshot) => ({ ...one, ...snapshot })),
    );
  // A release before level 9 does not list its snapshots.
  if ((survey.node.envView().needs ?? firstLevel) < replicaHostsLevel) return [];
  const elsewhere = others.flatMap(({ fact }) => snapshotsIn(fact));
  return snapshotsIn(own)
    .filter(({ storage, id }) => !elsewhere.some((one) => one.storage === storage && one.id === id))
    .map(({ storage, path, id, label }) => {
      const name = String(
        survey.node.reader(envDoc(survey.node)).leaf(storage as Storage['id'], '/name'),
      );
      const save =
        path === null
          ? `delete it with \`trellis storage snapshot ${name} --rm ${id}\`, or drain ${host.name} and export it once it is quarantined`
          : 'wait ten minutes until `trellis storage quarantined` lists it, and then export or discard it';
      return {
        what: `the snapshot ${label || id} of storage ${name}`,
        details: 'no other online host has it',
        todo: ageMs === null ? save : `bring ${host.name} back online`,
      };
    });
}

function quarantinedCopies({ survey, host, own, ageMs }: Evidence): readonly SoleCopy[] {
  return (own.asides ?? []).map(({ path, name, atMs }) => ({
    what: `the quarantined data ${name} of ${path}`,
    details: `quarantined ${ageOf(atMs, survey)} ago`,
    todo:
      ageMs === null
        ? `restore it, or delete it with \`trellis storage discard ${path} ${name} --host ${host.name}\``
        : `bring ${host.name} back online`,
  }));
}

function ageOf(atMs: number, { wallMs }: CopySurvey): string {
  return formatSpan(Math.max(0, wallMs - atMs));
}

/** Tells the operator of a leaving host how its files stay readable without Trellis. */
export function mountNotes(node: NodeApi, self: HostView): readonly string[] {
  const rows = storageFactOf(node, self)?.storage ?? [];
  return [...node.envView().storage.values()]
    .filter(({ id }) =>
      rows.some((row) => row.id === id && row.state === 'active' && row.method === 'snapshots'),
    )
    .map(
      ({ name, path }) =>
        `unless another host takes over, the files of ${name} stay readable in ${path}, which /etc/fstab mounts from btrfs; keep the x-trellis lines in /etc/fstab and any btrfs image file that they refer to`,
    );
}

/** Finds the data in the volumes that images declare. Trellis does not replicate those volumes. */
export async function soleImageVolumes(
  host: HostView,
  survey: CopySurvey,
): Promise<readonly SoleCopy[]> {
  const { value, ageMs } = await survey.own(instancesTopic);
  // Removing a rented host deletes its disk.
  if (value === null && ageMs !== null && isRented(host)) {
    const what = 'any volumes on its rented disk';
    const todo = `bring ${host.name} back online`;
    return [{ what, details: `${host.name} has not reported them`, todo }];
  }
  return (value?.volumes ?? [])
    .filter(({ hasData }) => hasData !== false)
    .map(({ name, instance, path, hasData }) => ({
      what: `the volume ${path} of ${instance}`,
      details: hasData ? 'the container has written to it' : 'it has not been examined yet',
      todo:
        ageMs === null
          ? `move the data into a storage, or stop the service and run \`trellis volume rm ${name} --host ${host.name}\``
          : `bring ${host.name} back online`,
    }));
}
