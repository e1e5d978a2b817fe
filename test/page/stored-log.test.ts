/** Tests the search across simulated hosts with real log files: permissions, copies, and the Logs page. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { LogSearchAnswer } from '../../plugins/logs/answers.ts';
import { askPeer, servePeers } from '../../plugins/logs/peers.ts';
import { scannerKey } from '../../plugins/logs/search/scan.ts';
import { everything, LogRig, numbers } from '../unit/logs/rig.ts';
import { launch, pageOf } from './browser.ts';
import { hostile } from './small.ts';
import { PageStreams } from './streams.ts';
import { PageWorld } from './world.ts';
import { Timers } from '../../plugins/timers.ts';
import { systemClock } from '../../daemon/base/clock.ts';

const dir = mkdtempSync(join(tmpdir(), 'trellis-logs-'));
const rigs: LogRig[] = [];
let world: PageWorld;
let browser: Browser;

const search = (params: object, actor = {}) =>
  world.call<LogSearchAnswer>('log/search', params, actor);

beforeAll(async () => {
  const options = {
    hostCount: 4,
    roles: ['web'],
    envs: ['prod', 'prod', 'prod', 'staging'],
    startWallMs: Date.now(),
  } as const;
  [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  for (const index of [0, 1, 2, 3]) {
    const { host } = world.host(index).node.self;
    const rig = await LogRig.open(join(dir, host), host);
    world.services.set(`${scannerKey} ${host}`, rig.scanner);
    for (const text of numbers(0, 300).filter((one) => Number(one) % 3 === index % 3))
      rig.intake.append('service', {
        source: 'shop-0',
        service: 'shop',
        text,
        atMs: options.startWallMs - 900 + Number(text),
      });
    for (const source of ['kernel', 'task/1', 'check/etc'])
      rig.intake.append('system', {
        source,
        level: 'error',
        text: `${hostile} ${'x'.repeat(300)}`,
      });
    for (const source of ['event/x', 'metrics/x'])
      rig.intake.append('records', { source, text: '' });
    await rig.store.flush();
    rigs.push(rig);
  }
  world.addOperator('vera', [{ right: 'viewer' }]);
  world.addOperator('otto', [{ right: 'operator', env: 'prod' }]);
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
  rmSync(dir, { recursive: true });
});

test.each([
  [{ operator: 'vera' }, 'event/x shop-0'],
  [{ operator: 'otto' }, 'event/x kernel shop-0'],
  [{}, 'check/etc event/x kernel shop-0 task/1'],
])('%j reads the sources %s', async (actor, sources) => {
  const { lines, notices } = await search({}, actor);
  expect(notices).toEqual([]);
  expect([...new Set(lines.map(({ source }) => source))].toSorted().join(' ')).toBe(sources);
});

test('a host without a signature reads only records, and only in its own environment', async () => {
  const streams = new PageStreams(() => true);
  const [{ node }, { store, scanner, self }] = [world.host(0), rigs[0]!];
  servePeers(streams.of(node.self.node), node, store, scanner, new Timers(systemClock));
  const request = { kind: 'lines', owner: self, filter: everything };
  const askFrom = (index: number) =>
    askPeer(
      streams.of(world.host(index).node.self.node),
      node.self,
      request,
      AbortSignal.timeout(30_000),
    );
  expect(await askFrom(1)).toMatchObject({
    lines: [{ source: 'metrics/x' }, { source: 'event/x' }],
  });
  await expect(askFrom(3)).rejects.toThrow('another environment');
});

test('pages merge the hosts of one environment in order, also for a removed service', async () => {
  const texts: string[] = [];
  for (let cursor: string | null | undefined; cursor !== null;) {
    const page = await search({ service: 'shop', tail: 70, cursor });
    texts.unshift(...page.lines.map(({ text }) => text));
    ({ cursor } = page);
  }
  expect(texts).toEqual(numbers(0, 300));
  await expect(search({ service: 'shpo' })).rejects.toMatchObject({ code: 'NOT_FOUND' });
});

test.each([
  'logs.keep 1h',
  'logs.keep off',
  'logs.size 300',
  'logs.role wbe',
  'syslog.upstream udp://a',
  'syslog.upstream a:0',
])('env set %s is rejected', async (words) => {
  const [key, value] = words.split(' ');
  await expect(world.call('env/set', { key, value })).rejects.toThrow(/must be a|wbe/);
});

test('only an admin can send the log to a server', async () => {
  const params = { key: 'syslog.upstream', value: '[2001:db8::5]' };
  await expect(world.call('env/set', params, { operator: 'otto' })).rejects.toThrow('admin');
  await world.call('env/set', params);
  expect(world.host(0).node.envView().syslogUpstream).toEqual({ host: '2001:db8::5', port: 514 });
});

test('the page searches, pages, shows lines as text, and reads a dead host from its copy', async () => {
  world.sim.crash(2, 'power');
  world.pass(30_000);
  expect((await search({})).notices).toMatchObject([{ host: 'h3', kind: 'unread' }]);
  await rigs[2]!.copyTo(rigs[1]!);
  const { page, go, errors } = await pageOf(browser, { world, base: await world.open() });
  await go('logs');
  await page.getByText('h3 is not responding; showing the copy on h2').waitFor();
  expect(await page.getByRole('table').textContent()).toContain(hostile);
  await page.setViewportSize({ width: 360, height: 800 });
  const overhang = 'document.documentElement.scrollWidth - document.documentElement.clientWidth';
  expect(await page.evaluate(overhang)).toBe(0);
  await page.getByRole('button', { name: 'Older lines' }).click();
  await page.locator('samp').getByText('0', { exact: true }).waitFor();
  await page.getByLabel('Search logs').fill('299');
  await page.keyboard.press('Enter');
  await page.getByRole('row', { name: /h3.*299/ }).waitFor();
  expect(await page.locator('samp').count()).toBe(1);
  expect(errors).toEqual([]);
});
