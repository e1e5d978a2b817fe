/** One host's stored log in a temporary directory, with a clock and a disk that the test controls. */
import { silentLog } from '../../../daemon/base/logger.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import { Intake } from '../../../plugins/logs/collect/intake.ts';
import { Copy, copySchema } from '../../../plugins/logs/copies.ts';
import { logDefaults } from '../../../plugins/logs/schema.ts';
import {
  idAt,
  pageSchema,
  readSchema,
  type Filter,
  type Page,
} from '../../../plugins/logs/search/protocol.ts';
import { Scanner } from '../../../plugins/logs/search/scan.ts';
import { allSeries } from '../../../plugins/logs/service.ts';
import { LogStore } from '../../../plugins/logs/store/store.ts';
import type { Masker } from '../../../daemon/base/masker.ts';

export const everything: Filter = {
  series: [...allSeries],
  sinceMs: 0,
  before: idAt(Infinity),
  limit: 10_000,
};
const { signal } = new AbortController();

export function numbers(from: number, count: number): string[] {
  return Array.from({ length: count }, (_, index) => String(from + index));
}

export class LogRig {
  nowMs = Date.now();
  freeBytes = 2 ** 40;
  masker: Masker | null = null;
  readonly retention = { ...logDefaults, isInMemory: false };
  readonly clock: Clock = {
    wallMs: () => this.nowMs,
    monotonicMs: () => this.nowMs,
    setTimer: () => ({ cancel: () => undefined }),
  };
  readonly self: string;
  readonly store: LogStore;
  readonly intake: Intake;
  readonly scanner: Scanner;

  static async open(dir: string, self = 'self'): Promise<LogRig> {
    const rig = new LogRig(self);
    await rig.store.open(dir);
    return rig;
  }

  constructor(self: string) {
    const [{ clock }, masker] = [this, () => this.masker];
    this.self = self;
    this.store = new LogStore({
      self,
      clock,
      retention: () => this.retention,
      freeBytes: () => this.freeBytes,
    });
    const boot = { atMs: 1_000, session: 'a1b2c3', previous: '000000' };
    const { writers } = this.store;
    this.intake = new Intake({
      writers,
      boot,
      clock,
      masker,
      log: silentLog,
      onQueued: () => undefined,
    });
    this.scanner = new Scanner(this.store, clock, masker);
  }

  /** Writes service output as one batch. */
  async write(texts: readonly string[]): Promise<void> {
    const lines = texts.map((text) => ({ source: 'shop-0', service: 'shop', text }));
    this.intake.write('service', 'shop-0', lines, ['shop', String(texts.length)]);
    await this.store.flush();
  }

  async page(filter: Partial<Filter> = {}, owner = this.self): Promise<Page> {
    const request = { kind: 'lines', owner, filter: { ...everything, ...filter } } as const;
    return pageSchema.parse(await this.scanner.answer(request, 'admin', signal));
  }

  /** Returns the texts of all pages, oldest first. */
  async texts(filter: Partial<Filter> = {}, owner = this.self): Promise<string[]> {
    const { lines, next } = await this.page(filter, owner);
    const older = next === '' ? [] : await this.texts({ ...filter, before: next }, owner);
    return [...older, ...lines.map(({ text }) => text).toReversed()];
  }

  async copyTo({ store, scanner }: LogRig): Promise<void> {
    const copy = new Copy(this.store.own, this.self, (request) => {
      const part = copySchema.safeParse(request).data;
      return part
        ? store.receive(this.self, part)
        : scanner.answer(readSchema.parse(request), 'host', signal);
    });
    for (let isComplete = false; !isComplete;) isComplete = await copy.update();
  }
}
