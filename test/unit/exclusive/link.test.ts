/** Tests the daemon's client for the guard's socket, against a scripted guard. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { ClusterId, HostId } from '../../../crdt/ids.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { keyPairFromSeed, systemCrypto } from '../../../daemon/base/crypto.ts';
import { ensureLeaseIdentity } from '../../../daemon/exclusive/identity.ts';
import { LeaseLink } from '../../../daemon/exclusive/link.ts';
import type { LeaseLinkOptions } from '../../../daemon/exclusive/link.ts';
import { readLeaseCertificate } from '../../../daemon/lease/wire/certificate.ts';
import type {
  FromGuard,
  GuardDesired,
  GuardNotice,
  GuardStatus,
  LeaseStatus,
  ToGuard,
} from '../../../daemon/lease/guard-api.ts';
import { systemRandom } from '../../../daemon/base/random.ts';
import { eventually } from '../../await.ts';

const db = 'service/prod/00000000000000aa';
const silent = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
let dir: string;

/** A fake guard that listens on the socket and records the messages it receives. */
class FakeGuard {
  readonly heard: ToGuard[] = [];
  readonly #server: Server;
  #socket: Socket | null = null;

  constructor(path: string) {
    this.#server = createServer((socket) => {
      this.#socket = socket;
      let text = '';
      socket.on('data', (chunk) => {
        const lines = (text + chunk.toString()).split('\n');
        text = lines.pop() ?? '';
        this.heard.push(...lines.map((line) => JSON.parse(line) as ToGuard));
      });
      socket.on('error', () => socket.destroy());
    }).listen(path);
  }

  say(...lines: FromGuard[]): void {
    this.#socket?.write(lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
  }

  hello(v = 1): void {
    // Use a PID that is higher than any that the kernel assigns.
    this.say({ kind: 'hello', v, version: '1.0.0', pid: 2 ** 30, leasePort: 7441 });
  }

  drop(): void {
    this.#socket?.destroy();
  }

  async close(): Promise<void> {
    this.drop();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  kinds(): string[] {
    return this.heard.map(({ kind }) => kind);
  }
}

function status(lease: Partial<LeaseStatus> = {}): GuardStatus {
  const one = { name: db, state: 'active', epoch: 4, holder: null, gate: 'open', ...lease };
  const empty = { chosen: null, hasQuorum: true, isParked: false, silentMs: 0, gateFault: null };
  return { ...empty, env: 'prod', voters: [], leases: [one] } as unknown as GuardStatus;
}

const desired = (env: string): GuardDesired => ({ env }) as unknown as GuardDesired;

