/**
 * Pure functions that combine everything known about each host: its membership record, operator settings, published
 * status and liveness. The planner, name resolution, CLI and API all use only this combined view.
 */
import { compareText } from '../../crdt/codec.ts';
import type { NodeId } from '../../crdt/ids.ts';
import { readInventoryFact, freeAt, inventoryTopic } from '../../crdt/facts/inventory-fact.ts';
import type { ReportedInventory, InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import { type HostFact, hostTopic } from '../../crdt/facts/host-fact.ts';
import type { HostSettings, HostView, Liveness } from '../../crdt/model.ts';
import { architecturesOf } from '../../crdt/containers/platforms.ts';
import type { MemberEntry } from './access/admissions.ts';
import { isHeld } from '../../crdt/held-hosts.ts';
import { isRented } from '../../crdt/rented-hosts.ts';
import { instancesTopic } from '../../crdt/facts/instances-fact.ts';
import type { Topic } from '../../crdt/facts/topic.ts';

export interface HostViewSources {
  readonly members: Iterable<MemberEntry>;
  settings(member: MemberEntry): HostSettings | null;
  fact<Fact>(topic: Topic<Fact>, owner: NodeId): Fact | null;
  liveness(node: NodeId): Liveness;
  includedIn?(role: string): readonly string[];
}

/**
 * Returns the host views sorted by name, then ID. If hosts share a name, all but the one with the lowest ID get an ID
 * prefix appended that is long enough to make the name unique.
 */
export function buildHostViews(sources: HostViewSources): readonly HostView[] {
  const views = [...sources.members].map((member) => viewOf(member, sources));
  views.sort((a, b) => compareText(a.name, b.name));
  if (views.every(({ name }, index) => name !== views[index + 1]?.name)) return views;
  const byId = views.toSorted((a, b) => compareText(a.id, b.id));
  const firsts = new Map<string, string>();
  for (const { env, name, id } of byId)
    if (!firsts.has(`${env}/${name}`)) firsts.set(`${env}/${name}`, id);
  const taken = new Set(firsts.keys());
  return byId
    .map((view) => {
      if (firsts.get(`${view.env}/${view.name}`) === view.id) return view;
      const name = disambiguatedName(view, (candidate) => taken.has(`${view.env}/${candidate}`));
      taken.add(`${view.env}/${name}`);
      return { ...view, name };
    })
    .toSorted((a, b) => compareText(a.name, b.name) || compareText(a.id, b.id));
}

function disambiguatedName(view: HostView, isTaken: (name: string) => boolean): string {
  for (let digits = 4; digits < view.id.length; digits += 4) {
    const name = `${view.name}-${view.id.slice(0, digits)}`;
    if (!isTaken(name)) return name;
  }
  return `${view.name}-${view.id}`;
}

const built = new WeakMap<
  MemberEntry,
  { readonly from: readonly unknown[]; readonly view: HostView }
>();

/** Reuses a host's view while its inputs are the same, because a change on any host rebuilds the whole list. */
function viewOf(member: MemberEntry, sources: HostViewSources): HostView {
  const settings = sources.settings(member);
  const from: unknown[] = [settings, sources.liveness(member.node)];
  for (const topic of [hostTopic, inventoryTopic, instancesTopic])
    from.push(sources.fact<unknown>(topic, member.node));
  for (const role of [...member.record.roles, ...Object.keys(settings?.roles ?? {})])
    from.push(sources.includedIn?.(role).join());
  const known = built.get(member);
  if (known?.from.every((input, index) => input === from[index]) === true) return known.view;
  const view = buildOne(member, sources);
  built.set(member, { from, view });
  return view;
}

function buildOne(member: MemberEntry, sources: HostViewSources): HostView {
  const settings = sources.settings(member);
  const host = sources.fact(hostTopic, member.node);
  const inventory = readInventoryFact(sources.fact(inventoryTopic, member.node));
  const { architecture, emulated } = inventory;
  const liveness = sources.liveness(member.node);
  const origin = isRented(member.record) ? member.record.meta : {};
  const meta = { ...member.record.meta, ...settings?.meta, ...origin };
  const assigned = effectiveRoles(member.record.roles, settings?.roles ?? {});
  const included = assigned.flatMap((role) => sources.includedIn?.(role) ?? []);
  const { dataDir } = sources.fact(instancesTopic, member.node) ?? {};
  const disk =
    typeof dataDir === 'string' && diskOf(sources.fact(inventoryTopic, member.node), dataDir);
  return {
    id: member.host,
    node: member.node,
    name: settings?.name ?? member.record.name,
    env: member.record.env,
    roles: isHeld(meta) ? [] : effectiveRoles([...assigned, ...included], settings?.roles ?? {}),
    meta: isHeld(meta) ? { ...meta, voter: 'never' } : meta,
    joinedAtWallMs: member.record.admittedAt,
    ...(member.record.ownMeta === undefined ? {} : { ownMeta: member.record.ownMeta }),
    liveness: host?.isLeaving === true && liveness !== 'alive' ? 'left' : liveness,
    isDrained: isDrainedNow(settings, host) || host?.isDraining === true,
    capacity: capacityOf(inventory),
    ...disk,
    address: host === null || host.advertise === '' ? null : host.advertise,
    ...(host === null ? {} : { level: host.level }),
    // If it is unknown which CPU architectures the host can emulate, omit the list, so that the planner does not rule
    // out the host for any image.
    ...(architecture === null || emulated === null
      ? {}
      : { processors: architecturesOf(architecture, emulated) }),
  };
}

/** Rounds down to whole GiB, because some file systems report a size that varies with their use. */
function diskOf(inventory: InventoryFact | null, dataDir: string): Pick<HostView, 'diskBytes'> {
  const total = freeAt(inventory, dataDir)?.totalBytes;
  return total === undefined ? {} : { diskBytes: total - (total % 2 ** 30) };
}

/** Whether the host is drained. A drain that lasts until the next boot ends once the host reports a new boot ID. */
function isDrainedNow(settings: HostSettings | null, host: HostFact | null): boolean {
  if (settings?.isDrained !== true) return false;
  const { boot } = settings.drain ?? {};
  const { bootId = '' } = host ?? {};
  return boot === undefined || bootId === '' || bootId === boot;
}

export function effectiveRoles(
  given: readonly string[],
  overrides: Readonly<Record<string, boolean>>,
): readonly string[] {
  const roles = new Set(given.filter((role) => overrides[role] !== false));
  for (const [role, isOn] of Object.entries(overrides)) if (isOn) roles.add(role);
  return [...roles].toSorted(compareText);
}

/**
 * Rounds memory down to a multiple of 64 MiB, because the total that the kernel reports varies slightly with each
 * kernel update.
 */
function capacityOf({ processors, memoryBytes }: ReportedInventory): HostView['capacity'] {
  if (processors === null || memoryBytes === null) return null;
  const step = 64 << 20;
  return { cpu: processors, memoryBytes: Math.floor(memoryBytes / step) * step };
}
