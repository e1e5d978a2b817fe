import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import type {
  FromGuard,
  GuardCommand,
  GuardReply,
  ToGuard,
} from '../../../daemon/lease/guard-api.ts';
import { eventually, measureFor } from '../../await.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

/** A fake guard process on a unix socket. It replies as the test specifies and records the messages that it receives. */
class FakeGuard {
  readonly heard: ToGuard[] = [];
  readonly path: string;
  answer: (command: GuardCommand & { kind: 'acquire' }, nth: number) => GuardReply | null;
  /** Whether no client is connected. */
  isAlone = true;
  #socket: Socket | null = null;
  readonly #server: Server;

  constructor(path: string, answer: FakeGuard['answer']) {
    this.path = path;
    this.answer = answer;
    this.#server = createServer((socket) => this.#serve(socket));
  }

  listen(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.listen(this.path, resolve);
    });
  }

  say(message: FromGuard): void {
    this.#socket?.write(`${JSON.stringify(message)}\n`);
  }

  die(): void {
    this.#socket?.destroy();
  }

  close(): void {
    this.#socket?.destroy();
    this.#server.close();
  }

  commands(): GuardCommand[] {
    return this.heard.flatMap((line) => (line.kind === 'command' ? [line.command] : []));
  }

  #serve(socket: Socket): void {
    this.#socket = socket;
    this.isAlone = false;
    let held = '';
    socket.on('close', () => (this.isAlone = true));
    socket.on('error', () => socket.destroy());
    socket.setEncoding('utf8').on('data', (text) => {
      held += String(text);
      const lines = held.split('\n');
      held = lines.pop() ?? '';
      for (const line of lines) this.#take(JSON.parse(line) as ToGuard);
    });
  }

  #take(line: ToGuard): void {
    this.heard.push(line);
    if (line.kind !== 'command') return;
    const { id, command } = line;
    const nth = this.commands().filter(({ kind }) => kind === 'acquire').length;
    const reply = command.kind === 'acquire' ? this.answer(command, nth) : { isOk: true as const };
    if (reply !== null) this.say({ kind: 'reply', id, reply });
  }
}

let dir: string;
let guard: FakeGuard;
let procs: string;

const granted = (): GuardReply => ({
  isOk: true,
  epoch: 7,
  gateProcs: [procs],
  leaseDir: dir,
});
/** Writes the epoch file, as the guard does before it opens the cgroup gate. */
const setEpoch = (epoch: number) => writeFileSync(join(dir, 'epoch'), `${epoch}\n`);

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-lock-'));
  procs = join(dir, 'cgroup.procs');
  writeFileSync(procs, '');
  setEpoch(7);
  guard = new FakeGuard(join(dir, 'guard.sock'), granted);
  await guard.listen();
});

afterEach(() => {
  guard.close();
  rmSync(dir, { recursive: true });
});

const ticket = () => ({
  socket: guard.path,
  guardApiVersion: 1,
  lease: { name: 'lock/x', title: 'lock x' },
  hosts: { aa: 'h9' },
});

async function lock(argv: readonly string[], prepare = ticket) {
  const terminal = fakeTerminal({});
  const client = fakeClient({ 'lock/prepare': prepare });
  const exit = await runCli(['lock', ...argv], terminal, () => client);
  return { exit, stdout: terminal.stdout(), stderr: terminal.stderr(), asked: client.asked };
}

const out = () => join(dir, 'out');
const sh = (script: string) => ['--', '/bin/sh', '-c', script];

test('runs the command in the cgroup gate with its epoch, releases the lease, and returns the exit code', async () => {
  const script = `echo "$TRELLIS_EPOCH $TRELLIS_LEASE_DIR $$" > ${out()}; exit 3`;
  const { exit, stderr, asked } = await lock([
    'x',
    '--wait',
    '2s',
    '--profile',
    'wan',
    ...sh(script),
  ]);
  expect([exit, stderr]).toEqual([3, '']);
  expect(asked).toEqual([{ call: 'lock/prepare', params: { name: 'x', profile: 'wan' } }]);
  const [epoch, leaseDir, pid] = readFileSync(out(), 'utf8').trim().split(' ');
  expect([epoch, leaseDir]).toEqual(['7', dir]);
  // The process joined the cgroup gate before it executed the command.
  expect(readFileSync(procs, 'utf8').trim()).toBe(pid);
  expect(guard.heard[0]).toMatchObject({ kind: 'hello', v: 1 });
  expect(guard.commands()).toMatchObject([
    { kind: 'acquire', lease: { name: 'lock/x' }, waitMs: 2_000 },
    { kind: 'release', name: 'lock/x' },
  ]);
  await eventually(() => expect(guard.isAlone).toBe(true), { withinMs: 5_000 });
});

