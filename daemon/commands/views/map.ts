/** Formats the cluster map as text: a table of hosts by group, and a table of the services and storage on them. */
import type { MapAnswer, MapBox, MapRelation, MapTone } from '../../answers/map.ts';
import { formatTable, when } from '../layout.ts';
import { count } from '../../../crdt/listed.ts';
import type { Style, ViewContext } from '../terminal.ts';

export function mapText(map: MapAnswer, { style }: ViewContext): string {
  const { cluster, env, seenBy, at, hosts, services, moreLinks } = map;
  const work = serviceTable(map, style);
  return [
    `${cluster} / ${env} as reported by ${seenBy} at ${when(at)}`,
    `${hosts}; ${services}`,
    '',
    hostTable(map, style).trimEnd(),
    ...(work === '' ? [] : ['', work.trimEnd()]),
    ...(moreLinks === 0
      ? []
      : [
          '',
          `${moreLinks} connections are not shown: run \`trellis map --select NAME\` to see those of one host or service`,
        ]),
  ].join('\n');
}

function hostTable(map: MapAnswer, style: Style): string {
  const boxes = map.boxes.filter(({ kind }) => kind === 'host' || kind === 'hosts');
  const rows = boxes.map((box) => [
    ...named(box, style, 'host'),
    box.address ?? '',
    (box.roles ?? []).join(','),
    box.kind === 'hosts' ? box.facts.flat().join('') : linked(map, box, 'runs'),
  ]);
  return formatTable(
    ['LANE', 'HOST', 'STATE', 'ADDRESS', 'ROLES', 'RUNS'],
    oncePerLane(rows),
    style,
  );
}

function serviceTable(map: MapAnswer, style: Style): string {
  const boxes = map.boxes.filter(({ kind }) => kind !== 'host' && kind !== 'hosts');
  const rows = boxes.map((box) => [
    ...named(box, style, 'service'),
    linked(map, box, box.kind === 'storage' ? 'files' : 'runs'),
    linked(map, box, 'next'),
    box.kind === 'services' ? box.facts.flat().join('') : linked(map, box, 'uses'),
  ]);
  return formatTable(
    ['LANE', 'SERVICE', 'STATE', 'HOSTS', 'FAILOVER', 'USES'],
    oncePerLane(rows),
    style,
  );
}

/**
 * Returns the group, name and state cells for one item of the cluster map. For a collapsed group, the name cell shows
 * how many items it contains.
 */
function named(box: MapBox, style: Style, noun: string): string[] {
  const { name, lane, state, tone, count: many } = box;
  const shown = style[colors[tone]](state);
  return many === undefined ? [lane, name, shown] : [name, count(many, noun), shown];
}

const colors: Readonly<Record<MapTone, 'good' | 'warn' | 'bad' | 'dim'>> = {
  ok: 'good',
  busy: 'warn',
  warn: 'warn',
  bad: 'bad',
  unknown: 'dim',
  off: 'dim',
};

/**
 * Lists the items of the cluster map that have the given relation to this one, such as the services that run on a host
 * or the hosts that run a service.
 */
function linked({ links }: MapAnswer, { id, kind }: MapBox, relation: MapRelation): string {
  const [own, other] = kind === 'host' ? (['to', 'from'] as const) : (['from', 'to'] as const);
  return links
    .filter((link) => link.relation === relation && link[own] === id)
    .map((link) => link[other].slice(link[other].indexOf('/') + 1))
    .join(' ');
}

function oncePerLane(rows: readonly (readonly string[])[]): readonly (readonly string[])[] {
  return rows.map((row, at) => (row[0] === rows[at - 1]?.[0] ? ['', ...row.slice(1)] : row));
}
