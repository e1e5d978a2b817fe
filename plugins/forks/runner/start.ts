/** Starts a fork on this host: checks that it fits, prepares its data, and waits for its services. */
import { randomBytes } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { listed } from '../../../crdt/listed.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import { serviceKey } from '../../../crdt/projects/ownership.ts';
import { reasonOf, refuse } from '../../../daemon/base/errors.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import { isCode } from '../../../daemon/base/system-calls.ts';
import { utcSecond } from '../../../daemon/base/timestamps.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import { deployedBy } from '../../../daemon/operations/deployments/new-deployment.ts';
import { inputsAfter } from '../../../daemon/operations/planning/plan-after.ts';
import { watchMsDefault } from '../../../daemon/operations/services/waiting.ts';
import { secretSource, type DesiredInstance } from '../../api.ts';
import { backupsKey, openBackup } from '../../backups/service.ts';
import { dockerKey } from '../../docker/plugin.ts';
import { readJobResults } from '../../docker/status/job-results.ts';
import {
  assertVolumesMatch,
  forkDirectories,
  storageDataKey,
  type ForkDataRequest,
} from '../../storage/service.ts';
import { type HostAnswer, type ForkRow } from '../answers.ts';
import type { ForkInfo } from '../fact.ts';
import { forkRow } from '../rows.ts';
import { copyName } from '../service.ts';
import type { Fork, Forks } from './forks.ts';
import { outcomeOf } from './outcome.ts';
import {
  forkInstances,
  omissions,
  renderServices,
  selectServices,
  unreachableProjects,
} from './render.ts';
import { cgroupOf, declaredMemory, diskShortage, memoryShortage } from './resources.ts';
import { identityOf } from './sandbox.ts';

export const timeoutMsDefault = 30 * 60_000;
const forksPerHostMax = 10;

export interface StartRequest {
  readonly info: Omit<ForkInfo, 'id' | 'createdMs' | 'data' | 'backup'>;
  /** An edit that the caller may make, and that only the fork gets. */
  readonly puts?: readonly LeafPut[] | undefined;
  readonly only?: readonly string[] | undefined;
  readonly atMs?: number | undefined;
  readonly backup?: string | undefined;
  /** The directory of quarantined data. */
  readonly quarantined?: string | undefined;
  readonly noWait?: boolean;
  readonly dryRun?: boolean;
  readonly timeoutMs?: number | undefined;
  readonly signal: AbortSignal;
  progress(this: void, text: string): void;
}

interface Planned {
  readonly storage: Storage;
  readonly services: readonly Service[];
  readonly rendered: readonly DesiredInstance[];
  readonly changed: readonly string[];
  /** A sentence for each other project that the services use. */
  readonly unreachable: readonly string[];
}

/** Another host may not have this problem. */
class Obstacle extends Error {}

