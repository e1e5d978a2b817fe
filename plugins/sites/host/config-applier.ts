/**
 * Applies the desired configuration to this host's haproxy. Uses runtime commands where possible, and otherwise writes
 * a new set of configuration files and reloads haproxy.
 */
import type { PluginContext } from '../../api.ts';
import { ConfigValidator, type Draft, type BalancerInput } from './config-validator.ts';
import type { Control, Running } from './control.ts';
import { parseFingerprint } from './draft.ts';
import { entryCommands, isSwapDue, writtenEntries, type Entries } from './entries.ts';
import type { Files, Generations } from './generations.ts';
import { updateTlsFiles } from './live-certificates.ts';
import { cannotBind, type BalancerProcess } from './process.ts';
import { count } from '../../../crdt/listed.ts';
import { hostError } from '../../shared/host-error.ts';
import { type SiteCount, readCounts } from './stats.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

/** Changes within this time after a reload are batched into one further reload. */
const reloadGapMs = 2_000;
const upMsMax = 30_000;
const pollMs = 10;
const pollsPerLogCheck = 50;
/** How often the current haproxy configuration files are checked for modification on disk. */
const verifyMs = 30_000;

export interface ApplyResult {
  readonly draft: Draft;
  readonly changes: readonly string[];
  /** The time until haproxy will be reloaded, or null if the new configuration is already active. */
  readonly waitMs: number | null;
}

interface Parts {
  readonly context: Pick<PluginContext, 'clock' | 'timers' | 'log'>;
  readonly control: Control;
  readonly generations: Generations;
  readonly process: BalancerProcess;
}

/** What is known about one haproxy worker process. A reload starts a new worker. */
interface WorkerState {
  readonly pid: number;
  entries: Entries;
  content: string;
  certificates: ReadonlyMap<string, string>;
}

export class ConfigApplier {
  /** The request counts at the last reload, which resets the counters of haproxy. */
  counted: readonly SiteCount[] = [];
  readonly validator = new ConfigValidator();
  readonly #parts: Parts;
  #known: WorkerState | null = null;
  #written: Files | null = null;
  #verifiedMs = 0;
  #reloadedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get isSwapDue(): boolean {
    return isSwapDue(this.#known?.entries ?? new Map(), this.#parts.context.clock.monotonicMs());
  }

