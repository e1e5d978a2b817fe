/** Tests with real restic and a real S3 server that a repository which cannot be opened is reported promptly. */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { initialize, restoreTo } from '../../../plugins/backups/restic/actions.ts';
import { Restic } from '../../../plugins/backups/restic/restic.ts';
import { eventually } from '../../await.ts';
import { findRclone } from '../../testbed/backup-targets.ts';
import { options, TestRepository } from './repository.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { Timers } from '../../../plugins/timers.ts';

const timers = new Timers(systemClock);

const dir = mkdtempSync(`${tmpdir()}/trellis-s3-`);
let rclone: ChildProcess;
let s3: string;

beforeAll(async () => {
  mkdirSync(`${dir}/s3/backups`, { recursive: true });
  const args = ['serve', 's3', '--addr=127.0.0.1:0', '--auth-key=KEYID,SECRET', `${dir}/s3`];
  rclone = spawn(await findRclone(), args);
  let log = '';
  rclone.stderr!.on('data', (chunk) => (log += String(chunk)));
  s3 = await eventually(() => /http:\/\/127\.0\.0\.1:\d+/.exec(log)?.[0], { withinMs: 60_000 });
}, 600_000);

afterAll(() => {
  rclone?.kill();
  rmSync(dir, { recursive: true });
});

function resticAt(url: string, id = 'KEYID', key = 'SECRET'): Restic {
  const keys = `AWS_ACCESS_KEY_ID=${id}\nAWS_SECRET_ACCESS_KEY=${key}`;
  const credential = (name: string) => ({
    name,
    version: '',
    text: name === 'keys' ? keys : 'passphrase',
    isNeeded: true,
  });
  const spec = { name: 's3', url: `s3:${url}`, passwordSecret: 'pw', credentialsSecret: 'keys' };
  return new Restic(
    {
      hostId: 'h1',
      secrets: { credential },
      runDir: dir,
      stateDir: dir,
      clock: systemClock,
      timers,
    },
    spec,
  );
}

async function resticServedBy(listener: RequestListener): Promise<Restic> {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return resticAt(`http://127.0.0.1:${(server.address() as AddressInfo).port}/backups`);
}

describe.each(['Debian', 'conda-forge'] as const)('with restic from %s', (release) => {
  const repository = new TestRepository(release);
  const soon = () => ({ signal: AbortSignal.timeout(80_000) });

  test.each([
    ['WRONG', 'SECRET'],
    ['KEYID', 'WRONG'],
  ])('the credentials %s and %s are rejected', async (id, key) => {
    const added = initialize(resticAt(`${s3}/backups`, id, key), soon());
    await expect(added).rejects.toThrow('rejected the credentials');
  });

  test('a missing bucket is created', async () => {
    const restic = resticAt(`${s3}/${release.toLowerCase()}`);
    expect(await initialize(restic, soon())).toMatchObject({ isNew: true });
  });

  test('a server that resets connections is unreachable', async () => {
    const restic = await resticServedBy(({ socket }) => socket.resetAndDestroy());
    await expect(restic.run(['snapshots'], soon())).rejects.toThrow('is unreachable');
  });

  test('a server that never responds times out', async () => {
    const added = initialize(await resticServedBy(() => undefined), {
      ...soon(),
      timeoutMs: 1_000,
    });
    await expect(added).rejects.toThrow('does not respond');
  });

  test("a restore keeps extended attributes, and leaves the host's SELinux label", async () => {
    const [from, to] = [`${repository.dir}/from`, `${repository.dir}/to`];
    const python = (cwd: string, code: string): string =>
      execFileSync('python3', ['-c', `import os; ${code}`], { cwd, encoding: 'utf8' });
    for (const [root, name] of [
      [from, 'user.note'],
      [to, 'security.selinux'],
    ] as const) {
      mkdirSync(`${root}/data`, { recursive: true });
      python(root, `os.setxattr('data', '${name}', b'system_u:object_r:var_t:s0')`);
    }
    writeFileSync(`${from}/data/file`, 'text');
    const restic = repository.on('h1');
    await restic.run(['backup', '.'], { ...options, cwd: { path: from, as: 'shop' } });
    await restoreTo(restic, 'latest', to, options);
    expect(python(to, "print(*sorted(os.listxattr('data')))")).toBe('security.selinux user.note\n');
  });
});
