/** Tests the `upgrade` commands and the order of turns on a simulated cluster. The tests share it and run in order. */
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, describe, expect, test, onTestFinished } from 'vitest';
import { pluginChecks } from '../../../daemon/health/checks.ts';
import type { UpgradeAnswer, UpgradeStatus } from '../../../plugins/upgrade/answers.ts';
import { chooseUpgrade } from '../../../plugins/upgrade/operations/select.ts';
import { formatRequest, latestUpgrade, parseRequest } from '../../../plugins/upgrade/request.ts';
import { approvedPointer, requestPointer } from '../../../plugins/upgrade/schema.ts';
import { membersInOrder, turnBlocker, upgradeStatus } from '../../../plugins/upgrade/status.ts';
import { ben, turnOn, twoOperatorWorld } from '../../page/approving.ts';
import type { PageWorld } from '../../page/world.ts';
import {
  current,
  next,
  previous,
  publishBuild,
  publishStep,
  writeBundle,
} from './simulated-hosts.ts';
import { upgradeTopic } from '../../../plugins/upgrade/builds.ts';

const dir = mkdtempSync(`${tmpdir()}/trellis-upgrade-`);
const bundle = writeBundle(dir, 'next.tar.gz', next);
const all = [0, 1, 2];
const checksum = expect.stringMatching(/SHA-256 [0-9a-f]{64}$/);
let world: PageWorld;

beforeAll(async () => {
  world = await twoOperatorWorld();
});

afterAll(async () => {
  await world?.stop();
  rmSync(dir, { recursive: true });
});

const spread = (): void => world.pass(1_000);
const status = () => world.call<UpgradeStatus>('upgrade/status');
const preview = (params: object) =>
  world.call<UpgradeAnswer>('upgrade/start', { all: true, to: [bundle], dryRun: true, ...params });

/** Simulated hosts store no blobs, so requests are made with `rollback`, which needs none. */
async function request(): Promise<string> {
  for (const index of all) publishBuild(world, index);
  spread();
  const { id } = await world.call<UpgradeAnswer>('upgrade/rollback', { hosts: ['h1', 'h2', 'h3'] });
  spread();
  return id!;
}

function mayBegin(): readonly boolean[] {
  spread();
  return all.map((index) => {
    const { node } = world.host(index);
    return turnBlocker(node, latestUpgrade(node)!) === null;
  });
}

test('a daemon that has restarted for its switch shows the hosts before it as done', async () => {
  const own = await twoOperatorWorld();
  onTestFinished(() => own.stop());
  for (const index of all) publishBuild(own, index);
  own.pass(1_000);
  await own.call('upgrade/rollback', { hosts: ['h1', 'h2', 'h3'] });
  own.pass(1_000);
  // The order is h2, h3, h1.
  publishStep(own, 2, 'switching');
  // The reports of the other hosts have not arrived yet.
  for (const index of [0, 1]) own.host(index).node.publishFact(upgradeTopic, null);
  own.pass(1_000);
  expect(upgradeStatus(own.host(2).node)).toMatchObject({
    state: 'running',
    hosts: [
      { state: 'done', details: '', build: '0.0.9 (aaaaaaaa)' },
      { state: 'switching' },
      { state: 'waiting' },
    ],
  });
});

describe('the plan of an upgrade', () => {
  test.each([
    [{ installedBy: 'deb' }, 'apt install'],
    [{ installedBy: 'npm' }, 'npm install'],
    [{ installedBy: 'container' }, 'new image'],
    [{ installedBy: 'source' }, 'update the checkout'],
    [{ isService: false }, 'not a systemd service'],
    [{ arch: 'arm64' }, 'no bundle for arm64'],
    [{ version: 'another' }, 'its release has no `trellis upgrade`'],
  ])('skips a host with %o, and gives advice', async (fact, advice) => {
    for (const index of all) publishBuild(world, index, index === 2 ? fact : {});
    spread();
    const { plan, warnings } = await preview({});
    expect(plan.map((line) => line.split(' ')[0])).toEqual(['h2:', 'h1:', 'observe', 'the']);
    expect(warnings).toEqual([expect.stringMatching(new RegExp(`^h3 is skipped: .*${advice}`))]);
  });

  test('includes a host that has the build only if its guard does not', async () => {
    for (const index of all) publishBuild(world, index, { isGuardCurrent: index !== 1 });
    spread();
    const { plan } = await preview({ to: [writeBundle(dir, 'same', current)], observeMs: 0 });
    expect(plan).toEqual([`h2: complete the switch to ${current.version} (cccccccc)`, checksum]);
  });

  test('downgrades a host only to a bundle that was named', async () => {
    const member = membersInOrder(world.host(0).node, null)[0]!;
    const choose = (build: typeof next, from = member) =>
      chooseUpgrade(from, new Map([['x64', build]]), { mayDowngrade: false });
    expect(choose(previous)).toContain('it runs the newer release');
    expect(choose(next)).toBe(next);
    const candidate = { ...member, fact: { ...member.fact!, version: `${next.version}-rc.1` } };
    expect(choose(next, candidate)).toBe(next);
    const { plan } = await preview({ to: [writeBundle(dir, 'older', previous)], observeMs: 0 });
    expect(plan).toEqual([...all.map(() => expect.stringContaining('a downgrade')), checksum]);
  });

  test.each([{ level: 7 }, { version: '0.2.0+abc' }])(
    'refuses a build with %o, which is below the feature level, in the dry run',
    async (fields) => {
      const old = { ...previous, ...fields };
      for (const index of all) publishBuild(world, index, { previous: old });
      spread();
      const refusal = 'supports only feature level 7';
      await expect(preview({ to: [writeBundle(dir, 'low', old)] })).rejects.toThrow(refusal);
      await expect(world.call('upgrade/rollback', { hosts: ['h2'], dryRun: true })).rejects.toThrow(
        refusal,
      );
    },
  );

  test('accepts checksum files from Linux, BSD and Windows', async () => {
    const file = writeBundle(dir, 'summed', next);
    const sum = hash('sha256', readFileSync(file));
    for (const text of [
      `${sum}  summed\n`,
      `SHA256 (summed) = ${sum}\n`,
      `\uFEFF${sum.toUpperCase()}\r\n`,
    ]) {
      writeFileSync(`${file}.sha256`, text);
      expect((await preview({ to: [file], observeMs: 0 })).plan.slice(3)).toEqual([
        expect.stringContaining(sum),
      ]);
    }
  });

  test('is refused for a file that is not a bundle, and for an operator', async () => {
    const escaping = writeBundle(dir, 'bad', { ...next, version: '../../bin' });
    const [cut, other] = [writeBundle(dir, 'cut', next), writeBundle(dir, 'other', next)];
    const writable = writeBundle(dir, 'writable', next, 'o+w');
    await expect(preview({ to: [writable] })).rejects.toThrow('unsafe mode');
    truncateSync(cut, statSync(cut).size - 4);
    await expect(preview({ to: [cut] })).rejects.toThrow('incomplete or damaged');
    writeFileSync(`${other}.sha256`, `${'0'.repeat(64)}  other\n`);
    await expect(preview({ to: [other] })).rejects.toThrow('does not match the checksum');
    for (const file of [dir, `${dir}/missing`, `${dir}/trellis/bundle.json`, escaping, '-x'])
      await expect(preview({ to: [file] })).rejects.toMatchObject({ code: 'FILE_INVALID' });
    await expect(preview({ to: [bundle, bundle] })).rejects.toMatchObject({ code: 'INVALID' });
    for (const name of ['start', 'rollback', 'cancel'])
      await expect(world.call(`upgrade/${name}`, {}, ben)).rejects.toMatchObject({
        code: 'FORBIDDEN',
      });
  });
});

