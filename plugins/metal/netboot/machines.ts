/** Derives the provisioners, the machines and which of them may boot. Every host computes the same. */
import type { HostView } from '../../../crdt/model.ts';
import { type Netboot, netbootError } from '../schema.ts';
import { isInSpan, subnetSpan } from '../schema/addresses.ts';
import {
  metalFactOf,
  metalRecords,
  type MachineApproval,
  type Sighting,
  type SystemVersion,
} from '../records.ts';
import { approvalMs } from '../constants.ts';
import { machineIdOf } from '../machine-id.ts';
import type { MachineRow } from '../answers.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import { count } from '../../../crdt/listed.ts';
import { inventoryTopic, type InventoryFact } from '../../../crdt/facts/inventory-fact.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import { isoTime } from '../../../daemon/base/format-time.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

export function interfacesOf(node: NodeApi, host: HostView): InventoryFact['interfaces'] {
  const all = node.fact(inventoryTopic, host.node)?.value.interfaces ?? [];
  return all.filter(({ mac }) => /^[\da-f:]{17}$/.test(mac ?? ''));
}

export interface ProvisionerPlace {
  readonly netboot: Netboot;
  readonly host: HostView;
  readonly link: string;
  readonly mac: string;
  readonly address: string;
  /** Which third of the range this provisioner leases. */
  readonly index: number;
}

/** A host provisions at most one segment, the first by name. */
export function provisionersOf(node: NodeApi): readonly ProvisionerPlace[] {
  const plan = node.committedPlan();
  const found: ProvisionerPlace[] = [];
  for (const netboot of (plan?.isAccepted && plan.inputs.netboot) || []) {
    if (netbootError(netboot) !== null) continue;
    const hosts = envMembers(node).filter(
      ({ id, roles, meta }) =>
        roles.includes(netboot.role) &&
        found.every(({ host }) => host.id !== id) &&
        metalRecords(node.envView()).machines.get(meta['machine'] ?? '')?.volume === undefined,
    );
    const attached = hosts
      .toSorted((a, b) => a.name.localeCompare(b.name))
      .flatMap(
        (host) =>
          interfacesOf(node, host)
            .flatMap(({ name, mac, addresses }) =>
              addresses.map(({ address }) => ({ netboot, host, link: name, mac: mac!, address })),
            )
            .find(({ address }) => isInSpan(subnetSpan(netboot.subnet), address)) ?? [],
      );
    found.push(...attached.slice(0, 3).map((one, index) => ({ ...one, index })));
  }
  return found;
}

/** Merges what the provisioners know about the latest boot of each MAC address. */
function sightingsOf(node: NodeApi): ReadonlyMap<string, Sighting> {
  const all = provisionersOf(node).flatMap(({ host }) =>
    (metalFactOf(node, host).provisioner?.machines ?? []).map((one) => ({
      ...one,
      isOnline: one.isOnline && host.liveness === 'alive',
    })),
  );
  const merge = (same: readonly Sighting[]): Sighting => {
    const bootMs = Math.max(...same.map((one) => one.bootMs));
    const current = same
      .filter((one) => one.changedMs >= bootMs || one.bootMs === bootMs)
      .toSorted((a, b) => b.changedMs - a.changedMs);
    const newest = current.find(({ report }) => report) ?? current[0]!;
    return {
      ...newest,
      bootMs,
      events: current.flatMap(({ events }) => events).filter(({ atMs }) => atMs >= bootMs),
    };
  };
  return new Map([...Map.groupBy(all, ({ mac }) => mac)].map(([mac, same]) => [mac, merge(same)]));
}

export interface KnownMachine {
  /** The MAC address stands in until the audit arrives. */
  readonly id: string;
  readonly mac: string;
  readonly sighting: Sighting | undefined;
  readonly approval?: MachineApproval;
  /** The member that this installation became. */
  readonly host?: HostView | undefined;
}

export function knownMachines(node: NodeApi): readonly KnownMachine[] {
  const sightings = new Map(sightingsOf(node));
  const hosts = new Map(envMembers(node).map((host) => [host.meta['machine'], host]));
  const approved = [...metalRecords(node.envView()).machines].map(([id, approval]) => {
    const [{ mac, key }, host] = [approval, hosts.get(id)];
    const seen = sightings.get(mac);
    const isOwn = seen?.report === undefined ? host === undefined : seen.report.key === key;
    if (isOwn) sightings.delete(mac);
    return { id, mac, approval, host, sighting: isOwn ? seen : undefined };
  });
  const others = [...sightings].flatMap(([mac, sighting]) =>
    sighting.report?.state === 'installed'
      ? []
      : { id: sighting.report ? machineIdOf(sighting.report.key) : mac, mac, sighting },
  );
  return [...approved, ...others];
}

export function membersByMac(node: NodeApi): ReadonlyMap<string, HostView> {
  const { machines } = metalRecords(node.envView());
  const macsOf = (host: HostView): readonly string[] => [
    ...interfacesOf(node, host).map(({ mac }) => mac!),
    ...(machines.get(host.meta['machine'] ?? '')?.macs ?? []),
  ];
  const members = node.allHosts().filter(({ liveness }) => liveness !== 'left');
  return new Map(members.flatMap((host) => macsOf(host).map((mac) => [mac, host] as const)));
}

