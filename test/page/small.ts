/**
 * A simulated cluster with five hosts and a dozen services that cover every status. One host is offline, one is
 * draining, two operators have made conflicting changes, and a plan is pending.
 */
import type { Actor } from './world.ts';
import { PageWorld } from './world.ts';

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;

/** A service name of the maximum length. */
export const longName = 'the-service-that-sends-out-the-invoices-of-last-month-and-waits';

/** User input that contains HTML, which the web UI must display as plain text. */
export const hostile = '"><img src=x onerror=alert(1)><script>alert(2)</script>';

const file = `
apiVersion: trellis/v1
roles: { web: { minHosts: 2 }, database: { minHosts: 3 }, tools: {} }
services:
  site:
    role: web
    image: demo/site:7.0
    count: { perRole: 3 }
    ports: [{ name: http, container: 80, host: 8080, expose: public }]
    health: { http: { port: http, path: / } }
    env: { GREETING: Good morning }
  mail:
    role: web
    image: demo/mail:3.0
    count: { perRole: 2 }
    ports: [{ name: smtp, container: 25 }]
  api:
    role: web
    image: demo/api:12
    count: { perRole: 2 }
    ports: [{ name: http, container: 8080 }]
    health: { http: { port: http, path: /healthz } }
  agent: { role: web, image: demo/agent:4, count: { perHost: 1 } }
  cache: { role: database, image: demo/cache:7, count: { perRole: 2 }, resources: { memory: 31GiB } }
  db: { role: database, image: demo/database:17, exclusive: true, ports: [{ name: sql, container: 5432 }] }
  wal: { role: database, image: demo/wal:2, exclusive: true }
  shop: { role: database, image: demo/shop:31, follows: shopdata }
storage:
  shopdata: { role: database, driver: sync, exclusive: true, path: /srv/shop }
`;

const toolsFile = `
apiVersion: trellis/v1
services:
  report: { role: tools, image: demo/report:1, restart: on-error }
  import: { role: tools, image: demo/import:9, ports: [{ name: http, container: 80 }], health: { http: { port: http, path: / } } }
  wiki: { role: tools, image: demo/wiki:5 }
  ${longName}:
    role: tools
    image: registry.example/a/path/with/many/parts/to/an/image:with-a-tag-that-says-a-lot-about-the-build-20261219
`;

export async function smallWorld(): Promise<PageWorld> {
  const nowMs = Date.now();
  const startWallMs = nowMs - 9 * dayMs;
  const world = await PageWorld.make('shop', { hostCount: 5, roles: ['web'], startWallMs });
  setBehaviors(world);
  world.addOperator('ben', [{ right: 'admin' }]);
  const ben = { operator: 'ben', host: 1 };
  await world.call('role/add', { roles: ['database'], hosts: ['h1', 'h2', 'h3'] });
  await world.call('role/add', { roles: ['tools'], hosts: ['h1', 'h5'] });
  await apply(world, file, { source: 'site.yaml' });
  await apply(world, toolsFile, { source: 'tools.yaml' });
  world.pass(10_000);
  world.setWall(nowMs - 3 * dayMs);
  addQuarantinedData(world, nowMs - 4 * dayMs);
  await world.call('lease/switch', { name: 'db', to: 'h1', noWait: true });
  await apply(world, image('web', 'site', '7.1'), {}, ben);
  await apply(world, greeting(hostile), { source: hostile });
  await world.call('host/set', { host: 'h2', pairs: [`rack=${hostile}`] });
  world.setWall(nowMs - 20 * hourMs);
  await world.call('lease/switch', { name: 'db', to: 'h2', noWait: true });
  await world.call('service/stop', { service: 'wiki' }, ben);
  world.pass(5_000);
  world.setWall(nowMs - hourMs);
  await world.call('host/drain', { host: 'h5', partly: true });
  await createConflicts(world);
  world.setWall(nowMs - 12 * minuteMs);
  await apply(world, image('web', 'mail', '3.2'));
  world.pass(25_000);
  await world.call('alert/ack', { id: 'service-down:cache' }, ben);
  await apply(world, image('web', 'site', '7.2'), { noPlan: true }, ben);
  world.setWall(nowMs - 50_000);
  world.host(1).node.emit({ kind: 'operator.note', severity: 'info', text: hostile });
  world.sim.crash(3, 'power');
  world.pass(40_000);
  return world;
}

