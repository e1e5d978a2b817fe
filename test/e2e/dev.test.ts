/** Tests `trellis dev` as users run it: as a separate CLI process that exits. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import type { DevStatus } from '../../bootstrap/local-cluster/dev.ts';
import { isRunning, processId } from '../../bootstrap/local-cluster/process-id.ts';
import { runCommand } from '../../bootstrap/local-cluster/run-command.ts';
import { eventually } from '../await.ts';

// Use a temporary directory, so that the test does not touch a local cluster that is in use on this machine.
const place = mkdtempSync(join(tmpdir(), 'trellis-dev-test-'));
const trellis = resolve(import.meta.dirname, '../../bootstrap/trellis.mjs');

function run(args: readonly string[], env: Record<string, string> = {}) {
  const settings = Object.entries({
    TRELLIS_LOCAL_DIR: place,
    TRELLIS_LOCAL_COMMAND: '',
    ...env,
  }).map(([name, value]) => `${name}=${value}`);
  return runCommand('env', [...settings, process.execPath, trellis, ...args], {
    timeoutMs: 170_000,
  });
}

afterAll(async () => {
  await run(['dev', 'down']);
  rmSync(place, { recursive: true, force: true });
});

it(
  '`dev up` creates a ready cluster that outlives the command, and `dev down` leaves nothing behind',
  { timeout: 300_000 },
  async () => {
    expect((await run(['dev', 'status'])).code).toBe(1);
    const start = performance.now();
    const making = run(['dev', 'up', '-n', '2', '--json']);
    await eventually(() => existsSync(join(place, 'dev/h2/upper')), { withinMs: 30_000 });
    expect(await run(['dev', 'status'])).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('is still starting'),
    });
    const up = await making;
    expect(up.code, up.stderr).toBe(0);
    console.log(`dev up -n 2: ${Math.round(performance.now() - start)} ms`);
    const { hosts } = JSON.parse(up.stdout) as DevStatus;
    expect(hosts.map(({ name, isOn }) => [name, isOn])).toEqual([
      ['h1', true],
      ['h2', true],
    ]);

    const socket = { TRELLIS_SOCKET: hosts[1]?.socket ?? '' };
    const ls = await run(['host', 'ls', '--json'], socket);
    expect(
      (JSON.parse(ls.stdout) as { name: string; state: string }[]).map((row) => [
        row.name,
        row.state,
      ]),
    ).toEqual([
      ['h1', 'ready'],
      ['h2', 'ready'],
    ]);
    // The operator is logged in on every host, so an edit from the second host works.
    expect((await run(['role', 'create', 'web'], socket)).code).toBe(0);

    const members = async () => (await run(['host', 'ls'], socket)).stdout;
    expect(await run(['dev', 'add'])).toMatchObject({ code: 0 });
    expect(await members()).toContain('h3');
    expect(await run(['dev', 'rm', 'h3'])).toMatchObject({ code: 0 });
    expect(await members()).not.toContain('h3');
    expect(existsSync(join(place, 'dev/h3'))).toBe(false);

    const again = await run(['dev', 'up', '--json']);
    expect(again.code).toBe(3);
    expect(again.stderr).toContain('CONFLICT');

    // Running `dev up` again starts a host that has lost power.
    expect(await run(['dev', 'stop', 'h2'])).toMatchObject({ code: 0 });
    const isOff = async (): Promise<boolean> =>
      (JSON.parse((await run(['dev', 'status', '--json'])).stdout) as DevStatus).hosts.some(
        ({ isOn }) => !isOn,
      );
    await eventually(isOff, { withinMs: 10_000 });
    // If the cluster cannot start completely, it is shut down again. The same command succeeds once the cause is fixed.
    const settings = join(place, 'dev/h2/upper/etc/docker/daemon.json');
    const good = readFileSync(settings);
    writeFileSync(settings, 'no settings');
    expect((await run(['dev', 'up'])).stderr).toMatch(
      /ENGINE_UNREACHABLE.* dockerd exited, and its last output was: unable to configure.*try again/s,
    );
    expect(await isOff()).toBe(true);
    writeFileSync(settings, good);
    const back = await run(['dev', 'up', '--json']);
    expect([back.code, back.stderr]).toEqual([0, expect.stringContaining('starting h2')]);
    const { hosts: all } = JSON.parse(back.stdout) as DevStatus;
    const isBack = async (): Promise<boolean> =>
      (await run(['host', 'wait', 'h2'], { TRELLIS_SOCKET: all[0]?.socket ?? '' })).code === 0;
    expect(await isBack()).toBe(true);
    const edit = await run(['role', 'create', 'db'], { TRELLIS_SOCKET: all[1]?.socket ?? '' });
    expect(edit.code, edit.stderr).toBe(0);

    // A new host is invited by a member, which the first host no longer is.
    const left = await run(['leave', '--yes'], { TRELLIS_SOCKET: all[0]?.socket ?? '' });
    expect(left.code, left.stderr).toBe(0);
    expect(await run(['dev', 'add'])).toMatchObject({ code: 0 });

    const pids = all.map(({ enter }) => processId(Number(/-t (\d+)/.exec(enter ?? '')?.[1])));
    expect(pids.every((id) => id !== null && isRunning(id))).toBe(true);
    // At about this time, the new host is testing its cgroup gate.
    const down = await run(['dev', 'down']);
    expect(down.code, down.stderr).toBe(0);
    await eventually(() => pids.every((id) => id === null || !isRunning(id)), { withinMs: 10_000 });
    expect(existsSync(join(place, 'dev'))).toBe(false);
    expect((await run(['dev', 'down'])).code).toBe(0);
  },
);
