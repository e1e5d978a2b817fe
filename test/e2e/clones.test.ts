/**
 * Boots copies of a member's disk. h1 to h3 are the members, and h4 and h5 are the machines that get the copies. The
 * tests share the cluster and run in order.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFailed } from 'vitest';
import type { HostRow } from '../../daemon/answers/host.ts';
import type { AlertRow } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';
import { writeHardware } from '../unit/clones/hardware-files.ts';

const [h1, h2, h3, h4, h5] = [0, 1, 2, 3, 4];
const state = '/var/lib/trellis';
const wait = { withinMs: 60_000, everyMs: 250 };

let cluster: TestCluster;
let diskOfH3: string;

const host = (index: number) => cluster.bed.host(index);
const uuidOf = (board: number): string => `4c4c4544-0042-3510-8052-00000000000${board}`;
const hostIdOf = (index: number): string => host(index).readFile(`${state}/host.id`).slice(0, 32);

/** Boots a machine with the given board, optionally from a copy of a state directory. Starts no daemon. */
async function boot(index: number, board: number, disk?: string): Promise<void> {
  await host(index).powerCut();
  await host(index).boot();
  const root = host(index).rootPath;
  writeHardware(join(root, 'run/hardware'), {
    uuid: uuidOf(board),
    macs: [`52:54:00:00:00:0${board}`],
  });
  if (disk === undefined) return;
  await host(index).mustExec(['rm', '-rf', state]);
  execFileSync('cp', ['-a', disk, join(root, state)]);
}

async function copyDisk(index: number, name: string): Promise<string> {
  await host(index).powerCut();
  const copy = join(host(index).dir, name);
  execFileSync('cp', ['-a', join(host(index).dir, 'upper', state), copy]);
  return copy;
}

async function startOriginal(): Promise<void> {
  await boot(h3, 3);
  await cluster.startDaemon(h3);
  await waitForH3((row) => row.state === 'ready' && row.addresses[0] === host(h3).ip);
}

function waitForH3(holds: (row: HostRow) => boolean): Promise<HostRow> {
  return eventually(async () => {
    const row = (await cluster.hosts(h1)).find(({ name }) => name === 'h3');
    if (row !== undefined && holds(row)) return row;
    throw new Error(JSON.stringify({ ...row, inventory: undefined }));
  }, wait);
}

async function cloneAlerts(index: number): Promise<AlertRow[]> {
  const rows = await cluster.ask<AlertRow[]>(index, 'alert/ls');
  return rows.filter(({ kind }) => kind === 'host-clone' || kind === 'host-quarantined');
}

function waitForAlarm(index: number, kind: string, ...parts: string[]): Promise<boolean> {
  return eventually(async () => {
    const alert = (await cloneAlerts(index)).find((one) => one.kind === kind);
    expect(alert).toMatchObject({ subject: 'h3', severity: 'alarm' });
    for (const part of parts) expect(alert?.text).toContain(part);
    return true;
  }, wait);
}

async function isQuarantined(index: number): Promise<boolean> {
  const { trouble = '' } = await cluster.ask<{ trouble?: string }>(index, 'cluster/info');
  return trouble.includes('quarantined');
}

function waitUntilLoaded(index: number): Promise<boolean> {
  const what = `the daemon of h${index + 1} has loaded its state`;
  return eventually(() => cluster.log(index).includes('daemon.ready'), { ...wait, what });
}

async function startCopy(index: number): Promise<void> {
  await cluster.startDaemon(index);
  await eventually(() => isQuarantined(index), { ...wait, what: `h${index + 1} is quarantined` });
}

function showLogsOnFailure(...indexes: number[]): void {
  onTestFailed(() => {
    for (const index of indexes) console.log(`h${index + 1}:\n${cluster.log(index).slice(-2500)}`);
  });
}

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 2 });
  while (cluster.bed.hosts.length <= h5) await cluster.bed.grow({ engine: false });
  await boot(h3, 3);
  await cluster.join(h3);
  await cluster.waitReady(3);
  await eventually(() => host(h3).exists(`${state}/lease/desired.json`), wait);
  const contacts = (): string => host(h3).readFile(`${state}/plugins/clones/contacts.json`);
  await eventually(() => [h1, h2].every((index) => contacts().includes(host(index).ip)), wait);
  diskOfH3 = await copyDisk(h3, 'disk');
}, 400_000);

afterAll(() => cluster?.destroy());