/** Adds quarantined data for an existing storage and for one that has been removed from the configuration. */
function addQuarantinedData(world: PageWorld, atMs: number): void {
  const { node } = world.host(2);
  const storage = node.envView().storage.get('shopdata')?.id ?? '';
  const quarantined = { atMs, name: 'aside-3', bytes: 1_200_000_000 };
  world.host(2).asides = [
    { ...quarantined, storage, path: '/srv/shop' },
    { ...quarantined, storage: 'gone', path: `/srv/${hostile.replaceAll('/', '')}`, bytes: null },
  ];
}

/** Creates conflicts by having two operators change the same fields during a network partition. */
async function createConflicts(world: PageWorld): Promise<void> {
  world.sim.partition([0], [1, 2, 3, 4]);
  const ben = { operator: 'ben', host: 1 };
  await apply(world, image('web', 'api', '12-fix'), { noPlan: true }, ben);
  await apply(world, greeting(`Hello ${hostile}`), { noPlan: true }, ben);
  world.pass(1_000);
  await apply(world, image('web', 'api', '13'), { noPlan: true });
  await apply(world, greeting('Good evening'), { noPlan: true });
  world.sim.heal();
  world.pass(10_000);
}

function apply(world: PageWorld, text: string, more = {}, actor: Actor = {}): Promise<unknown> {
  return world.call('desired/apply', { text, noPush: true, ...more }, actor);
}

function image(role: string, service: string, tag: string): string {
  const services = { [service]: { role, image: `demo/${service}:${tag}` } };
  return JSON.stringify({ apiVersion: 'trellis/v1', services });
}

function greeting(text: string): string {
  const site = { role: 'web', image: 'demo/site:7.1', env: { GREETING: text } };
  return JSON.stringify({ apiVersion: 'trellis/v1', services: { site } });
}

function setBehaviors({ behaviors, guards }: PageWorld): void {
  behaviors.set('mail-1', {
    say: ({ sinceMs, forMs }) => ({
      state: 'exited',
      restarts: 5 + Math.floor(forMs / minuteMs),
      lastEnd: { atMs: sinceMs, exitCode: 1, text: 'exit code 1' },
    }),
    log: ['starting 3.2', 'smtp: cannot bind 0.0.0.0:25: permission denied'],
    again: { everyMs: minuteMs, exitCode: 1 },
  });
  behaviors.set('api-1', {
    say: () => ({ health: 'unhealthy', healthAnswer: `503: ${hostile}` }),
    log: [`GET /healthz 503 1 ms: ${hostile}`],
  });
  behaviors.set('report', {
    say: ({ sinceMs }) => ({
      state: 'exited',
      isDone: true,
      lastEnd: { atMs: sinceMs + 40_000, exitCode: 0, text: hostile },
    }),
    log: ['412 rows written', 'done'],
  });
  behaviors.set('import', {
    say: () => ({ health: 'starting', healthAnswer: 'refused at 172.20.0.9:80' }),
    log: ['reading the catalogue: 31 %'],
  });
  behaviors.set(longName, { log: ['waiting for the end of the month'] });
  behaviors.set('agent', { isStubborn: true });
  behaviors.set('wal', {
    exitCode: 3,
    log: ['wal: the directory /data belongs to another cluster'],
  });
  behaviors.set('cache', { log: ['ready to accept connections'] });
  guards.refusals.set('wal', 'its container did not start: exit code 3');
}
