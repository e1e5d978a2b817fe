/**
 * Caches the last observed state of this host's containers, and queries the engine to keep it current. For containers
 * that run under a lease, it uses the container list instead of inspecting them, because they may be frozen and an
 * inspection would hang.
 */
import type { ContainerInfo } from 'dockerode';
import type { EngineEvent } from '../engine/engine.ts';
import { isMissing, reasonOf } from '../engine/errors.ts';
import { label } from '../labels.ts';
import { replacementRoleOf } from '../network/address-keys.ts';
import {
  type ContainerState,
  healthCheckOutput,
  fromInspection,
  fromListEntry,
} from './container-state.ts';
import { Limiter } from '../queues.ts';
import { queryContainers, inspectExisting } from '../engine/calls.ts';
import type { BaseParts } from '../parts.ts';

/**
 * The maximum number of concurrent inspections. It equals the limit on concurrent starts, because inspecting a starting
 * container blocks until the start finishes.
 */
const inspectsMax = 16;
/**
 * How many times, and how often, to poll the container list until it reflects an event. The interval grows if the
 * engine is slow.
 */
const listPollsMax = 150;
const quickPolls = 40;
const listPollMs = 25;
const slowPollMs = 250;

interface Query {
  /** The container's state in the list, or '' if it has changed since. */
  readonly listed: string;
  /** True to use only the container list instead of an inspection. See `exclusive.ts`. */
  readonly isListed: boolean;
  /** Whether the container is running according to the latest event, or undefined if there was none. */
  isRunning: boolean | undefined;
  /** True if the container has changed since the query was sent. */
  isStale: boolean;
}

type Parts = Pick<BaseParts, 'engine' | 'context' | 'network' | 'gates' | 'lastExits' | 'history'>;

export class SeenContainers {
  readonly #parts: Parts;
  readonly #inspects = new Limiter(inspectsMax);
  readonly #all = new Map<string, ContainerState>();
  readonly #inspecting = new Map<string, Query & { work: Promise<void> }>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  all(): readonly ContainerState[] {
    return [...this.#all.values()];
  }

  get(id: string): ContainerState | undefined {
    return this.#all.get(id);
  }

  delete(id: string): void {
    this.#all.delete(id);
  }

  /** Marks all containers for inspection at the next scan, because events may have been lost. */
  doubt(): void {
    for (const [id, seen] of this.#all) this.#all.set(id, { ...seen, listed: '' });
  }

  /** Returns a container's address. One that shares another container's network has that container's address. */
  addressOf({ joins, address }: ContainerState): string | null {
    return joins === null ? address : (this.#all.get(joins)?.address ?? null);
  }

  /**
   * Refreshes a container's state. Only one query per container runs at a time, so responses stay in order and a burst
   * of events causes just one more query. Never rejects.
   */
  inspect(id: string, how: Omit<Query, 'isStale'>): Promise<void> {
    const running = this.#inspecting.get(id);
    if (running !== undefined) {
      running.isStale = true;
      running.isRunning = how.isRunning ?? running.isRunning;
      return running.work;
    }
    const entry = { ...how, isStale: false, work: Promise.resolve() };
    entry.work = this.#inspectUntilFresh(id, entry).finally(() => this.#inspecting.delete(id));
    this.#inspecting.set(id, entry);
    return entry.work;
  }

  async #inspectUntilFresh(id: string, entry: Query): Promise<void> {
    do {
      entry.isStale = false;
      try {
        if (entry.isListed) await this.#listUntilTrue(id, entry);
        else await this.#inspectOnce(id, entry);
      } catch (error) {
        if (isMissing(error)) this.#all.delete(id);
        else
          this.#parts.context.log.debug('docker.inspect-failed', { id, reason: reasonOf(error) });
      }
    } while (entry.isStale && !this.#parts.context.timers.stopped.aborted);
  }

  async #inspectOnce(id: string, entry: Query): Promise<void> {
    const info = await this.#inspects.run(() => inspectExisting(this.#parts.engine, id));
    this.#remember(
      fromInspection(info, this.#parts.network.name, entry.isStale ? '' : entry.listed),
    );
  }

  /**
   * Polls the container list until it matches the latest event. The engine sends events shortly before its list
   * reflects them.
   */
  async #listUntilTrue(id: string, entry: Query): Promise<void> {
    const { timers } = this.#parts.context;
    for (let polls = 0; polls < listPollsMax && !timers.stopped.aborted; polls++) {
      const [info] = await queryContainers(this.#parts.engine, { filters: { id: [id] } });
      if (info === undefined) this.#all.delete(id);
      else this.take(info);
      const seen = this.#all.get(id);
      const { isRunning } = entry;
      if (isRunning === undefined || seen === undefined || seen.isRunning === isRunning) return;
      await timers.pause(polls < quickPolls ? listPollMs : slowPollMs);
    }
  }

  take(info: ContainerInfo): void {
    const wallMs = this.#parts.context.clock.wallMs();
    const before = this.#all.get(info.Id);
    this.#remember(fromListEntry(info, { network: this.#parts.network.name, before, wallMs }));
  }

  #remember(seen: ContainerState): void {
    this.#all.set(seen.id, seen);
    if (seen.ended !== null) {
      if (this.#parts.gates.mayBeFrozen(seen.labels))
        this.#parts.lastExits.gateIsClosed(seen.id, seen.ended);
      this.#parts.lastExits.saw(seen.id, seen.ended);
    }
    if (seen.run !== null && replacementRoleOf(seen.name) === null)
      this.#parts.history.found(seen.id, seen.labels[label.instance] ?? '', seen.run);
  }

  /** Fetches the output of Docker's own health check, which the container list does not include. Never rejects. */
  async askWhy({ id, labels }: EngineEvent): Promise<void> {
    if (!this.#parts.gates.isOpen(labels[label.lease] ?? '')) return;
    try {
      const info = await inspectExisting(this.#parts.engine, id);
      const seen = this.#all.get(id);
      if (seen !== undefined) this.#all.set(id, { ...seen, engineAnswer: healthCheckOutput(info) });
    } catch (error) {
      // The container has been frozen or removed, so its health no longer matters.
      this.#parts.context.log.debug('docker.inspect-failed', { id, reason: reasonOf(error) });
    }
  }
}
