/** The `hw` commands that control and show network boots. */
import commands from '../commands.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import { invalid, refuse, reasonOf } from '../../../daemon/base/errors.ts';
import { readNetwork, formatIpv4 } from '../../../crdt/addresses/networks.ts';
import { listed } from '../../../crdt/listed.ts';
import { formatDuration } from '../../../crdt/durations.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import {
  agentOf,
  save,
  creationPuts,
  findMachine,
  parseMac,
  probeFrom,
  revokeApproval,
  rowWithJoin,
} from './common.ts';
import { buildVersion } from './systems.ts';
import {
  interfacesOf,
  knownMachines,
  liveVersion,
  membersByMac,
  provisionersOf,
  type ProvisionerPlace,
  type KnownMachine,
} from '../netboot/machines.ts';
import { metalFactOf, metalRecords, recordPut } from '../records.ts';
import { netbootError, subnetError, provisionerRole } from '../schema.ts';
import { rangeSpan, subnetSpan, isInSpan } from '../schema/addresses.ts';
import type { MetalAnswer, MachineList } from '../answers.ts';
import { commandSource } from '../../../crdt/kinds/object.ts';
import { definedFields } from '../../../daemon/base/defined.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { isoTime } from '../../../daemon/base/format-time.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

type OpenParams = ParamsOf<(typeof commands)['hw open']>;

export function bootOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['hw open'], (context, given) => open(tools, context, given)),
    handle(commands['hw close'], async (context) => {
      const { windows, rescues } = metalRecords(nodeOf(context).envView());
      await save(context, 'close network boot', [
        ...windows.keys().map((key) => recordPut('window', key, null)),
        ...rescues.keys().map((key) => recordPut('rescue', key, null)),
      ]);
      return { plan: ['Network boot is closed. Approved machines finish their installation.'] };
    }),
    handle(commands['hw ls'], (context) => listMachines(tools, context)),
    handle(commands['hw show'], (context, { id }) =>
      rowWithJoin(tools, context, findMachine(nodeOf(context), id)),
    ),
    handle(commands['hw reboot'], async (context, { id }) => {
      const machine = findMachine(nodeOf(context), id);
      const { isOnline, report } = machine.sighting ?? {};
      if (!isOnline || !report || report.state === 'installed')
        refuse(
          `${id} is not running the live system`,
          'restart it with its power button or `systemctl reboot`',
        );
      await restart(context, machine);
      return { plan: [`Asked ${machine.id} to reboot.`] };
    }),
    handle(commands['hw forget'], async (context, { id }) => {
      const machine = findMachine(nodeOf(context), id);
      if (machine.host)
        refuse(
          `${id} is the member ${machine.host.name}`,
          `run \`trellis host remove ${machine.host.name} --drain\``,
        );
      await revokeApproval(context, machine);
      if (machine.approval)
        await save(context, `forget machine ${machine.id}`, [
          recordPut('machine', machine.id, null),
        ]);
      if (machine.sighting) await restart(context, machine);
      return { plan: [`Forgot ${machine.id}. It needs a new approval to join.`] };
    }),
    handle(commands['hw rescue'], rescue),
    handle(commands['hw probe'], async (_, { addresses }) =>
      (await agentOf(tools)).provisioner
        .probe(addresses)
        .catch((error: unknown) =>
          refuse(
            `cannot probe the network: ${reasonOf(error)}`,
            'try again, or choose another provisioner',
          ),
        ),
    ),
    handle(commands['hw release'], async (_, { mac }) => {
      (await agentOf(tools)).provisioner.server.reboot(mac);
      return { plan: [] };
    }),
  ];
}

function online(node: NodeApi): readonly ProvisionerPlace[] {
  return provisionersOf(node).filter(({ host }) => host.liveness === 'alive');
}

async function restart(context: OperationContext, { mac }: KnownMachine): Promise<void> {
  const node = nodeOf(context);
  for (const { host } of online(node))
    if (metalFactOf(node, host).provisioner?.machines.some((one) => one.mac === mac))
      await runOn(context, host, callOf('hw/release', { mac }));
}

