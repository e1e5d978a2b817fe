/** Answers read requests from the files on this host. There is no index: a search reads segments, newest first. */
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { PluginKey } from '../../api.ts';
import { Limiter } from '../../docker/queues.ts';
import type { Masker } from '../../../daemon/base/masker.ts';
import { allSeries, logLevels, type LogSeries } from '../service.ts';
import { decodeLine, isForAdmins, timeMsMax, type StoredLine } from '../store/line.ts';
import type { LogStore } from '../store/store.ts';
import { idAt, trimPage, type Filter, type Page, type ReadRequest } from './protocol.ts';
import { hourlyPrefix } from '../store/hourly-extract.ts';
import type { Clock } from '../../../daemon/base/ports.ts';

/** Who is reading. `host` is another host of the environment, without an operator's signature. */
export type Reader = 'host' | 'viewer' | 'operator' | 'admin';

export const scannerKey: PluginKey<Pick<Scanner, 'answer'>> = 'log-scanner';

const readable: Readonly<Record<Reader, readonly LogSeries[]>> = {
  host: ['records'],
  viewer: ['service', 'records'],
  operator: allSeries,
  admin: allSeries,
};
export const scanMsMax = 20_000;
const waitingMax = 64;
/** Trimming sorts the whole page, which is too slow to repeat after every small file. */
const untrimmedBytesMax = 2 << 20;

export class Scanner {
  readonly #store: LogStore;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #masker: () => Masker | null;
  readonly #scans = new Limiter(2);
  #waiting = 0;

  constructor(store: LogStore, clock: Pick<Clock, 'monotonicMs'>, masker: () => Masker | null) {
    this.#store = store;
    this.#clock = clock;
    this.#masker = masker;
  }

