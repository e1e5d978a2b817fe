/** `trellis hw install`: approves machines by signing an invitation for the key that each has generated. */
import commands from '../commands.ts';
import { chooseTarget, isDefaultDisk, type InstallParams, type Target } from './choose-target.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { nodeOf, sessionOf } from '../../../daemon/operations/operation.ts';
import { ClusterError, refuse } from '../../../daemon/base/errors.ts';
import { unhex } from '../../../crdt/ids.ts';
import { count } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import { metalKey, save, findMachine, findVersion, revokeApproval, rowWithJoin } from './common.ts';
import { type KnownMachine, knownMachines, machineRow, membersByMac } from '../netboot/machines.ts';
import { type MachineApproval, metalRecords, recordPut, versionName } from '../records.ts';
import { approvalMs } from '../constants.ts';
import { networkFor } from './choose-address.ts';
import type { InstallAnswer } from '../answers.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { createInvite } from '../../../daemon/trust/invites.ts';
import { rolesToGive, unknownRoles } from '../../../daemon/operations/cluster/invite.ts';
import { hostState } from '../../../daemon/health/state/host-rows.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';

interface Installation {
  readonly machine: KnownMachine;
  readonly approval: Omit<MachineApproval, 'invite' | 'atMs'>;
  readonly roles: readonly string[];
  /** The member that this machine was until now. */
  readonly previous: HostView | undefined;
  readonly lines: readonly string[];
  readonly target: Target;
}

export function installOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['hw install'], (context, given) => install(tools, context, given)),
    handle(commands['hw clone'], (context, { host, id, ...given }) =>
      install(tools, context, { ...given, ids: [id], clone: host, pools: false } as InstallParams),
    ),
  ];
}

async function install(
  tools: HostTools,
  context: OperationContext,
  given: InstallParams,
): Promise<InstallAnswer> {
  const { ids = [], next } = given;
  const invalid = (reason: string): ClusterError =>
    new ClusterError('USAGE', { reason, command: 'hw install' });
  if (ids.length > 0 === (next !== undefined))
    throw invalid('give either machine IDs from `trellis hw ls` or --next');
  if (ids.length !== 1 && (given.name ?? given.address ?? given.disk ?? given.erase) !== undefined)
    throw invalid('--name, --address, --disk and --erase need exactly one machine');
  const node = nodeOf(context);
  if (next !== undefined && given.dryRun) {
    const version = versionName(findVersion(node, given.system ?? 'default'));
    const line = `The next ${count(next, 'machine')} with only empty disks will get ${version} and join, without further confirmation.`;
    return { machines: [], plan: [line] };
  }
  const all: Installation[] = [];
  const batch = { tools, all, planned: new Map<string, number>() };
  const named = new Map(ids.map((id) => findMachine(node, id)).map((one) => [one.id, one]));
  for (const machine of named.values()) all.push(await prepare(context, given, machine, batch));
  if (!given.dryRun) for (const one of all) await approve(tools, context, one);
  while (all.length < (next ?? 0)) {
    context.progress(`waiting for machine ${all.length + 1} of ${next}`);
    const one = await prepare(context, given, await nextEmpty(context, given, all.length), batch);
    await approve(tools, context, one);
    batch.planned.clear();
    context.progress(one.lines.join(' '));
    all.push(one);
  }
  const machines = all.map(({ machine, approval }) => ({
    id: machine.id,
    name: approval.name,
    disk: approval.disk.id,
  }));
  const plan = [...all.flatMap(({ lines }) => lines), ...unknownRoles(node, given.roles)];
  if (given.dryRun) return { machines, plan };
  if (!given.wait && !given.pools)
    return { machines, plan: [...plan, 'Follow the installation with `trellis hw ls`.'] };
  if (next === undefined) for (const line of plan) context.progress(line);
  await untilJoined(tools, context, machines, given.timeoutMs);
  const done = machines.map(({ name }) => `${name} is ready`);
  for (const { approval, target } of all)
    for (const disk of target.pools) {
      const call = callOf('pool/add', { host: approval.name, disk });
      done.push(...(await context.remote(node.self.host, call)).plan);
    }
  return { machines, plan: done };
}