/** Returns the configuration that `hw open` still needs, with a description of each part. */
function setupOf(
  context: OperationContext,
  given: OpenParams,
): { lines: string[]; puts: readonly LeafPut[]; role?: string } {
  const node = nodeOf(context);
  const [self, all] = [selfHost(node), [...node.envView().netboot.values()]];
  const addresses = interfacesOf(node, self).flatMap((one) => one.addresses);
  const own = addresses.find(({ address }) => address === self.address);
  const [known] = all;
  const subnet =
    given.subnet ?? known?.subnet ?? readNetwork(`${own?.address}/${own?.prefixBits}`) ?? '';
  const range = given.range === 'off' ? undefined : (given.range ?? known?.range);
  const isPrivate = given.isPrivate || (subnet === known?.subnet && known.isPrivate) || undefined;
  const spec = { name: 'lan', subnet, ...definedFields({ range, isPrivate }) };
  const reason =
    subnetError(subnet) === null ? netbootError(spec) : `--subnet ${subnetError(subnet)}`;
  if (reason !== null) throw invalid(reason);
  const inside = node
    .hosts()
    .find(({ address }) => given.range && address && isInSpan(rangeSpan(given.range), address));
  if (inside)
    refuse(`range ${range} includes the address of ${inside.name}`, 'choose unused addresses');
  const isChanged =
    subnet !== known?.subnet || range !== known.range || isPrivate !== known.isPrivate;
  if (isChanged && known && (all.length > 1 || known.source !== commandSource))
    refuse(
      'a file defines the network boot',
      'change its `netboot` section, and run `trellis apply`',
    );
  const puts = known
    ? [
        { object: known.id, pointer: '/subnet', value: subnet },
        { object: known.id, pointer: '/range', value: range ?? null },
        { object: known.id, pointer: '/isPrivate', value: isPrivate ?? null },
      ]
    : creationPuts(context, 'netboot', spec);
  const line = `answer network boots in ${subnet}${isPrivate ? ', trusting all its machines' : ''}${range ? `, and lease ${range}` : ''}`;
  const setup = isChanged ? { lines: [line], puts } : { lines: [], puts: [] };
  if (subnet === known?.subnet && provisionersOf(node).length > 0) return setup;
  const role = known?.role ?? provisionerRole;
  if (!addresses.some(({ address }) => isInSpan(subnetSpan(subnet), address)))
    refuse(`${self.name} has no address in ${subnet}`, 'run this command on a host in that subnet');
  return {
    ...setup,
    role,
    lines: [...setup.lines, `give ${self.name} the role ${role}, which installs dnsmasq`],
  };
}

async function open(
  tools: HostTools,
  context: OperationContext,
  given: OpenParams,
): Promise<MetalAnswer> {
  const node = nodeOf(context);
  const macs = given.macs.map(parseMac);
  const member = macs.map((mac) => membersByMac(node).get(mac)).find(Boolean);
  if (member)
    refuse(
      `that MAC address belongs to the member ${member.name}`,
      `run \`trellis hw rescue ${member.name}\``,
    );
  const { lines, puts, role } = setupOf(context, given);
  const names = [...node.envView().systems.keys()];
  const system = names.includes('default') ? 'default' : (names[0] ?? 'default');
  const needsBuild = liveVersion(node) === undefined;
  if (needsBuild)
    lines.push(`build system ${system} from Debian's packages, which takes a few minutes`);
  if (given.dryRun) return { plan: lines };
  if (puts.length > 0) await save(context, 'configure network boot', puts);
  if (role !== undefined)
    await context.remote(node.self.host, callOf('role/add', { roles: [role] }));
  if (online(node).length === 0)
    refuse(
      'no provisioner is online',
      `run \`trellis role add ${provisionerRole}\` on a host in the subnet`,
    );
  context.progress('looking for DHCP servers');
  await pollUntil(context, {
    timeoutMs: 60_000,
    check: () => online(node).every(({ host }) => metalFactOf(node, host).provisioner) || null,
    timedOut: () => ({ what: 'setting up the provisioners', todo: 'check `trellis status`' }),
  });
  const plan = await Promise.all(
    online(node).map((place) => checkSegment(context, place, macs.length > 0)),
  );
  if (needsBuild) await buildVersion(tools, context, { name: system, offline: false });
  const untilMs = context.clock.wallMs() + given.forMs;
  const keys = macs.length > 0 ? macs : ['all'];
  const windows = keys.map((key) => recordPut('window', key, { untilMs }));
  await save(context, 'open network boot', windows);
  const hosts = await untilServing(context, untilMs);
  const next = `${listed(macs) || 'Unknown machines'} can boot from ${hosts} for ${formatDuration(given.forMs)}. Follow them with \`trellis hw ls\`.`;
  return { plan: [...new Set(plan), next] };
}

