/**
 * Computes the position of every box and group on the cluster map. Positions depend only on the member list and the
 * configuration, so they are the same on every host and do not shift when a host fails.
 */
import type { MapAnswer, MapLink, MapRelation } from '../answers/map.ts';
import { BoxTexts, type BoxText } from './box-text.ts';
import { widthInPdf, widthOnScreen, type Measure } from './helvetica.ts';
import {
  boxId,
  type MapInput,
  type MapItem,
  type KnownWorkload,
  type KnownLease,
} from './input.ts';
import { hostLanes, roleLanes, type Lane } from './lanes.ts';
import { compareNames, byName } from './order.ts';
import { sheetsOf, type Block, type Sheet } from './grid.ts';
import { laneFont, margin, widthOf } from './sizes.ts';
import { visibleText, wrapped } from './text.ts';
import { hostCounts, workCounts } from './status-text.ts';
import { count } from '../../crdt/listed.ts';

/**
 * If the map has more hosts than this, each group of hosts is collapsed into one summary box. The same limit applies to
 * services and storage.
 */
export const expandedMax = 60;

export interface MapOptions {
  /** The metadata key by which to group hosts, or 'network'. By default it is chosen from the hosts' metadata. */
  readonly by?: string | undefined;
  /** The name of a lane (a group of boxes) to show in full, even if the map is large enough for lanes to be collapsed. */
  readonly lane?: string | undefined;
  /** Whether to show every box, instead of collapsing groups into summary boxes on a large map. */
  readonly isWhole?: boolean | undefined;
  /**
   * The ID of the selected box. The group that contains it is expanded, and only the relationships of this box are
   * listed.
   */
  readonly selected?: string | undefined;
}

/** The space available on a printed page. */
export interface Paper {
  readonly columns: number;
  readonly heightMax: number;
}

const screenColumns = 5;
/** The minimum map width, which leaves space for the title and time even above a single box. */
const columnsMin = 3;

export function layoutMap(known: MapInput, options: MapOptions = {}): MapAnswer {
  const sorted = inOrder(known);
  const { sections, boxOf } = drawingOf(sorted, options, widthOnScreen);
  const sheet = sheetsOf(sections, { columns: screenColumns })[0]!;
  const right = Math.max(0, ...sheet.lanes.map(({ x, width }) => x + width));
  const width = Math.max(right + margin, widthOf(columnsMin));
  return { ...toResponse(sorted, sheet, width), ...linksOf(sorted, boxOf, options.selected) };
}

/**
 * Lays out the map for printing. All lanes are expanded because paper is not interactive, and relationships appear only
 * as text in the boxes.
 */
export function mapPages(known: MapInput, { by }: MapOptions, paper: Paper): readonly MapAnswer[] {
  const sorted = inOrder(known);
  const { sections } = drawingOf(sorted, { by, isWhole: true }, widthInPdf);
  return sheetsOf(sections, paper).map((sheet) =>
    toResponse(sorted, sheet, widthOf(paper.columns)),
  );
}

function toResponse(known: MapInput, sheet: Sheet, width: number): MapAnswer {
  const { cluster, env, at, seenBy, hosts, services } = known;
  return {
    cluster,
    env,
    at,
    seenBy,
    hosts: `${count(hosts.length, 'host')}: ${hostCounts(hosts)}`,
    services:
      services.length === 0
        ? 'no services'
        : `${count(services.length, 'service')}: ${workCounts(services)}`,
    width,
    ...sheet,
    links: [],
    moreLinks: 0,
  };
}

interface Drawing {
  readonly sections: readonly (readonly Block[])[];
  /** Maps each host, service and storage to the ID of the box that represents it. */
  readonly boxOf: ReadonlyMap<string, string>;
}

function drawingOf(known: MapInput, options: MapOptions, measure: Measure): Drawing {
  const texts = new BoxTexts(known, measure);
  const titleFor = (text: string, width: number): readonly string[] =>
    wrapped(visibleText(text), { width, font: laneFont, measure });
  const boxOf = new Map<string, string>();
  /** Expanded groups of boxes come first, followed by one extra group that has a summary box for each collapsed group. */
  const fold = (lanes: readonly Lane<MapItem>[], title: string): Block[] => {
    const total = lanes.reduce((sum, { members }) => sum + members.length, 0);
    const isFew = options.isWhole === true || total <= expandedMax;
    const blocks: Block[] = [];
    const folded: BoxText[] = [];
    for (const lane of lanes) {
      const { name, members } = lane;
      const ids = members.map((member) => boxId(member));
      if (isFew || name === options.lane || ids.includes(options.selected ?? '')) {
        for (const id of ids) boxOf.set(id, id);
        blocks.push({ name, titleFor, boxes: members.map((member) => texts.of(member)) });
      } else {
        const box = texts.ofLane(lane);
        for (const id of ids) boxOf.set(id, box.id);
        folded.push(box);
      }
    }
    return folded.length === 0 ? blocks : [...blocks, { name: title, titleFor, boxes: folded }];
  };
  const work = roleLanes<KnownWorkload>([...known.services, ...known.storage]);
  const hosts = fold(hostLanes(known.hosts, options.by), 'hosts');
  return { sections: [hosts, fold(work, 'services')], boxOf };
}

/**
 * Sorts the input so that the map does not depend on the order in which hosts reported. Failover candidates are not
 * sorted, because they are listed by priority.
 */
function inOrder(known: MapInput): MapInput {
  return {
    ...known,
    hosts: known.hosts
      .map((host) => ({ ...host, roles: host.roles.toSorted(compareNames) }))
      .toSorted(byName),
    services: known.services
      .map((service) => ({
        ...service,
        on: service.on.toSorted(compareNames),
        uses: service.uses.toSorted(compareNames),
      }))
      .toSorted(byName),
    storage: known.storage
      .map((storage) => ({
        ...storage,
        others: storage.others.toSorted((a, b) => compareNames(a.host, b.host)),
      }))
      .toSorted(byName),
  };
}

const linksMax = 5_000;

/**
 * Lists the relationships between all boxes, or only those of the `selected` box. `boxOf` maps each host, service and
 * storage to the box that represents it. Duplicate lines to the summary box of a collapsed group are merged.
 */
function linksOf(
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
