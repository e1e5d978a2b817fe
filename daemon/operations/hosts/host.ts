/** The operations behind the `trellis host` commands. */
import { isAddressList, publicAddressKey } from '../../../crdt/addresses/public-address.ts';
import { pointerOf } from '../../../crdt/document/pointer.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { ClusterError } from '../../errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { withoutSecret } from '../audit/audited-params.ts';
import type { EditAnswer } from '../edit-answers.ts';
import type { HostDetails, HostRemovedAnswer, RescanAnswer } from './host-answers.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { findHost, runOn, selfHost } from '../find-host.ts';
import { memberOf, nodeOf, sessionOf } from '../member-access.ts';
import { hostFactOf, hostRow, hostRows, instanceRows } from './host-rows.ts';
import { drainOperations } from './drain.ts';
import { waitForHost } from './wait.ts';
import { leaseWorld } from '../leases/lease-commands.ts';
import type { LeaseWorld } from '../leases/lease-view.ts';
import type { Operation, OperationContext } from '../operation.ts';
import { editAndPlan, refuseUnseen } from '../planning/planning.ts';
import { votersOf, forceCommand, lostMajority, type LostMajority } from '../environments/quorum.ts';
import type { HostTools } from '../tools.ts';
import { hostCommands } from '../../cli/commands/hosts.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { hostNotes } from '../../health/checks.ts';
import { isPinnedAway } from '../../../crdt/kinds/placement.ts';
import { approvedInputs } from '../planning/approval.ts';
import { assertCanDepart, departOperation, drainAndDepart } from './departure.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';

const metaValueCharsMax = 256;

type Given<Name extends keyof typeof hostCommands> = ParamsOf<(typeof hostCommands)[Name]>;

export function hostOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(hostCommands['host ls'], (context, given) => {
      const node = memberOf(context, given);
      const nowMs = context.clock.wallMs();
      return hostRows(node).map((row) => ({ ...row, ...hostNotes(node, row.id, nowMs) }));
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
        ...hostNotes(node, host.id, nowMs),
        ...(more.length > 0 && { details: Object.fromEntries(more) }),
      };
    }),
    handle(hostCommands['host wait'], waitForHost),
    handle(hostCommands['host rescan'], async (context, given) => {
      const node = nodeOf(context, given);
      const host = given.host === undefined ? selfHost(node) : findHost(node, given.host);
      if (host.id === node.self.host)
        return { host: host.name, inventory: await tools.rescanInventory() };
      const call = { group: 'host', command: 'rescan', params: {} };
      return (await runOn(context, host, call)) as RescanAnswer;
    }),
    handle(hostCommands['host set'], setHost),
    handle(hostCommands['host rename'], renameHost),
    ...drainOperations,
    departOperation(tools),
    handle(hostCommands['host remove'], (context, given) => removeHost(tools, context, given)),
  ];
}

function renameHost(context: OperationContext, given: Given<'host rename'>): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const host = findHost(node, given.host);
  const other = node
    .hosts()
    .find(({ id, name, liveness }) => name === given.name && id !== host.id && liveness !== 'left');
  if (other !== undefined) {
    const reason = `another host is already named ${given.name} (${other.id})`;
    throw new ClusterError('CONFLICT', { reason, todo: 'choose another name' });
  }
  // The name changes at once, but the placement rules that follow it would wait for approval.
  const { services = [], storage = [] } = approvedInputs(node) ?? {};
  const stranded = [...storage, ...services].find(
    ({ placement }) => !isPinnedAway(placement, host.name) && isPinnedAway(placement, given.name),
  );
  if (stranded !== undefined)
    throw new ClusterError('CONFLICT', {
      reason: `${stranded.name} is pinned to ${host.name}, and would stop until a second operator approves the new name`,
      todo: `add ${given.name} to its \`placement.hosts\` and have that approved, or turn approval off while you rename the host`,
    });
  return editAndPlan(context, given, {
    message: `rename host ${host.name} to ${given.name}`,
    puts: [setting(host, 'name', given.name), ...renamed(node, host.name, given.name)],
  });
}

async function removeHost(
  tools: HostTools,
  context: OperationContext,
  given: Given<'host remove'>,
): Promise<HostRemovedAnswer> {
  const node = nodeOf(context, given);
  const host = findHost(node, given.host);
  if (host.id === node.self.host) {
    throw new ClusterError('CONFLICT', {
      reason: `cannot remove ${host.name} because it is the local host`,
      todo: 'run `trellis leave` on it',
    });
  }
  const isAlive = host.liveness === 'alive' || host.liveness === 'suspect';
  if (given.drain && !isAlive)
    throw new ClusterError('CONFLICT', {
      reason: `${host.name} is offline, so it cannot be drained`,
      todo: 'bring it back online, or omit --drain',
    });
  if (given.drain) assertCanDepart(node, host);
  else if (isAlive && !given.force) {
    throw new ClusterError('CONFLICT', {
      reason: `${host.name} is ${host.liveness}`,
      todo: 'use --drain, or run `trellis leave` on it, or use --force',
    });
  }
  const world = leaseWorld(context, given);
  // A host that leaves hands its vote over first.
  const lost = given.drain ? null : lostMajority(world, host.id);
  if (lost !== null && !given.loseMajority) refuseLastVoter(host, lost);
  const session = sessionOf(context, 'host remove');
  const reason = `removed by ${session.operator} while ${host.liveness}`;
  const added = operationHooks.flatMap((hooks) => hooks.beforeHostRemoval?.(context, host) ?? []);
  const puts = (): readonly LeafPut[] => [
    ...[...node.reader(`env/${node.env}`).leaves('settings').keys()]
      .filter((pointer) => pointer.startsWith(`${pointerOf('hosts', host.id)}/`))
      .map((pointer): LeafPut => ({ object: 'settings', pointer, value: null })),
    ...added.flatMap((one) => one.puts),
  ];
  refuseUnseen(node, { ...given, without: host.id }, puts());
  if (!given.dryRun)
    await (given.drain
      ? drainAndDepart(context, host, given.timeoutMs)
      : tools.removeMember(session, { node: host.node, host: host.id }, reason));
  const actions = [
    `${given.drain ? 'drain and ' : ''}remove host ${host.name} (${host.id}), ${host.liveness}`,
    ...(isRented(host) ? ['delete its rented machine, including the disk'] : []),
    ...votersAfter(world, host, lost),
  ];
  const options = { ...given, seenPlan: undefined, actions, without: host.id };
  const edited = await editAndPlan(context, options, {
    message: `remove host ${host.name}`,
    puts: puts(),
  });
  const warnings = [...(edited.warnings ?? []), ...added.flatMap((one) => one.warnings)];
  const answer = {
    ...edited,
    warnings,
    planned: edited.planned && { ...edited.planned, warnings },
  };
  return given.dryRun ? answer : { ...answer, removed: host.name };
}