export interface Admission {
  /** Whether MAC addresses that are not listed may boot. */
  readonly isOpen: boolean;
  readonly macs: ReadonlyMap<string, 'named' | 'rescue' | 'ignored'>;
  /** The approvals of machines that have not joined yet. */
  readonly pending: readonly MachineApproval[];
  /** The diskless machines by MAC address. Until one is installed, it boots the live system. */
  readonly diskless: ReadonlyMap<string, KnownMachine & { readonly isInstalled: boolean }>;
}

export function admissionOf(node: NodeApi, nowMs: number): Admission {
  const { windows, rescues } = metalRecords(node.envView());
  const open = [...windows].flatMap(([mac, { untilMs }]) => (untilMs > nowMs ? mac : []));
  const macs = new Map<string, 'named' | 'rescue' | 'ignored'>(
    open.flatMap((mac) => (/^[\da-f:]{17}$/.test(mac) ? [[mac, 'named']] : [])),
  );
  const pending = knownMachines(node).flatMap(({ approval, host }) =>
    approval && !host && nowMs < approval.atMs + approvalMs ? approval : [],
  );
  const sightings = sightingsOf(node);
  const isWrittenSince = (atMs: number, mac: string): boolean =>
    sightings.get(mac)?.report?.state === 'installed' && sightings.get(mac)!.changedMs > atMs;
  for (const mac of membersByMac(node).keys()) macs.set(mac, 'ignored');
  // A machine that boots from the network first must now reach its disk.
  for (const one of pending) {
    for (const mac of one.macs) macs.set(mac, 'ignored');
    macs.set(one.mac, isWrittenSince(one.atMs, one.mac) ? 'ignored' : 'named');
  }
  const diskless = new Map<string, KnownMachine & { isInstalled: boolean }>();
  for (const one of knownMachines(node)) {
    const { approval, host, mac } = one;
    if (!approval?.volume || !(host ?? pending.includes(approval))) continue;
    macs.set(mac, 'named');
    diskless.set(mac, { ...one, isInstalled: !!host || isWrittenSince(approval.atMs, mac) });
  }
  for (const one of rescues.values())
    if (one.untilMs > nowMs && !one.macs.some((mac) => isWrittenSince(one.atMs, mac)))
      for (const mac of one.macs) macs.set(mac, 'rescue');
  return { isOpen: open.includes('all'), macs, pending, diskless };
}

/** Returns the version that unknown machines boot: the latest of `default`, or else of another system. */
export function liveVersion(node: NodeApi): SystemVersion | undefined {
  const { versions } = metalRecords(node.envView());
  return versions.find(({ system }) => system === 'default') ?? versions[0];
}

function stateOf(
  { sighting, approval, host }: KnownMachine,
  nowMs: number,
): Pick<MachineRow, 'state' | 'details'> {
  const report = sighting?.report;
  const details = (report ?? sighting)?.events.at(-1)?.text ?? '';
  if (host !== undefined) return { state: 'member', details: '' };
  if (report?.state === 'failed') return { state: 'failed', details };
  if (approval !== undefined && nowMs > approval.atMs + approvalMs)
    return { state: 'failed', details: 'the approval has expired' };
  if (report?.state === 'installed')
    return {
      state: 'joining',
      details: `booting from its ${approval?.volume ? 'volume' : 'disk'}`,
    };
  if (sighting?.isOnline !== true) return { state: 'offline', details };
  if (report === undefined) return { state: 'booting', details };
  return approval === undefined
    ? { state: 'waiting', details: '' }
    : { state: 'installing', details };
}

export function machineRow(machine: KnownMachine, nowMs: number): MachineRow {
  const { id, mac, sighting, approval, host } = machine;
  const report = sighting?.report;
  const events = [...(sighting?.events ?? []), ...(report?.events ?? [])];
  if (host?.joinedAtWallMs !== undefined)
    events.push({ atMs: host.joinedAtWallMs, text: 'joined the cluster' });
  return {
    id,
    mac,
    ...stateOf(machine, nowMs),
    name: host?.name ?? approval?.name ?? '',
    address: host?.address ?? approval?.network?.address.split('/')[0] ?? sighting?.address ?? '',
    hardware: report
      ? `${count(report.cores, 'core')}, ${formatBytes(report.memoryBytes)}`
      : (approval?.hardware ?? ''),
    serial: report?.serial ?? approval?.serial ?? '',
    model: report?.model ?? '',
    cpu: report?.cpu ?? '',
    uuid: report?.uuid ?? '',
    firmware: report?.firmware ?? '',
    disks: (report?.disks ?? []).map((disk) =>
      disk.id === approval?.disk.id && report?.state !== 'failed'
        ? { ...disk, contents: 'Trellis system', isEmpty: false }
        : disk,
    ),
    timeline: events
      .toSorted((a, b) => a.atMs - b.atMs)
      .map(({ atMs, text }) => ({ at: isoTime(atMs), text })),
  };
}