export async function startFork(forks: Forks, request: StartRequest): Promise<HostAnswer> {
  const { info, dryRun = false } = request;
  const { node } = forks.context.member;
  const planned = plan(forks, request);
  const notes = [...omissions(planned.services), ...planned.unreachable];
  const host = selfHost(node).name;
  if (planned.services.length === 0) return { fork: null, output: [], notes };
  const earlier = forks.all.find(
    ({ record, ended }) => record.name === info.name && !ended.signal.aborted,
  );
  const isUpdate = info.purpose === 'preview' && earlier?.record.operator === info.operator;
  if (earlier !== undefined && !isUpdate)
    refuse(`fork ${info.name} already exists`, 'choose another name with --as');
  const obstacle = obstacleOf(forks, planned, isUpdate);
  if (obstacle !== null) return { fork: null, obstacle, output: [], notes };
  const fresh = {
    ...info,
    id: randomBytes(8).toString('hex'),
    createdMs: Math.round(forks.context.clock.wallMs()),
    data: '',
    backup: null,
  };
  let fork = earlier;
  let isKept = isUpdate;
  try {
    if (dryRun) return { fork: await preview(forks, request, planned, fresh), output: [], notes };
    fork ??= forks.add(fresh);
    await forks.update(fork, {});
    await mkdir(forks.markerOf(fork.record), { recursive: true });
    const signal = AbortSignal.any([request.signal, fork.ended.signal]);
    const preparing = isUpdate
      ? fork.record.data
      : prepareData(forks, fork, { ...request, signal }, planned.storage);
    const data = await (fork.preparing = Promise.resolve(preparing));
    const wanted = instancesOf(forks, fork, planned);
    await forks.update(fork, { data, wanted, commit: info.commit });
    const isTrial = info.purpose === 'rehearsal' || info.purpose === 'verification';
    const { timeoutMs = timeoutMsDefault, progress } = request;
    const trial = {
      sandbox: fork.sandbox!,
      wanted,
      services: planned.services,
      timeoutMs,
      signal,
      progress,
    };
    const outcome = request.noWait
      ? { output: [] }
      : await outcomeOf(forks.context, {
          ...trial,
          runsVerify: isTrial,
          watchMs: isTrial ? watchMsDefault : 1_000,
        });
    isKept ||= !isTrial && outcome.error === undefined;
    const services = wanted.map(({ service }) => copyName(fresh, service));
    const row = { ...forkRow(node, forks.report(fork), host), services };
    // A notification or a deployment's record has only the error, and this may be its cause.
    const error = outcome.error && [outcome.error, ...planned.unreachable].join('; ');
    return { fork: row, ...outcome, ...(error && { error }), notes };
  } catch (error) {
    request.signal.throwIfAborted();
    return { fork: null, obstacle: obstacleIn(error, fork), output: [], notes };
  } finally {
    // A removal that fails is tried again in the background.
    if (fork !== undefined && !isKept)
      await forks
        .remove(fork, 'it has ended')
        .catch((error: unknown) => request.progress(reasonOf(error)));
  }
}

/** Rethrows an error that another host would have too. */
function obstacleIn(error: unknown, fork: Fork | undefined): string {
  if (error instanceof Obstacle) return error.message;
  if (isCode(error, 'ENOSPC', 'EDQUOT')) return 'its disk is full';
  if (fork?.ended.signal.aborted) return reasonOf(fork.ended.signal.reason);
  throw error;
}

async function preview(
  forks: Forks,
  request: StartRequest,
  planned: Planned,
  fresh: ForkInfo,
): Promise<ForkRow> {
  const { node } = forks.context.member;
  const data = await prepareData(forks, null, request, planned.storage);
  const report = { ...fresh, data, reason: null, instances: [], relays: {} };
  const row = forkRow(node, { ...report, state: 'preparing' }, selfHost(node).name);
  return { ...row, services: planned.services.map(({ name }) => copyName(fresh, name)) };
}

function plan({ context }: Forks, { info, puts = [], only }: StartRequest): Planned {
  const { node } = context.member;
  // Changes that are saved but not deployed belong only in a fork of a deployment.
  const inputs =
    puts.length > 0
      ? inputsAfter(node, puts)
      : (node.committedPlan()?.inputs ?? inputsAfter(node, []));
  const storage = inputs.storage?.find(({ name }) => name === info.source);
  if (storage === undefined) refuse(`${info.source} is not deployed`, 'see `trellis project ls`');
  const changed = deployedBy(node, { message: '', puts }).get(info.source) ?? [];
  const services = selectServices({
    inputs,
    storage,
    only,
    changed,
    isRehearsal: info.purpose === 'rehearsal',
  });
  const unknown = only?.find((name) =>
    services.every((one) => ![one.name, serviceKey(info.source, one.name)].includes(name)),
  );
  if (unknown !== undefined)
    refuse(
      `${info.source} has no service ${unknown} that a fork can run`,
      `see \`trellis project show ${info.source}\``,
    );
  const unreachable = unreachableProjects(inputs, info.source, services);
  return {
    storage,
    services,
    changed,
    unreachable,
    rendered: renderServices(node, inputs, services),
  };
}

