/** Runs the stored log on this host: it connects the collectors, the store, the copies and syslog. */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { hostname, release } from 'node:os';
import { join } from 'node:path';
import type { HostView } from '../../crdt/model.ts';
import { when } from '../../daemon/commands/layout.ts';
import { ClusterError, invariant, reasonOf } from '../../daemon/base/errors.ts';
import type { OperationContext } from '../../daemon/operations/operation.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { secretSource, type StatePlace } from '../api.ts';
import { dockerKey } from '../docker/plugin.ts';
import { writeFileAtomic } from '../../daemon/system/atomic-file.ts';
import { currentBoot, readKernelBoot, type Boot, bootState } from './collect/boot.ts';
import { ContainerCollector } from './collect/containers.ts';
import { Intake } from './collect/intake.ts';
import { JournalCollector, journalKey } from './collect/journal.ts';
import { Copy, copyTargets } from './copies.ts';
import { askPeer, servePeers } from './peers.ts';
import { isInMemory, logDefaults, syslogPort } from './schema.ts';
import { askAs, gather, type Ask } from './search/gather.ts';
import { idAt, pageLinesMax } from './search/protocol.ts';
import { Scanner } from './search/scan.ts';
import type {
  FoundLine,
  Logs,
  LogSearch,
  LogSearchResult,
  LogSeries,
  NewLine,
  WrittenLine,
} from './service.ts';
import { diskFull } from './store/segments.ts';
import { LogStore } from './store/store.ts';
import { forwardLog, positionsFile } from './syslog/upstream.ts';
import { Trigger, Workers, type Worker } from './workers.ts';
import { readState } from '../../daemon/system/state.ts';
import { formatEvent } from '../../daemon/base/journal.ts';
import { freeBytes } from '../../daemon/health/load/free-bytes.ts';
import type { LoggedEvent } from '../../daemon/base/ports.ts';

export const pluginName = 'logs';
const pollMs = 500;
const flushMs = 1_000;
/** A deployment logs all the time, and each batch is synced and sent to two other hosts. */
const routineFlushMs = 5_000;
const expireMs = 60_000;
/** The record of a boot is repeated, so that it outlasts the retention of records. */
const bootRecordMs = 14 * 86_400_000;
/** How long a stopping daemon waits for its last lines to be copied. */
const lastCopyMs = 500;

export class LogAgent implements Logs {
  readonly scanner: Scanner;
  readonly workers: Workers;
  readonly #context: HostContext;
  readonly #place: StatePlace;
  readonly #dirs: { readonly disk: string; readonly memory: string };
  readonly #store: LogStore;
  readonly #intake: Intake;
  readonly #queued = new Trigger();
  readonly #flushed = new Trigger();
  readonly #masker = () => this.#context.find(secretSource)?.masker() ?? null;
  #hasRoutineLines = false;
  #boot: Boot;
  #stopFollowing: (() => void) | undefined;
  #containers: ContainerCollector | null = null;

