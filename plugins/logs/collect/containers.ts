/** Collects the output of containers from the engine's log files, without calling the engine. See ADR 33. */
import { existsSync } from 'node:fs';
import type { ContainerLogFile } from '../../docker/logs/log-files.ts';
import type { Masker } from '../../../daemon/base/masker.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import type { NewLine } from '../service.ts';
import { lineBytesMax } from '../store/line.ts';
import { gapLine, type Intake } from './intake.ts';
import { RotatedFile } from './rotated-file.ts';
import { jsonOrNull } from '../../../crdt/json.ts';
import type { Clock } from '../../../daemon/base/ports.ts';

export interface ContainerOptions {
  readonly intake: Intake;
  readonly cursors: ReadonlyMap<string, string>;
  readonly clock: Clock;
  masker(): Masker | null;
}

/** The cursor that holds the time at which collection began. Older output is not collected. */
const startKey = 'start';
const quietBytesMax = 4 << 10;
/** The end of a skipped backlog is still collected, because it may explain a crash. */
const keptBytes = 16 << 10;
/** A backlog is watched for this long, and skipped if it would then take more than `catchUpMsMax` to collect. */
const watchMs = 5_000;
const catchUpMsMax = 60_000;
/** A container that has not started within `startWaitMs`, as on a standby, is only checked this often. */
const [unstartedCheckMs, startWaitMs] = [5_000, 30_000];

export class ContainerCollector {
  readonly #options: ContainerOptions;
  readonly #followers = new Map<string, Follower>();
  readonly #startMs: number;
  /** The containers that had a cursor when the daemon started, until the engine has listed its containers. */
  #stored: readonly string[];

  constructor(options: ContainerOptions) {
    const { cursors, clock, intake } = options;
    this.#options = options;
    this.#stored = [...cursors.keys()].filter((key) => key !== startKey);
    this.#startMs = Number(cursors.get(startKey) ?? clock.wallMs());
    if (!cursors.has(startKey)) intake.write('service', '', [], [startKey, `${this.#startMs}`]);
  }

