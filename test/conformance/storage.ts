/**
 * Conformance tests for the `Storage` interface, run against real files and the simulator's disk so that the two cannot
 * diverge. The caller provides a harness whose `settle` waits for pending writes.
 */
import { describe, expect, test } from 'vitest';
import type { Storage } from '../../daemon/base/ports.ts';

export interface StorageHarness {
  /** Opens the storage as a starting daemon would. Calling it again first closes the previous one cleanly. */
  open(): Promise<Storage>;
  /** Resolves once all pending callbacks have fired. */
  settle(): Promise<void>;
  /** Appends garbage after a log's last record. Call it between runs. */
  tearTail(log: string): Promise<void>;
  /** Corrupts one byte of the record with this index. Call it between runs. */
  damageRecord(log: string, index: number): Promise<void>;
  /** Corrupts one byte of a file written with `writeFile`. Call it between runs. */
  damageFile(name: string): Promise<void>;
  /** Makes writes fail as on a full disk, or lets them succeed again. */
  setFull(isFull: boolean): Promise<void>;
  close(): Promise<void>;
}

const record = (text: string): Uint8Array => new TextEncoder().encode(text);
const texts = (records: readonly Uint8Array[]): string[] =>
  records.map((bytes) => new TextDecoder().decode(bytes));

export function describeStorage(name: string, makeHarness: () => Promise<StorageHarness>): void {
  const withHarness = (body: (harness: StorageHarness) => Promise<void>) => async () => {
    const harness = await makeHarness();
    try {
      await body(harness);
    } finally {
      await harness.close();
    }
  };

  /** Appends records and returns whether each one was synced, in callback order. */
  const appendAll = async (
    harness: StorageHarness,
    storage: Storage,
    log: string,
    records: readonly string[],
  ): Promise<[string, boolean][]> => {
    const reported: [string, boolean][] = [];
    for (const text of records) {
      storage.append(log, record(text), (error) => reported.push([text, error === undefined]));
    }
    expect(reported, 'synced never fires inside the call').toEqual([]);
    await harness.settle();
    return reported;
  };

  describe(`Storage: ${name}`, () => {
    test(
      'reads a new log and a new file as empty and undamaged',
      withHarness(async (harness) => {
        const storage = await harness.open();
        expect(storage.readLog('env/prod')).toEqual({ records: [], damage: null });
        expect(storage.readFile('plan')).toEqual({ bytes: null, damage: null });
      }),
    );

    test(
      "returns each log's records in order after a restart",
      withHarness(async (harness) => {
        const storage = await harness.open();
        const reported = await appendAll(harness, storage, 'env/prod', ['a', 'b', '', 'c']);
        expect(reported).toEqual([
          ['a', true],
          ['b', true],
          ['', true],
          ['c', true],
        ]);
        await appendAll(harness, storage, 'env', ['other']);
        const again = await harness.open();
        expect(texts(again.readLog('env/prod').records)).toEqual(['a', 'b', '', 'c']);
        expect(texts(again.readLog('env').records)).toEqual(['other']);
        await appendAll(harness, again, 'env/prod', ['d']);
        const third = (await harness.open()).readLog('env/prod');
        expect(texts(third.records)).toEqual(['a', 'b', '', 'c', 'd']);
        expect(third.damage).toBeNull();
      }),
    );

    test(
      'lets the caller modify its buffer after a write call',
      withHarness(async (harness) => {
        const storage = await harness.open();
        const log = record('log');
        const file = record('file');
        storage.append('l', log, () => {});
        storage.writeFile('f', file, () => {});
        log.fill(0);
        file.fill(0);
        await harness.settle();
        const again = await harness.open();
        expect(texts(again.readLog('l').records)).toEqual(['log']);
        expect(again.readFile('f').bytes).toEqual(record('file'));
      }),
    );

    test(
      'keeps the content of the last writeFile call and runs every callback',
      withHarness(async (harness) => {
        const storage = await harness.open();
        let answers = 0;
        for (let i = 0; i < 20; i++) storage.writeFile('f', record(`v${i}`), () => answers++);
        expect(answers).toBe(0);
        await harness.settle();
        expect(answers).toBe(20);
        expect((await harness.open()).readFile('f')).toEqual({
          bytes: record('v19'),
          damage: null,
        });
      }),
    );

    test(
      'truncates and reports a torn log tail, and accepts further appends',
      withHarness(async (harness) => {
        await appendAll(harness, await harness.open(), 'l', ['a', 'b']);
        await harness.tearTail('l');
        const storage = await harness.open();
        const { records, damage } = storage.readLog('l');
        expect(texts(records)).toEqual(['a', 'b']);
        expect(damage).toMatchObject({ name: 'l', kind: 'torn-tail', setAside: null });
        await appendAll(harness, storage, 'l', ['c']);
        const after = (await harness.open()).readLog('l');
        expect(texts(after.records)).toEqual(['a', 'b', 'c']);
        expect(after.damage).toBeNull();
      }),
    );

    test(
      'reports a corrupted record and keeps all records before it',
      withHarness(async (harness) => {
        await appendAll(harness, await harness.open(), 'l', ['first', 'second', 'third']);
        await harness.damageRecord('l', 1);
        const storage = await harness.open();
        const { records, damage } = storage.readLog('l');
        const kept = texts(records);
        // Records after the corrupted one may be recovered or lost.
        expect(kept.slice(0, 2)).toEqual(kept.length === 1 ? ['first'] : ['first', 'third']);
        expect(damage).toMatchObject({ name: 'l', kind: 'corrupt' });
        expect(damage?.setAside).not.toBeNull();
        await appendAll(harness, storage, 'l', ['fourth']);
        const after = (await harness.open()).readLog('l');
        expect(texts(after.records)).toEqual([...kept, 'fourth']);
        expect(after.damage).toBeNull();
      }),
    );

    test(
      'quarantines a corrupted file, reports it once and allows it to be rewritten',
      withHarness(async (harness) => {
        const storage = await harness.open();
        storage.writeFile('f', record('value'), () => {});
        await harness.settle();
        await harness.damageFile('f');
        const again = await harness.open();
        const { bytes, damage } = again.readFile('f');
        expect(bytes).toBeNull();
        expect(damage).toMatchObject({ name: 'f', kind: 'corrupt' });
        again.writeFile('f', record('new'), () => {});
        await harness.settle();
        expect((await harness.open()).readFile('f')).toEqual({
          bytes: record('new'),
          damage: null,
        });
      }),
    );

    test(
      'rejects writes on a full disk without storing anything, and accepts them again once space is free',
      withHarness(async (harness) => {
        const storage = await harness.open();
        await appendAll(harness, storage, 'l', ['kept']);
        await harness.setFull(true);
        expect(await appendAll(harness, storage, 'l', ['refused'.repeat(1_000)])).toEqual([
          ['refused'.repeat(1_000), false],
        ]);
        let failure: Error | undefined;
        storage.writeFile('f', new Uint8Array(10_000), (error) => (failure = error));
        await harness.settle();
        expect(failure).toBeDefined();
        await harness.setFull(false);
        expect(await appendAll(harness, storage, 'l', ['later'])).toEqual([['later', true]]);
        const again = await harness.open();
        expect(again.readLog('l').damage).toBeNull();
        expect(texts(again.readLog('l').records)).toEqual(['kept', 'later']);
        expect(again.readFile('f').bytes).toBeNull();
      }),
    );
  });
}