describe("the daemon's connection to its guard", () => {
  let guard: FakeGuard;
  let link: LeaseLink;
  let notices: GuardNotice[];
  let changes: number;
  let facts: ReturnType<LeaseLinkOptions['facts']>;
  const socketPath = (): string => join(dir, 'guard.sock');
  const linkOptions = (): LeaseLinkOptions => ({
    start: { stateDir: dir, runDir: dir, listen: '127.0.0.1:0' },
    maySpawn: false,
    version: '1.0.0',
    hostName: () => 'h1',
    clock: systemClock,
    log: silent,
    onlineFacts: () => [],
    facts: () => facts,
    onNotice: (notice) => notices.push(notice),
  });
  const signal = new AbortController().signal;

  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'trellis-link-'));
    guard = new FakeGuard(socketPath());
    notices = [];
    changes = 0;
    facts = [];
    link = new LeaseLink(linkOptions());
    link.onChange(() => changes++);
  });
  afterEach(async () => {
    await link.stop();
    await guard.close();
    rmSync(dir, { recursive: true });
  });

  const connected = async (): Promise<void> => {
    link.start();
    await eventually(() => guard.kinds().includes('hello'), { withinMs: 5_000 });
    guard.hello();
    await eventually(() => link.guard !== null, { withinMs: 5_000 });
  };

  test('sends the desired state after every connect, and then only when it changes', async () => {
    link.push(desired('a'));
    link.push(desired('b'));
    await connected();
    await eventually(() => guard.kinds().includes('status'), { withinMs: 5_000 });
    const wishes = () =>
      guard.heard.flatMap((line) => (line.kind === 'desired' ? [line.desired.env] : []));
    expect(wishes()).toEqual(['b']);
    link.push(desired('b'));
    link.push(desired('c'));
    await eventually(() => wishes().length === 2, { withinMs: 5_000 });
    expect(wishes()).toEqual(['b', 'c']);
    guard.drop();
    await eventually(() => link.guard === null, { withinMs: 5_000 });
    await eventually(() => guard.kinds().filter((kind) => kind === 'hello').length === 2, {
      withinMs: 5_000,
    });
    guard.hello();
    await eventually(() => wishes().length === 3, { withinMs: 5_000 });
    expect(wishes().at(-1)).toBe('c');
  });

  test('prevents acquisitions for a limited time when the host is about to go down', async () => {
    const lease = { name: db, mayAcquire: true, why: '' };
    link.push({ env: 'a', leases: [lease] } as unknown as GuardDesired);
    await connected();
    const wishes = () =>
      guard.heard.flatMap((line) =>
        line.kind === 'desired' ? (line.desired.leases[0]?.mayAcquire ?? []) : [],
      );
    await eventually(() => wishes().length === 1, { withinMs: 5_000 });
    link.abstain({ forMs: 60_000, leases: [db], isHostStopping: false, isShutdown: false });
    await eventually(() => wishes().length === 2, { withinMs: 5_000 });
    link.abstain(null);
    await eventually(() => wishes().length === 3, { withinMs: 5_000 });
    expect(wishes()).toEqual([true, false, true]);
  });

  test('tracks gates from the newest message, and treats them as closed while the guard is unreachable', async () => {
    await connected();
    guard.say({ kind: 'status', id: null, status: status() });
    await eventually(() => link.gates().get(db), { withinMs: 5_000 });
    expect(link.gates().get(db)).toEqual({ epoch: 4, mayStart: true });
    // A workload that may run without its lease keeps its gate for as long as it runs.
    const kept = status({ state: 'waiting', onLoss: 'keep', epoch: 6 });
    guard.say({ kind: 'status', id: null, status: kept });
    await eventually(() => link.gates().get(db)?.epoch === 6, { withinMs: 5_000 });
    guard.say({ kind: 'status', id: null, status: status({ state: 'waiting' }) });
    await eventually(() => link.gates().size === 0, { withinMs: 5_000 });
    guard.say({ kind: 'status', id: null, status: status({ state: 'handing-over' }) });
    await eventually(() => link.gates().get(db)?.mayStart === false, { withinMs: 5_000 });
    guard.say({
      kind: 'notice',
      notice: { kind: 'closed', name: db, epoch: 4, isKilled: true, why: '' },
    });
    await eventually(() => notices.length === 1, { withinMs: 5_000 });
    expect(link.gates().size).toBe(0);
    guard.say({
      kind: 'notice',
      notice: { kind: 'open', name: db, epoch: 5, isResumed: false },
    });
    await eventually(() => link.gates().get(db)?.epoch === 5, { withinMs: 5_000 });
    guard.drop();
    await eventually(() => link.guard === null, { withinMs: 5_000 });
    expect([link.gates().size, link.status(), link.leasePort]).toEqual([0, null, 0]);
  });

  test('keeps the gate of a parked lease without a guard, until another host has the lease', async () => {
    await connected();
    guard.say({ kind: 'status', id: null, status: status({ state: 'parked' }) });
    await eventually(() => link.status() !== null, { withinMs: 5_000 });
    guard.drop();
    await eventually(() => link.guard === null, { withinMs: 5_000 });
    link.dropSuperseded();
    expect(link.gates().get(db)).toEqual({ epoch: 4, mayStart: true });
    facts = [{ fact: { held: [{ name: db, epoch: 5 }] } }] as unknown as typeof facts;
    link.dropSuperseded();
    expect([link.gates().size, link.unguarded()]).toEqual([0, []]);
  });

  test('learns the port of a guard that starts listening after its hello message', async () => {
    await connected();
    guard.say({ kind: 'status', id: null, status: { ...status(), leasePort: 0 } });
    await eventually(() => link.leasePort === 0, { withinMs: 5_000 });
    const before = changes;
    guard.say({ kind: 'status', id: null, status: { ...status(), leasePort: 7442 } });
    await eventually(() => link.leasePort === 7442, { withinMs: 5_000 });
    expect(changes).toBe(before + 1);
  });

  test('does not notify listeners when only countdown values change', async () => {
    await connected();
    guard.say({ kind: 'status', id: null, status: status({ remainMs: 1_000 }) });
    await eventually(() => link.status() !== null, { withinMs: 5_000 });
    const before = changes;
    guard.say({ kind: 'status', id: null, status: status({ remainMs: 900 }) });
    await eventually(() => link.status()?.leases[0]?.remainMs === 900, { withinMs: 5_000 });
    expect(changes).toBe(before);
  });

  test('matches replies to commands, and fails pending commands when the guard disconnects', async () => {
    await expect(link.testGate(signal)).rejects.toMatchObject({ code: 'GUARD_UNREACHABLE' });
    await connected();
    link.push(desired('a'));
    const release = link.command({ kind: 'release', name: db, reason: '' }, signal);
    const park = link.command({ kind: 'park', name: null }, signal);
    const ids = async (): Promise<number[]> =>
      eventually(
        () => {
          const found = guard.heard.flatMap((line) => (line.kind === 'command' ? [line.id] : []));
          return found.length === 2 && found;
        },
        { withinMs: 5_000 },
      );
    const [first = 0, second = 0] = await ids();
    guard.say({ kind: 'reply', id: second, reply: { isOk: true, epoch: 9 } });
    expect(await park).toEqual({ isOk: true, epoch: 9 });
    guard.say({
      kind: 'reply',
      id: first,
      reply: { isOk: false, code: 'LEASE_BUSY', details: {} },
    });
    expect(await release).toMatchObject({ isOk: false, code: 'LEASE_BUSY' });
    const lost = link.command({ kind: 'unpark', name: null }, signal);
    const aborted = link.command({ kind: 'park', name: db }, AbortSignal.timeout(1));
    await expect(aborted).rejects.toMatchObject({ name: 'TimeoutError' });
    guard.drop();
    await expect(lost).rejects.toMatchObject({ code: 'GUARD_UNREACHABLE' });
  });

  test('does not start a replacement for a guard that was told to exit', async () => {
    const started: unknown[] = [];
    const info = (event: string, values?: Record<string, unknown>): void => {
      if (event === 'guard.starting') started.push(values?.['pid']);
    };
    link = new LeaseLink({ ...linkOptions(), maySpawn: true, log: { ...silent, info } });
    await connected();
    const exit = link.command({ kind: 'exit', isForced: true }, signal);
    const commands = async (count: number): Promise<number[]> =>
      eventually(
        () => {
          const ids = guard.heard.flatMap((line) => (line.kind === 'command' ? [line.id] : []));
          return ids.length === count && ids;
        },
        { withinMs: 5_000 },
      );
    const [id = 0] = await commands(1);
    guard.say({ kind: 'reply', id, reply: { isOk: true } });
    await exit;
    // The guard and its supervisor exit before the daemon that requested it finishes stopping.
    const stopped = link.stop();
    await commands(2);
    guard.drop();
    await stopped;
    for (const pid of started) process.kill(-Number(pid), 'SIGKILL');
    expect(started).toEqual([]);
  });

  test('disconnects from a guard with an incompatible protocol version', async () => {
    link.start();
    await eventually(() => guard.kinds().includes('hello'), { withinMs: 5_000 });
    guard.hello(3);
    await eventually(() => guard.kinds().filter((kind) => kind === 'hello').length === 2, {
      withinMs: 5_000,
    });
    expect(link.guard).toBeNull();
  });
});

