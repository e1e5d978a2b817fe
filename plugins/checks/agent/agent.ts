/** Runs this host's checks when they are due, and publishes the results. */
import { rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterError, reasonOf } from '../../../daemon/errors.ts';
import { every } from '../../../daemon/every.ts';
import { idleScale } from '../../../daemon/idle-scale.ts';
import type { HostContext } from '../../../daemon/plugin.ts';
import type { PluginKey } from '../../api.ts';
import { logsKey, type WrittenLine } from '../../logs/service.ts';
import { readJson, writeFileAtomic } from '../../shared/atomic-file.ts';
import { isInContainer } from '../../shared/container.ts';
import { tasksKey } from '../../tasks/service.ts';
import { checksOf, isComparing, runnersOf, type HostCheck } from '../definitions.ts';
import { loadListing } from '../listing.ts';
import { checksTopic, readReport, readResult, type Report, type Result } from '../report.ts';
import { acceptPointer } from '../schema.ts';
import { checkingHosts, noResult } from '../status.ts';
import { compareListing, listingsToKeep, storeListing } from './baselines.ts';
import { listFiles } from './files.ts';
import { listHardware } from './hardware.ts';
import { Limits } from './limits.ts';
import { logOutcome, LogWatch } from './log-watch.ts';
import { dueMs, failed, nextResult, outcomeOf, passed, type Outcome } from './outcome.ts';
import { failedUnits, requestUrl, runCommand, timedOut } from './probes.ts';
import { UpdateCounter } from './updates.ts';

export const agentKey: PluginKey<CheckAgent> = 'check-agent';

const tickMs = 2_000;
const runningMax = 4;
const reactEveryMs = 3_600_000;

/** Results that only differ in their time are published together. A large cluster skips some of the five-minute runs. */
function routinePublishMs(hostCount: number): number {
  return 20_000 + 300_000 * (idleScale(hostCount) - 1);
}

interface Ran {
  readonly result: Result;
  readonly output: string;
}

export class CheckAgent {
  readonly #context: HostContext;
  readonly #dir: string;
  readonly #updates: UpdateCounter;
  readonly #limits: Limits;
  readonly #watch = new LogWatch();
  readonly #loaded: Report;
  readonly #results: Map<string, Result>;
  readonly #running = new Map<string, Promise<Ran>>();
  readonly #stopping = new AbortController();
  readonly #startedMs: number;
  #logChecks: readonly HostCheck[] = [];
  #stopTimers: readonly (() => void)[] = [];
  #stopWatching: (() => void) | undefined;
  #publishAtMs = Infinity;
  #saved: Promise<unknown> = Promise.resolve();

  constructor(context: HostContext) {
    this.#context = context;
    this.#dir = context.store.pluginDir(checksTopic);
    this.#updates = new UpdateCounter(join(this.#dir, 'updates.json'));
    this.#limits = new Limits(context, this.#updates);
    this.#loaded = readReport(readJson(join(this.#dir, 'results.json')));
    this.#results = new Map(this.#loaded.results);
    this.#startedMs = context.clock.monotonicMs();
  }

