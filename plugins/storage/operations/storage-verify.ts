/** `trellis storage verify`: compares each replica with its primary. With `here`, it verifies this host's replica only. */
import { compareText } from '../../../crdt/codec.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { reasonOf, refuse } from '../../../daemon/base/errors.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import commands from '../commands.ts';
import { storageKey } from '../host/running-storage.ts';
import type { VerifiedReplica, VerifyAnswer } from './storage-answers.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import { findStorage, reportsOn, type HostReport } from '../../../daemon/health/state/replicas.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { holderOfStorage, type LeaseWorld } from '../../../daemon/health/state/lease-view.ts';
import { leaseWorld } from '../../../daemon/operations/leases/lease-commands.ts';

const progressIntervalMs = 2_000;

/** A replica to verify, or the result for one that cannot be verified. */
type Target = { readonly storage: Storage; readonly host: HostView } | VerifiedReplica;

export function verifyOperation(tools: HostTools): Operation {
  return handle(commands['storage verify'], async (context, given): Promise<VerifyAnswer> => {
    const world = leaseWorld(context, given);
    const targets = selectStorage(world, given.name).flatMap((storage) =>
      given.here ? { storage, host: selfHost(world.node) } : targetsOf(world, storage),
    );
    if (given.dryRun) return { replicas: [], plan: targets.map(planLine) };
    const replicas: VerifiedReplica[] = [];
    for (const target of targets) {
      if ('result' in target) {
        replicas.push(target);
        continue;
      }
      const { storage, host } = target;
      try {
        replicas.push(await verify(context, tools, storage, host));
      } catch (error) {
        context.signal.throwIfAborted();
        replicas.push(unverified(storage, host.name, reasonOf(error)));
      }
    }
    return { replicas };
  });
}

function selectStorage({ node, view }: LeaseWorld, name: string | undefined): readonly Storage[] {
  if (name === undefined)
    return [...view.storage.values()]
      .filter(({ driver }) => driver === 'sync')
      .toSorted((a, b) => compareText(a.name, b.name));
  const storage = findStorage(node, name);
  if (storage.driver === 'sync') return [storage];
  refuse(
    `storage ${name} has the driver ${storage.driver}`,
    'only storage with `driver: sync` can be verified',
  );
}

function targetsOf(world: LeaseWorld, storage: Storage): readonly Target[] {
  const reports = reportsOn(world.node, storage);
  const holder = holderOfStorage(world, storage.name)?.host;
  const primary = reports.find(({ host }) => host.id === holder);
  if (primary === undefined) return [unverified(storage, null, 'the storage has no primary')];
  const standbys = reports.filter((report) => report !== primary);
  if (standbys.length === 0) return [unverified(storage, null, 'the storage has no replica')];
  return standbys
    .toSorted((a, b) => compareText(a.host.name, b.host.name))
    .map((standby) => {
      const obstacle = obstacleOn(primary) ?? obstacleOn(standby);
      const { host } = standby;
      return obstacle === null ? { storage, host } : unverified(storage, host.name, obstacle);
    });
}

function obstacleOn({ host, row }: HostReport): string | null {
  if (host.liveness === 'dead') return `${host.name} is offline`;
  if (row === undefined) return `${host.name} has not reported the storage`;
  if (row.verification !== undefined || row.isLost === true) return null;
  return `${host.name} runs a release that does not support verification; run \`trellis upgrade\``;
}

function planLine(target: Target): string {
  return 'result' in target
    ? `skip ${target.storage}: ${target.reason}`
    : `compare the replica of ${target.storage.name} on ${target.host.name} with its primary; if it differs, quarantine it and copy it again`;
}

function unverified({ name }: Storage, host: string | null, reason: string): VerifiedReplica {
  return { storage: name, host, result: 'unverified', skipped: 0, reason };
}

async function verify(
  context: OperationContext,
  tools: HostTools,
  { id, name }: Storage,
  host: HostView,
): Promise<VerifiedReplica> {
  if (host.id !== nodeOf(context).self.host) {
    const { replicas } = await runOn(context, host, callOf('storage/verify', { name, here: true }));
    if (replicas[0] === undefined) throw new Error(`${host.name} returned no result`);
    return replicas[0];
  }
  let shown = { text: '', atMs: Number.NEGATIVE_INFINITY };
  const onProgress = (text: string): void => {
    const atMs = context.clock.monotonicMs();
    if (text === shown.text || atMs < shown.atMs + progressIntervalMs) return;
    shown = { text, atMs };
    context.progress(`${name} on ${host.name}: ${text}`);
  };
  const outcome = await tools.plugin(storageKey).verify(id, { signal: context.signal, onProgress });
  return { storage: name, host: host.name, ...outcome };
}
