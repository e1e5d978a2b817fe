/** Tests how the guard handles socket clients that send invalid input, too much input, or nothing. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { validateDesired } from '../../../daemon/guard/validation.ts';
import { GuardSocket } from '../../../daemon/guard/socket.ts';
import { eventually } from '../../await.ts';
import { missingPaths } from '../../unit/releases/shape.ts';
import { Client, StandaloneGuard } from './standalone-guard.ts';
import { quietLog } from './scratch-gates.ts';

const planner = 'planner/prod';
let guard: StandaloneGuard;
let daemon: Client;

beforeEach(async () => {
  guard = new StandaloneGuard('no gates in this test');
  await guard.start();
});
afterEach(() => guard.stop());

async function holding(): Promise<void> {
  // The `wan` profile keeps the lease through a brief stall of the test process.
  daemon = guard.daemon([guard.lease(planner, { profile: 'wan' })]);
  await eventually(() => daemon.lease(planner)?.state === 'active', { withinMs: 30_000 });
}

const acquire = (name: string) => ({
  kind: 'acquire',
  lease: guard.lease(name, { candidates: [guard.self] }),
  waitMs: 60_000,
});

describe('invalid client messages', () => {
  test.each([
    ['no command', undefined],
    ['a kind from a newer release', { kind: 'dance', name: planner }],
    ['a missing name', { kind: 'switch', to: null, reason: '' }],
    ['a missing lease', { kind: 'acquire', waitMs: 10 }],
    ['an infinite wait', { kind: 'acquire', waitMs: Infinity, lease: {} }],
    ['a missing list', { kind: 'force-voters' }],
  ])('rejects an invalid command (%s) and keeps running', async (_what, command) => {
    await holding();
    const client = guard.client();
    client.say({ kind: 'command', id: 1, command });
    await eventually(() => client.reply(1) === 'INVALID', { withinMs: 10_000 });
    client.say({
      kind: 'command',
      id: 2,
      command: {
        ...acquire('lock/x'),
        lease: { ...acquire('lock/x').lease, profile: 'slow' },
      },
    });
    await eventually(() => client.reply(2) === 'INVALID', { withinMs: 10_000 });
    expect(daemon.lease(planner)).toMatchObject({ state: 'active', epoch: 1 });
  });

  test.each(['[]', '{"kind":"command"}', '{"kind":"status","id":"x"}', 'trash', '{"kind":7}'])(
    'closes the connection on %s',
    async (text) => {
      const client = guard.client();
      client.write(`${text}\n`);
      await eventually(() => !client.isOpen, { withinMs: 10_000 });
    },
  );

  test('applies a desired state entirely or not at all, and never stores a rejected one', async () => {
    await holding();
    const good = guard.desired([guard.lease(planner)]);
    const bad: Record<string, unknown>[] = [
      { ...good, v: 2 },
      { ...good, peers: [{}] },
      { ...good, peers: [{ ...good.peers[0], node: 'x' }] },
      { ...good, chosen: {} },
      { ...good, votersWanted: 'x' },
      { ...good, failingProbes: null },
      { ...good, env: '../x' },
      { ...good, leases: [{}] },
      { ...good, leases: [{ ...guard.lease(planner), profile: 'No profile' }] },
      { ...good, leases: [{ ...guard.lease(planner), candidates: [7] }] },
    ];
    const kept = await eventually(
      () => readFileSync(join(guard.stateDir, 'desired.json'), 'utf8'),
      {
        withinMs: 10_000,
      },
    );
    const client = guard.client();
    client.say({ kind: 'desired' });
    for (const desired of bad) client.say({ kind: 'desired', desired });
    client.say({ kind: 'hello', v: 1, version: 'test' });
    await eventually(() => client.lease(planner)?.state === 'active', { withinMs: 10_000 });
    expect(readFileSync(join(guard.stateDir, 'desired.json'), 'utf8')).toBe(kept);
    for (const desired of bad) expect(validateDesired(desired)).not.toBeNull();
    expect(validateDesired(JSON.parse(kept))).toBeNull();
  });

  test('skips a lease with a profile from a newer release and keeps serving the others', async () => {
    await holding();
    const client = guard.client();
    client.say({ kind: 'hello', v: 1, version: 'test' });
    const before = daemon.lease(planner)?.profile;
    const [held, fresh] = [guard.lease(planner), guard.lease('planner/later')];
    const other = guard.lease('planner/other');
    const leases = [{ ...held, profile: 'slow' }, { ...fresh, profile: 'slow' }, other];
    client.say({ kind: 'desired', desired: { ...guard.desired([]), leases } });
    await eventually(() => client.lease('planner/other')?.state === 'active', { withinMs: 10_000 });
    expect(client.lease(planner)).toMatchObject({
      state: 'active',
      epoch: 1,
      profile: before,
    });
    expect(client.lease('planner/later')).toMatchObject({
      state: 'idle',
      mayAcquire: false,
      why: expect.stringContaining('does not support the slow profile') as unknown,
    });
    client.say({ kind: 'desired', desired: guard.desired([held]) });
  });

  test('responds with all fields that daemons of the first release expect', async () => {
    await holding();
    const file = new URL('../../fixtures/golden/spoken-v1.json', import.meta.url);
    const { guard: output } = JSON.parse(readFileSync(file, 'utf8')) as {
      guard: Record<'hello' | 'status', unknown>;
    };
    expect(missingPaths(daemon.status, output.status)).toEqual([]);
    const hello = daemon.lines.find(({ kind }) => kind === 'hello');
    expect(missingPaths(hello, output.hello)).toEqual([]);
  });

  test('ignores an unknown message from a newer release, and replies if it expects a response', async () => {
    const client = guard.client();
    client.say({ kind: 'greet-warmly', how: [1] });
    client.say({ kind: 'weather', id: 4 });
    await eventually(() => client.reply(4) === 'INVALID', { withinMs: 10_000 });
    expect(client.isOpen).toBe(true);
  });

  test('quarantines an invalid stored desired state at startup', async () => {
    const other = new StandaloneGuard('no gates in this test');
    const wish = { ...other.desired([other.lease(planner)]), peers: [{}] };
    writeFileSync(join(other.stateDir, 'desired.json'), JSON.stringify(wish));
    await other.start();
    expect(readdirSync(other.stateDir)).toContain('desired.json.damaged-1');
    const client = other.daemon([other.lease(planner)]);
    await eventually(() => client.lease(planner)?.state === 'active', { withinMs: 30_000 });
    await other.stop();
  });
});

describe('a flood of messages', () => {
  test('is processed in small batches without losing any line', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'trellis-flood-'));
    let pass = 0;
    const perPass = new Map<number, number>();
    const socket = new GuardSocket({
      log: quietLog,
      events: {
        onClose: () => undefined,
        onUnknown: () => undefined,
        onLine: () => {
          const endMs = performance.now() + 1;
          while (performance.now() < endMs);
          perPass.set(pass, (perPass.get(pass) ?? 0) + 1);
        },
      },
    });
    await socket.listen(join(dir, 'sock'));
    const counting = setInterval(() => (pass += 1), 1);
    const clients = [1, 2, 3].map(() => new Client(join(dir, 'sock')));
    for (const client of clients) client.write('{"kind":"status","id":1}\n'.repeat(400));
    const total = () => [...perPass.values()].reduce((sum, lines) => sum + lines, 0);
    await eventually(() => total() === 1_200, { withinMs: 60_000 });
    // Timers can fire between batches: each has 5 ms of lines at 1 ms each, plus any lines read in the meantime.
    expect(Math.max(...perPass.values())).toBeLessThanOrEqual(12);
    clearInterval(counting);
    for (const client of clients) client.close();
    socket.close();
    rmSync(dir, { recursive: true });
  });

  test('leaves capacity for a daemon to connect while many commands are pending', async () => {
    await holding();
    const tools = Array.from({ length: 80 }, (_, n) => {
      const tool = guard.client();
      tool.say({ kind: 'command', id: 1, command: acquire(`lock/tool-${n}`) });
      return tool;
    });
    await eventually(() => tools.every((tool) => tool.reply(1) !== null || !tool.isOpen), {
      withinMs: 30_000,
    });
    expect(tools.filter((tool) => tool.reply(1) === 'ok')).toHaveLength(48);
    await eventually(() => tools.filter(({ isOpen }) => isOpen).length === 48, {
      withinMs: 10_000,
    });
    daemon.close();
    const next = guard.daemon([guard.lease(planner)]);
    await eventually(() => next.lease(planner)?.state === 'active', { withinMs: 10_000 });
  });
});