  /**
   * Routes requests to the hosts that currently run instances. Server entries that haproxy does not have yet are added
   * by the next reload.
   */
  async follow(running: Running, routes: BalancerInput['balancer']): Promise<void> {
    const { control, context } = this.#parts;
    const { content } = parseFingerprint(running.description);
    if (this.#known?.pid !== running.pid)
      this.#known = { pid: running.pid, entries: new Map(), content, certificates: new Map() };
    const known = this.#known;
    const { commands, endings, entries } = entryCommands(
      routes,
      known.entries,
      context.clock.monotonicMs(),
    );
    // Clear the cached state of the server entries before sending, because it would be wrong if only some of the
    // commands reached haproxy.
    known.entries = new Map();
    await control.send(commands);
    if (endings.length > 0) await control.sendToOldWorkers(endings);
    known.entries = entries;
  }

  /** Applies the desired configuration. If haproxy is running, call `follow` first. */
  async carry(
    running: Running | null,
    input: BalancerInput,
    signal: AbortSignal,
  ): Promise<ApplyResult> {
    const wanted = await this.validator.draft(input);
    const isSame = parseFingerprint(running?.description ?? '').structure === wanted.mark.structure;
    if (running !== null && isSame) {
      const carried = await this.#withoutReload(wanted, input);
      if (carried !== null) return carried;
    }
    const waitMs = this.#reloadedMs + reloadGapMs - this.#parts.context.clock.monotonicMs();
    if (running !== null && waitMs > 0) return { draft: wanted, changes: [], waitMs };
    const draft = await this.#write(input);
    try {
      await this.#load(running, draft, signal);
    } finally {
      await this.#settle();
    }
    const sites = count(draft.balancer.sites.length, 'site');
    const change = `load balancer ${running === null ? 'started' : 'reloaded'} with ${sites}`;
    return { draft, changes: [change], waitMs: null };
  }

  /** Applies the new configuration with haproxy runtime commands. Returns null if a reload is needed after all. */
  async #withoutReload(wanted: Draft, input: BalancerInput): Promise<ApplyResult | null> {
    const { control, context } = this.#parts;
    const known = this.#known;
    if (known === null) return null;
    const damaged = await this.#damaged();
    const isNews = known.content !== wanted.mark.content;
    if (!isNews && damaged === null && this.#written !== null)
      return { draft: wanted, changes: [], waitMs: null };
    const draft = await this.#write(input);
    if (draft.mark.structure !== wanted.mark.structure) return null;
    try {
      if (isNews) await updateTlsFiles(control, draft.secure, known.certificates);
    } catch (error) {
      context.log.warn('balancer.certificates-not-taken', { reason: reasonOf(error) });
      return null;
    }
    known.content = draft.mark.content;
    known.certificates = draft.secure.certificates;
    await this.#settle();
    const changes = [
      ...(isNews ? ['load balancer certificates replaced'] : []),
      ...(damaged === null ? [] : [`restored ${damaged}, which was modified or removed`]),
    ];
    return { draft, changes, waitMs: null };
  }

  async #damaged(): Promise<string | null> {
    const nowMs = this.#parts.context.clock.monotonicMs();
    if (this.#written === null || nowMs - this.#verifiedMs < verifyMs) return null;
    this.#verifiedMs = nowMs;
    return await this.#parts.generations.damaged(this.#written);
  }

  async #write(input: BalancerInput): Promise<Draft> {
    const { generations } = this.#parts;
    const { draft, files } = await this.validator.accept(input, (all) => generations.put(all));
    this.#written = files;
    return draft;
  }

  async #settle(): Promise<void> {
    if (this.#written !== null) await this.#parts.generations.settle(this.#written);
  }

  async #load(before: Running | null, draft: Draft, signal: AbortSignal): Promise<void> {
    const { control, process, context } = this.#parts;
    const counted =
      before === null ? [] : await readCounts(control, draft.balancer.sites, this.counted);
    await process.markLog();
    await (before === null ? process.start() : control.reload());
    const { pid, description } = await this.#untilNew(before, signal);
    // If haproxy was already starting before the new files were written, it may have read the previous configuration.
    if (parseFingerprint(description).structure !== draft.mark.structure)
      throw hostError(
        'haproxy started with an outdated configuration',
        `check ${process.logPlace}`,
      );
    this.#reloadedMs = context.clock.monotonicMs();
    this.counted = counted;
    const { content } = parseFingerprint(description);
    const certificates = content === draft.mark.content ? draft.secure.certificates : new Map();
    // A freshly started haproxy may have read an earlier configuration that differs only in which server entries are
    // enabled, so treat their state as unknown.
    const entries = before === null ? new Map() : writtenEntries(draft.balancer);
    this.#known = { pid, entries, content, certificates };
  }

  async #untilNew(before: Running | null, signal: AbortSignal): Promise<Running> {
    const { control, process, context } = this.#parts;
    const beganMs = context.clock.monotonicMs();
    for (let polls = 1; ; polls++) {
      const running = await control.running();
      if (running !== null && running.pid !== before?.pid) return running;
      if (context.clock.monotonicMs() - beganMs > upMsMax) break;
      if (polls % pollsPerLogCheck === 0 && (await process.lastAlert()).includes(cannotBind)) break;
      await context.timers.sleep(Math.min(250, pollMs * Math.ceil(polls / 20)), signal);
    }
    const what = before === null ? 'failed to start' : 'is still using its previous configuration';
    const alert = await process.lastAlert();
    throw hostError(
      `haproxy ${what}${alert === '' ? '' : `: ${alert}`}`,
      `check ${process.logPlace}`,
    );
  }
}