test('joins the gate in every cgroup hierarchy', async () => {
  const second = join(dir, 'second.procs');
  writeFileSync(second, '');
  guard.answer = () => ({ isOk: true, epoch: 7, gateProcs: [procs, second], leaseDir: dir });
  expect((await lock(['x', '--', 'true'])).exit).toBe(0);
  expect(readFileSync(second, 'utf8')).toBe(readFileSync(procs, 'utf8'));
});

test('passes arguments to the command unchanged', async () => {
  const { exit } = await lock([
    'x',
    '--',
    '/bin/sh',
    '-c',
    `printf '%s|' "$@" > ${out()}`,
    'sh',
    '--json',
    'a b',
    '$HOME',
  ]);
  expect(exit).toBe(0);
  expect(readFileSync(out(), 'utf8')).toBe('--json|a b|$HOME|');
});

test.each(['LEASE_BUSY', 'NO_QUORUM', 'TIMED_OUT'])(
  'exits with 5 if the wait ends with %s',
  async (code) => {
    guard.answer = () => ({ isOk: false, code, details: {} });
    const { exit, stderr } = await lock(['x', '--wait', '100ms', ...sh(`touch ${out()}`)]);
    expect([exit, existsSync(out())]).toEqual([5, false]);
    expect(stderr).toContain('error LEASE_TIMED_OUT: lease lock x was not acquired within 0.1 s');
  },
);

test('names the host that holds the lock', async () => {
  guard.answer = () => ({ isOk: false, code: 'LEASE_BUSY', details: { holder: 'aa' } });
  expect((await lock(['x', '--wait', '0', '--', 'true'])).stderr).toContain('it is held by h9');
});

test('retries while another command on this host holds the lock', async () => {
  guard.answer = (_, nth) =>
    nth < 3 ? { isOk: false, code: 'LEASE_BUSY', details: { reason: 'busy' } } : granted();
  expect((await lock(['x', '--wait', '20s', '--', 'true'])).exit).toBe(0);
});

test('retries a guard that has just started, even with --wait 0', async () => {
  const reason = 'it has not received its configuration from the daemon yet';
  guard.answer = (_, nth) =>
    nth < 3 ? { isOk: false, code: 'GUARD_UNREACHABLE', details: { reason } } : granted();
  expect((await lock(['x', '--wait', '0', '--', 'true'])).exit).toBe(0);
});

test("preserves the guard's error code", async () => {
  guard.answer = () => ({ isOk: false, code: 'GATE_FAULT', details: { reason: 'no freezer' } });
  const { exit, stderr } = await lock(['x', '--', 'true']);
  expect(exit).toBe(1);
  expect(stderr).toContain('error GATE_FAULT');
  expect(stderr).toContain('no freezer');
  guard.answer = () => ({ isOk: true, epoch: 1 });
  expect((await lock(['x', '--', 'true'])).stderr).toContain(
    'the guard process granted the lock without a cgroup in which to run the command, so the command could not be stopped if the lock were lost',
  );
});

test('does not run a command that cannot join the cgroup gate', async () => {
  guard.answer = () => ({
    isOk: true,
    epoch: 1,
    gateProcs: [join(dir, 'none', 'procs')],
    leaseDir: '',
  });
  const { exit, stderr } = await lock(['x', ...sh(`touch ${out()}`)]);
  expect([exit, existsSync(out())]).toEqual([1, false]);
  expect(stderr).toContain('error GATE_FAULT');
});

const closed = (epoch: number): FromGuard => ({
  kind: 'notice',
  notice: { kind: 'closed', name: 'lock/x', epoch, isKilled: true, why: 'no quorum' },
});

test('kills the command and exits with 1 if the lease is lost', async () => {
  const running = lock(['x', ...sh(`echo on > ${out()}; exec sleep 60`)]);
  await eventually(() => expect(existsSync(out())).toBe(true), { withinMs: 5_000 });
  // This notice is for an earlier epoch, so it must be ignored.
  guard.say(closed(6));
  guard.say(closed(7));
  const { exit, stderr } = await running;
  expect(exit).toBe(1);
  expect(stderr).toContain('error LEASE_LOST: lease lock x was lost: no quorum');
});

