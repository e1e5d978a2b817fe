/** The operations behind the `trellis host` commands. */
import { isAddressList, publicAddressKey } from '../../../crdt/addresses/public-address.ts';
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import type { HostView } from '../../../crdt/model.ts';
import { invalid, refuse } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { withoutSecret } from '../audit/audited-params.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import type { HostDetails, HostRow } from '../../answers/host.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { findHost, runOn } from '../find-host.ts';
import { yieldNote } from '../../health/state/yielded-hosts.ts';
import { memberOf, nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { hostFactOf, hostRow, hostRows, instanceRows } from '../../health/state/host-rows.ts';
import { runtimeOf } from '../images/image.ts';
import { drainOperations } from './drain.ts';
import { waitForHost } from './wait.ts';
import { editAndPlan } from '../planning/planning.ts';
import type { HostTools } from '../tools.ts';
import { hostCommands } from '../../commands/core/hosts.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { hostNotes } from '../../health/checks.ts';
import { isPinnedAway } from '../../../crdt/kinds/placement.ts';
import { approvedInputs } from '../planning/approval.ts';
import { departOperation } from './departure.ts';
import { isLastHost, soleCopies } from '../data/sole-copies.ts';
import { removeHost } from './remove-host.ts';
import { copySources } from '../data/copy-survey.ts';
import { callOf } from '../../commands/call.ts';
import { envMembers } from '../../exclusive/members.ts';
import { settingPut } from '../edit-document.ts';
import { selfHost } from '../../member/self.ts';
import { usageError } from '../../commands/lookup.ts';
import { unconfirmedWrites } from '../../../plugins/storage/operations/lost-writes.ts';

const metaValueCharsMax = 256;

type Given<Name extends keyof typeof hostCommands> = ParamsOf<(typeof hostCommands)[Name]>;

export function hostOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(hostCommands['host ls'], (context, given) => {
      const node = memberOf(context, given);
      const nowMs = context.clock.wallMs();
      return hostRows(node).map((row) => ({ ...row, ...notesOf(node, row.id, nowMs) }));
    }),
    handle(hostCommands['host show'], (context, given) => {
      const node = nodeOf(context, given);
      const host = given.host === undefined ? selfHost(node) : findHost(node, given.host);
      const nowMs = context.clock.wallMs();
      const more = operationHooks.flatMap((hooks) =>
        Object.entries(hooks.hostDetails?.(node, host, nowMs) ?? {}),
      );
      return {
        ...details(node, host),
        ...notesOf(node, host.id, nowMs),
        ...(more.length > 0 && { details: Object.fromEntries(more) }),
      };
    }),
    handle(hostCommands['host wait'], waitForHost),
    handle(hostCommands['host rescan'], async (context, given) => {
      const node = nodeOf(context, given);
      const host = given.host === undefined ? selfHost(node) : findHost(node, given.host);
      if (host.id === node.self.host)
        return { host: host.name, inventory: await tools.rescanInventory() };
      return await runOn(context, host, callOf('host/rescan', {}));
    }),
    handle(hostCommands['host accept-paths'], async (context, given) => {
      const node = nodeOf(context, given);
      const [host, { dryRun }] = [findHost(node, given.host), given];
      if (host.id !== node.self.host)
        return await runOn(context, host, callOf('host/accept-paths', { host: host.name, dryRun }));
      const changes = await runtimeOf(context).acceptHostPaths(dryRun);
      const verb = dryRun ? 'accept' : 'accepted';
      return { plan: changes.map((change) => `${verb} on ${host.name} that ${change}`) };
    }),
    handle(hostCommands['host set'], setHost),
    handle(hostCommands['host rename'], renameHost),
    ...drainOperations,
    departOperation(tools),
    handle(hostCommands['host sole-copies'], async (context, given) => {
      const node = nodeOf(context, given);
      const host = given.host === undefined ? selfHost(node) : findHost(node, given.host);
      const copies = await soleCopies(copySources(context), host, { willHandOver: false });
      return {
        host: host.name,
        copies: copies.map(({ what, details, todo }) => ({ what, details, todo })),
        isLastHost: isLastHost(node),
        warnings: unconfirmedWrites(node, host),
      };
    }),
    handle(hostCommands['host remove'], (context, given) => removeHost(tools, context, given)),
  ];
}

