/** `trellis storage convert`: changes the replication method of existing storage. */
import type { ReplicationMethod } from '../../../crdt/facts/storage-fact.ts';
import { firstLevel, snapshotsLevel } from '../../../crdt/levels.ts';
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { ClusterError, refuse } from '../../../daemon/base/errors.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { isBeforeConvert } from './quarantined-data.ts';
import { withRestart } from './restarts.ts';
import type { ConvertAnswer } from './storage-answers.ts';
import { withPluginError } from './storage-plugin.ts';
import { storageKey } from '../host/running-storage.ts';
import commands from '../commands.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { leaseWorld } from '../../../daemon/operations/leases/lease-commands.ts';
import {
  assertReplicated,
  findStorage,
  methodIn,
  reportsOn,
  requirePrimary,
  servicesOn,
  snapshotProblems,
} from '../../../daemon/health/state/replicas.ts';

const progressIntervalMs = 500;
const standbysMsMax = 15_000;

export function convertOperation(tools: HostTools): Operation {
  return handle(commands['storage convert'], async (context, given) => {
    const world = leaseWorld(context, given);
    const { node } = world;
    const { name, to } = given;
    const storage = findStorage(node, name);
    assertReplicated(storage);
    const primary = given.here ? selfHost(node) : requirePrimary(world, storage);
    const answer = { name, host: primary.name, method: to, isChanged: false };
    if (methodIn(reportsOn(node, storage)) === to) return answer;
    if (to === 'snapshots') assertSupported(node, storage, primary);
    if (given.dryRun) return { ...answer, plan: planOf(node, storage, primary, to) };
    const call = callOf('storage/convert', { name, to, here: true });
    const work = async (): Promise<ConvertAnswer> =>
      primary.id === node.self.host
        ? { ...answer, isChanged: true, ...(await convert(context, tools, storage, to)) }
        : await runOn(context, primary, call);
    if (given.here) return await work();
    const converted = await withRestart(context, { storage, host: primary }, work);
    await waitForStandbys(context, node, storage, to);
    return converted;
  });
}

/** Waits until the online hosts have switched, because their transfers fail until then. Warns about those that do not. */
async function waitForStandbys(
  context: OperationContext,
  node: NodeApi,
  storage: Storage,
  to: ReplicationMethod,
): Promise<void> {
  const behind = (): readonly string[] =>
    reportsOn(node, storage).flatMap(({ host, row }) => {
      if (host.liveness !== 'alive' || row === undefined) return [];
      if (row.reason !== null) return `${host.name}: ${row.reason}`;
      return (row.method ?? 'rsync') === to ? [] : `${host.name} has not switched to ${to} yet`;
    });
  const polling = { everyMs: 100, timeoutMs: standbysMsMax, signal: context.signal };
  await context.timers.poll(polling, () => behind().length === 0);
  for (const problem of behind()) context.progress(`warning: ${problem}`);
}

function assertSupported(node: NodeApi, storage: Storage, primary: HostView): void {
  const { needs: level = firstLevel } = node.envView();
  if (level < snapshotsLevel) {
    const details = { needs: snapshotsLevel, env: node.env, level };
    throw new ClusterError('LEVEL_TOO_LOW', { field: 'replication with snapshots', ...details });
  }
  // Ignore the problem that the primary reports for this storage, which may be left from an earlier failed conversion.
  // The primary checks again when it converts.
  const problems = snapshotProblems(
    reportsOn(node, storage).map((one) =>
      one.host.id === primary.id ? { ...one, row: undefined } : one,
    ),
  );
  if (problems.length === 0) return;
  refuse(
    `not all hosts of role ${storage.role} can use snapshots (${problems.join('; ')})`,
    `run \`trellis doctor --host HOST\`, fix the problem, and run \`trellis storage convert ${storage.name}\` again`,
  );
}

function planOf(
  node: NodeApi,
  storage: Storage,
  primary: HostView,
  to: ReplicationMethod,
): readonly string[] {
  const services = servicesOn(node, storage);
  const target = to === 'snapshots' ? 'a btrfs subvolume' : 'a plain directory';
  return [
    `copy ${storage.path} on ${primary.name} into ${target}, and keep the previous files`,
    ...(services.length === 0
      ? []
      : [`stop ${listed(services)} during the final copy and the checksum verification`]),
    ...(to === 'rsync'
      ? ['delete the automatic snapshots and quarantine the manual and before-rollback ones']
      : []),
    'copy all data to the other hosts again; they cannot take over until that is done',
  ];
}

async function convert(
  context: OperationContext,
  tools: HostTools,
  { id, name }: Storage,
  to: ReplicationMethod,
): Promise<Pick<ConvertAnswer, 'aside'>> {
  const plugin = tools.plugin(storageKey);
  const asides = (): string[] =>
    (plugin.facts().asides ?? []).flatMap((one) =>
      one.storage === id && isBeforeConvert(one.name) ? one.name : [],
    );
  const before = asides();
  let shown: string | undefined;
  const report = (): void => {
    const { progress } = plugin.facts().storage.find((row) => row.id === id) ?? {};
    if (progress !== undefined && progress !== shown) context.progress(progress);
    shown = progress;
  };
  const stopReports = context.timers.every(progressIntervalMs, report, 0);
  await withPluginError(`convert ${name}`, plugin.convert(id, to)).finally(stopReports);
  const aside = asides().find((one) => !before.includes(one));
  return aside === undefined ? {} : { aside };
}
