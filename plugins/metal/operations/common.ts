/** What the operations of this plugin share. */
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { versionName, metalRecords, type SystemVersion, metalTopic } from '../records.ts';
import { approvalMs } from '../constants.ts';
import type { PluginKey } from '../../api.ts';
import type { MetalAgent } from '../agent.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { refuse, invalid } from '../../../daemon/base/errors.ts';
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import { objectToLeaves, commandSource } from '../../../crdt/kinds/object.ts';
import type { SpecOf } from '../../../crdt/kinds/kinds.ts';
import {
  type KnownMachine,
  knownMachines,
  machineRow,
  type ProvisionerPlace,
} from '../netboot/machines.ts';
import type { SegmentProbe, MachineRow } from '../answers.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { onlyMatch } from '../../../daemon/base/only-match.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { editAndPlan } from '../../../daemon/operations/planning/planning.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { invitedHosts } from '../../../daemon/operations/cluster/invite.ts';

export const metalKey: PluginKey<{
  readonly member: HostContext['member'];
  load(): Promise<MetalAgent>;
}> = metalTopic;

export function agentOf(tools: HostTools): Promise<MetalAgent> {
  return tools.plugin(metalKey).load();
}

/** Writes records. A change of an object is also planned. */
export function save(
  context: OperationContext,
  message: string,
  puts: readonly LeafPut[],
  dryRun = false,
): Promise<EditAnswer> {
  const noPlan = puts.every(({ object }) => object === 'settings');
  return editAndPlan(context, { wait: false, timeoutMs: 0, dryRun, noPlan }, { message, puts });
}

export function creationPuts<Kind extends 'netboot' | 'system'>(
  context: OperationContext,
  kind: Kind,
  spec: SpecOf<Kind> & { readonly name: string },
): readonly LeafPut[] {
  const object = objectIds(context, nodeOf(context))(kind, spec.name);
  const leaves = objectToLeaves(kind, { ...spec, source: commandSource });
  return [
    ...[...leaves].map(([pointer, value]) => ({ object, pointer, value })),
    { object: 'names', pointer: pointerOf(kind, spec.name), value: object },
  ];
}

export function findVersion(node: NodeApi, system: string, number?: number): SystemVersion {
  const all = metalRecords(node.envView()).versions.filter((one) => one.system === system);
  if (all.length === 0 && (system === 'default' || node.envView().systems.has(system)))
    refuse(`system ${system} has not been built`, `run \`trellis system build ${system}\``);
  const found = all.filter((one) => one.number === (number ?? all[0]?.number));
  return onlyMatch(found, versionName, {
    kind: 'system',
    name: number === undefined ? system : `${system}:${number}`,
    list: 'trellis system ls',
  });
}

const plain = (text: string): string => text.toLowerCase().replaceAll(/[\s_:.-]/g, '');

/** Accepts the spellings of Linux, Windows and switches. */
export function parseMac(text: string): string {
  if (/^[\da-f]{12}$/.test(plain(text))) return plain(text).match(/../g)!.join(':');
  throw invalid(`${text} is not a MAC address such as 52:54:00:12:34:56`);
}

/** Finds a machine by ID, MAC address, serial number or host name. The current boot wins over an earlier installation. */
export function findMachine(node: NodeApi, name: string): KnownMachine {
  const found = knownMachines(node).filter((one) => {
    const row = machineRow(one, 0);
    return [row.id, row.mac, row.serial, row.name, ...(one.sighting?.report?.macs ?? [])].some(
      (text) => text !== '' && plain(text) === plain(name),
    );
  });
  const current = found.filter(
    (one) => one.sighting || !found.some((other) => other.sighting && other.mac === one.mac),
  );
  return onlyMatch(current, ({ id, mac }) => `${id} (${mac})`, {
    kind: 'machine',
    name,
    list: 'trellis hw ls',
  });
}

/** Adds what members know about the machine's attempts to join. */
export function rowWithJoin(
  tools: HostTools,
  { clock }: OperationContext,
  machine: KnownMachine,
): MachineRow {
  const nowMs = clock.wallMs();
  const row = machineRow(machine, nowMs);
  if (machine.approval === undefined || !['joining', 'offline'].includes(row.state)) return row;
  const [attempt] = invitedHosts(tools.plugin(metalKey).member, nowMs)(machine.approval.invite);
  if (attempt === undefined) return row;
  return {
    ...row,
    state: attempt.reason === null ? 'joining' : 'failed',
    details: attempt.reason ?? 'installing Trellis',
  };
}

export async function probeFrom(
  context: OperationContext,
  { host }: ProvisionerPlace,
  addresses: readonly string[] = [],
): Promise<SegmentProbe> {
  const call = callOf('hw/probe', { addresses });
  // A host closes its connections when its addresses change, and a probe is safe to repeat.
  return await runOn(context, host, call).catch(() => runOn(context, host, call));
}

/** Withdraws the invitation of a machine that has not joined. */
export async function revokeApproval(
  context: OperationContext,
  { approval, host }: KnownMachine,
): Promise<void> {
  if (approval === undefined || host !== undefined) return;
  if (context.clock.wallMs() >= approval.atMs + approvalMs) return;
  await context.remote(nodeOf(context).self.host, callOf('invite/revoke', { id: approval.invite }));
}