  /** Takes the complete list of containers, and opens the files of new ones. */
  follow(containers: readonly ContainerLogFile[]): void {
    const byKey = new Map(
      containers.map((one) => [`${one.id.slice(0, 12)} ${one.service} ${one.instance}`, one]),
    );
    for (const key of this.#stored.filter((one) => !byKey.has(one))) {
      const [, service = '', source = ''] = key.split(' ');
      const reason = 'lines may be missing: the container was removed before collection resumed';
      this.#forget(key, [gapLine({ service, source }, reason)]);
    }
    this.#stored = [];
    for (const [key, follower] of this.#followers) follower.isListed = byKey.has(key);
    for (const [key, container] of byKey) {
      const follower =
        this.#followers.get(key) ?? new Follower(key, container, this.#startMs, this.#options);
      this.#followers.set(key, follower);
      if (!container.lacksSecrets) follower.open(container.isRunning);
    }
  }

  /** Collects new output, as far as the limits allow. Calls must not overlap. */
  async poll(): Promise<void> {
    const errors: unknown[] = [];
    const untilMs = this.#options.clock.monotonicMs() + 1_000;
    const queue = [...this.#followers];
    for (const [key, follower] of queue) {
      const state = await follower.step().catch((error: unknown) => void errors.push(error));
      if (state === 'idle' && follower.isGone) {
        follower.file.close();
        this.#forget(key);
      }
      if (state !== 'more') continue;
      // Busy containers take turns, also from one poll to the next.
      this.#followers.delete(key);
      this.#followers.set(key, follower);
      if (this.#options.clock.monotonicMs() < untilMs) queue.push([key, follower]);
    }
    if (errors.length > 0) throw errors[0];
  }

  close(): void {
    for (const { file } of this.#followers.values()) file.close();
  }

  #forget(key: string, lines: readonly NewLine[] = []): void {
    this.#followers.delete(key);
    this.#options.intake.write('service', '', lines, [key, null]);
  }
}

class Follower {
  readonly file: RotatedFile;
  isListed = true;
  readonly #key: string;
  readonly #path: string;
  readonly #from: { readonly source: string; readonly service: string };
  readonly #options: ContainerOptions;
  /** Lines before this time are ignored, until the first later one. */
  #startMs: number;
  #backlog: { readonly atMs: number; readonly bytes: number } | null = null;
  #skippedBytes = 0;
  readonly #listedMs: number;
  #openAtMs = 0;
  /** For each stream, the time of a long line whose remaining pieces are ignored. */
  readonly #truncated = new Map<unknown, string>();

  constructor(
    key: string,
    container: ContainerLogFile,
    startMs: number,
    options: ContainerOptions,
  ) {
    this.file = new RotatedFile(container.path, options.cursors.get(key));
    this.#key = key;
    this.#path = container.path;
    this.#from = { source: container.instance, service: container.service };
    this.#options = options;
    this.#startMs = options.cursors.has(key) ? 0 : startMs;
    this.#listedMs = options.clock.monotonicMs();
  }

  /** Opens the file, which exists once the container has started. */
  open(isRunning: boolean): void {
    if (this.file.isOpen) return;
    const nowMs = this.#options.clock.monotonicMs();
    if (!isRunning && nowMs < this.#openAtMs) return;
    if (nowMs > this.#listedMs + startWaitMs) this.#openAtMs = nowMs + unstartedCheckMs;
    this.file.refresh();
  }

  /** A list that was requested just before a container was created lacks it, so the file must be gone too. */
  get isGone(): boolean {
    return !this.isListed && !existsSync(this.#path);
  }

  async step(): Promise<'idle' | 'limited' | 'read' | 'more'> {
    const { intake } = this.#options;
    const unread = this.file.isOpen ? this.file.refresh() : 0;
    if (unread <= keptBytes) this.#backlog = null;
    if (unread === 0) return 'idle';
    if (!intake.hasRoom('service', this.#from.source, unread <= quietBytesMax)) {
      this.#watchBacklog(unread);
      return 'limited';
    }
    const entries = await this.file.next();
    if (entries === null) return 'idle';
    const all = entries.flatMap((entry) => this.#parse(entry) ?? []);
    const lines = all.filter(({ atMs }) => atMs >= this.#startMs);
    if (lines.length < all.length) this.file.hasGap = false;
    if (lines.length === 0 && this.#startMs > 0) {
      this.file.skipToEnd(16 * keptBytes);
      return 'more';
    }
    this.#startMs = 0;
    const gaps = this.#takeGaps().map((reason) => gapLine({ ...this.#from, ...lines[0] }, reason));
    const cursor = [this.#key, this.file.position] as const;
    intake.write('service', this.#from.source, [...gaps, ...lines], cursor);
    return unread > keptBytes || this.file.isRotated ? 'more' : 'read';
  }

  #takeGaps(): readonly string[] {
    const [bytes, { hasGap }] = [this.#skippedBytes, this.file];
    [this.#skippedBytes, this.file.hasGap] = [0, false];
    if (bytes > 0)
      return [`skipped ${formatBytes(bytes)}: over the rate limit, or the disk was full`];
    return hasGap ? ["lines may be missing: the engine's log file was rotated or damaged"] : [];
  }

  #watchBacklog(bytes: number): void {
    const atMs = this.#options.clock.monotonicMs();
    const before = (this.#backlog ??= { atMs, bytes });
    if (atMs - before.atMs < watchMs) return;
    this.#backlog = null;
    if (((before.bytes - bytes) / (atMs - before.atMs)) * catchUpMsMax >= bytes) return;
    this.file.skipToEnd(keptBytes);
    this.#skippedBytes += bytes - keptBytes;
  }

  #parse(entry: string): (NewLine & { readonly atMs: number }) | null {
    const { log, stream, time } = (jsonOrNull(entry) ?? {}) as Record<string, unknown>;
    if (typeof log !== 'string' || typeof time !== 'string') {
      this.file.hasGap = true;
      // After a power failure, the engine appends to a torn entry.
      const start = entry.lastIndexOf('{"log":');
      return start > 0 ? this.#parse(entry.slice(start)) : null;
    }
    // The engine splits a long line into pieces that have the same time.
    if (this.#truncated.get(stream) === time) return null;
    let text = log;
    if (log.endsWith('\n')) text = log.slice(0, log.endsWith('\r\n') ? -2 : -1);
    else if (Buffer.byteLength(log) >= lineBytesMax) {
      this.#truncated.set(stream, time);
      // Also drop the end of the piece if it could be the start of a secret.
      text = `${this.#options.masker()?.maskBytes(Buffer.from(log), false).masked.toString() ?? log}…`;
    }
    return { source: this.#from.source, service: this.#from.service, atMs: Date.parse(time), text };
  }
}