function obstacleOf(
  forks: Forks,
  { services, rendered }: Planned,
  isUpdate: boolean,
): string | null {
  const { context } = forks;
  if (context.find(dockerKey)?.engineState() !== 'ok')
    return 'its container engine is not responding';
  const missing = context
    .find(secretSource)!
    .missing(rendered.flatMap(({ secrets = [] }) => secrets));
  if (missing.length > 0)
    return `it does not have the value of ${listed([...new Set(missing)])}; until a secret is deployed, only the vault hosts do`;
  if (isUpdate) return null;
  if (forks.all.length >= forksPerHostMax) return `it already runs ${forksPerHostMax} forks`;
  return memoryShortage(declaredMemory(services), 2);
}

/** Returns a description of the data. Without a fork, nothing is created. */
async function prepareData(
  forks: Forks,
  fork: Fork | null,
  request: StartRequest,
  storage: Storage,
): Promise<string> {
  const { context } = forks;
  const { info, atMs, backup, quarantined, signal, progress } = request;
  const data: ForkDataRequest = {
    name: `fork-${fork?.record.id}`,
    atMs,
    quarantined,
    signal,
    timers: context.timers,
    dryRun: fork === null,
    onDirectory: async (directory) => {
      const shortage = await diskShortage(directory, 3);
      if (shortage !== null) throw new Obstacle(shortage);
      await forks.update(fork!, { directory });
    },
  };
  const asObstacle = (error: unknown): never => {
    throw new Obstacle(reasonOf(error), { cause: error });
  };
  if (backup !== undefined) {
    const parts = { backups: context.find(backupsKey)!, node: context.member.node };
    const found = await openBackup(parts, storage, backup, { signal, progress });
    const text = `backup ${found.row.id} of ${utcSecond(Date.parse(found.row.at))} (${formatBytes(found.bytes)})`;
    if (fork === null) return text;
    progress(`restoring ${text}`);
    await forks.update(fork, { data: text, backup: found.row.id });
    await forkDirectories
      .fill(storage.path, found.bytes, data, (into, stop) => found.writeTo(into, stop))
      .catch(asObstacle);
    const restored = { directory: fork.record.directory!, title: `backup ${found.row.id}` };
    await assertVolumesMatch(parts.node.envView(), storage.name, restored);
    return text;
  }
  if (info.source !== info.project || !context.member.node.envView().storage.has(info.source)) {
    if (fork !== null)
      await forkDirectories.fill(storage.path, 0, data, () => Promise.resolve()).catch(asObstacle);
    return 'empty data';
  }
  const made = await context.find(storageDataKey)!.fork(storage.id, data).catch(asObstacle);
  const what =
    quarantined === undefined ? `the data of ${utcSecond(made.asOfMs)}` : 'quarantined data';
  if (made.bytes === null) return what;
  return `${what} (a full copy of ${formatBytes(made.bytes)}${made.isInconsistent ? ', made while it may change' : ''})`;
}

/** A job runs only if production would run it on this data. */
function instancesOf(
  forks: Forks,
  { record }: Fork,
  { storage, services, rendered, changed }: Planned,
): readonly DesiredInstance[] {
  const { node } = forks.context.member;
  const directory = record.directory!;
  const results = readJobResults(directory);
  const hasRun = ({ instance, service, work, whenEnded, isAwaited }: DesiredInstance): boolean => {
    if (work === undefined || (whenEnded !== 'never' && isAwaited !== true)) return false;
    return Object.hasOwn(results, instance)
      ? results[instance]!.work === work
      : !changed.includes(service);
  };
  return forkInstances(
    rendered.filter((one) => !hasRun(one)),
    services,
    {
      name: record.name,
      allowsOutgoing: record.allowsOutgoing,
      env: node.env,
      path: storage.path,
      directory,
      cluster8: identityOf(record).clusterId.slice(0, 8),
      cgroup: cgroupOf(node.self.host),
      marker: forks.markerOf(record),
    },
  );
}
