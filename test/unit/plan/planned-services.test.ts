import { beforeEach, expect, test } from 'vitest';
import type { EditAnswer, PlanAnswer } from '../../../daemon/answers/edit.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { runOperation, session } from '../operations/fake-node.ts';
import { FakeCluster } from '../live/fake-cluster.ts';

let world: FakeCluster;
beforeEach(async () => {
  world = await FakeCluster.make();
});

const run = (name: string, given: object): Promise<unknown> =>
  runOperation([...applyOperations, ...serviceOperations], name, given, {
    node: world.node,
    leases: world.leases,
  });
const lines = ({ services = [] }: PlanAnswer): readonly string[] =>
  services.map(({ name, what, how }) => `${name}: ${what} | ${how}`);
const plan = async (services: string): Promise<PlanAnswer> =>
  (await run('plan/show', { text: `apiVersion: trellis/v1\n${services}` })) as PlanAnswer;
const site = (more: string, image = 'demo/site:2'): string =>
  `services: { site: { role: web, image: '${image}', count: { perRole: 3 }, ${more} } }`;

test('a plan has a line for each service, with what changes and how', async () => {
  const answer = await plan(site(''));
  expect(lines(answer)).toEqual([
    'site: image demo/site:1 → :2 | 3 instances, one at a time, start-first; rolls back to :1 if the first does not become ready',
  ]);
  expect(answer.unchanged).toBe(5);
});

test.each([
  [
    'env: { LOG_LEVEL: debug }',
    'demo/site:1',
    'env LOG_LEVEL | 3 instances, one at a time, start-first; rolls back to the previous version if the first does not become ready',
  ],
  [
    'update: { maxUnavailable: 2, onFailure: halt }',
    'example.org/site@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef',
    'image demo/site:1 → example.org/site@sha256:0123456789ab | 3 instances, 2 at a time, start-first; the rollout halts if the first does not become ready',
  ],
  [
    'networkMode: host',
    'demo/site:1',
    'network mode | 3 instances, one at a time, stop-first: it uses the host network; rolls back to the previous version if the first does not become ready',
  ],
  ['stopGrace: 40s', 'demo/site:1', 'stop grace period | no restart is needed'],
])('describes a service with %s and image %s as: %s', async (more, image, words) => {
  expect(lines(await plan(site(more, image)))).toEqual([`site: ${words}`]);
});

test('does not show a version whose rollout is unfinished as the rollback target', async () => {
  await run('desired/apply', { text: `apiVersion: trellis/v1\n${site('')}` });
  expect(lines(await plan(site('', 'demo/site:3')))).toEqual([
    'site: image demo/site:2 → :3 | 3 instances, one at a time, start-first; rolls back to :1 if the first does not become ready',
  ]);
});

test('shows that an exclusive service is unavailable while it restarts', async () => {
  expect(
    lines(await plan('services: { db: { role: db, image: demo/db:2, exclusive: true } }')),
  ).toEqual([
    'db: image demo/db:1 → :2 | down while it restarts: it is exclusive; rolls back to :1 if it does not become ready',
  ]);
});

test('shows the maintenance window only for changes that cause downtime', async () => {
  const db = (more: string): string =>
    `services: { db: { role: db, image: demo/db:2, exclusive: true, window: 'Sun 02:00-05:00'${more} } }`;
  expect(lines(await plan(db('')))[0]).toContain(
    'it is exclusive; only during Sun 02:00-05:00, or immediately with --now; rolls back to :1',
  );
  const pointer = { object: 'settings' as const, pointer: '/window' };
  world.node.doc.edit(session.id, 'window', [{ ...pointer, value: 'Sat 02:00-05:00' }]);
  expect(lines(await plan(site('')))[0]).not.toContain('Sat');
  expect(lines(await plan(site('update: { order: stop-first }')))[0]).toContain('only during Sat');
});

test('shows that all instances are replaced at once while a host runs an older release', async () => {
  world.node.host('h1').level = 4;
  expect(lines(await plan(site('')))).toEqual([
    'site: image demo/site:1 → :2 | 3 instances, all at once',
  ]);
});

test('leaves existing instances unchanged when the count or the placement policy changes', async () => {
  const { planned } = (await run('service/scale', {
    service: 'site',
    count: '4',
    dryRun: true,
  })) as EditAnswer;
  expect(lines(planned!)).toEqual([
    expect.stringMatching(/^site: starts on h\d \| the service is scaled up$/),
  ]);
  const placed = await plan(site('placement: { policy: pack }', 'demo/site:1'));
  expect([placed.steps, placed.services, placed.isQuiet]).toEqual([[], [], true]);
});

test('shows when a job runs, and that a change applies from its next run', async () => {
  const job = (run: string, image = 'demo/dump:1'): string =>
    `services: { dump: { role: web, image: '${image}', run: '${run}' } }`;
  const how = async (text: string) => (await plan(text)).services?.map((one) => one.how);
  expect(await how(job('once'))).toEqual(['job: runs once for this rollout']);
  expect(await how(job('0 3 * * *'))).toEqual(['job: runs on the schedule 0 3 * * * (UTC)']);
  await run('desired/apply', { text: `apiVersion: trellis/v1\n${job('0 3 * * *')}` });
  expect(await how(job('0 3 * * *', 'demo/dump:2'))).toEqual([
    'job: runs on the schedule 0 3 * * * (UTC); takes effect on its next run',
  ]);
});
