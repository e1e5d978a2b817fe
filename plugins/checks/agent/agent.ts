/** Runs this host's checks when they are due, and publishes the results. */
import { rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { PluginKey } from '../../api.ts';
import { logsKey, type WrittenLine } from '../../logs/service.ts';
import { tasksKey } from '../../tasks/service.ts';
import { checksOf, isComparing, runnersOf, type HostCheck } from '../definitions.ts';
import { loadListing, storeListing, changesBetween, type Listing } from '../listing.ts';
import {
  checksTopic,
  type Report,
  type Result,
  resultShape,
  updatesShape,
  savedReportShape,
  noReport,
} from '../report.ts';
import { acceptPointer } from '../schema.ts';
import { checkingHosts, noResult, listingsToKeep } from '../status.ts';
import { listFiles, failedUnits, requestUrl, runCommand, timedOut } from './probes.ts';
import { listHardware } from './hardware.ts';
import { Limits } from './limits.ts';
import { logOutcome, LogWatch } from './log-watch.ts';
import { dueMs, failed, nextResult, outcomeOf, passed, type Outcome } from './outcome.ts';
import { UpdateCounter } from './updates.ts';
import { parseAs } from '../../../crdt/shapes.ts';
import { formatChange, kindOf } from '../format.ts';
import { reasonOf, refuse, idleScale } from '../../../daemon/sdk/basics.ts';
import type { HostContext } from '../../../daemon/sdk/daemon.ts';
import { isInContainer, defineState, StateFile } from '../../../daemon/sdk/system.ts';

export const agentKey: PluginKey<CheckAgent> = 'check-agent';

const tickMs = 2_000;
const runningMax = 4;
const reactEveryMs = 3_600_000;

/** Results that only differ in their time are published together. A large cluster skips some of the five-minute runs. */
function routinePublishMs(hostCount: number): number {
  return 20_000 + 300_000 * (idleScale(hostCount) - 1);
}

export const resultsState = defineState({
  name: 'results.json',
  shape: savedReportShape,
  empty: noReport,
  ifDamaged: { report: 'checks have lost their accepted listings, and accept the current ones' },
});

interface Ran {
  readonly result: Result;
  readonly output: string;
}

export class CheckAgent {
  readonly #context: HostContext;
  readonly #file: StateFile<Report>;
  readonly #updates: UpdateCounter;
  readonly #limits: Limits;
  readonly #watch = new LogWatch();
  /** The checks whose scheduled run is in progress, or has thrown and awaits its retry. */
  readonly #scheduled = new Set<string>();
  readonly #running = new Map<string, Promise<Ran>>();
  readonly #startedMs: number;
  #logChecks: readonly HostCheck[] = [];
  #loaded: Map<string, Result> | undefined;
  #stopWatching: (() => void) | undefined;
  #publishAtMs = Infinity;
  #saved: Promise<unknown> = Promise.resolve();

  constructor(context: HostContext) {
    this.#context = context;
    const place = context.statePlace(checksTopic);
    this.#file = new StateFile(resultsState, place);
    this.#updates = new UpdateCounter(place);
    this.#limits = new Limits(context, this.#updates);
    this.#startedMs = context.clock.monotonicMs();
  }

  get #results(): Map<string, Result> {
    return (this.#loaded ??= new Map(Object.entries(this.#file.now.results)));
  }

  start(): void {
    const { timers } = this.#context;
    if (this.#results.size > 0) this.#publish();
    timers.every(tickMs, () => this.tick());
    timers.every(60_000, () => this.#copyListings());
    this.tick();
  }

  async stop(): Promise<void> {
    this.#stopWatching?.();
    await this.#saved;
  }

  async purge(): Promise<void> {
    await this.stop();
    rmSync(dirname(this.#file.path), { recursive: true, force: true });
  }

  readonly onReconcile = (): void => this.tick();

  tick(): void {
    const { member, clock, timers } = this.#context;
    const { node, bootId: boot } = member;
    const isRejected = node.committedPlan()?.isAccepted === false;
    if (timers.stopped.aborted || node.exclusion() !== null || isRejected) return;
    const [all, hosts] = [checksOf(node), checkingHosts(node)];
    const own = all.filter((check) =>
      runnersOf(check, hosts).some(({ id }) => id === node.self.host),
    );
    this.#logChecks = own.filter(({ form }) => form === 'log');
    this.#stopWatching ??= this.#context
      .find(logsKey)
      ?.onLine(this.#context.timers.listener((line) => this.#onLine(line)));
    // The accepted listing stays for as long as its check exists, even if the check is disabled.
    for (const [id, { accepted }] of node.committedPlan() === null ? [] : this.#results)
      if (!(accepted === '' ? own : all).some((check) => check.id === id)) {
        this.#results.delete(id);
        this.#publishAtMs = 0;
      }
    for (const check of own) this.#applyAcceptance(check);
    const nowMs = clock.wallMs();
    const daemon = { boot, startedMs: nowMs - (clock.monotonicMs() - this.#startedMs) - 10 };
    const waiting = own
      .filter(({ id }) => !this.#running.has(id) && !this.#scheduled.has(id))
      .map((check) => {
        const result = this.#resultOf(check);
        // A run in the future means that the clock was set back.
        return { check, atMs: result.ranMs > nowMs + tickMs ? 0 : dueMs(check, result, daemon) };
      });
    for (const { check, atMs } of waiting.toSorted((a, b) => a.atMs - b.atMs))
      if (atMs <= nowMs && this.#running.size < runningMax) this.#runScheduled(check.id);
    if (clock.monotonicMs() >= this.#publishAtMs) this.#publish();
  }

  #runScheduled(id: HostCheck['id']): void {
    this.#scheduled.add(id);
    this.#context.timers.run(async () => {
      const check = checksOf(this.#context.member.node).find((one) => one.id === id);
      if (check !== undefined) await this.#begin(check);
      this.#scheduled.delete(id);
    });
  }

  async idle(): Promise<void> {
    await Promise.all(this.#running.values());
  }

  /** Runs a check after any run that is in progress, so that the result reflects the present. */
  async run(check: HostCheck): Promise<Ran> {
    if (this.#context.member.node.committedPlan()?.isAccepted === false)
      refuse('the host has rejected the active plan', 'see `trellis status`');
    await this.#running.get(check.id);
    const ran = await this.#begin(check);
    this.#publish();
    return ran;
  }

  #resultOf({ id }: HostCheck): Result {
    return this.#results.get(id) ?? noResult;
  }

  #begin(check: HostCheck): Promise<Ran> {
    const running =
      this.#running.get(check.id) ??
      this.#execute(check).finally(() => {
        this.#running.delete(check.id);
        this.#context.timers.after(0, () => this.tick());
      });
    this.#running.set(check.id, running);
    return running;
  }

  async #execute(check: HostCheck): Promise<Ran> {
    const { clock, blobs, timers } = this.#context;
    const [startedMs, timeout] = [clock.monotonicMs(), timers.timeout(check.timeoutMs)];
    let { current } = this.#resultOf(check);
    let outcome: Outcome;
    try {
      outcome = await this.#probe(check, AbortSignal.any([timeout, timers.stopped]));
      const { listing, state, output } = outcome;
      if (state === 'failing' && timeout.aborted) outcome = failed(timedOut(check), output);
      if (listing !== undefined) {
        current = await storeListing(blobs, listing);
        const accepted = this.#resultOf(check).accepted || current;
        if (accepted !== current) outcome = await this.#compare(listing, accepted);
      }
    } catch (error) {
      // A built-in check that cannot run raises no finding, but neither does it resolve one.
      const isFailure = check.isConfigured || this.#resultOf(check).state === 'failing';
      outcome = {
        state: isFailure ? 'failing' : 'skipped',
        reason: timeout.aborted ? timedOut(check) : reasonOf(error),
      };
    }
    this.#record(check, outcome, {
      ...(isComparing(check)
        ? { current, accepted: this.#resultOf(check).accepted || current }
        : { current: '', accepted: '' }),
      version: check.version,
      ranMs: Math.floor(clock.wallMs()),
      tookMs: Math.round(clock.monotonicMs() - startedMs),
    });
    return { result: this.#resultOf(check), output: outcome.output?.slice(-8_000) ?? '' };
  }

  async #compare(listing: Listing, accepted: string): Promise<Outcome> {
    const before = await loadListing(this.#context, accepted);
    if (before === null)
      return failed('something changed, and no online host has the accepted listing');
    const changes = changesBetween(before, listing);
    if (changes.length === 0) return passed;
    const counts = [...Map.groupBy(changes, kindOf)].map(
      ([kind, { length }]) => `${length} ${kind}`,
    );
    return { ...failed(counts.join(', '), changes.map(formatChange).join('\n')), isCertain: true };
  }

  async #probe(check: HostCheck, signal: AbortSignal): Promise<Outcome> {
    const { clock } = this.#context;
    const before = this.#resultOf(check);
    switch (check.form) {
      case 'command':
        return await runCommand(check, this.#context.find(tasksKey)!);
      case 'files':
        return isInContainer()
          ? failed("the daemon runs in a container and cannot see the host's files")
          : await listFiles(check, signal);
      case 'hardware': {
        const known =
          before.accepted === '' ? null : await loadListing(this.#context, before.accepted);
        return { ...passed, listing: await listHardware('/', known) };
      }
      case 'log':
        // Matches of an earlier definition do not count.
        if (before.version !== check.version)
          this.#results.set(check.id, { ...before, matchedMs: 0 });
        return logOutcome(check, clock.wallMs() - this.#resultOf(check).matchedMs);
      case 'url':
        return await requestUrl(check.url!, signal);
      case 'limits':
        return await this.#limits.test(check, signal);
      case 'units':
        return await failedUnits(signal);
      case 'doctor': {
        const { checks } = await this.#context.selfTest();
        const failures = checks.filter(({ result }) => result === 'fail');
        return outcomeOf(failures.map(({ name, detail, todo }) => `${name}: ${detail} (${todo})`));
      }
    }
  }

  #onLine(line: WrittenLine): void {
    for (const check of this.#logChecks) {
      const before = this.#resultOf(check);
      if (!this.#watch.add(check, line, before.state === 'failing')) continue;
      const ranMs = Math.floor(this.#context.clock.wallMs());
      const matchedMs = Math.min(ranMs, Math.max(line.atMs, before.matchedMs));
      const outcome = logOutcome(check, ranMs - matchedMs);
      this.#record(check, outcome, { matchedMs, ranMs, version: check.version });
    }
  }

  #applyAcceptance(check: HostCheck): void {
    const { node } = this.#context.member;
    const signed = node.envView().acceptedListings?.[acceptPointer(check.id, node.self.host)];
    const [previous, accepted] = typeof signed === 'string' ? signed.split(' ') : [];
    const before = this.#resultOf(check);
    if (accepted === undefined || previous !== before.accepted || accepted === previous) return;
    // Version 0 makes the check run again, because more may have changed since the listing was made.
    this.#record(check, accepted === before.current ? passed : failed(before.reason), {
      accepted,
      version: 0,
    });
  }

  #record(check: HostCheck, outcome: Outcome, more: Partial<Result>): void {
    if (this.#context.timers.stopped.aborted) return;
    const { clock, member } = this.#context;
    const [before, wallMs] = [this.#resultOf(check), Math.floor(clock.wallMs())];
    const next = resultShape.parse({
      ...nextResult(check, before, outcome, { wallMs, boot: member.bootId }),
      ...more,
    });
    const reacts =
      check.onFailure !== undefined &&
      next.state === 'failing' &&
      Math.abs(wallMs - next.reactedMs) >= reactEveryMs;
    this.#results.set(check.id, reacts ? { ...next, reactedMs: wallMs } : next);
    const isNews = (['state', 'current', 'accepted', 'passedBoot'] as const).some(
      (key) => next[key] !== before[key],
    );
    const isUrgent =
      isNews && (check.isConfigured || [before.state, next.state].includes('failing'));
    const delayMs = isNews ? tickMs : routinePublishMs(member.node.allHosts().length);
    this.#publishAtMs = Math.min(this.#publishAtMs, clock.monotonicMs() + (isUrgent ? 0 : delayMs));
    if (isNews) this.#writeLog(check, next, outcome);
    if (reacts) this.#context.timers.once(() => this.#react(check));
  }

  #writeLog({ name }: HostCheck, { state, reason }: Result, { output = '' }: Outcome): void {
    const [logs, source] = [this.#context.find(logsKey), `check/${name}`];
    const level = state === 'failing' ? 'warn' : 'info';
    logs?.append('records', { source, level, text: reason === '' ? state : `${state}: ${reason}` });
    for (const [text] of output.matchAll(/.+/g).take(1_000))
      logs?.append('system', { source, level, text });
  }

  async #react({ name, onFailure: cmd = [] }: HostCheck): Promise<void> {
    // The time is saved first, so that a command that reboots the host does not do so in a loop.
    this.#publish();
    await this.#saved;
    try {
      await this.#context.find(tasksKey)!.start({ cmd, timeoutMs: 600_000 }, `check ${name}`);
    } catch (error) {
      const text = `the onFailure command of check ${name} did not start: ${reasonOf(error)}`;
      this.#context.member.node.emit({ kind: 'check.command-failed', severity: 'warn', text });
    }
  }

  #publish(): void {
    if (this.#context.timers.stopped.aborted) return;
    const { member, log } = this.#context;
    // Empty fields are left out, and the shape restores them.
    const compact = (result: Result) =>
      Object.fromEntries(Object.entries(result).filter(([, value]) => value)) as Result;
    const results = [...this.#results].map(([id, result]) => [id, compact(result)] as const);
    const updates = parseAs(updatesShape, this.#updates.latest ?? this.#file.now.updates);
    const installedMs = isInContainer() ? 0 : Math.floor(statSync('/etc').birthtimeMs);
    const fact = { v: 1, results: Object.fromEntries(results), installedMs, updates };
    this.#publishAtMs = Infinity;
    member.node.publishFact(checksTopic, fact);
    this.#saved = this.#file
      .replace(fact)
      .catch((error: unknown) => log.warn('check.not-saved', { reason: reasonOf(error) }));
  }

  #copyListings(): void {
    const { member, blobs, log, timers } = this.#context;
    for (const hash of listingsToKeep(member.node).filter((one) => !blobs.has(one)))
      blobs
        .fetch(hash, { signal: timers.timeout(50_000, timers.stopped) })
        .catch((error: unknown) =>
          log.debug('check.listing-not-copied', { reason: reasonOf(error) }),
        );
  }
}