describe('hosts', () => {
  test('switch one at a time, and only when all of them are prepared', async () => {
    await request();
    for (const index of [0, 1]) publishStep(world, index, 'waiting');
    expect(mayBegin()).toEqual([false, false, false]);
    publishStep(world, 2, 'waiting');
    expect(mayBegin()).toEqual([false, true, false]);
    publishStep(world, 1, 'observing');
    expect(mayBegin()).toEqual([false, true, false]);
    await expect(preview({})).rejects.toMatchObject({ code: 'CONFLICT' });
    publishStep(world, 1, 'done');
    expect(mayBegin()).toEqual([false, true, true]);
  });

  test('stop after a failure, which is a finding until the upgrade is canceled', async () => {
    const check = pluginChecks().find(({ code }) => code === 'upgrade-failed')!;
    publishStep(world, 2, 'failed', 'rolled back: no luck');
    expect(mayBegin()[0]).toBe(false);
    expect((await status()).hosts.map(({ state }) => state)).toEqual([
      'done',
      'failed',
      'unchanged',
    ]);
    expect(check.find(world.host(0).node, 0)[0]?.text).toMatch(/failed on h3.*no luck/);
    const again = await world.call<UpgradeAnswer>('upgrade/rollback', { dryRun: true });
    expect(again.plan.map((line) => line.slice(0, 2))).toEqual(['h3', 'h1']);
    await world.call('upgrade/cancel');
    expect(check.find(world.host(0).node, 0)).toEqual([]);
  });

  test('wait for a second operator if approval is required, whatever the first one writes', async () => {
    await turnOn(world);
    const id = await request();
    await expect(world.call('upgrade/approve', { id })).rejects.toMatchObject({ code: 'CONFLICT' });
    const puts = [{ object: 'settings', pointer: approvedPointer, value: id } as const];
    world.host(0).node.edit(world.session({}), 'env/prod', { message: 'upgrade', puts }, () => {});
    spread();
    expect(world.host(1).node.envView().upgrade?.approved).toBe(id);
    expect((await status()).state).toBe('awaiting-approval');
    const second = await request();
    await expect(world.call('upgrade/approve', { id }, ben)).rejects.toMatchObject({
      code: 'CONFLICT',
    });
    await world.call('upgrade/approve', { id: second }, ben);
    spread();
    expect((await status()).state).toBe('running');
  });
});

test('the approver sees the whole SHA-256 of the archive', async () => {
  const { node } = world.host(0);
  const blob = 'b'.repeat(64);
  const targets = new Map([[node.self.host, { ...next, blob }]]);
  const value = formatRequest({ ...latestUpgrade(node)!, targets });
  const puts = [{ object: 'settings', pointer: requestPointer, value } as const];
  node.edit(world.session({}), 'env/prod', { message: 'upgrade', puts }, () => {});
  spread();
  const { id } = await status();
  for (const dryRun of [true, false]) {
    const { plan } = await world.call<UpgradeAnswer>('upgrade/approve', { id, dryRun }, ben);
    expect(plan.at(-1)).toContain(blob);
  }
});

test('an invalid request is ignored', () => {
  const build = JSON.stringify({ ...next, version: '../x' });
  for (const text of [
    '',
    'null',
    '{"builds":[],"hosts":[["h",0]]}',
    `{"builds":[${build}],"hosts":[["h",0]]}`,
  ])
    expect(parseRequest(text)).toBeNull();
});
