/** Tests jobs in Compose files, declared with x-trellis or with third-party scheduler labels. */
import { expect, test } from 'vitest';
import { read, service } from './project.ts';

test.each([
  ["x-trellis: { run: '0 3 * * *', timeZone: Europe/Berlin }", '0 3 * * *'],
  [
    `deploy:
  replicas: 0
  labels: [swarm.cronjob.enable=true, 'swarm.cronjob.schedule=0 0 3 * * *', swarm.cronjob.skip-running=true]
  restart_policy: { condition: none }`,
    '0 3 * * *',
  ],
  ["labels: { swarm.cronjob.enable: 'true', swarm.cronjob.schedule: '@daily' }", '@daily'],
])('reads %s as a job', (fields, run) => {
  const { a, errors, warnings } = service(fields);
  expect([errors, warnings]).toEqual([[], []]);
  expect(a).toMatchObject({ run, restart: 'never', follows: 'my-shop1' });
  expect(a).not.toHaveProperty('count');
});

test('explains why a schedule is invalid', () => {
  const labels = "{ swarm.cronjob.enable: 'true', swarm.cronjob.schedule: '*/10 * * * * *' }";
  expect(service(`deploy: { labels: ${labels} }`).errors.join()).toContain(
    'the first for seconds (*/10)',
  );
});

test('ignores Ofelia labels and suggests an alternative', () => {
  const label = "ofelia.job-exec.rotate.schedule: '0 0 1 * * *'";
  const { a, warnings } = service(`labels: { ${label}, ofelia.job-exec.rotate.command: rotate }`);
  expect(a).not.toHaveProperty('run');
  expect(JSON.stringify(warnings)).toContain(
    "define it as a separate service with this service's image and volumes, its command, and `x-trellis: { run: '0 1 * * *' }`",
  );
});

const cron = "swarm.cronjob.enable: 'true', swarm.cronjob.schedule: '@daily'";

test.each([
  [`labels: { ${cron}, swarm.cronjob.replicas: '3' }`, 'replicas=3 is ignored'],
  [`labels: { ${cron}, swarm.cronjob.skip-running: 'false' }`, 'never overlap'],
  [`mode: global, labels: { ${cron} }`, 'global is ignored'],
  [`replicas: 2, labels: { ${cron} }`, '2 is ignored'],
])('warns about a job with %s', (deploy, words) => {
  expect(JSON.stringify(service(`deploy: { ${deploy} }`).warnings)).toContain(words);
});

test("uses the time zone in a label's schedule for the job", () => {
  const labels =
    "swarm.cronjob.enable: 'true', swarm.cronjob.schedule: 'CRON_TZ=Asia/Tokyo 0 3 * * *'";
  const { a } = service(`labels: { ${labels} }`);
  expect(a).toMatchObject({ run: '0 3 * * *', timeZone: 'Asia/Tokyo' });
});

test('warns about a schedule with one field too many', () => {
  const { warnings } = service("x-trellis: { run: '0 3 * * * *' }");
  expect(JSON.stringify(warnings)).toContain('read as seconds and the schedule is `3 * * * *`');
});

test.each([
  ["x-trellis:\n  timeZone: UTC\n  run: '0 24 * * *'", 'run'],
  ["x-trellis:\n  run: '0 3 * * *'\n  timeZone: 'no zone'", 'timeZone'],
])('reports an error in %j at its own line', (fields, field) => {
  expect(service(fields).errors).toEqual([
    expect.stringMatching(new RegExp(`6.*services.a.x-trellis.${field}`)),
  ]);
});

test('does not warn about Ofelia labels in a project that runs Ofelia', () => {
  const { warnings, errors } = read(`services:
  a: { image: x, labels: { ofelia.job-exec.rotate.schedule: '@daily' } }
  cron: { image: 'mcuadros/ofelia:latest' }`);
  expect([warnings, errors]).toEqual([[], []]);
});
