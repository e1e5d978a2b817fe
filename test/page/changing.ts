/**
 * A simulated cluster with rollouts in different states: in progress, automatically rolled back and stalled. It
 * complements `small.ts`, whose services do not change over time.
 */
import { runNumber, runsFact, runsTopic, tickOf } from '../../daemon/exclusive/jobs/runs.ts';
import type { RunRecord } from '../../daemon/exclusive/jobs/runs.ts';
import { PageWorld } from './world.ts';
import { bootsTopic, type BootsFact } from '../../plugins/reboots/status.ts';

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;

const file = (nowMs: number): string => `
apiVersion: trellis/v1
roles: { web: { minHosts: 3 }, vault: {} }
services:
  site:
    role: web
    image: demo/site:1
    count: { perRole: 3 }
    ports: [{ name: http, container: 80 }]
    health: { http: { port: http, path: / } }
  api: { role: web, image: demo/api:1, count: { perRole: 2 } }
  shop: { role: web, image: demo/shop:4, count: { perRole: 2 }, update: { order: stop-first, onFailure: halt } }
  db: { role: web, image: demo/db:7, exclusive: true }
  backup: { role: web, image: demo/backup:1, run: '0 3 * * *', timeZone: Europe/Berlin }
  wiki: { role: web, image: demo/wiki:5 }
  ledger: { role: vault, image: demo/ledger:2, relocatable: careful, window: '${farWindow(nowMs)}' }
`;

/** Returns a maintenance window that opens in three days. */
export function farWindow(nowMs: number): string {
  const day = new Date(nowMs + 3 * dayMs).toLocaleDateString('en', {
    weekday: 'short',
    timeZone: 'UTC',
  });
  return `${day} 02:00-05:00`;
}

export async function changingWorld(): Promise<PageWorld> {
  const nowMs = Date.now();
  const world = await PageWorld.make('shop', {
    hostCount: 4,
    startWallMs: nowMs - 30 * minuteMs,
  });
  await world.call('role/add', { roles: ['web'], hosts: ['h1', 'h2', 'h3'] });
  await world.call('role/add', { roles: ['vault'], hosts: ['h4'] });
  await world.call('desired/apply', { text: file(nowMs), source: 'site.yaml', noPush: true });
  for (const secretValue of ['one', 'two'])
    await world.call('secret/put', { name: 'payments.api-key', secretValue, volatile: true });
  world.pass(20_000);
  world.setWall(nowMs - 20 * minuteMs);
  await world.call('role/add', { roles: ['vault'], hosts: ['h1'] });
  await world.call('host/drain', { host: 'h4', untilBoot: true });
  const yesterdayS = Math.floor((nowMs - dayMs) / 1_000);
  publishRuns(world, 'backup', [
    { number: runNumber(yesterdayS, false), state: 'failed', exitCode: 3 },
    { number: runNumber(yesterdayS - 86_400, true), state: 'done', exitCode: 0 },
  ]);
  world.behaviors.set('site-1', { successor: 'slow' });
  const refuses = 'answers 500 for / for 2 min';
  world.behaviors.set('api', { successor: { refuses } });
  world.behaviors.set('shop', {
    successor: { refuses: 'its program ended 3 times, last with exit code 1' },
  });
  world.setWall(nowMs - 4 * minuteMs);
  await change(world, 'api', 'demo/api:2');
  await change(world, 'shop', 'demo/shop:5');
  world.pass(20_000);
  world.setWall(nowMs - 1 * minuteMs);
  await change(world, 'site', 'demo/site:2');
  publishReboot(world, 'h2', nowMs - 5 * minuteMs);
  world.pass(20_000);
  return world;
}

/** Publishes that a host has rebooted after a power cut. Simulated hosts do not run the plugin that records boots. */
function publishReboot(world: PageWorld, name: string, atMs: number): void {
  const { node } = world.host(world.indexOf(name));
  const flags = { isClean: false, isExpected: false, isCounted: false, isHeld: false };
  const entry = { boot: null, reboots: [{ tag: 'second', atMs, ...flags }], alarm: null };
  const fact: BootsFact = { v: 1, key: '', entries: { [node.self.host]: entry } };
  node.publishFact(bootsTopic, fact);
}

/** Publishes a run history for a job. Simulated hosts do not actually run jobs. */
export function publishRuns(
  world: PageWorld,
  job: string,
  runs: readonly Pick<RunRecord, 'number' | 'state' | 'exitCode' | 'skipped'>[],
): void {
  const { node } = world.host(1);
  const service = node.envView().services.get(job)?.id;
  if (service === undefined) throw new Error(`there is no job ${job}`);
  const reported = runs.map((run): RunRecord => {
    const startedMs = tickOf(run.number) * 1_000;
    const end = run.state === 'running' ? {} : { endedMs: startedMs + 95_000 };
    return { ...run, ...end, startedMs, host: node.self.host };
  });
  node.publishFact(runsTopic, runsFact(new Map([[service, reported]])));
}

async function change(world: PageWorld, service: string, image: string): Promise<void> {
  const text = JSON.stringify({
    apiVersion: 'trellis/v1',
    services: { [service]: { role: 'web', image } },
  });
  await world.call('desired/apply', { text, noPush: true });
}
