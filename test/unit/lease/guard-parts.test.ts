/** Tests the small components of the guard process that do not need cgroups. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import type { DurableRecord } from '../../../daemon/lease/core-api.ts';
import type { LeaseDesired } from '../../../daemon/lease/guard-api.ts';
import { firstConfig } from '../../../daemon/lease/chain/voter-config.ts';
import { Clocks } from '../../../daemon/guard/clocks.ts';
import {
  DesiredFile,
  DurableLog,
  isFirstOfBoot,
} from '../../../daemon/guard/memory/durable-state.ts';
import { LeaseDirs } from '../../../daemon/guard/lease-dir.ts';
import { isGateName, keepGates, LeaseTable } from '../../../daemon/guard/lease-table.ts';
import { LineSplitter } from '../../../daemon/guard/lines.ts';
import { createGuardLog } from '../../../daemon/guard/log.ts';
import { readSettings } from '../../../daemon/guard/settings.ts';
import { VolatileStore } from '../../../daemon/guard/memory/volatile-store.ts';
import { fenceByPanic, runFenceCommand } from '../../../daemon/guard/gates/host-fences.ts';
import { eventually } from '../../await.ts';
import { quietLog } from '../../conformance/lease/scratch-gates.ts';
import { desiredOf, leaseOf } from './bench-world.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-guard-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const host = '0a'.repeat(16) as HostId;
const owner = { host, session: 'b'.repeat(24) };

describe('clocks', () => {
  const raw = { mono: 1_000, boot: 1_003, wall: 5_000_000 };
  const clocks = (): Clocks =>
    new Clocks({ monoMs: () => raw.mono, bootMs: () => raw.boot, wallMs: () => raw.wall });
  const pass = (ms: number): void => {
    raw.mono += ms;
    raw.boot += ms;
    raw.wall += ms;
  };

  test('report no jump while they advance together, however much time passes', () => {
    const c = clocks();
    for (const ms of [1, 20, 10_000, 3_600_000]) {
      pass(ms);
      expect(c.jump()).toBeNull();
    }
  });

  test('detect a suspend when the boot clock gains more than half a second', () => {
    const c = clocks();
    pass(20);
    raw.boot += 400;
    expect(c.jump()).toBeNull();
    pass(20);
    raw.boot += 501;
    raw.wall += 501;
    expect(c.jump()).toBe('suspend');
    pass(20);
    expect(c.jump()).toBeNull();
  });

  test('report a wall clock step once, in either direction', () => {
    const c = clocks();
    for (const step of [3_600_000, -7_200_000, 600]) {
      pass(20);
      raw.wall += step;
      expect(c.jump()).toBe('wall');
      pass(20);
      expect(c.jump()).toBeNull();
    }
  });

  test('never go backward, and count suspended time against the holder', () => {
    const c = clocks();
    const before = c.now();
    raw.boot += 5_000;
    const slept = c.now();
    expect(slept.monoMs).toBe(before.monoMs);
    expect(slept.authorityMs).toBeGreaterThanOrEqual(before.authorityMs + 4_900);
    raw.mono -= 50;
    raw.boot -= 6_000;
    expect(c.now()).toEqual(slept);
  });

  test("count from the kernel's boot", () => {
    const now = new Clocks().now();
    expect(now.authorityMs).toBeGreaterThanOrEqual(now.monoMs);
    expect(now.authorityMs - now.monoMs).toBeLessThan(24 * 3_600_000);
  });
});

describe('lines', () => {
  test('are reassembled regardless of chunk size', () => {
    const text = 'one\ntwo two\n\n{"a":"ü"}\n';
    for (const size of [1, 2, 3, 7, 100]) {
      const splitter = new LineSplitter(64);
      const bytes = Buffer.from(text);
      const lines: string[] = [];
      for (let at = 0; at < bytes.length; at += size) {
        lines.push(...(splitter.push(bytes.subarray(at, at + size)) ?? ['too long']));
      }
      expect(lines).toEqual(['one', 'two two', '', '{"a":"ü"}']);
    }
  });

  test('are rejected when they exceed the length limit', () => {
    const splitter = new LineSplitter(8);
    expect(splitter.push(Buffer.from('12345678'))).toEqual([]);
    expect(splitter.push(Buffer.from('9'))).toBeNull();
  });
});

describe('state on tmpfs', () => {
  const file = (): string => join(dir, 'lease.state');
  const slotBytes = 4_096;
  const found = (): unknown => {
    const store = new VolatileStore(dir, slotBytes);
    const value = store.read();
    store.close();
    return value;
  };

  test('is recovered as it was last written', () => {
    const store = new VolatileStore(dir, slotBytes);
    expect(store.read()).toBeNull();
    for (const n of [1, 2, 3]) store.write({ n, text: 'x'.repeat(n * 1_000) });
    expect(found()).toMatchObject({ n: 3 });
    const next = new VolatileStore(dir, slotBytes);
    next.read();
    next.write({ n: 4 });
    expect(found()).toEqual({ n: 4 });
    expect(() => next.write('x'.repeat(slotBytes))).toThrow();
    expect(found()).toEqual({ n: 4 });
  });

  test('falls back to the previous version after a write is torn at any byte', () => {
    const store = new VolatileStore(dir, slotBytes);
    store.write({ n: 1 });
    store.write({ n: 2, text: 'x'.repeat(300) });
    const good = Buffer.alloc(2 * slotBytes);
    readFileSync(file()).copy(good);
    store.write({ n: 3, text: 'y'.repeat(300) });
    const after = readFileSync(file());
    const slot = good.findIndex((byte, index) => byte !== after[index]);
    for (let cut = slot; cut < slot + 340; cut += 1) {
      const torn = Buffer.from(good);
      after.copy(torn, slot, slot, cut);
      writeFileSync(file(), torn);
      expect([2, 3]).toContain((found() as { n: number }).n);
    }
  });

  test('counts as lost when both slots are corrupt', () => {
    const store = new VolatileStore(dir, slotBytes);
    store.write({ n: 1 });
    store.write({ n: 2 });
    truncateSync(file(), 30);
    expect(found()).toBeNull();
  });
});

describe('the durable log', () => {
  const epoch = (name: string, n: number): DurableRecord => ({
    kind: 'epoch',
    name,
    epoch: n,
    owner,
  });

  test('keeps the last record for each key, in a valid replay order', async () => {
    const log = new DurableLog(dir, quietLog);
    let done = 0;
    for (const n of [1, 2, 3]) {
      log.append([epoch('service/p/a', n), epoch('service/p/b', n * 10)], () => (done += 1));
    }
    log.append([{ kind: 'floor-rest', epoch: 7 }], () => (done += 1));
    await eventually(() => done === 4, { withinMs: 5_000 });
    await log.close();
    expect(new DurableLog(dir, quietLog).records()).toEqual([
      epoch('service/p/a', 3),
      epoch('service/p/b', 30),
      { kind: 'floor-rest', epoch: 7 },
    ]);
  });

  test('batches records that arrive while the disk is busy', async () => {
    const log = new DurableLog(dir, quietLog);
    let done = 0;
    for (let n = 1; n <= 100; n += 1) log.append([epoch('a', n)], () => (done += 1));
    await eventually(() => done === 100, { withinMs: 5_000 });
    expect(log.syncs).toBeLessThan(10);
    await log.close();
  });

  test('does not grow while its marker file cannot be written', async () => {
    let tries = 0;
    const log = new DurableLog(dir, { ...quietLog, error: () => (tries += 1) });
    // A nonempty directory at the marker's path makes the write fail.
    mkdirSync(join(dir, 'link.json', 'x'), { recursive: true });
    let done = 0;
    log.append([{ kind: 'chosen', chosen: firstConfig('e', host) }], () => (done += 1));
    await eventually(() => tries > 0, { withinMs: 5_000 });
    const before = statSync(join(dir, 'log')).size;
    await eventually(() => tries > 2, { withinMs: 5_000 });
    expect(statSync(join(dir, 'log')).size).toBe(before);
    expect(done).toBe(0);
    rmSync(join(dir, 'link.json'), { recursive: true });
    await eventually(() => done === 1, { withinMs: 5_000 });
    await log.close();
  });

  test('is compacted when it has grown', async () => {
    const log = new DurableLog(dir, quietLog);
    let done = 0;
    const many = Array.from({ length: 4_000 }, (_, n) => epoch('a', n));
    log.append(many, () => (done += 1));
    await eventually(() => done === 1, { withinMs: 5_000 });
    const large = statSync(join(dir, 'log')).size;
    log.append(many, () => (done += 1));
    await eventually(() => done === 2, { withinMs: 5_000 });
    expect(statSync(join(dir, 'log')).size).toBeLessThan(large / 100);
    await log.close();
    expect(new DurableLog(dir, quietLog).records()).toEqual([epoch('a', 3_999)]);
  });

  describe('detecting lost records', () => {
    const link = (n: number, ttlMsMax = 5_000): DurableRecord => {
      const { config } = firstConfig('prod', owner.host);
      const electorate = n === 0 ? [] : [owner.host];
      return {
        kind: 'chosen',
        chosen: { config: { ...config, n, ttlMsMax }, electorate, votes: electorate },
      };
    };

    async function written(records: DurableRecord[]): Promise<void> {
      const log = new DurableLog(dir, quietLog);
      let isSynced = false;
      log.append(records, () => (isSynced = true));
      await eventually(() => isSynced, { withinMs: 5_000 });
      await log.close();
    }

    function flip(at: number): void {
      const bytes = readFileSync(join(dir, 'log'));
      bytes[at] = (bytes[at] ?? 0) ^ 0x40;
      writeFileSync(join(dir, 'log'), bytes);
    }

    const found = () => new DurableLog(dir, quietLog).records();
    const lost = { kind: 'forgotten', isOn: true } as const;

    test('reports corruption in the middle at every start, with the newest configuration that it had', async () => {
      await written([link(0)]);
      await written([link(1, 15_000)]);
      const end = statSync(join(dir, 'log')).size;
      await written([link(2), epoch('a', 5)]);
      await written([epoch('a', 6)]);
      flip(end + 30);
      const beyond = { env: 'prod', generation: 0, n: 2, ttlMsMax: 15_000 };
      const expected = [link(1, 15_000), { ...lost, beyond }];
      expect(found()).toEqual(expected);
      expect(found()).toEqual(expected);
      await written([link(3), { ...lost, isOn: false, beyond: null }]);
      expect(found()).toEqual([link(3)]);
    });

    test('reports a deleted log, and one restored from an earlier time', async () => {
      await written([link(0)]);
      const early = readFileSync(join(dir, 'log'));
      await written([link(1)]);
      const beyond = { env: 'prod', generation: 0, n: 1, ttlMsMax: 5_000 };
      writeFileSync(join(dir, 'log'), early);
      expect(found()).toEqual([link(0), { ...lost, beyond }]);
      rmSync(join(dir, 'log'));
      expect(found()).toEqual([{ ...lost, beyond }]);
    });

    test('reports an unknown configuration if the marker file is lost too', async () => {
      await written([link(0)]);
      await written([link(1)]);
      flip(40);
      rmSync(join(dir, 'link.json'));
      expect(found()).toEqual([{ ...lost, beyond: null }]);
    });

    test('reports no loss for a truncated tail, which was never acknowledged, or for an older log without a marker', async () => {
      await written([link(0)]);
      await written([link(1)]);
      rmSync(join(dir, 'link.json'));
      truncateSync(join(dir, 'log'), statSync(join(dir, 'log')).size - 1);
      expect(found()).toEqual([link(0)]);
      expect(found()).toEqual([link(0)]);
    });
  });

  test('stores the desired state and the boot id', async () => {
    const file = new DesiredFile(dir);
    expect(file.read(quietLog)).toBeNull();
    const desired = desiredOf();
    file.keep({ ...desired, isFounder: true }, quietLog);
    // The write is asynchronous, and only the newest state is kept.
    expect(existsSync(join(dir, 'desired.json'))).toBe(false);
    file.keep(desired, quietLog);
    await file.settled();
    expect(new DesiredFile(dir).read(quietLog)).toEqual(desired);
    expect([isFirstOfBoot(dir, 'b1'), isFirstOfBoot(dir, 'b1'), isFirstOfBoot(dir, 'b2')]).toEqual([
      true,
      false,
      true,
    ]);
  });

  test('retries a failed write of the desired state, and reports only the first failure', async () => {
    const file = new DesiredFile(dir);
    const errors: string[] = [];
    const log = { ...quietLog, error: (event: string) => errors.push(event) };
    mkdirSync(join(dir, 'desired.json.tmp'));
    file.keep({ v: 1 } as never, log);
    // This state arrives while the previous write is still in progress.
    file.keep({ v: 2 } as never, log);
    await file.settled();
    file.retrySave(log);
    await file.settled();
    expect([existsSync(join(dir, 'desired.json')), errors]).toEqual([false, ['file.not-kept']]);
    rmSync(join(dir, 'desired.json.tmp'), { recursive: true });
    file.retrySave(log);
    await file.settled();
    expect(readFileSync(join(dir, 'desired.json'), 'utf8')).toBe('{"v":2}');
  });

  test('keeps the later of two desired states that arrive together', async () => {
    const file = new DesiredFile(dir);
    file.keep({ v: 1 } as never, quietLog);
    await file.settled();
    file.keep({ v: 1 } as never, quietLog);
    file.keep({ v: 2 } as never, quietLog);
    await file.settled();
    expect(readFileSync(join(dir, 'desired.json'), 'utf8')).toBe('{"v":2}');
  });

  test('quarantines a corrupt desired state file', () => {
    writeFileSync(join(dir, 'desired.json'), '{"v');
    expect(new DesiredFile(dir).read(quietLog)).toBeNull();
    expect(readdirSync(dir)).toContain('desired.json.damaged-1');
  });
});

test('a lease directory changes its epoch only when the lease becomes active', () => {
  const dirs = new LeaseDirs(join(dir, 'lease'));
  const read = (name: string): string => readFileSync(join(dirs.dirOf('g'), name), 'utf8');
  dirs.ensure('g');
  expect(read('epoch')).toBe('0\n');
  dirs.write('g', 4, 123_456.789);
  expect(read('epoch')).toBe('4\n');
  expect(JSON.parse(read('lease.json'))).toEqual({ epoch: 4, deadlineBoottimeNs: '123456789000' });
  const inode = statSync(join(dirs.dirOf('g'), 'epoch')).ino;
  dirs.write('g', 4, 124_000);
  expect(statSync(join(dirs.dirOf('g'), 'epoch')).ino).toBe(inode);
  dirs.write('g', 4, null);
  expect(JSON.parse(read('lease.json'))).toEqual({ epoch: 4, deadlineBoottimeNs: '0' });
  expect(read('epoch')).toBe('4\n');
  expect(readdirSync(dirs.dirOf('g'))).toEqual(['epoch', 'lease.json']);
  expect(new LeaseDirs(join(dir, 'lease')).ensure('g')).toBeUndefined();
  expect(read('epoch')).toBe('4\n');
});

test('removed leases are remembered, up to a limit, so that they can be fenced', () => {
  const lease = (name: string): LeaseDesired =>
    ({ name, gate: 'g-1', traffic: [], fence: 'none', fenceCommand: [], onLoss: 'stop' }) as never;
  const table = new LeaseTable();
  table.setDesired({ leases: [lease('a'), lease('b')] } as never);
  table.setDesired({ leases: [lease('b')] } as never);
  expect(table.get('a')?.gate).toBe('g-1');
  expect(table.all().map(({ name }) => name)).toEqual(['b']);
  table.addAcquired(lease('lock/x'));
  table.dropAcquired('lock/x');
  expect(table.get('lock/x')?.gate).toBe('g-1');
  for (let n = 0; n < 300; n += 1) {
    table.setDesired({ leases: [lease(`n${n}`)] } as never);
  }
  expect(table.get('a')).toBeNull();
});

test('a gate with processes stays with its lease even after the daemon drops it', () => {
  const table = new LeaseTable();
  table.setDesired(desiredOf({ leases: [leaseOf({ gate: 'g-1' })] }));
  const gateOf = (gate: string | null, isPopulated: boolean) =>
    keepGates(desiredOf({ leases: [leaseOf({ gate })] }), table, () => isPopulated).leases[0]?.gate;
  expect([gateOf(null, true), gateOf(null, false), gateOf('g-2', true)]).toEqual([
    'g-1',
    null,
    'g-2',
  ]);
});

test('a gate name cannot be used for path traversal', () => {
  expect(isGateName('trellis-x-0a0a0a0a-web-010203')).toBe(true);
  for (const bad of ['', '..', '../x', 'a/b', 'A', '-a', 'a'.repeat(81), null]) {
    expect(isGateName(bad)).toBe(false);
  }
});

test('a guard can panic its host only if the operator allows it', () => {
  const path = join(dir, 'sysrq');
  fenceByPanic(null, quietLog);
  expect(readdirSync(dir)).toEqual([]);
  fenceByPanic(path, quietLog);
  expect(readFileSync(path, 'utf8')).toBe('b');
});

test('a fence command runs without a shell and is told which host to fence', async () => {
  const about = { name: 'service/p/a', victim: host, victimName: 'h1' };
  const out = join(dir, 'out');
  const run = (...command: string[]): Promise<string | null> => runFenceCommand(command, about);
  expect(
    await run('/bin/sh', '-c', `echo $TRELLIS_FENCE_HOST $TRELLIS_FENCE_HOST_ID > ${out}`),
  ).toBeNull();
  expect(readFileSync(out, 'utf8')).toBe(`h1 ${host}\n`);
  expect(await run('/bin/echo', '; touch', join(dir, 'no'))).toBeNull();
  expect(await run('/bin/sh', '-c', 'echo no power >&2; exit 3')).toBe('no power');
  expect(await run('/absent/program')).toContain('ENOENT');
  expect(await run()).toBe('no fence command is configured');
});

test("the guard's log is limited in size and rate", () => {
  let nowMs = 0;
  const log = createGuardLog(() => nowMs);
  log.toFile(join(dir, 'guard.log'));
  for (let n = 0; n < 40_000; n += 1) {
    nowMs += 60;
    log.info('guard.test', { text: 'x'.repeat(100) });
  }
  expect(statSync(join(dir, 'guard.log')).size).toBeLessThanOrEqual(1 << 20);
  expect(readdirSync(dir).toSorted()).toEqual(['guard.log', 'guard.log.1']);
  const lines = (): number => readFileSync(join(dir, 'guard.log'), 'utf8').split('\n').length;
  const before = lines();
  for (let n = 0; n < 1_000; n += 1) log.warn('guard.flood', {});
  expect(lines() - before).toBeLessThan(30);
});

test('the guard validates its arguments', () => {
  const ok = readSettings(['--state', '/s', '--run', '/r', '--listen', '[::1]:7']);
  expect(ok).toMatchObject({
    stateDir: '/s',
    listen: { address: '::1', port: 7 },
    sysrqPath: null,
  });
  for (const bad of [
    [],
    ['--state', '/s'],
    ['--state', '/s', '--run', '/r', '--listen', 'x'],
    ['--what'],
  ]) {
    expect(() => readSettings(bad)).toThrow(expect.objectContaining({ code: 'USAGE' }) as Error);
  }
});