  constructor(context: HostContext) {
    const { member, store, runDir, clock, log } = context;
    const self = member.node.self.host;
    this.#context = context;
    this.#place = context.statePlace(pluginName);
    this.workers = new Workers(context);
    this.#dirs = {
      disk: store.pluginDir(pluginName),
      memory: join(runDir, 'logs', self.slice(0, 8)),
    };
    const stored = readState(bootState, { stateDir: this.#startDir() });
    const name = this.#self()?.name ?? hostname();
    this.#boot = currentBoot(name, readKernelBoot(clock.wallMs()), stored, clock.wallMs());
    const retention = () => ({
      keepMs: member.node.envView().logsKeepMs ?? logDefaults.keepMs,
      sizeBytes: member.node.envView().logsSizeBytes ?? logDefaults.sizeBytes,
      isInMemory: this.#store.dir === this.#dirs.memory,
    });
    this.#store = new LogStore({ self, clock, retention, freeBytes });
    this.#intake = new Intake({
      writers: this.#store.writers,
      boot: this.#boot,
      clock,
      log,
      masker: this.#masker,
      onQueued: (isRoutine) => (isRoutine ? (this.#hasRoutineLines = true) : this.#queued.fire()),
    });
    this.scanner = new Scanner(this.#store, clock, this.#masker);
  }

  async start(): Promise<void> {
    const { member, clock, log, timers } = this.#context;
    const { service, system } = this.#store.writers;
    await this.#store.open(this.#startDir());
    const intake = this.#intake;
    this.#containers = new ContainerCollector({
      intake,
      clock,
      cursors: service.cursors,
      masker: this.#masker,
    });
    const permanent = this.#permanentWorkers(
      new JournalCollector(intake, timers, system.cursors.get(journalKey)),
    );
    servePeers(member.network, member.node, this.#store, this.scanner, timers);
    let seen: readonly unknown[] = [];
    const update = (): void => {
      const now = [member.node.envView(), member.node.hosts()];
      if (now.every((one, index) => one === seen[index])) return;
      if (now[0] !== seen[0]) this.#queued.fire();
      seen = now;
      const copies = this.#targets().map((host) => this.#copyWorker(host));
      this.workers.set([...permanent, ...copies, ...this.#syslogWorkers()]);
    };
    update();
    timers.every(flushMs, update);
    timers.every(routineFlushMs, () => this.#hasRoutineLines && this.#queued.fire());
    timers.every(expireMs, () => this.#queued.fire());
    this.#stopFollowing = log.follow?.((event) => this.#onDaemonEvent(event));
  }

  async stop(): Promise<void> {
    if (this.#store.dir === '') return;
    const { timers, log } = this.#context;
    this.#stopFollowing?.();
    await this.workers.stop();
    this.#containers?.close();
    this.#intake.reportGaps();
    await this.#store.flush().catch((error: unknown) => log.warn('logs.not-written', { error }));
    const signal = timers.timeout(lastCopyMs);
    const copies = this.#targets().map((host) => this.#copyOn(host, signal).update());
    await timers.within(lastCopyMs, Promise.allSettled(copies), () => null);
    await this.#store.close();
  }

  async purge(): Promise<void> {
    await this.stop();
    for (const dir of Object.values(this.#dirs)) await rm(dir, { recursive: true, force: true });
  }

  append(series: LogSeries, line: NewLine): void {
    this.#intake.append(series, line);
  }

  onLine(listener: (line: WrittenLine) => void): () => void {
    this.#intake.listeners.add(listener);
    return () => void this.#intake.listeners.delete(listener);
  }

  async search(query: LogSearch, context?: OperationContext): Promise<LogSearchResult> {
    const { series, hosts, untilMs = Infinity, limit, ...rest } = query;
    invariant(
      series === 'records' || context !== undefined,
      'only records can be read without a caller',
    );
    const node = context?.node ?? this.#context.member.node;
    const ask = context === undefined ? this.#askAsHost : askAs(context);
    const [lines, unread] = [[] as FoundLine[], new Set<string>()];
    let before = idAt(untilMs);
    while (before !== '' && lines.length < limit) {
      const range = { before, limit: Math.min(pageLinesMax, limit - lines.length) };
      const page = await gather(node, ask, { ...rest, series: [series], ...range }, hosts);
      lines.push(...page.lines);
      for (const { kind, host } of page.notices) if (kind === 'unread') unread.add(host);
      before = page.next;
    }
    return { lines: lines.toReversed(), unread: [...unread], isTruncated: before !== '' };
  }

  readonly #askAsHost: Ask = (host, request, waitMs) => {
    const { node, network } = this.#context.member;
    const signal = this.#context.timers.timeout(waitMs);
    if (host.id === node.self.host) return this.scanner.answer(request, 'host', signal);
    // CBOR has no `undefined`.
    return askPeer(network, host, JSON.parse(JSON.stringify(request)) as object, signal);
  };

  #self(): HostView | undefined {
    const { node } = this.#context.member;
    return node.hosts().find(({ id }) => id === node.self.host);
  }

  /** The directory that was last in use. The first flush moves the log if the host's metadata says otherwise. */
  #startDir(): string {
    return existsSync(this.#dirs.memory) ? this.#dirs.memory : this.#dirs.disk;
  }

  #targets(): readonly HostView[] {
    const { node } = this.#context.member;
    if (node.exclusion() !== null) return [];
    return copyTargets(node.self.host, node.hosts(), node.envView().logsRole);
  }

  #onDaemonEvent({ level, event, values, atMs }: LoggedEvent): void {
    const { text, eventSeverity } = values;
    const isEvent = eventSeverity !== undefined;
    const eventLevel = eventSeverity === 'alarm' ? 'error' : level;
    const line: NewLine = isEvent
      ? { source: `event/${event}`, level: eventLevel, text: String(text) }
      : { source: 'trellis', level, text: formatEvent(event, values) };
    // Masking and the listeners read the node, which may be in the middle of a change.
    queueMicrotask(() => this.append(isEvent ? 'records' : 'system', { ...line, atMs }));
  }

  #permanentWorkers(journal: JournalCollector): readonly Worker[] {
    const writer: Worker = {
      subject: 'log',
      text: 'cannot write the stored log',
      todo: 'free up disk space, or check `dmesg` for disk errors',
      run: (signal) => this.#write(signal),
    };
    const containers: Worker = {
      subject: 'container logs',
      text: 'cannot collect the output of containers',
      todo: "make the engine's data directory readable for the daemon",
      run: (signal) => this.#collect(this.#containers!, signal),
    };
    const system: Worker = {
      subject: 'journal',
      text: 'cannot collect the journal',
      todo: 'check that `journalctl --follow` works on that host',
      run: (signal) => journal.follow(signal),
    };
    return [writer, containers, ...(existsSync('/run/systemd/journal/socket') ? [system] : [])];
  }

  async #write(signal: AbortSignal): Promise<void> {
    const { clock, member, timers } = this.#context;
    for (let expiredMs = -Infinity; !signal.aborted;) {
      const self = this.#self();
      const dir = self ? this.#dirs[isInMemory(self) ? 'memory' : 'disk'] : this.#store.dir;
      if (dir !== this.#store.dir) {
        await this.#store.open(dir);
        this.#boot = { ...this.#boot, recordedMs: 0 };
      }
      this.#intake.reportGaps();
      this.#hasRoutineLines = false;
      const seen = this.#queued.count;
      await this.#store.flush();
      this.#flushed.fire();
      await this.#recordBoot();
      if (clock.monotonicMs() - expiredMs >= expireMs) {
        expiredMs = clock.monotonicMs();
        await this.#store.expire();
        if (!member.node.envView().syslogUpstream)
          await rm(join(dir, positionsFile), { force: true });
      }
      await timers.pause(flushMs, signal);
      await this.#queued.after(seen, signal);
    }
  }

  async #recordBoot(): Promise<void> {
    const boot = { ...this.#boot, recordedMs: this.#context.clock.wallMs() };
    if (boot.recordedMs - this.#boot.recordedMs < bootRecordMs) return;
    await writeFileAtomic(join(this.#store.dir, bootState.name), JSON.stringify(boot));
    this.#boot = boot;
    const text = `booted at ${when(new Date(boot.atMs).toISOString())} with kernel ${release()}`;
    this.append('records', { source: 'boot', text });
  }

  async #collect(collector: ContainerCollector, signal: AbortSignal): Promise<void> {
    const { timers, member } = this.#context;
    let isReported = false;
    for (; !signal.aborted; await timers.pause(timers.aligned(pollMs), signal)) {
      const files = this.#context.find(dockerKey)?.logFiles() ?? null;
      if (files === null) continue;
      if ('hiddenDir' in files) {
        const text = `the output of containers is not stored, because the daemon cannot read ${files.hiddenDir}`;
        if (!isReported) member.node.emit({ kind: 'logs.not-collected', severity: 'warn', text });
        isReported = true;
        continue;
      }
      collector.follow(files);
      await collector.poll();
    }
  }

  #copyOn(host: HostView, signal: AbortSignal): Copy {
    const { node, network } = this.#context.member;
    return new Copy(this.#store.own, node.self.host, (request) =>
      askPeer(network, host, request, this.#context.timers.timeout(15_000, signal)),
    );
  }

  #copyWorker(host: HostView): Worker {
    const { timers } = this.#context;
    return {
      subject: `log copy on ${host.name}`,
      text: `cannot copy the log to ${host.name} (${host.id.slice(0, 8)})`,
      todo: `run \`trellis doctor\` on ${host.name}`,
      run: async (signal) => {
        const copy = this.#copyOn(host, signal);
        while (!signal.aborted) {
          const seen = this.#flushed.count;
          const isComplete = await copy.update().catch((error: unknown) => {
            // A host that is unreachable or has a full disk is already reported.
            if (!(error instanceof ClusterError) && reasonOf(error) !== diskFull) throw error;
            return timers.pause(2 * flushMs, signal);
          });
          await (isComplete ? this.#flushed.after(seen, signal) : timers.pause(100, signal));
        }
      },
    };
  }

  #syslogWorkers(): readonly Worker[] {
    const { node } = this.#context.member;
    const { syslogRole = '', syslogUpstream: server } = node.envView();
    const self = this.#self();
    const parts = { ...this.#context, intake: this.#intake, store: this.#store };
    const messageId = `${node.clusterId.slice(0, 8)}-${node.env}`.slice(0, 32);
    const workers: Worker[] = [];
    if (self?.roles.includes(syslogRole))
      workers.push({
        subject: 'syslog',
        text: `cannot receive syslog on port ${syslogPort}`,
        todo: 'stop the program that uses the port, or change syslog.role with `trellis env set`',
        run: async (signal) => {
          const { listenForSyslog } = await import('./syslog/listener.ts');
          await listenForSyslog({ ...parts, port: syslogPort, ownMessageId: messageId }, signal);
        },
      });
    if (self !== undefined && server !== undefined)
      workers.push({
        subject: 'syslog.upstream',
        text: `cannot send the log of ${self.name} to ${server.host} port ${server.port}`,
        todo: 'check that the server accepts syslog over TCP; the lines are sent when it does',
        run: (signal) =>
          forwardLog(
            { ...parts, place: this.#place, server, hostName: self.name, messageId },
            signal,
          ),
      });
    return workers;
  }
}
