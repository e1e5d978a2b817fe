/** `trellis storage copy`: copies data within a storage, so that it is found under the name of another volume. */
import { join } from 'node:path';
import { parseStoragePart } from '../../../crdt/containers/mount-text.ts';
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import { invalid, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { bytesIn } from '../../../daemon/system/disk-usage.ts';
import { resolveLinks } from '../../shared/resolve-links.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import commands from '../commands.ts';
import { copyWithin, inspectCopy, stagingName, type CopyPaths } from '../host/copy-within.ts';
import { whileSpaceLasts } from '../host/disk-space.ts';
import { storageKey } from '../host/running-storage.ts';
import { primariesOf, replicateReplaced, stopStartCommands, usersOf } from '../service.ts';
import type { StorageCopyAnswer } from './storage-answers.ts';
import { withPluginError } from './storage-plugin.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { leaseWorld } from '../../../daemon/operations/leases/lease-commands.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { findStorage, requirePrimary } from '../../../daemon/health/state/replicas.ts';

const checkEveryMs = 100;

export function copyOperation(tools: HostTools): Operation {
  const busy = new Set<string>();
  return handle(commands['storage copy'], async (context, given): Promise<StorageCopyAnswer> => {
    const node = nodeOf(context, given);
    const { name, dryRun } = given;
    const storage = findStorage(node, name);
    const from = relativePath(given.from);
    const to = relativePath(given.to);
    if (from === to) throw invalid('FROM and TO are the same path');
    if (from.startsWith(stagingName) || `/${to}`.includes('/.trellis'))
      throw invalid('names that start with .trellis are reserved');
    assertUnmounted(node, storage, [from, to]);
    const host = hostWithData(context, storage);
    if (host.id !== node.self.host) {
      if (given.here) refuse(`${name} has moved to ${host.name}`, 'try again');
      const params = { name, from, to, dryRun, here: true };
      return await runOn(context, host, callOf('storage/copy', params));
    }
    const problem = tools.plugin(storageKey).problemOf(storage.id);
    if (problem !== null) refuse(problem, 'see `trellis storage ls`');
    const paths = { root: await resolveLinks(storage.path), from, to };
    const action = `copy ${from} to ${to}`;
    const { fileBytes, isTaken } = await withPluginError(action, inspectCopy(paths));
    const answer = { name, host: host.name, from, to };
    if (dryRun) {
      const bytes = fileBytes ?? (await bytesIn(join(paths.root, from)));
      const plan = [
        `copy ${from} (${formatBytes(bytes)}) to ${to} in storage ${name} on ${host.name}`,
        ...(isTaken ? [`move the current ${to} to a new directory before-copy-TIME`] : []),
      ];
      return { ...answer, plan };
    }
    if (busy.has(storage.id)) refuse(`another copy in ${name} is in progress`, 'wait for it');
    busy.add(storage.id);
    const copying = copyHere(context, tools, storage, paths).finally(() => busy.delete(storage.id));
    const kept = await withPluginError(action, copying);
    await replicateReplaced(context, tools, storage);
    return { ...answer, ...(kept !== undefined && { kept }) };
  });
}

function relativePath(given: string): string {
  const path = given.replace(/^\.\/|\/$/g, '');
  if (path.split('/').every((name) => !/^\.{0,2}$|\p{Cc}/u.test(name))) return path;
  throw invalid(`${JSON.stringify(given)} must be a path inside the storage, such as volumes/data`);
}

function hostWithData(context: OperationContext, storage: Storage): HostView {
  if (storage.isExclusive) return requirePrimary(leaseWorld(context, {}), storage);
  const [host, other] = primariesOf(nodeOf(context), storage);
  if (host !== undefined && (other === undefined || storage.isShared === true)) return host;
  refuse(
    `the data of ${storage.name} is not on exactly one online host`,
    'see `trellis storage ls`',
  );
}

/** Refuses while a service that runs or may start mounts one of the paths, a part of it, or a directory around it. */
function assertUnmounted(node: NodeApi, storage: Storage, paths: readonly string[]): void {
  const contains = (outer: string, inner: string): boolean =>
    outer === '' || `${inner}/`.startsWith(`${outer}/`);
  const overlaps = (part: string): boolean =>
    paths.some((path) => contains(part, path) || contains(path, part));
  const { services } = node.envView();
  const users = usersOf(node, storage).filter((one) => partsOf(services.get(one)!).some(overlaps));
  if (users.length === 0) return;
  const [stops] = stopStartCommands(node, storage.name, users);
  refuse(
    `${paths.join(' or ')} is mounted by ${listed(users)}`,
    `run ${stops.map((stop) => `\`${stop}\``).join(', ')} first`,
  );
}

/** Lists the paths that a service mounts from its storage, where '' is the whole storage. */
function partsOf({ name, mounts, keeps, imageVolumes }: Service): readonly string[] {
  const texts = Object.values({ ...mounts, ...keeps });
  const implied = imageVolumes === true ? [`image/${name}`] : mounts === undefined ? [''] : [];
  return [...texts.flatMap((text) => parseStoragePart(text)?.part ?? []), ...implied];
}

/** Copies the data, and gives up as soon as a service may start on it or the storage leaves this host. */
async function copyHere(
  context: OperationContext,
  tools: HostTools,
  storage: Storage,
  paths: CopyPaths,
): Promise<string | undefined> {
  const node = nodeOf(context);
  const { timers, clock } = context;
  const changed = new AbortController();
  const check = (): void => {
    try {
      assertUnmounted(node, storage, [paths.from, paths.to]);
      if (hostWithData(context, storage).id !== node.self.host)
        refuse(`${storage.name} has moved to another host`, 'try again');
    } catch (error) {
      changed.abort(error);
    }
  };
  context.progress(`copying ${paths.from} to ${paths.to}`);
  const stopChecks = timers.every(checkEveryMs, check);
  const canceled = AbortSignal.any([context.signal, changed.signal]);
  return await whileSpaceLasts(timers, paths.root, canceled, (signal) =>
    copyWithin(paths, {
      signal,
      keptName: `before-copy-${new Date(clock.wallMs()).toISOString().replaceAll(/[-:]/g, '')}`,
      swap: (work) =>
        tools.plugin(storageKey).replaceDirectories(storage.id, async () => {
          check();
          signal.throwIfAborted();
          await work();
        }),
    }),
  ).finally(stopChecks);
}