/**
 * Refuses to remove a host if too few voters would remain for a quorum, because the set of voters could then be
 * repaired only by force.
 */
function refuseLastVoter({ name, liveness }: HostView, lost: LostMajority): never {
  const todo =
    liveness === 'alive' || liveness === 'suspect'
      ? 'run `trellis leave` on that host, which first hands its vote to another host; to remove it immediately, add --lose-majority'
      : `bring it back online, or if it is permanently lost, reset the voters first: \`${forceCommand(lost)}\``;
  throw new ClusterError('CONFLICT', {
    reason: `removing ${name} would leave too few voters for a quorum, so no exclusive service could start`,
    todo,
  });
}

/** Returns warnings about how removing the host affects the voters. */
function votersAfter(
  world: LeaseWorld,
  { id }: HostView,
  lost: LostMajority | null,
): readonly string[] {
  if (lost !== null)
    return [
      `quorum will be lost: no exclusive service can start until you run \`${forceCommand({ ...lost, dead: lost.dead.filter((one) => one.id !== id) })}\``,
    ];
  const left = [...world.hosts.values()].filter((one) => one.id !== id && one.liveness !== 'left');
  const isChosen = world.view.voters !== null || votersOf(world).length === 0;
  if (left.length !== 2 || isChosen) return [];
  return [
    'two hosts will remain, and only one of them votes: if it fails, exclusive services cannot start on the other; see `trellis env show`',
  ];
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
  return [...services.values(), ...storage.values()].flatMap(({ id, placement }) =>
    placement.hosts?.includes(from) === true
      ? [
          {
            object: id,
            pointer: pointerOf('placement', 'hosts'),
            value: [...new Set(placement.hosts.map((host) => (host === from ? to : host)))],
          },
        ]
      : [],
  );
}

function setting(host: HostView, key: string, value: LeafPut['value']): LeafPut {
  return { object: 'settings', pointer: pointerOf('hosts', host.id, key), value };
}

function setHost(context: OperationContext, given: Given<'host set'>): Promise<EditAnswer> {
  const host = findHost(nodeOf(context, given), given.host);
  const puts = [...given.pairs.map((pair) => metaPut(host, pair)), ...frozenPuts(host, given)];
  if (puts.length === 0) {
    const reason = 'specify KEY=VALUE or --frozen';
    throw new ClusterError('USAGE', { reason, command: 'host set' });
  }
  const words = given.frozen === undefined ? [] : [`frozen ${given.frozen}`];
  const message = `host ${host.name}: ${[...given.pairs.map(withoutSecret), ...words].join(' ')}`;
  return editAndPlan(context, given, { message, puts });
}

/**
 * Builds the write that freezes or unfreezes a host. A frozen host keeps the leases that it holds but does not acquire
 * new ones automatically.
 */
function frozenPuts(host: HostView, given: Given<'host set'>): LeafPut[] {
  if (given.frozen === undefined) return [];
  return [setting(host, 'frozen', given.frozen === 'on' ? true : null)];
}

function metaPut(host: HostView, pair: string): LeafPut {
  const equals = pair.indexOf('=');
  const key = equals < 0 ? pair : pair.slice(0, equals);
  const value = equals < 0 ? '' : pair.slice(equals + 1);
  if (equals < 1 || !/^[A-Za-z0-9][A-Za-z0-9._/-]{0,62}$/.test(key)) {
    const reason = `${JSON.stringify(pair)} is not in the form KEY=VALUE`;
    throw new ClusterError('USAGE', { reason, command: 'host set' });
  }
  if (value.length > metaValueCharsMax) {
    throw new ClusterError('INVALID', {
      reason: `the value of ${key} is longer than ${metaValueCharsMax} characters`,
    });
  }
  if (key === publicAddressKey && !isAddressList(value)) {
    throw new ClusterError('INVALID', {
      reason: `${key} must be one or more IP addresses, such as 203.0.113.7; names, ports and networks are not supported`,
    });
  }
  const pointer = pointerOf('hosts', host.id, 'meta', key);
  // To remove a key, store an empty string and not null, so that it overrides any value that the host supplied when it
  // joined.
  return { object: 'settings', pointer, value };
}