describe("a copy of a member's disk", { timeout: 200_000 }, () => {
  it('is quarantined on other hardware, and serves only while the original is off', async () => {
    showLogsOnFailure(h4, h1);
    await waitForH3((row) => row.state === 'dead');
    await boot(h4, 4, diskOfH3);
    await host(h4).startEngine();
    const files = { '/bin/serve': '#!/bin/sh\ntrap exit TERM\nsleep 86400 & wait\n' };
    await makeImage(host(h4), 'demo/app:1', { files, command: ['/bin/serve'] });
    const labels = `-l trellis.instance=app-0 -l trellis.host=${hostIdOf(h4)}`;
    await host(h4).mustExec(`docker run -d --network none --name app ${labels} demo/app:1`);

    // systemd starts the guard before the daemon.
    await host(h4).spawn(`trellis guard --state ${state}/lease --run /run/trellis/guard`);
    const guard = await eventually(() => cluster.leaseStatus(h4), wait);
    expect(guard).toMatchObject({ env: '', leasePort: 0 });

    await startCopy(h4);
    await waitForAlarm(h2, 'host-quarantined', host(h4).ip, uuidOf(4), host(h3).ip, uuidOf(3));
    expect((await cluster.trellis(h1, ['host', 'ls'])).stdout).toContain('dead (quarantined)');
    const status = await cluster.trellis(h4, ['status']);
    expect([status.code, status.stderr]).toEqual([3, expect.stringContaining('host reid')]);
    expect(await cluster.containers(h4)).toEqual(['app']);

    await startOriginal();
    await waitForAlarm(h1, 'host-clone', host(h4).ip, host(h3).ip);
    await eventually(async () => (await cluster.containers(h4)).length === 0, wait);
  });

  it('is reported on every member, whichever one it reaches', async () => {
    showLogsOnFailure(h5, h2);
    await boot(h5, 5, diskOfH3);
    await host(h5).mustExec(`ip route add unreachable ${host(h1).ip}`);
    await startCopy(h5);
    for (const index of [h1, h2]) await waitForAlarm(index, 'host-clone', host(h4).ip, host(h5).ip);
    await host(h5).powerCut();
  });

  it('becomes a separate host with `host reid`, and `invite --hold` withholds its roles', async () => {
    showLogsOnFailure(h4, h1);
    const pool = host(h4).readFile(`${state}/random-pool`);
    await cluster.json(h4, ['host', 'reid', '--yes']);
    expect(hostIdOf(h4)).not.toBe(hostIdOf(h3));
    expect(host(h4).readFile(`${state}/random-pool`)).not.toBe(pool);

    const ticket = await cluster.trellis(h1, ['invite', '--json', '--hold', '--role', 'web']);
    host(h4).writeFile('/run/ticket', ticket.stdout, 0o600);
    const joined = await cluster.json(h4, ['join', '--code-file', '/run/ticket']);
    expect(joined).toMatchObject({ isHeld: true });
    await cluster.waitReady(4, [h1]);
    const show = (): Promise<HostRow> => cluster.ask(h1, 'host/show', { host: 'h4' });
    expect(await show()).toMatchObject({ roles: [], notes: [{ label: 'held' }] });
    await cluster.json(h1, ['host', 'ack', 'h4']);
    expect((await show()).roles).toEqual(['web']);
    await eventually(async () => (await cloneAlerts(h1)).length === 0, wait);
  });

  it('is quarantined on identical hardware once it runs beside the original', async () => {
    showLogsOnFailure(h5, h3, h1);
    await boot(h5, 3, diskOfH3);
    await startCopy(h5);
    await waitForAlarm(h1, 'host-clone', host(h5).ip);
    await waitForH3((row) => row.state === 'ready' && row.addresses[0] === host(h3).ip);
    expect(await isQuarantined(h3)).toBe(false);
    expect(host(h5).exists(`${state}/lease/key`)).toBe(false);
    await host(h5).powerCut();
  });

  it('takes the place of the original after `host ack`', async () => {
    showLogsOnFailure(h5, h1);
    await host(h3).powerCut();
    await eventually(async () => (await cloneAlerts(h1)).length === 0, wait);
    await boot(h5, 5, diskOfH3);
    await startCopy(h5);
    await waitForAlarm(h1, 'host-quarantined', uuidOf(5));
    await waitForH3((row) => row.state === 'dead');
    await cluster.json(h1, ['host', 'ack', 'h3']);
    await waitForH3((row) => row.state === 'ready' && row.addresses[0] === host(h5).ip);
    await eventually(async () => (await cluster.leaseStatus(h5)).env === 'prod', wait);

    expect(host(h5).readFile(`${state}/machine.json`)).toContain(uuidOf(5));
  });

  it('ends its own quarantine with `host reid --keep`', async () => {
    showLogsOnFailure(h5);
    await boot(h5, 7);
    await startCopy(h5);
    await cluster.json(h5, ['host', 'reid', '--keep', '--yes']);
    expect(await cluster.ask(h5, 'cluster/info')).toMatchObject({ host: { name: 'h3' } });
  });
});

describe('a machine that is in no cluster', { timeout: 200_000 }, () => {
  async function startFresh(index: number, board: number, disk?: string): Promise<string> {
    await boot(index, board, disk);
    await cluster.startDaemon(index);
    await waitUntilLoaded(index);
    return hostIdOf(index);
  }

  it('takes a new identity on other hardware, and in every boot of a prepared image', async () => {
    showLogsOnFailure(h3, h5);
    const refused = await cluster.trellis(h1, ['prepare-image', '--yes']);
    expect(refused.stderr).toContain('trellis leave');

    await host(h5).powerCut();
    await boot(h3, 3);
    await host(h3).mustExec(['rm', '-rf', state]);
    const first = await startFresh(h3, 3);
    expect(await startFresh(h3, 6)).not.toBe(first);

    // A test host inherits this mark if the tests run in a container, and would then keep its machine ID.
    await host(h3).mustExec('rm -f /.dockerenv');
    host(h3).writeFile('/etc/machine-id', `${'a'.repeat(32)}\n`);
    await cluster.json(h3, ['prepare-image', '--yes']);
    expect(host(h3).readFile('/etc/machine-id')).toBe('');
    expect(await host(h3).mustExec(['ls', state])).not.toMatch(/host\.|random-pool|audit/);

    // A daemon that restarts before the machine is powered off writes a key into the image.
    await cluster.signalDaemon(h3, 'TERM');
    await cluster.startDaemon(h3);
    await waitUntilLoaded(h3);
    const inImage = hostIdOf(h3);
    const image = await copyDisk(h3, 'image');
    const ids = [inImage, await startFresh(h3, 6), await startFresh(h5, 6, image)];
    expect(new Set(ids).size).toBe(3);
    for (const index of [h3, h5]) await cluster.admit(index);
    await eventually(async () => {
      const ready = (await cluster.hosts(h1)).filter((row) => row.state === 'ready');
      return ids.slice(1).every((id) => ready.some((row) => row.id === id));
    }, wait);
    expect(await cloneAlerts(h1)).toEqual([]);
  });
});
