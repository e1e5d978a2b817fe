import { createHash, randomBytes } from 'node:crypto';
import { appendFileSync, cpSync, existsSync, mkdtempSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import type { HostView } from '../../../crdt/model.ts';
import { currentBoot } from '../../../plugins/logs/collect/boot.ts';
import { copySchema, copyTargets } from '../../../plugins/logs/copies.ts';
import { Masker } from '../../../daemon/base/masker.ts';
import { LogRig, numbers } from './rig.ts';

const root = mkdtempSync(join(tmpdir(), 'trellis-logs-'));
const open = (self?: string) => LogRig.open(mkdtempSync(`${root}/`), self);
const dayMs = 86_400_000;
const fileOf = ({ store }: LogRig, index: number): string =>
  join(store.dir, 'self/service', store.own.service.all().at(index)!.name);

/** Writes ten lines into each of several segments. */
async function writeDays(rig: LogRig, days: number): Promise<void> {
  for (let day = 0; day < days; day++) {
    rig.nowMs += dayMs + 1;
    await rig.write(numbers(day * 10, 10));
  }
}

afterAll(() => rmSync(root, { recursive: true }));

describe('hourly usage records', () => {
  const sources = ['metrics/1h/service/shop'];

  async function threeDays() {
    const rig = await open();
    for (const text of numbers(0, 3)) {
      rig.nowMs += dayMs + 1;
      for (const source of [...sources, 'metrics/5m/service/shop', 'metrics/1h/service/blog'])
        rig.intake.append('records', { source, text });
      await rig.store.flush();
    }
    const { id, name } = rig.store.own.records.all()[0]!;
    const dir = join(rig.store.dir, 'self/records');
    return { rig, segment: join(dir, name), extract: join(dir, `${id}.hourly.zst`) };
  }

  test('are read without the closed files that contain them', async () => {
    const { rig, segment } = await threeDays();
    truncateSync(segment, 5);
    expect(await rig.texts({ sources, limit: 1 })).toEqual(numbers(0, 3));
  });

  test.each([0, 20, null])('survive a cache file that is cut to %s bytes', async (bytes) => {
    const { rig, segment, extract } = await threeDays();
    if (bytes === null) rmSync(extract);
    else truncateSync(extract, bytes);
    expect(await rig.texts({ sources })).toEqual(numbers(0, 3));
    truncateSync(segment, 5);
    expect(await rig.texts({ sources })).toEqual(numbers(0, 3));
  });

  test('expire with their file', async () => {
    const { rig, extract } = await threeDays();
    expect(existsSync(extract)).toBe(true);
    rig.nowMs += 40 * dayMs;
    await rig.store.expire();
    expect(existsSync(extract)).toBe(false);
  });
});

describe('the stored log', () => {
  test('pages through files and lines of the same time without repeating or skipping one', async () => {
    const rig = await open();
    await writeDays(rig, 4);
    expect(rig.store.own.service.all().map(({ isOpen }) => isOpen)).toEqual([
      false,
      false,
      false,
      true,
    ]);
    for (const limit of [1, 7, 10, 40]) expect(await rig.texts({ limit })).toEqual(numbers(0, 40));
    expect(await rig.texts({ sinceMs: rig.nowMs })).toEqual(numbers(30, 10));
  });

  test('ends a slow search with a cursor that continues it', async () => {
    const rig = await open();
    await writeDays(rig, 4);
    rig.clock.monotonicMs = () => (rig.nowMs += 30_000);
    expect((await rig.page()).next).not.toBe('');
    expect(await rig.texts()).toEqual(numbers(0, 40));
  });

  test('takes a pattern as text, ignores case, and searches only the message', async () => {
    const rig = await open();
    await rig.write(['Größe "a\\b" (1+1)', 'other']);
    expect(await rig.texts({ grep: 'GRÖßE "A\\B" (1+' })).toHaveLength(1);
    for (const grep of ['o.her', 'shop', 'info']) expect(await rig.texts({ grep })).toEqual([]);
  });

  test('does not let a search confirm a value that became a secret later', async () => {
    const rig = await open();
    await rig.write(['key=correct-horse']);
    rig.masker = new Masker(['correct-horse']);
    expect([await rig.texts(), await rig.texts({ grep: 'correct' })]).toEqual([['key=***'], []]);
  });

  test('drops a torn batch together with its cursor', async () => {
    const rig = await open();
    await rig.write(['a', 'b']);
    appendFileSync(fileOf(rig, 0), `[${rig.nowMs},"a1b2c3","info","shop-0","","torn"]\n{"shop":"3`);
    const next = await LogRig.open(rig.store.dir);
    expect(next.store.writers.service.cursors.get('shop')).toBe('2');
    await next.write(['c']);
    expect(await next.texts()).toEqual(['a', 'b', 'c']);
  });

  test('skips a damaged file and names it', async () => {
    const rig = await open();
    await writeDays(rig, 2);
    truncateSync(fileOf(rig, 0), 30);
    expect(await rig.texts()).toEqual(numbers(10, 10));
    expect((await rig.page()).damaged).toEqual([rig.store.own.service.all()[0]!.name]);
  });

  test('expires lines by age and by size, each series by itself', async () => {
    const rig = await open();
    rig.intake.append('records', { source: 'event/x', text: 'record' });
    await writeDays(rig, 16);
    expect(await rig.texts()).toEqual(['record', ...numbers(20, 140)]);
    rig.retention.sizeBytes = 60_000;
    rig.intake.append('system', { source: 'kernel', text: 'system' });
    for (let i = 0; i < 20; i++) await rig.write([randomBytes(6_000).toString('base64')]);
    expect(rig.store.own.service.all().length).toBeOneOf([5, 6]);
    expect(await rig.texts({ series: ['system', 'records'] })).toEqual(['record', 'system']);
  });

  test('frees copies first on a full disk, then stops, and loses nothing that it had queued', async () => {
    const [rig, other] = [await open(), await open('other')];
    for (const one of [rig, other]) await writeDays(one, 4);
    await other.copyTo(rig);
    rig.freeBytes = (320 << 20) - 1;
    await rig.store.flush();
    expect([await rig.texts(), await rig.texts({}, 'other')]).toEqual([
      numbers(0, 40),
      numbers(10, 30),
    ]);
    rig.freeBytes = 0;
    await expect(rig.write(['40'])).rejects.toThrow('the disk is full');
    rig.freeBytes = 2 ** 40;
    await rig.write(['41']);
    expect(await rig.texts()).toEqual(numbers(20, 22));
  });

  test('keeps its cursors when it moves to another directory', async () => {
    const rig = await open();
    const { dir } = rig.store;
    await rig.write(['a']);
    await rig.store.open(`${dir}-new`);
    await rig.store.flush();
    expect(existsSync(dir)).toBe(false);
    expect((await LogRig.open(`${dir}-new`)).store.writers.service.cursors.get('shop')).toBe('1');
  });

  test('turns excess lines into one gap, and truncates a long line', async () => {
    const rig = await open();
    for (const text of numbers(0, 10_500)) rig.intake.append('system', { source: 'loud', text });
    rig.intake.append('system', { source: 'quiet', text: 'ü'.repeat(20_000) });
    rig.intake.reportGaps();
    await rig.store.flush();
    expect(await rig.texts({ level: 'warn' })).toEqual([
      expect.stringContaining('[gap] dropped 500 lines'),
    ]);
    expect(await rig.texts({ source: 'quiet' })).toEqual([`${'ü'.repeat(8_190)}…`]);
  });
});

describe('a copy', () => {
  test('keeps the lines that a restored disk has lost', async () => {
    const [rig, holder] = [await open(), await open('holder')];
    await rig.write(['a']);
    cpSync(rig.store.dir, `${root}/backup`, { recursive: true });
    await rig.copyTo(holder);
    await rig.write(['b']);
    await rig.copyTo(holder);
    const restored = await LogRig.open(`${root}/backup`);
    await restored.write(['c']);
    await restored.copyTo(holder);
    expect(await holder.texts({}, 'self')).toEqual(['a', 'b', 'c']);
  });

  test('accepts only the continuation of a segment', async () => {
    const { store } = await open();
    const name = `${Date.now()}-00000000.jsonl`;
    const part = {
      kind: 'copy',
      series: 'service',
      name,
      offset: 0,
      data: Buffer.from('a\n'),
    } as const;
    await store.receive('other', part);
    await expect(store.receive('other', part)).rejects.toThrow('does not continue');
    expect(copySchema.safeParse({ ...part, name: `../${name}` }).success).toBe(false);
  });

  test('goes to two suitable hosts, and to a third only if both are dead', () => {
    const special: object[] = [{}, { level: 6 }, { meta: { logs: 'memory' } }, { roles: [] }];
    const targets = (dead: readonly string[]): string[] => {
      const hosts = numbers(0, 7).map((id, index) => {
        const liveness = dead.includes(id) ? 'dead' : 'alive';
        return { id, level: 7, meta: {}, roles: ['store'], liveness, ...special[index] };
      });
      return copyTargets('0', hosts as unknown as HostView[], 'store').map(({ id }) => id);
    };
    const two = targets([]);
    expect(targets([two[0]!])).toEqual([two[1]]);
    expect([...two, ...targets(two)].toSorted()).toEqual(['4', '5', '6']);
    expect(targets(['4', '5', '6'])).toEqual([]);
  });
});

test('a boot session is a hash of the host and the boot time, and survives a clock step', () => {
  const boot = currentBoot('h1', { kernelId: 'a', atMs: 1_700_000_000_000 }, null, 0);
  expect(boot.session).toBe(createHash('sha256').update('h1:1700000000').digest('hex').slice(0, 6));
  expect(currentBoot('h1', { kernelId: 'a', atMs: 1.8e12 }, boot, 0)).toEqual(boot);
  const next = currentBoot('h1', { kernelId: 'b', atMs: boot.atMs }, boot, 1.8e12);
  expect([next.previous, next.session === boot.session]).toEqual([boot.session, false]);
  const drifted = { kernelId: 'b', atMs: boot.atMs + 1_000 };
  expect(currentBoot('h1', drifted, { ...boot, recordedMs: 1.75e12 }, 1.8e12).atMs).toBe(1.8e12);
});