test("reports a lost lease even if the guard's kill arrives before its notice", async () => {
  const running = lock(['x', ...sh('kill -9 $$')]);
  await eventually(() => expect(readFileSync(procs, 'utf8')).not.toBe(''), { withinMs: 5_000 });
  guard.say(closed(7));
  expect((await running).stderr).toContain('LEASE_LOST');
});

test("treats a kill that did not come from the guard as the command's own exit", async () => {
  expect((await lock(['x', ...sh('kill -9 $$')])).exit).toBe(137);
});

test('kills everything in the cgroup gate if the guard dies', async () => {
  const running = lock(['x', ...sh(`echo on > ${out()}; exec sleep 60`)]);
  await eventually(() => expect(existsSync(out())).toBe(true), { withinMs: 5_000 });
  guard.die();
  const { exit, stderr } = await running;
  expect(exit).toBe(1);
  expect(stderr).toContain('the guard process exited');
});

test('does not run the command if the gate already belongs to a later epoch', async () => {
  setEpoch(8);
  const { exit, stderr } = await lock(['x', ...sh(`touch ${out()}`)]);
  expect([exit, existsSync(out())]).toEqual([1, false]);
  expect(stderr).toContain('error LEASE_LOST');
  expect(stderr).toContain('before the command started');
});

test('does not kill processes that are in the gate under a later epoch', async () => {
  const running = lock(['x', ...sh(`echo on > ${out()}; exec sleep 60`)]);
  await eventually(() => expect(existsSync(out())).toBe(true), { withinMs: 5_000 });
  const other = spawn('sleep', ['60']);
  try {
    setEpoch(8);
    writeFileSync(procs, `${other.pid}\n`);
    guard.say(closed(7));
    expect((await running).stderr).toContain('error LEASE_LOST');
    await measureFor(200);
    expect(other.signalCode).toBeNull();
  } finally {
    other.kill('SIGKILL');
  }
});

test('forwards signals to the command', async () => {
  const script = `trap 'echo got > ${out()}.got; exit 9' TERM; echo on > ${out()}; while :; do sleep 0.05; done`;
  const running = lock(['x', ...sh(script)]);
  await eventually(() => expect(existsSync(out())).toBe(true), { withinMs: 5_000 });
  process.emit('SIGTERM', 'SIGTERM');
  expect((await running).exit).toBe(9);
  expect(existsSync(`${out()}.got`)).toBe(true);
});

test('stops waiting for the lease on a signal', async () => {
  guard.answer = () => null;
  const running = lock(['x', '--', 'true']);
  await eventually(() => expect(guard.commands().length).toBe(1), { withinMs: 5_000 });
  process.emit('SIGINT', 'SIGINT');
  expect((await running).exit).toBe(130);
  await eventually(() => expect(guard.isAlone).toBe(true), { withinMs: 5_000 });
});

test("--json prints one value that includes the command's output", async () => {
  const { exit, stdout } = await lock(['x', '--json', ...sh('echo hello; echo bad >&2; exit 4')]);
  expect(exit).toBe(4);
  expect(JSON.parse(stdout)).toEqual({
    name: 'lock/x',
    epoch: 7,
    exitCode: 4,
    stdout: 'hello\n',
    stderr: 'bad\n',
  });
});

test('releases the lease even if the command left background processes', async () => {
  const { exit, stdout } = await lock(['x', '--json', ...sh('sleep 2 & echo done')]);
  expect([exit, (JSON.parse(stdout) as { stdout: string }).stdout]).toEqual([0, 'done\n']);
  expect(guard.commands().at(-1)?.kind).toBe('release');
});

test('does not run the command without a guard', async () => {
  const gone = () => ({ ...ticket(), socket: join(dir, 'nobody.sock') });
  const { exit, stderr } = await lock(['x', '--', 'true'], gone);
  expect(exit).toBe(1);
  expect(stderr).toContain('error GUARD_UNREACHABLE');
  expect(stderr).toContain('the guard process is not running');
  expect((await lock(['x'])).exit).toBe(2);
});

test('caps a very long --wait so that it does not overflow the timer', async () => {
  const busy: GuardReply = { isOk: false, code: 'LEASE_BUSY', details: { name: 'lock/x' } };
  guard.answer = (_, nth) => (nth === 1 ? busy : granted());
  const { exit, stderr } = await lock(['x', '--wait', '3650d', ...sh('exit 0')]);
  expect([exit, stderr]).toEqual([0, '']);
  expect(guard.commands()[0]).toMatchObject({ waitMs: 24 * 86_400_000 });
});