function renameHost(context: OperationContext, given: Given<'host rename'>): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const host = findHost(node, given.host);
  const other = envMembers(node).find(({ id, name }) => name === given.name && id !== host.id);
  if (other !== undefined) {
    const reason = `another host is already named ${given.name} (${other.id})`;
    refuse(reason, 'choose another name');
  }
  // The name changes at once, but the placement rules that follow it would wait for approval.
  const { services = [], storage = [] } = approvedInputs(node) ?? {};
  const stranded = [...storage, ...services].find(
    ({ placement }) => !isPinnedAway(placement, host.name) && isPinnedAway(placement, given.name),
  );
  if (stranded !== undefined)
    refuse(
      `${stranded.name} is pinned to ${host.name}, and would stop until a second operator approves the new name`,
      `add ${given.name} to its \`placement.hosts\` and have that approved, or turn approval off while you rename the host`,
    );
  return editAndPlan(context, given, {
    message: `rename host ${host.name} to ${given.name}`,
    puts: [
      settingPut(['hosts', host.id, 'name'], given.name),
      ...renamed(node, host.name, given.name),
    ],
  });
}

function details(node: NodeApi, host: HostView): HostDetails {
  const fact = hostFactOf(node, host);
  const lastSeenMs = node.members().find((member) => member.host === host.id)?.lastSeenMs ?? null;
  return {
    ...hostRow(node, host, lastSeenMs),
    node: host.node,
    ownMeta: host.ownMeta ?? {},
    engine: fact?.engine ?? null,
    frozen: node.envView().hosts.get(host.id)?.isFrozen === true,
    apiPort: fact?.apiPort ?? null,
    peerPort: fact?.peerPort ?? null,
    instances: instanceRows(node, { host, all: true }),
  };
}

/** Updates the placement rules of services and storage that refer to a renamed host. */
function renamed(node: NodeApi, from: string, to: string): LeafPut[] {
  const { services, storage } = node.envView();
  return [...services.values(), ...storage.values()].flatMap(({ id, placement }) => {
    if (placement.hosts?.includes(from) !== true) return [];
    const value = [...new Set(placement.hosts.map((host) => (host === from ? to : host)))];
    return { object: id, pointer: pointerOf('placement', 'hosts'), value };
  });
}

async function setHost(context: OperationContext, given: Given<'host set'>): Promise<EditAnswer> {
  const host = findHost(nodeOf(context, given), given.host);
  const puts = given.pairs.map((pair) => metaPut(host, pair));
  if (given.frozen !== undefined)
    puts.push(settingPut(['hosts', host.id, 'frozen'], given.frozen === 'on' || null));
  if (puts.length === 0) throw usageError('specify KEY=VALUE or --frozen', 'host set');
  const words = given.frozen === undefined ? [] : [`frozen ${given.frozen}`];
  const message = `host ${host.name}: ${[...given.pairs.map(withoutSecret), ...words].join(' ')}`;
  const answer = await editAndPlan(context, given, { message, puts });
  const witness = given.pairs.findLast((pair) => pair.startsWith('witness='));
  if (witness !== 'witness=true' || host.roles.length === 0) return answer;
  const warning = `${host.name} still has roles, but as a witness it can no longer take over exclusive services or Compose projects; to undo this, run \`trellis host set ${host.name} witness=\``;
  return { ...answer, warnings: [...(answer.warnings ?? []), warning] };
}

function metaPut(host: HostView, pair: string): LeafPut {
  const equals = pair.indexOf('=');
  const key = equals < 0 ? pair : pair.slice(0, equals);
  const value = equals < 0 ? '' : pair.slice(equals + 1);
  if (equals < 1 || !/^[A-Za-z0-9][A-Za-z0-9._/-]{0,62}$/.test(key))
    throw usageError(`${JSON.stringify(pair)} is not in the form KEY=VALUE`, 'host set');
  if (value.length > metaValueCharsMax)
    throw invalid(`the value of ${key} is longer than ${metaValueCharsMax} characters`);
  if (key === publicAddressKey && !isAddressList(value))
    throw invalid(
      `${key} must be one or more IP addresses, such as 203.0.113.7; names, ports and networks are not supported`,
    );
  // To remove a key, store an empty string and not null, so that it overrides any value that the host supplied when it
  // joined.
  return settingPut(['hosts', host.id, 'meta', key], value);
}

function notesOf(node: NodeApi, id: string, nowMs: number): Pick<HostRow, 'notes'> {
  const others = hostNotes(node, id, nowMs);
  const yielded = yieldNote(node, findHost(node, id));
  return yielded === null ? others : { notes: [...(others.notes ?? []), yielded] };
}
