/** Derives each host's VRRP settings from the plan, and decides when a host must give up an address. */
import { isHostAddress } from '../../crdt/addresses/host-address.ts';
import { compareText } from '../../crdt/codec.ts';
import { hash32 } from '../../crdt/hash32.ts';
import type { HostView } from '../../crdt/model.ts';
import { floatingRoles, type FloatingRole } from './service.ts';
import { addressTopic, type DesiredAddress, unreported } from './schema/status.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import type { Topic } from '../../crdt/facts/topic.ts';
import { definePlanHooks, type RenderContext } from '../../daemon/sdk/plan.ts';

export default definePlanHooks({
  render: (context) => {
    const used = new Set<number>();
    const floating = floatingRoles(context.committed.inputs).flatMap((role) => {
      let routerId = ((hash32(role.address) >>> 0) % 255) + 1;
      while (used.has(routerId)) routerId = (routerId % 255) + 1;
      used.add(routerId);
      return role.hosts.includes(context.self) ? [desiredAddress(context, role, routerId)] : [];
    });
    return floating.length === 0 ? {} : { floating };
  },
  explain: (before, after) => {
    const [was, is] = [before === null ? [] : floatingRoles(before), floatingRoles(after)];
    const changes = (from: typeof is, to: typeof is, verb: string, how: string) =>
      to.flatMap(({ name, address }) =>
        from.some((one) => one.name === name && one.address === address)
          ? []
          : { name: `role ${name}`, what: `${verb} the address ${address}`, how },
      );
    return [
      ...changes(is, was, 'loses', ''),
      ...changes(was, is, 'gets', 'its hosts install and run keepalived'),
      ...is
        .filter(({ name, hook }) => was.some((one) => one.name === name && one.hook !== hook))
        .map(({ name }) => ({ name: `role ${name}`, what: 'changes its address hook', how: '' })),
    ];
  },
});

function desiredAddress(
  context: RenderContext,
  role: FloatingRole,
  routerId: number,
): DesiredAddress {
  const { self, listeners, document } = context;
  const { address, name } = role;
  const factOf = <Fact>(topic: Topic<Fact>, { node }: HostView): Fact | undefined =>
    context.facts(topic).find(({ owner }) => owner === node)?.value;
  const members = context.hosts
    .filter(({ id, liveness }) => role.hosts.includes(id) && liveness !== 'left')
    .toSorted((a, b) => compareText(a.id, b.id))
    .map((host) => ({
      ...host,
      ...(factOf(addressTopic, host)?.[address] ?? unreported),
      source: [host.address, ...(factOf(hostTopic, host)?.addresses ?? [])]
        .filter(isHostAddress)
        .find((one) => one !== address && one.includes(':') === address.includes(':')),
    }));
  const rank = members.findIndex(({ id }) => id === self);
  const others = members.filter(({ id }) => id !== self);
  const online = others.filter(({ liveness }) => liveness === 'alive');
  const needs = [
    ...(listeners.some((one) => one.kind === 'site' && one.role === name) ? ['lb'] : []),
    ...(document.servers ?? []).filter((one) => one.role === name).map(({ kind }) => kind),
  ];
  // A host that serves only some things is better than no host at all.
  const hasSuccessor = online.some(
    (one) => one.isReady && !one.isDrained && needs.every((unit) => one.running.includes(unit)),
  );
  const holders = online.filter(({ isHeld }) => isHeld);
  const ownTakeover = String(members[rank]?.takenAtMs);
  const hasSenior = holders.some(
    (one) => members.indexOf(one) < rank && one.takeovers.split(',').includes(ownTakeover),
  );
  return {
    address,
    hook: role.hook,
    routerId,
    // Each step of 25 delays a takeover by 25 ms, so that two standbys do not take the address at once.
    priority: Math.max(1, 250 - Math.max(0, rank) * Math.min(25, Math.ceil(200 / members.length))),
    source: members[rank]?.source ?? null,
    peers: [...new Set(others.flatMap(({ source }) => source ?? []))],
    needs: hasSuccessor ? needs : [],
    isDrained: hasSuccessor && members[rank]?.isDrained === true,
    rival: holders.length === 0 ? 'none' : hasSenior ? 'senior' : 'other',
    takeovers: others.flatMap(({ takenAtMs }) => (takenAtMs === 0 ? [] : takenAtMs)).join(),
  };
}
