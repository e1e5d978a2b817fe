/** The logs on this host: its own, and its copies of other hosts' logs. Each is a directory named after its host's ID. */
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { KeyedQueue } from '../../docker/queues.ts';
import { allSeries, type LogSeries } from '../service.ts';
import {
  diskFull,
  segmentBytesMax,
  segmentNamed,
  Segments,
  segmentsMax,
  namePattern,
} from './segments.ts';
import { SeriesWriter } from './writer.ts';
import { ensureDirectory } from '../../../daemon/system/atomic-file.ts';
import { z } from 'zod';
import type { Clock } from '../../../daemon/base/ports.ts';

export interface Retention {
  readonly keepMs: number;
  readonly sizeBytes: number;
  readonly isInMemory: boolean;
}

export const partSchema = z.object({
  series: z.enum(allSeries),
  name: z.string().regex(namePattern),
  offset: z.int().min(0),
  data: z.instanceof(Uint8Array),
});
type CopiedPart = z.infer<typeof partSchema>;

export interface StoreOptions {
  readonly self: string;
  readonly clock: Pick<Clock, 'wallMs'>;
  retention(): Retention;
  freeBytes(dir: string): number;
}

/** Old logs are deleted before the daemon starts to reject images, which happens at 256 MiB. */
const evictBelowBytes = 320 << 20;
const stopBelowBytes = { disk: 64 << 20, memory: 4 << 20 };
const blockBytes = 4_096;

function limitsOf(series: LogSeries, { keepMs, sizeBytes, isInMemory }: Retention) {
  const isRecords = series === 'records';
  const shares = series === 'service' ? 2 : 1;
  return {
    keepMs: isRecords ? 35 * 86_400_000 : keepMs,
    bytes: isInMemory ? shares * 4e6 : isRecords ? 50e6 : (shares * sizeBytes) / 3,
  };
}

type HostLog = Readonly<Record<LogSeries, Segments>>;

function bySeries<Value>(create: (series: LogSeries) => Value): Record<LogSeries, Value> {
  return { service: create('service'), system: create('system'), records: create('records') };
}

export class LogStore {
  readonly writers = bySeries(() => new SeriesWriter());
  readonly own: HostLog = bySeries((series) => this.writers[series].segments);
  /** By host ID. */
  readonly logs = new Map<string, HostLog>();
  /** Empty while the store is closed. */
  dir = '';
  readonly #options: StoreOptions;
  /** One change runs at a time, so that a slow disk occupies only one of the daemon's I/O threads. */
  readonly #changes = new KeyedQueue();

  constructor(options: StoreOptions) {
    this.#options = options;
  }

  /** Opens the logs in `dir`. If another directory was open, it is deleted, and only the cursors carry over. */
  open(dir: string): Promise<void> {
    return this.#changes.run('', async () => {
      const [{ self }, previous] = [this.#options, this.dir];
      await ensureDirectory(dir);
      this.logs.clear();
      this.logs.set(self, this.own);
      for (const series of allSeries) await this.writers[series].load(join(dir, self, series));
      this.dir = dir;
      for (const entry of await readdir(dir, { withFileTypes: true }))
        if (entry.isDirectory()) await this.#logOf(entry.name);
      if (previous === '' || previous === dir) return;
      for (const series of allSeries) this.writers[series].add('');
      await rm(previous, { recursive: true, force: true });
    });
  }

  close(): Promise<void> {
    return this.#change(() => Promise.resolve(void (this.dir = '')));
  }

  flush(): Promise<void> {
    return this.#change(async () => {
      const { clock } = this.#options;
      await this.#makeRoom();
      for (const series of allSeries) {
        const { bytes } = limitsOf(series, this.#options.retention());
        await this.writers[series].flush(clock.wallMs(), Math.min(segmentBytesMax, bytes / 4));
        await this.#expire(this.own, series);
      }
    });
  }

  /** Adds to the copy of a host's log. Rejects if the part does not continue it. */
  receive(owner: string, { series, name, offset, data }: CopiedPart): Promise<void> {
    return this.#change(async () => {
      await this.#makeRoom();
      const log = await this.#logOf(owner);
      const { id, isOpen, bytes } = segmentNamed(name, offset + data.length, 0);
      const held = log[series].get(id);
      const heldBytes = held?.bytes ?? 0;
      const fits = isOpen ? offset === heldBytes : bytes >= heldBytes;
      if (!fits || held?.isOpen === false || bytes > segmentBytesMax)
        throw new Error(`${name} does not continue the copy`);
      if (isOpen) await log[series].append(id, data, this.#options.clock.wallMs(), false);
      else await log[series].putClosed(name, data);
      await this.#expire(log, series);
    });
  }

  /** Applies the retention to logs that no longer grow. */
  expire(): Promise<void> {
    return this.#change(async () => {
      for (const [owner, log] of this.logs) {
        for (const series of allSeries) await this.#expire(log, series);
        if (log === this.own || allSeries.some((series) => log[series].all().length > 0)) continue;
        this.logs.delete(owner);
        await rm(join(this.dir, owner), { recursive: true, force: true });
      }
    });
  }

  #change(change: () => Promise<void>): Promise<void> {
    return this.#changes.run('', () => (this.dir === '' ? Promise.resolve() : change()));
  }

  async #logOf(owner: string): Promise<HostLog> {
    const known = this.logs.get(owner);
    if (known !== undefined) return known;
    const log = bySeries(() => new Segments());
    for (const series of allSeries) await log[series].load(join(this.dir, owner, series));
    this.logs.set(owner, log);
    return log;
  }

  async #expire(log: HostLog, series: LogSeries): Promise<void> {
    const { keepMs, bytes } = limitsOf(series, this.#options.retention());
    const oldestMs = this.#options.clock.wallMs() - keepMs;
    let total = 0;
    for (const [index, segment] of log[series].all().toReversed().entries()) {
      total += Math.max(blockBytes, segment.diskBytes);
      if (total > bytes || index >= segmentsMax || segment.lastMs < oldestMs)
        await log[series].remove(segment);
    }
  }

  /** On a nearly full disk, deletes the oldest files, copies first. Records and the newest lines stay. */
  async #makeRoom(): Promise<void> {
    await ensureDirectory(this.dir);
    const { isInMemory } = this.#options.retention();
    let free = this.#options.freeBytes(this.dir);
    if (free >= evictBelowBytes) return;
    const candidates = [...(isInMemory ? [] : this.logs.values())]
      .flatMap((log) =>
        [log.service, log.system].flatMap((files) =>
          files
            .all()
            .slice(0, -2)
            .map((segment) => ({ files, segment, rank: Number(log === this.own) })),
        ),
      )
      .toSorted((a, b) => a.rank - b.rank || a.segment.lastMs - b.segment.lastMs);
    for (const { files, segment } of candidates) {
      if (free >= evictBelowBytes) return;
      await files.remove(segment);
      free += segment.diskBytes;
    }
    if (free < stopBelowBytes[isInMemory ? 'memory' : 'disk']) throw new Error(diskFull);
  }
}
