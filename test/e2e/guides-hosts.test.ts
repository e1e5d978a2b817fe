/** Runs the guides on adding, watching and removing hosts. */
import { expect, test, vi } from 'vitest';
import { startGuide } from '../testbed/guide-shell.ts';
import { makeImage } from '../testbed/image.ts';
import { startReceivers } from '../testbed/receiver-host.ts';

vi.setConfig({ testTimeout: 400_000 });

const withRole = (role: string, hosts: number) => ({
  hosts,
  roles: Array.from({ length: hosts }, () => [role]),
});
const services = (...names: string[]) =>
  `apiVersion: trellis/v1\nservices:\n${names.map((name) => `  ${name}: { role: web, image: 'demo/shop:1', count: 1 }\n`).join('')}`;
const started = ['--wait', '--watch', '0s'];

test('two-servers-and-a-witness', async ({ task }) => {
  const { cluster, guide } = await startGuide(task.name, withRole('main', 2));
  const witness = await cluster.bed.grow({ engine: false });
  await cluster.startDaemon(witness.index);
  await guide.type(/^\(c=.*/m.exec(await guide.through('invite'))![0], { on: witness });
  await cluster.waitVoters(3);
  expect(await guide.through('env show')).toContain('pi');
  await witness.startEngine();
  await guide.through('doctor', { until: /./ });
  guide.values['h3'] = 'pi';
  await guide.through('undrain');
  expect(await guide.type('trellis host ls')).toMatch(/pi.*witness/);
});

test('clone-a-host', async ({ task }) => {
  const { cluster, guide, h1 } = await startGuide(task.name, withRole('web', 1));
  const on = await cluster.bed.grow({ engine: false });
  await cluster.startDaemon(on.index);
  const before = on.readFile('/var/lib/trellis/host.id');
  // This host has no init system, so the test cuts its power.
  Object.assign(guide.values, { poweroff: 'true', h4: on.name });
  await guide.through('prepare-image', { on });
  await on.powerCut();
  await on.boot();
  await cluster.startDaemon(on.index);
  expect(on.readFile('/var/lib/trellis/host.id')).not.toBe(before);
  await guide.through('invite');
  on.writeFile('/root/shop/invitation', h1.readFile('/root/shop/invitation'), 0o600);
  await guide.through('join', { on });
  expect(await guide.through('host show')).toContain('held');
  await guide.through('host ack');
  expect(await guide.type('trellis host ls')).toMatch(/h2.*web/);
});

test('acknowledge-reboots', async ({ task }) => {
  const { cluster, guide, h2 } = await startGuide(task.name, { hosts: 2 });
  await cluster.waitAsDesired(0);
  await h2.powerCut();
  await cluster.powerOn(1);
  await guide.through('alert ls', { until: 'rebooted' });
  await guide.through('host ack');
  await guide.type('trellis alert ls --json', { until: /^\[\]/ });
  await guide.through('reboots off');
  expect(await guide.type('trellis host ls')).toMatch(/h2.*drain/);
});

test('run-a-task', async ({ task }) => {
  const { guide } = await startGuide(task.name, { ...withRole('web', 2), engines: false });
  guide.save('diskfree.sh', 'echo "free in $1"\n');
  guide.values['7f3a91c2'] = /h2 +([\da-f]{8}) +exit 0/.exec(await guide.through('df -h'))![1]!;
  expect(await guide.through('--script')).toContain('free in /srv');
  expect(await guide.through('task log')).toContain('Filesystem');
  await guide.through('--again');
});

test('check-hosts', async ({ task }) => {
  const { cluster, guide, h1, h2 } = await startGuide(task.name, {
    hosts: 2,
    roles: [['web'], ['store']],
  });
  await makeImage(h1, 'demo/shop:1');
  await cluster.mustApply(0, services('shop'), []);
  await h2.mustExec('mkdir /srv/pool && mount -t tmpfs pool /srv/pool');
  guide.values['https://shop.example.com'] = 'http://127.0.0.1:8080';
  guide.save('checks.yaml', guide.block('payments:'));
  await guide.through('--line');
  await guide.type('trellis check run etc');
  h2.writeFile('/.dockerenv', '');
  await guide.type('trellis check run etc', { exit: 1 });
  await guide.type('trellis check diff etc', { until: 'h2 has no current result' });
  await h2.mustExec('rm /.dockerenv');
  h2.writeFile('/etc/cron.d/sync', 'hello\n');
  await guide.type('trellis check run etc', { exit: 1 });
  expect(await guide.through('check diff')).toContain('+ /etc/cron.d/sync');
  await guide.through('check accept');
  await guide.type('trellis check run etc');
  guide.save('built-in.yaml', guide.block('diskUsed'));
  await guide.type('trellis apply -f built-in.yaml');
});

test('monitor-usage', async ({ task }) => {
  const { cluster, guide, h1 } = await startGuide(task.name, withRole('web', 1));
  guide.values['h2'] = 'h1';
  await makeImage(h1, 'demo/shop:1');
  await cluster.mustApply(0, services('site'), started);
  expect(await guide.through('display add')).toContain('job_name');
  await guide.through('dashboard');
  expect(JSON.parse(h1.readFile('/root/shop/trellis.json'))).toHaveProperty('panels');
});

test('search-logs', async ({ task }) => {
  const { cluster, guide, h1, h2 } = await startGuide(task.name, {
    hosts: 2,
    roles: [['store', 'infra'], ['web']],
  });
  // These hosts have no journal, so the test follows a service instead of sshd.
  Object.assign(guide.values, {
    '--source sshd': '--stored shop',
    '192.0.2.11': h1.ip,
    'logs.example.com': h2.ip,
  });
  await makeImage(h1, 'demo/shop:1', {
    command: ['sh', '-c', 'echo payment failed; tail -f /dev/null'],
  });
  await cluster.mustApply(0, services('shop'), started);
  const line = await guide.through('--grep', { until: /h2 .*payment failed/ });
  guide.values['a1b2c3'] = /h2 (\w+)/.exec(line)![1]!;
  await guide.through(' -f', { stopAt: 'payment failed' });
  expect(await guide.through('--boot a1b2c3')).toContain('payment failed');
  await guide.through('syslog.role');
  await guide.type('ss -Hlun', { until: ':514 ' });
  await guide.through('--source syslog', { until: 'hello' });
  await guide.through('syslog.upstream');
});

test('get-notified', async ({ task }) => {
  const { cluster, guide } = await startGuide(task.name, { hosts: 1 });
  const { base, received } = await startReceivers(cluster.bed);
  guide.answers['URL'] = `${base}/ntfy/TOKEN`;
  await guide.through('add phone');
  guide.answers['URL'] = `${base}/heartbeat/TOKEN`;
  await guide.through('add alive');
  guide.answers['Value'] = 'smtp://127.0.0.1';
  guide.save('team.yaml', guide.block('channels:'));
  await guide.type('trellis secret put channel-team && trellis apply -f team.yaml');
  await guide.through('channel rm');
  expect(received('ntfy')).toMatchObject([
    { text: expect.any(String) },
    { text: expect.any(String) },
  ]);
  expect(received('heartbeat')).not.toEqual([]);
});
