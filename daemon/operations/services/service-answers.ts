/**
 * Shapes of the answers about services and their instances: types only, shared with the client's views.
 * A contract: add fields, never change or drop one.
 */
import type { InstanceEnd } from '../../../crdt/facts/instances-fact.ts';
import type { JobRow } from '../jobs/job-answers.ts';
import type { ChangeAnswer } from './change-answers.ts';

export interface InstanceRow {
  readonly service: string;
  readonly host: string;
  readonly instance: string;
  /**
   * As the engine says; 'missing': planned and not there; 'unknown': its host is dead; 'standby': made ready where its lease
   * is not held.
   */
  readonly state: string;
  readonly health: string;
  readonly image: string;
  /** Fencing epoch where its lease is held; null elsewhere, and for what needs no lease. */
  readonly epoch: number | null;
  readonly ports: readonly {
    readonly name: string;
    readonly container: number;
    readonly host: number | null;
    readonly number: number | null;
    /** Absent: tcp. */
    readonly protocol?: 'udp';
  }[];
  /** Owner's wall clock, ISO 8601; null when it never ran. */
  readonly since: string | null;
  readonly restarts: number;
  /** Why it does not run, or why that is not certain. */
  readonly reason: string | null;
  /** The engine's own words for `reason`, for whoever looks closer. Absent: there are no others. */
  readonly engineSaid?: string;
  /** Age of the report in milliseconds. */
  readonly ageMs: number;
  readonly slot: string;
  readonly containerId: string;
  /** How long the instance has run without an end and passed its check; 0 otherwise. */
  readonly steadyMs: number;
  /** How its program ended last, also when it runs again since; null: it has not, or its host does not say. */
  readonly lastEnd: InstanceEnd | null;
  /** Last answer to its check, while that is not good: '404 for /missing'. */
  readonly healthAnswer: string | null;
  /** All that its check has written last, where that is more. Absent: it is not. */
  readonly healthOutput?: string;
  /** The container is to be made anew and still runs as it was. */
  readonly isDue: boolean;
  /** The instance gets no new traffic, and ends with its last connection. Absent: it stays. */
  readonly isLeaving?: true;
  /** Why clients do not reach it at one of its ports there; null: they do, as far as its host says. */
  readonly closedPort: string | null;
  /** 'nothing listens on port 8081': its program runs, and nobody reaches it. Absent: somebody may, as far as its host says. */
  readonly idlePort?: string;
  /** For people: what it is doing, and why it is not as desired, as `status`, `apply --wait` and alerts say it. */
  readonly condition: WorkState;
  readonly cause: string | null;
}

export interface ServiceRow {
  readonly name: string;
  readonly role: string;
  readonly image: string;
  readonly enabled: boolean;
  readonly desired: number;
  readonly running: number;
  readonly healthy: number;
  /** The worst of its instances speaks for it. */
  readonly condition: WorkState;
  /** Why it is not as desired, and what to do; null: nothing to say. */
  readonly cause: string | null;
  readonly todo: string | null;
}

export interface ServiceDetails extends ServiceRow {
  readonly id: string;
  readonly source: string;
  /** '<service>.<env>.internal'. */
  readonly address: string;
  readonly ports: readonly {
    readonly name: string;
    readonly container: number;
    readonly host: number | null;
    readonly number: number | null;
    readonly protocol: string;
    readonly expose: string;
  }[];
  /** As desired. */
  readonly spec: unknown;
  /** When it runs and how it went, of a job. Absent: it is none, or a daemon of an earlier release answers. */
  readonly job?: JobRow;
  readonly placements: readonly { readonly slot: string; readonly host: string }[];
  readonly instances: readonly InstanceRow[];
  /** The last change of the service, and how far that has come. Absent: it has not changed since it was made, or a daemon of an earlier release answers. */
  readonly change?: ChangeAnswer;
}

export interface NameRow {
  readonly service: string;
  /** '<service>.<env>.internal', at `address`, where the port has `number`. */
  readonly name: string;
  readonly address: string;
  /**
   * At which the port has the number that it has inside: `container`. In containers the service's plain name leads there. Absent: not
   * every host knows of such addresses.
   */
  readonly ownAddress?: string;
  readonly port: string;
  readonly protocol: string;
  readonly number: number | null;
  readonly container: number;
  /** '<address>:<port>' that this host sends to. */
  readonly targets: readonly string[];
}

/**
 * `running`: as desired. `done`: a job that has ended well. `starting`: it is being made, or its check has not passed yet. `outdated`: it runs, but not as it is
 * wanted now. `unhealthy`: its check fails. `failing`: its program ends, or cannot be started. `down`: no host runs it.
 * `degraded`: some instances of a service are ready, and others are down.
 * `stopped`, `stopping`: an operator wants it so. `standby`: made ready where its lease is not held. `unknown`: whoever could
 * say does not answer.
 */
export type WorkState =
  | 'running'
  | 'done'
  | 'standby'
  | 'stopped'
  | 'stopping'
  | 'starting'
  | 'unknown'
  | 'outdated'
  | 'unhealthy'
  | 'degraded'
  | 'down'
  | 'failing';
