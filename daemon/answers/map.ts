/**
 * The types of the cluster map API, shared with the web UI and the CLI. Coordinates are in pixels from the top left
 * corner. This is a public contract: fields may be added, but never changed or removed.
 */

/**
 * The health category that determines a box's color and icon; the text is in `state`. `off` means intentionally not
 * running.
 */
export type MapTone = 'ok' | 'busy' | 'warn' | 'bad' | 'unknown' | 'off';

export interface MapBounds {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

/** A group of boxes on the map: the hosts of one network or location, or the services and storage of one role. */
export interface MapLane extends MapBounds {
  /**
   * The name of this group of boxes, such as '10.0.1.0/24', 'dc=east' or 'role web'. Pass it as the `lane` parameter to
   * expand the group.
   */
  readonly name: string;
  /** The title of this group of boxes, split into lines as drawn. */
  readonly title: readonly string[];
}

export interface MapBox extends MapBounds {
  /**
   * The box's ID, such as 'host/web-1', 'service/site' or 'storage/files'. The summary box of a collapsed group has an
   * ID such as 'lane/10.0.1.0/24'.
   */
  readonly id: string;
  readonly kind: 'host' | 'service' | 'storage' | 'hosts' | 'services';
  readonly name: string;
  /** The name of the lane (the group of boxes on the map) that contains this box. */
  readonly lane: string;
  /** The status text, such as 'ready', 'dead: last seen 14:01 UTC', '1 of 2 running, failing' or '12 ready, 1 dead'. */
  readonly state: string;
  readonly tone: MapTone;
  /** Whether the host is offline. Its box stays in its usual position and has a dashed border. */
  readonly isAbsent: boolean;
  /** The full name, split into lines as drawn. */
  readonly title: readonly string[];
  /** The details drawn below the status. Each detail is a list of lines. */
  readonly facts: readonly (readonly string[])[];
  /** The host's address. Present only for hosts. */
  readonly address?: string | null;
  readonly roles?: readonly string[];
  /**
   * The number of hosts, or of services and storage, that this box summarizes. Present only if the box represents a
   * collapsed group.
   */
  readonly count?: number;
}

/**
 * The kind of link between two boxes. `runs`: the service has an instance on the host. `holds`: the host holds the
 * lease. `next`: the host is a failover candidate for the lease (listed best first). `files`: the host has files of the
 * storage. `uses`: the service depends on another service or on the storage.
 */
export type MapRelation = 'runs' | 'holds' | 'next' | 'files' | 'uses';

export interface MapLink {
  /** The ID of the service or storage box at which this line on the map starts. `to` is the ID of the related box. */
  readonly from: string;
  readonly to: string;
  readonly relation: MapRelation;
}

export interface MapAnswer {
  readonly cluster: string;
  readonly env: string;
  /** When the map was generated, in ISO 8601 format, by the clock of the generating host. */
  readonly at: string;
  readonly seenBy: string;
  /** A summary of the hosts, such as '5 hosts: 4 ready, 1 dead'. */
  readonly hosts: string;
  /** A summary of the services, such as '12 services: 11 healthy, 1 failing'. */
  readonly services: string;
  readonly width: number;
  readonly height: number;
  readonly lanes: readonly MapLane[];
  readonly boxes: readonly MapBox[];
  /** The relationships between boxes, which are drawn as lines when a user selects a box. */
  readonly links: readonly MapLink[];
  /** The number of relationships between boxes that were omitted from `links` because there are too many. */
  readonly moreLinks: number;
}

/** The map rendered as an SVG or PDF file. */
export type MapFile =
  | { readonly format: 'svg'; readonly text: string }
  | { readonly format: 'pdf'; readonly base64: string; readonly pages: number };
