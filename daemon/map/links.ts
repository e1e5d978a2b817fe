/**
 * Computes the relationships between the map's boxes, such as which host runs a service. They are drawn as lines only
 * for the selected box.
 */
import type { MapAnswer, MapLink, MapRelation } from './response.ts';
import type { MapInput, KnownLease } from './input.ts';

const linksMax = 5_000;

/**
 * Lists the relationships between all boxes, or only those of the `selected` box. `boxOf` maps each host, service and
 * storage to the box that represents it. Duplicate lines to the summary box of a collapsed group are merged.
 */
export function linksOf(
  known: MapInput,
  boxOf: ReadonlyMap<string, string>,
  selected: string | undefined,
): Pick<MapAnswer, 'links' | 'moreLinks'> {
  const found = new Map<string, MapLink>();
  const add = (relation: MapRelation, id: string, others: readonly string[]): void => {
    const from = boxOf.get(id);
    for (const other of others) {
      const to = boxOf.get(other);
      if (from === undefined || to === undefined || from === to) continue;
      if (selected !== undefined && selected !== from && selected !== to) continue;
      found.set(`${relation} ${from} ${to}`, { from, to, relation });
    }
  };
  const host = (name: string): string => `host/${name}`;
  const hold = (id: string, lease: KnownLease | null): void => {
    if (lease === null) return;
    add('holds', id, lease.holder === null ? [] : [host(lease.holder)]);
    add('next', id, lease.next.map(host));
  };
  for (const { name, uses, storage } of known.services) {
    const needs = uses.map((other) => `service/${other}`);
    add('uses', `service/${name}`, storage === null ? needs : [...needs, `storage/${storage}`]);
  }
  for (const { name, on } of known.services) add('runs', `service/${name}`, on.map(host));
  for (const { name, lease } of known.services) hold(`service/${name}`, lease);
  for (const { name, lease, activeOn, others } of known.storage) {
    hold(`storage/${name}`, lease);
    const having = others.filter(({ hasFiles }) => hasFiles).map((one) => one.host);
    add('files', `storage/${name}`, (activeOn === null ? having : [activeOn, ...having]).map(host));
  }
  const links = [...found.values()];
  return { links: links.slice(0, linksMax), moreLinks: Math.max(0, links.length - linksMax) };
}