describe("the guard's key", () => {
  const hostKeys = keyPairFromSeed(new Uint8Array(32).fill(1));
  const member = {
    clusterId: 'c'.repeat(32) as ClusterId,
    host: 'a'.repeat(32) as HostId,
    hostKeys,
  };
  const certificate = (at: string) =>
    JSON.parse(readFileSync(join(at, 'certificate.json'), 'utf8')) as object;

  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'trellis-lease-'));
  });
  afterEach(() => rmSync(dir, { recursive: true }));

  test('is created once, readable only by its owner, and certified by the host', () => {
    const at = join(dir, 'lease');
    ensureLeaseIdentity(at, member, systemRandom);
    const [key, first] = [readFileSync(join(at, 'key'), 'utf8'), certificate(at)];
    expect(key).toMatch(/^[0-9a-f]{64}\n$/);
    expect(statSync(join(at, 'key')).mode & 0o077).toBe(0);
    expect(readLeaseCertificate(first, systemCrypto)).toMatchObject({ v: 1, host: member.host });
    ensureLeaseIdentity(at, member, systemRandom);
    expect([readFileSync(join(at, 'key'), 'utf8'), certificate(at)]).toEqual([key, first]);
    const other = { ...member, clusterId: 'd'.repeat(32) as ClusterId };
    ensureLeaseIdentity(at, other, systemRandom);
    expect(certificate(at)).toMatchObject({ clusterId: other.clusterId });
    expect(readFileSync(join(at, 'key'), 'utf8')).toBe(key);
  });

  test('is recreated when corrupt, and a modified certificate is rejected', () => {
    const at = join(dir, 'lease');
    mkdirSync(at);
    writeFileSync(join(at, 'key'), 'torn');
    writeFileSync(join(at, 'certificate.json'), '{"v":');
    ensureLeaseIdentity(at, member, systemRandom);
    expect(readFileSync(join(at, 'key'), 'utf8')).toMatch(/^[0-9a-f]{64}\n$/);
    const made = certificate(at);
    expect(readLeaseCertificate(made, systemCrypto)).not.toBeNull();
    for (const change of [{ host: 'b'.repeat(32) }, { v: 2 }, { sig: 'f'.repeat(128) }])
      expect(readLeaseCertificate({ ...made, ...change }, systemCrypto)).toBeNull();
    expect(readLeaseCertificate('x', systemCrypto)).toBeNull();
  });
});
