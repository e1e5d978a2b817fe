/** `trellis storage restore` and `trellis storage discard`: restore or delete quarantined data. */
import type { HostView } from '../../../crdt/model.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import { ClusterError, reasonOf, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { findQuarantined } from './find-quarantined.ts';
import { otherCopies } from './quarantined-data.ts';
import type { DiscardAnswer } from './storage-answers.ts';
import commands from '../commands.ts';
import { storageKey } from '../host/running-storage.ts';
import type { StorageParams } from './storage-plugin.ts';
import { replicateReplaced, stopStartCommands, usersOf } from '../service.ts';
import type { ReportedQuarantine } from '../../../crdt/facts/storage-fact.ts';
import { isoTime } from '../../../daemon/base/format-time.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { holderOfStorage, hostName } from '../../../daemon/health/state/lease-view.ts';
import { leaseWorld } from '../../../daemon/operations/leases/lease-commands.ts';
import { findStorage } from '../../../daemon/health/state/replicas.ts';
import { storageFactOf } from '../../../daemon/exclusive/storage-facts.ts';
import { replacedDataWarnings } from '../../../daemon/plan/explain/project-users.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';

type Given = StorageParams<'storage restore'>;

export function quarantineOperations(tools: HostTools): readonly Operation[] {
  return (['restore', 'discard'] as const).map((action) =>
    handle(commands[`storage ${action}`], (context, given) =>
      runAction(context, tools, given, action),
    ),
  );
}

async function restore(tools: HostTools, { storage, name }: ReportedQuarantine): Promise<void> {
  try {
    await tools.plugin(storageKey).restoreAside(storage, name);
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    throw new ClusterError('PLUGIN_FAILED', { plugin: storageKey, reason: reasonOf(error) });
  }
}

function formatQuarantined({ path, name, atMs, bytes }: ReportedQuarantine): string {
  const size = bytes === null ? 'size not measured yet' : formatBytes(bytes);
  const at = isoTime(atMs).slice(0, 16).replace('T', ' ');
  return `${name} of ${path} (quarantined at ${at} UTC, ${size})`;
}

/** Restores or discards quarantined data on the host that has it, forwarding the call if that is another host. */
async function runAction(
  context: OperationContext,
  tools: HostTools,
  given: Given,
  command: 'restore' | 'discard',
): Promise<DiscardAnswer> {
  const node = nodeOf(context, given);
  const { host, quarantined } = findQuarantined(node, given);
  const answer = { host: host.name, name: given.name, aside: quarantined.name };
  const isRestore = command === 'restore';
  if (isRestore) assertMayRestore(context, given, node, host);
  const warnings = isRestore
    ? replacedDataWarnings(node.envView(), findStorage(node, given.name))
    : [];
  if (given.dryRun) {
    const copies = otherCopies(node, { host: host.name, aside: quarantined });
    const line = isRestore
      ? `restore ${formatQuarantined(quarantined)} on ${host.name}, and quarantine the current contents of ${quarantined.path}`
      : `permanently delete ${formatQuarantined(quarantined)} from ${host.name}; ${copies ?? 'this data may exist nowhere else'}`;
    return { ...answer, plan: [line, ...warnings] };
  }
  if (!given.here) for (const text of warnings) context.progress(warningMark + text);
  if (host.id !== node.self.host)
    return await runOn(context, host, callOf(`storage/${command}`, { ...answer, here: true }));
  context.progress(`${isRestore ? 'restoring' : 'deleting'} ${quarantined.name}`);
  if (isRestore) await restore(tools, quarantined);
  else if (!(await tools.plugin(storageKey).removeAside(quarantined.path, quarantined.name)))
    refuse(
      `nothing was deleted, because ${host.name} no longer finds ${quarantined.name}`,
      'check that its disk is mounted, and run `trellis storage ls`',
    );
  const text = `${isRestore ? 'restored' : 'deleted'} ${formatQuarantined(quarantined)}`;
  node.emit({ kind: isRestore ? 'storage.restored' : 'storage.discarded', severity: 'info', text });
  if (isRestore) await replicateReplaced(context, tools, findStorage(node, given.name));
  return answer;
}

/**
 * Allows a restore only on the primary, because replicas are copied from it, and only while no service can write to the
 * files being replaced.
 */
function assertMayRestore(
  context: OperationContext,
  given: Given,
  node: NodeApi,
  host: HostView,
): void {
  const storage = node.envView().storage.get(given.name);
  if (storage === undefined)
    return refuse(
      `no storage currently uses ${given.name}`,
      "apply the project's file again, then restore using the storage's name",
    );
  const { name } = storage;
  const world = leaseWorld(context, given);
  const holder = holderOfStorage(world, name);
  const isElsewhere = storage.isExclusive && holder?.host !== host.id;
  const users = usersOf(node, storage);
  if (!isElsewhere && users.length === 0) return;
  const isActive = holder !== null && world.hosts.get(holder.host)?.liveness !== 'dead';
  const who = isActive ? hostName(world, holder.host) : 'no online host';
  const reasons = [
    ...(isElsewhere
      ? [`${name} is active on ${who}, but the quarantined data is on ${host.name}`]
      : []),
    ...(users.length === 0 ? [] : [`${name} is in use`]),
  ];
  const own = storageFactOf(node, host)?.storage.find(({ id }) => id === storage.id);
  const hasCopy = own?.quarantined !== undefined || own?.hasFiles === true;
  const force = `trellis lease force-active ${name} --host ${host.name}${hasCopy ? '' : ' --empty'}`;
  if (isElsewhere && !isActive && own?.quarantined?.name === given.aside)
    refuse(reasons[0]!, `start its services on that data with \`${force}\``);
  const move = isActive ? `trellis lease switch ${name} --to ${host.name}` : force;
  const [stops, starts] = stopStartCommands(node, name, users);
  const steps = [
    ...(isElsewhere ? [move] : []),
    ...stops,
    `trellis storage restore ${given.name} ${given.aside} --host ${host.name}`,
    ...starts,
  ].map((step) => `\`${step}\``);
  refuse(
    reasons.join(', and '),
    `run these commands in order: ${steps.join(', ')}; newer writes are then quarantined, not lost`,
  );
}
