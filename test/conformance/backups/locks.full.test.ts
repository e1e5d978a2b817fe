/** Tests with real restic that hosts with the same system hostname remove only stale locks, and signal no process. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { mayUnlockAsSystem } from '../../../plugins/backups/restic/locks.ts';
import { eventually } from '../../await.ts';
import { options, TestRepository } from './repository.ts';

const timeout = 180_000;
const atOnce = { ...options, lockWaitMs: 0 };

describe.each(['Debian', 'conda-forge'] as const)('with restic from %s', { timeout }, (release) => {
  const repository = new TestRepository(release);
  const { dir, spec } = repository;
  const locks = (): string[] =>
    readdirSync(join(spec.url, 'locks')).filter((name) => /^\w{64}$/.test(name));
  const untilLocked = () => eventually(() => locks().length === 1, { withinMs: 60_000 });
  const prune = (host: string) => repository.on(host).run(['prune'], atOnce);

  afterEach(() => {
    for (const name of locks()) rmSync(join(spec.url, 'locks', name));
  });

  /** Runs a script on a machine with this one's hostname and its own PIDs. Earlier releases ran restic like this. */
  function onNamesake(script: string): ChildProcess {
    const env = { ...process.env, RESTIC_PASSWORD: 'password', RESTIC_REPOSITORY: spec.url };
    const isolation = ['--pid', '--kill-child', '--mount-proc'];
    const child = spawn('unshare', [...isolation, 'sh', '-ec', script], { env });
    onTestFinished(() => void child.kill('SIGKILL'));
    return child;
  }

  /** Starts a backup on such a machine that lasts until its stdin is closed. */
  async function namesakeBackup(pid: number): Promise<ChildProcess> {
    const script = `echo ${pid - 1} >/proc/sys/kernel/ns_last_pid; restic --no-cache backup --stdin; true`;
    const child = onNamesake(script);
    await untilLocked();
    return child;
  }

  /** Starts a backup as Trellis does, which lasts until `finish` is called. */
  async function ownBackup(host: string) {
    const bin = join(dir, `slow-${host}`);
    const path = process.env['PATH'];
    mkdirSync(bin, { recursive: true });
    // The wrapper records the PID, and gives restic an input that stays open.
    const wrapper = `#!/bin/sh
      echo $$ >${bin}/pid; rm -f ${bin}/input; mkfifo ${bin}/input; PATH='${path}' exec restic "$@" <${bin}/input`;
    writeFileSync(join(bin, 'restic'), wrapper, { mode: 0o755 });
    rmSync(join(bin, 'input'), { force: true });
    process.env['PATH'] = `${bin}:${path}`;
    const done = Promise.allSettled([repository.on(host).run(['backup', '--stdin'], options)]);
    await eventually(() => readdirSync(bin).includes('input'), { withinMs: 60_000 });
    process.env['PATH'] = path;
    const feeder = spawn('sh', ['-c', `exec cat >${bin}/input`]);
    onTestFinished(() => void feeder.kill());
    await untilLocked();
    const pid = Number(readFileSync(join(bin, 'pid'), 'utf8'));
    return { pid, done, finish: () => feeder.stdin.end('data') };
  }

  test('the live lock of a host with the same hostname stays', async () => {
    const unusedPid = spawnSync('true').pid;
    const backup = await namesakeBackup(unusedPid);
    const before = locks();
    await expect(prune('h1')).rejects.toThrow('is locked');
    expect(locks()).toEqual(before);
    backup.stdin!.end('data');
    expect(await once(backup, 'exit')).toEqual([0, null]);
  });

  test('a local process that has the PID in such a lock gets no signal', async () => {
    const bystander = spawn('cat');
    const exited = once(bystander, 'exit');
    onTestFinished(() => void bystander.kill());
    await namesakeBackup(bystander.pid!);
    await expect(prune('h1')).rejects.toThrow('is locked');
    bystander.stdin.end();
    expect(await exited).toEqual([0, null]);
  });

  test("a live lock survives another host's unlock, also that of an earlier release", async () => {
    const backup = await ownBackup('h1');
    const before = locks();
    expect(await once(onNamesake('restic --no-cache unlock'), 'exit')).toEqual([0, null]);
    await expect(prune('h1')).rejects.toThrow('is locked');
    expect(locks()).toEqual(before);
    backup.finish();
    expect(await backup.done).toMatchObject([{ status: 'fulfilled' }]);
  });

  test('the lock of a killed process is removed at once, but only by its own host', async () => {
    const backup = await ownBackup('h1');
    process.kill(backup.pid, 'SIGKILL');
    await backup.done;
    await expect(prune('h2')).rejects.toThrow('is locked');
    await prune('h1');
    expect(locks()).toEqual([]);
  });

  test('a daemon without namespaces does not unlock while a namesake has a recent lock', async () => {
    await namesakeBackup(100);
    const run = (args: readonly string[]) => repository.on('h1').run(args, options);
    const nowMs = Date.now();
    expect(await mayUnlockAsSystem(run, nowMs)).toBe(false);
    expect(await mayUnlockAsSystem(run, nowMs + 31 * 60_000)).toBe(true);
  });
});