  start(): void {
    const { clock } = this.#context;
    if (this.#results.size > 0) this.#publish();
    this.#stopTimers = [
      every(clock, tickMs, () => this.tick()),
      every(clock, 60_000, () => this.#copyListings()),
    ];
    this.tick();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#stopWatching?.();
    for (const stop of this.#stopTimers) stop();
    await this.#saved;
  }

  async purge(): Promise<void> {
    await this.stop();
    rmSync(this.#dir, { recursive: true, force: true });
  }

  tick(): void {
    const { member, clock } = this.#context;
    const { node, bootId: boot } = member;
    if (
      this.#stopping.signal.aborted ||
      node.exclusion() !== null ||
      node.committedPlan()?.isAccepted === false
    )
      return;
    const [all, hosts] = [checksOf(node), checkingHosts(node)];
    const own = all.filter((check) =>
      runnersOf(check, hosts).some(({ id }) => id === node.self.host),
    );
    this.#logChecks = own.filter(({ form }) => form === 'log');
    this.#stopWatching ??= this.#context.find(logsKey)?.onLine((line) => this.#onLine(line));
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
      .filter(({ id }) => !this.#running.has(id))
      .map((check) => {
        const result = this.#resultOf(check);
        // A run in the future means that the clock was set back.
        return { check, atMs: result.ranMs > nowMs + tickMs ? 0 : dueMs(check, result, daemon) };
      });
    for (const { check, atMs } of waiting.toSorted((a, b) => a.atMs - b.atMs))
      if (atMs <= nowMs && this.#running.size < runningMax) void this.#begin(check);
    if (clock.monotonicMs() >= this.#publishAtMs) this.#publish();
  }

  /** Resolves when the checks that are running have finished. */
  async idle(): Promise<void> {
    await Promise.all(this.#running.values());
  }

  /** Runs a check after any run that is in progress, so that the result reflects the present. */
  async run(check: HostCheck): Promise<Ran> {
    if (this.#context.member.node.committedPlan()?.isAccepted === false)
      throw new ClusterError('CONFLICT', {
        reason: 'the host has rejected the active plan',
        todo: 'see `trellis status`',
      });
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
        this.#context.clock.setTimer(0, () => this.tick());
      });
    this.#running.set(check.id, running);
    return running;
  }

  async #execute(check: HostCheck): Promise<Ran> {
    const { clock, blobs } = this.#context;
    const [startedMs, timeout] = [clock.monotonicMs(), AbortSignal.timeout(check.timeoutMs)];
    let { current } = this.#resultOf(check);
    let outcome: Outcome;
    try {
      outcome = await this.#probe(check, AbortSignal.any([timeout, this.#stopping.signal]));
      const { listing, state, output } = outcome;
      if (state === 'failing' && timeout.aborted) outcome = failed(timedOut(check), output);
      if (listing !== undefined) {
        current = await storeListing(blobs, listing);
        const accepted = this.#resultOf(check).accepted || current;
        if (accepted !== current) outcome = await compareListing(blobs, listing, accepted);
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

  async #probe(check: HostCheck, signal: AbortSignal): Promise<Outcome> {
    const { blobs, clock } = this.#context;
    const before = this.#resultOf(check);
    switch (check.form) {
      case 'command':
        return await runCommand(check, this.#context.find(tasksKey)!);
      case 'files':
        return isInContainer()
          ? failed("the daemon runs in a container and cannot see the host's files")
          : await listFiles(check, signal);
      case 'hardware':
        return {
          ...passed,
          listing: await listHardware(
            '/',
            before.accepted === '' ? null : await loadListing(blobs, before.accepted),
          ),
        };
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
        return outcomeOf(
          checks.flatMap(({ result, name, detail, todo }) =>
            result === 'fail' ? `${name}: ${detail} (${todo})` : [],
          ),
        );
      }
    }
  }

  #onLine(line: WrittenLine): void {
    for (const check of this.#logChecks) {
      const before = this.#resultOf(check);
      if (!this.#watch.add(check, line, before.state === 'failing')) continue;
      const ranMs = Math.floor(this.#context.clock.wallMs());
      const matchedMs = Math.min(ranMs, Math.max(line.atMs, before.matchedMs));
      this.#record(check, logOutcome(check, ranMs - matchedMs), {
        matchedMs,
        ranMs,
        version: check.version,
      });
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
    if (this.#stopping.signal.aborted) return;
    const { clock, member } = this.#context;
    const [before, wallMs] = [this.#resultOf(check), Math.floor(clock.wallMs())];
    const next = readResult({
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
    if (reacts) void this.#react(check);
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
    if (this.#stopping.signal.aborted) return;
    const { member, log } = this.#context;
    const results = [...this.#results].map(
      ([id, result]) =>
        [id, Object.fromEntries(Object.entries(result).filter(([, value]) => value))] as const,
    );
    const { updates } = readReport({ updates: this.#updates.latest ?? this.#loaded.updates });
    const installedMs = isInContainer() ? 0 : Math.floor(statSync('/etc').birthtimeMs);
    const fact = { v: 1, results: Object.fromEntries(results), installedMs, updates };
    this.#publishAtMs = Infinity;
    member.node.publishFact(checksTopic, fact);
    this.#saved = this.#saved
      .then(() => writeFileAtomic(join(this.#dir, 'results.json'), JSON.stringify(fact)))
      .catch((error: unknown) => log.warn('check.not-saved', { reason: reasonOf(error) }));
  }

  #copyListings(): void {
    const { member, blobs, log } = this.#context;
    for (const hash of listingsToKeep(member.node).filter((one) => !blobs.has(one))) {
      const signal = AbortSignal.any([AbortSignal.timeout(50_000), this.#stopping.signal]);
      blobs
        .fetch(hash, { signal })
        .catch((error: unknown) =>
          log.debug('check.listing-not-copied', { reason: reasonOf(error) }),
        );
    }
  }
}