/** Throws CONFLICT if answering would disturb another server or be of no use. Otherwise says who assigns addresses. */
async function checkSegment(
  context: OperationContext,
  place: ProvisionerPlace,
  hasMacs: boolean,
): Promise<string> {
  const { addressServers, bootServers } = await probeFrom(context, place);
  const { subnet, range } = place.netboot;
  if (range !== undefined && addressServers.length > 0)
    refuse(
      `${listed(addressServers)} already assigns addresses in ${subnet}`,
      'remove `range` from your file, or use `--range off`',
    );
  if (bootServers.length > 0 && !hasMacs)
    refuse(
      `${listed(bootServers)} already answers network boots in ${subnet}`,
      'name your machines with `trellis hw open --mac MAC`',
    );
  if (range !== undefined) return `Trellis leases ${range} to booting machines.`;
  if (addressServers.length > 0) return `${listed(addressServers)} keeps assigning addresses.`;
  // A server may answer only the machines that it knows.
  if (hasMacs) return `No DHCP server answered in ${subnet}. The machines need one, or --range.`;
  const [first, last] = subnetSpan(subnet);
  const free = [
    Math.max(last - 54, Math.floor((first + last) / 2)),
    last - (last - first > 100 ? 5 : 1),
  ];
  return refuse(
    `no DHCP server answers in ${subnet}`,
    `let Trellis lease unused addresses, as in \`trellis hw open --range ${free.map(formatIpv4).join('-')}\``,
  );
}

/** Waits until a provisioner has acted on the record that ends at `untilMs`, and returns the names of those that have. */
function untilServing(context: OperationContext, untilMs: number): Promise<string> {
  const node = nodeOf(context);
  context.progress('starting the boot server');
  const check = (): string | null => {
    const all = online(node).map(({ host }) => ({
      name: host.name,
      ...metalFactOf(node, host).provisioner,
    }));
    const isSettled = all.every(
      (one) => one.seen?.includes(untilMs) && (one.isServing || one.error),
    );
    if (all.length === 0 || !isSettled) return null;
    const serving = all.flatMap(({ name, isServing }) => (isServing ? name : []));
    if (serving.length > 0) return listed(serving);
    refuse(
      `${all[0]?.name} cannot answer network boots: ${all[0]?.error}`,
      'remove the cause, or run `trellis hw close`',
    );
  };
  return pollUntil(context, {
    timeoutMs: 600_000,
    check,
    timedOut: () => ({
      what: 'starting the boot server',
      todo: 'run `trellis findings` and `trellis mirror check`',
    }),
  });
}

async function rescue(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['hw rescue']>,
): Promise<MetalAnswer> {
  const node = nodeOf(context);
  const { id, name } = findHost(node, given.host);
  if (!liveVersion(node) || online(node).every(({ host }) => host.id === id))
    refuse(
      'no other host can answer network boots',
      `run \`trellis role add ${provisionerRole}\` and \`trellis hw open\` on another host in the subnet`,
    );
  const macs = [...membersByMac(node)].flatMap(([mac, host]) => (host.id === id ? mac : []));
  if (macs.length === 0)
    refuse(`the MAC address of ${name} is not known`, 'use `trellis hw open --mac MAC`');
  const atMs = context.clock.wallMs();
  await save(context, `rescue host ${name}`, [
    recordPut('rescue', id, { atMs, untilMs: atMs + given.forMs, macs }),
  ]);
  await untilServing(context, atMs + given.forMs);
  const next = `Boot ${name} from the network within ${formatDuration(given.forMs)} to get a root shell on its console. \`trellis hw close\` ends the rescue.`;
  return { plan: [next] };
}

function listMachines(tools: HostTools, context: OperationContext): MachineList {
  const node = nodeOf(context);
  const { windows } = metalRecords(node.envView());
  const untilMs = Math.max(...windows.values().map((one) => one.untilMs));
  const machines = knownMachines(node).map((one) => rowWithJoin(tools, context, one));
  return {
    openUntil: untilMs > context.clock.wallMs() ? isoTime(untilMs) : null,
    provisioners: online(node).map(({ host }) => host.name),
    warnings: online(node).flatMap(({ host }) => {
      const { error, warning } = metalFactOf(node, host).provisioner ?? {};
      return error || warning ? `${host.name}: ${error || warning}` : [];
    }),
    machines: machines.toSorted(
      (a, b) => a.name.localeCompare(b.name) || a.mac.localeCompare(b.mac),
    ),
  };
}