function nextEmpty(
  context: OperationContext,
  { timeoutMs, diskless }: InstallParams,
  done: number,
): Promise<KnownMachine> {
  const node = nodeOf(context);
  const approved = `${count(done, 'machine')} approved`;
  const check = (): KnownMachine | null => {
    const [nowMs, members] = [context.clock.wallMs(), membersByMac(node)];
    const found = knownMachines(node).find((one) => {
      const { state, disks } = machineRow(one, nowMs);
      return (
        state === 'waiting' &&
        !members.has(one.mac) &&
        disks.every(({ isEmpty }) => isEmpty) &&
        (diskless !== undefined || disks.some(isDefaultDisk))
      );
    });
    if (found !== undefined) return found;
    const { windows } = metalRecords(node.envView());
    if (windows.values().some(({ untilMs }) => untilMs > nowMs)) return null;
    refuse(`network boot is closed, with ${approved}`, 'run `trellis hw open`');
  };
  return pollUntil(context, {
    timeoutMs,
    check,
    timedOut: () => ({
      what: `waiting for a machine with only empty disks (${approved})`,
      todo: 'check `trellis hw ls`',
    }),
  });
}

async function prepare(
  context: OperationContext,
  given: InstallParams,
  machine: KnownMachine,
  batch: { tools: HostTools; all: readonly Installation[]; planned: Map<string, number> },
): Promise<Installation> {
  const node = nodeOf(context);
  const { id, mac, state, hardware, serial } = machineRow(machine, context.clock.wallMs());
  assertWaiting(machine, state);
  const { key, macs, memoryBytes } = machine.sighting!.report!;
  if (memoryBytes < 1.5 * 2 ** 30) refuse(`${id} has ${hardware}`, 'a host needs 2 GiB of memory');
  const previous = membersByMac(node).get(mac);
  if (previous && (previous.liveness !== 'dead' || previous.env !== node.env))
    refuse(
      `${mac} belongs to the running host ${previous.name}`,
      'reinstall it once `trellis host ls` shows it as dead',
    );
  if (previous) await removePrevious(context, previous, { dryRun: true });
  const records = [...metalRecords(node.envView()).machines.values()];
  const earlier = records.find((one) => one.mac === mac);
  const others = [
    ...records.filter((one) => one !== earlier),
    ...batch.all.map(({ approval }) => approval),
  ];
  const roles = (given.roles.length === 0 && previous?.roles) || rolesToGive(node, given.roles);
  const members = envMembers(node).filter((one) => one.id !== previous?.id);
  const taken = new Set([...members, ...others].map((one) => one.name));
  const numbered = Array.from(
    { length: taken.size + 1 },
    (_, index) => `${roles[0]?.slice(0, 58) ?? 'host'}-${String(index + 1).padStart(3, '0')}`,
  );
  const name =
    given.name ?? previous?.name ?? earlier?.name ?? numbered.find((one) => !taken.has(one))!;
  if (taken.has(name)) refuse(`the name ${name} is taken`, 'choose another with --name');
  const version = findVersion(node, given.system ?? earlier?.version.system ?? 'default');
  const target = chooseTarget(context, given, { ...batch, machine, name });
  const network =
    (given.address === undefined && earlier?.network) ||
    (await networkFor(context, machine, given.address, others));
  if (target.volume && !network)
    refuse('a diskless host needs a static address', 'choose an unused one with --address');
  const lines = [
    `${name} (${id}) gets ${given.clone ? '' : `${versionName(version)} on `}${target.text}${network ? `, with address ${network.address}` : ''}.${target.untouched}`,
    ...target.notes,
    ...(previous ? [`The host ${previous.name} is removed, and its key revoked.`] : []),
  ];
  const { disk } = target;
  const volume: MachineApproval['volume'] = target.volume && (given.clone ? 'clone' : 'new');
  const approval = { key, mac, macs, name, version, hardware, serial, network, disk, volume };
  return { machine, roles, previous, lines, target, approval };
}