  async answer(request: ReadRequest, reader: Reader, signal: AbortSignal): Promise<unknown> {
    const { logs, dir } = this.#store;
    if (dir === '') throw new ClusterError('DAEMON_STARTING');
    if (request.kind === 'owners') return [...logs.keys()];
    if (request.kind === 'segments')
      return allSeries
        .flatMap((series) => logs.get(request.owner)?.[series].all() ?? [])
        .map(({ id, bytes, isOpen, lastMs }) => ({ id, bytes, isOpen, lastMs }));
    if (this.#waiting >= waitingMax)
      throw new ClusterError('BUSY', { what: 'log searches', max: waitingMax });
    const untilMs = this.#clock.monotonicMs() + scanMsMax;
    this.#waiting++;
    return await this.#scans
      .run(() => this.#scan(request, reader, untilMs, signal))
      .finally(() => this.#waiting--);
  }

  async #scan(
    { owner, filter, ids }: Extract<ReadRequest, { kind: 'lines' }>,
    reader: Reader,
    untilMs: number,
    signal: AbortSignal,
  ): Promise<Page> {
    const page: Page = { lines: [], next: '', damaged: [] };
    const log = this.#store.logs.get(owner);
    if (log === undefined) return page;
    // A value may have become a secret after its line was stored.
    const matcher = new Matcher(filter, reader, log === this.#store.own ? this.#masker() : null);
    const isHourly = filter.sources?.every((one) => one.startsWith(hourlyPrefix)) === true;
    const wanted = ids && new Set(ids);
    const segments = readable[reader]
      .filter((series) => filter.series.includes(series))
      .flatMap((series) => log[series].all().map((one) => ({ ...one, series })))
      .map((one) => (one.isOpen ? { ...one, lastMs: timeMsMax } : one))
      .filter(({ firstMs, lastMs }) => lastMs >= filter.sinceMs && idAt(firstMs) < filter.before)
      .filter(({ id }) => wanted?.has(id) ?? true)
      .toSorted((a, b) => b.lastMs - a.lastMs);
    let untrimmedBytes = 0;
    for (const { series, id, name, lastMs } of segments) {
      signal.throwIfAborted();
      const end = idAt(lastMs + 1);
      if (end <= page.next) break;
      if (this.#clock.monotonicMs() > untilMs && end < filter.before) page.next = end;
      else {
        const reading = isHourly ? log[series].readHourly(id) : log[series].read(id);
        const data = await reading.catch(() => void page.damaged.push(name));
        page.lines.push(...matcher.find(data?.toString() ?? '', series, id));
        untrimmedBytes += data?.length ?? 0;
      }
      if (page.lines.length <= filter.limit && untrimmedBytes < untrimmedBytesMax) continue;
      trimPage(page, filter.limit);
      untrimmedBytes = 0;
    }
    trimPage(page, filter.limit);
    return page;
  }
}

function literal(text: string): string {
  return text.replaceAll(/[\\^$.*+?()[\]{}|]/g, String.raw`\$&`);
}

/** Returns a pattern that every matching line contains in its stored form, so that most lines are never parsed. */
function prefilterOf({ grep, sources, source, services, level, boot }: Filter): RegExp {
  const unquoted = (text: string): string => literal(JSON.stringify(text).slice(1, -1));
  if (grep) return new RegExp(unquoted(grep), 'gi');
  if (source) return new RegExp(unquoted(source), 'g');
  const levels = level && logLevels.slice(logLevels.indexOf(level));
  const fields = sources ?? services ?? (boot ? [boot] : levels);
  return new RegExp(fields ? `"(?:${fields.map(unquoted).join('|')})"` : ',', 'g');
}

class Matcher {
  readonly #filter: Filter;
  readonly #reader: Reader;
  readonly #masker: Masker | null;
  readonly #prefilter: RegExp;
  readonly #grep: RegExp;
  readonly #sources: ReadonlySet<string> | undefined;

  constructor(filter: Filter, reader: Reader, masker: Masker | null) {
    this.#filter = filter;
    this.#reader = reader;
    this.#masker = masker;
    this.#prefilter = prefilterOf(filter);
    this.#grep = new RegExp(literal(filter.grep ?? ''), 'i');
    this.#sources = filter.sources && new Set(filter.sources);
  }

  /** Returns the newest matches in a segment: one more than the limit, to show whether there are more. */
  find(stored: string, series: LogSeries, segment: string): Page['lines'] {
    const { before, limit } = this.#filter;
    const masker = series === 'records' ? null : this.#masker;
    const lines: Page['lines'] = [];
    for (const { atMs, start, end } of this.#candidates(stored)) {
      const line = decodeLine(stored.slice(start, end));
      if (line === null || !this.#selects(series, line)) continue;
      const id = `${idAt(atMs)}-${segment}-${String(start).padStart(7, '0')}`;
      const text = masker?.mask(line.text) ?? line.text;
      if (id < before && this.#grep.test(text)) lines.push({ ...line, text, id, series });
      if (lines.length > limit) break;
    }
    return lines;
  }

  #candidates(stored: string): readonly { atMs: number; start: number; end: number }[] {
    const [pattern, newestMs] = [this.#prefilter, Number.parseInt(this.#filter.before)];
    const found = [];
    for (pattern.lastIndex = 0; pattern.test(stored);) {
      const start = stored.lastIndexOf('\n', pattern.lastIndex - 1) + 1;
      const end = stored.indexOf('\n', start);
      if (end < 0) break;
      pattern.lastIndex = end;
      const atMs = Number.parseInt(stored.slice(start + 1, start + 14));
      if (atMs >= this.#filter.sinceMs && atMs <= newestMs) found.push({ atMs, start, end });
    }
    return found.toSorted((a, b) => b.atMs - a.atMs || b.start - a.start);
  }

  #selects(series: LogSeries, line: StoredLine): boolean {
    const { source, services, boot, level = 'debug', hidesMetrics } = this.#filter;
    if (this.#reader !== 'admin' && isForAdmins(series, line.source)) return false;
    if (hidesMetrics === true && line.source.startsWith('metrics/')) return false;
    return (
      (!source ||
        `${line.source}/`.startsWith(`${source}/`) ||
        (line.source.startsWith('syslog/') && line.source.split('/').at(-1) === source)) &&
      (this.#sources?.has(line.source) ?? true) &&
      (services?.includes(line.service ?? '') ?? true) &&
      (!boot || line.boot === boot) &&
      logLevels.indexOf(line.level) >= logLevels.indexOf(level)
    );
  }
}