/** Fails as `trellis host remove` does, for example if the disk that would be erased has the only copy of some data. */
async function removePrevious(
  context: OperationContext,
  { id }: HostView,
  { dryRun }: { readonly dryRun: boolean },
): Promise<void> {
  const call = callOf('host/remove', { host: id, dryRun });
  await context.remote(nodeOf(context).self.host, call);
}

async function approve(
  tools: HostTools,
  context: OperationContext,
  { machine, approval, roles, previous, target: { volume } }: Installation,
): Promise<void> {
  const { member } = tools.plugin(metalKey);
  const { node } = member;
  const atMs = context.clock.wallMs();
  const session = sessionOf(context, 'installing a machine').id;
  const replaced = knownMachines(node).filter((one) => one.approval && one.mac === machine.mac);
  if (previous) await removePrevious(context, previous, { dryRun: false });
  for (const one of replaced) await revokeApproval(context, one);
  const invite = createInvite({
    clusterId: node.clusterId,
    session,
    sign: (bytes) => member.sessions.sign(session, bytes),
    env: node.env,
    roles,
    uses: 1,
    ttlMs: approvalMs,
    nowWallMs: atMs,
    hostName: approval.name,
    // A voter that needs other hosts to boot could keep the cluster from starting.
    meta: { ...previous?.meta, machine: machine.id, ...(volume && { voter: 'never' }) },
    isProven: true,
    codeKey: unhex(approval.key)!,
  });
  const message = `install machine ${machine.id} as ${approval.name}`;
  const puts = [
    ...(previous ? [recordPut('rescue', previous.id, null)] : []),
    ...replaced.map(({ id }) => recordPut('machine', id, null)),
    recordPut('machine', machine.id, { ...approval, atMs, invite: invite.id }),
    ...(volume ? [volume.put] : []),
  ];
  await save(context, message, puts, true);
  await volume?.reserve();
  await member.keep(invite.record);
  await save(context, message, puts);
}

function untilJoined(
  tools: HostTools,
  context: OperationContext,
  machines: InstallAnswer['machines'],
  timeoutMs: number,
): Promise<true> {
  const [node, shown] = [nodeOf(context), new Map<string, string>()];
  const isReady = (
    { id, name }: InstallAnswer['machines'][number],
    known: readonly KnownMachine[],
  ): boolean => {
    const machine =
      known.find((one) => one.id === id && one.approval) ??
      refuse(`the approval of ${id} was withdrawn`, 'check `trellis hw ls`');
    const { state, details } = rowWithJoin(tools, context, machine);
    if (state === 'failed')
      refuse(
        `${name}: ${details}`,
        `see \`trellis hw show ${id}\`, and retry with \`trellis hw reboot ${id}\``,
      );
    const line = `${name}: ${state === 'offline' ? 'not responding' : details || 'joined'}`;
    if (shown.get(id) !== line) context.progress(line);
    shown.set(id, line);
    return machine.host !== undefined && hostState(node, machine.host) === 'ready';
  };
  const check = (): true | null => {
    const known = knownMachines(node);
    return machines.filter((one) => isReady(one, known)).length === machines.length || null;
  };
  return pollUntil(context, {
    timeoutMs,
    check,
    timedOut: () => ({
      what: 'the installation',
      todo: 'it continues in the background; check `trellis hw ls`',
    }),
  });
}

function assertWaiting({ id, host }: KnownMachine, state: string): void {
  if (state === 'member')
    refuse(
      `${id} is already the member ${host?.name}`,
      'to reinstall it, start with `trellis hw rescue`',
    );
  if (state === 'failed')
    refuse(
      `the installation of ${id} has failed`,
      `resume it with \`trellis hw reboot ${id}\`, or start over with \`trellis hw forget ${id}\``,
    );
  if (state !== 'waiting')
    refuse(`${id} is ${state}`, 'install it while `trellis hw ls` shows it as waiting');
}
