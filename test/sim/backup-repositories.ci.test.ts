/** Tests that a name refers to one backup repository, whichever hosts have it. h1 and h2 have the data, and h3 votes. */
import { afterAll, describe, test } from 'vitest';
import { image } from '../explorer/projects.ts';
import { SimulatorThread } from './machines/thread.ts';
import { expectScript, type Step } from './machines/expect-script.ts';

const files = {
  '/root/pass': 'vk7qa-m2xdw-9hrtz-c4bne',
  '/root/s3.env': 'AWS_ACCESS_KEY_ID=test\nAWS_SECRET_ACCESS_KEY=simulated',
  '/root/shop/compose.yaml': `x-trellis: { backup: { repository: nas, schedule: '* * * * *' } }
services: { db: { image: '${image}', restart: always, volumes: ['data:/data'] } }
volumes: { data: }`,
};
const add = (host: string, name: string, url: string): string =>
  `${host}: repository add ${name} ${url} --password-secret password`;

const thread = new SimulatorThread();
afterAll(() => thread[Symbol.asyncDispose]());

async function expectSteps(url: string, own: readonly Step[]): Promise<void> {
  await expectScript(thread, files, [
    'h1: init --name acme --role main --passphrase-file /root/pass',
    'h1: invite --role main --json',
    'h2: join',
    'h1: invite --json',
    'h3: join',
    'h2: login --passphrase-file /root/pass',
    'wait: 20s',
    'h1: secret put password /root/pass',
    'h1: secret put s3 /root/s3.env',
    add('h1', 'nas', url),
    'h1: apply -f /root/shop/compose.yaml --no-push --wait',
    'wait: 15s',
    ...own,
  ]);
}

describe('a repository in a directory of one host', { timeout: 120_000 }, () => {
  test('gets backups and restores them, whichever host is the primary', () =>
    expectSteps('/srv/nas', [
      'wait: 60s',
      ['h2: repository ls', 'ok', /nas +[0-9a-f]{8} +\/srv\/nas on h1 [^]*shop +nas .* ok /],
      ['h2: backup run shop --json', 'ok', /"host": ?"h1"/],
      ['h2: repository init nas --json', 'ok', /"isNew": ?false/],
      [`${add('h2', 'nas', '/srv/nas')} --json`, 'ok', /"isNew": ?false/],
      ['h2: repository init nas --on h2', 'fails', /nas is on h1, but not on h2/],
      ['h2: repository init nas --on h2 --replace', 'fails', /nas is not lost: it is on h1/],
      'h1: project move shop h2 --yes',
      'wait: 5s',
      ['h2: backup run shop --json', 'ok', /"host": ?"h1"/],
      ['h2: backup restore shop --as copy --yes', 'ok', /restored backup .* on h1/],
      ['h2: backup restore shop --dry-run', 'ok', /move shop from h2 to h1, which has/],
      ['h2: backup restore shop --yes', 'ok', /restored backup .* on h1/],
      'h1: power off',
      'wait: 40s',
      ['h2: backup run shop', 'fails', /nas is only on h1, which is offline; start h1/],
      ['h2: backup restore shop --yes', 'fails', /only on h1, which is offline/],
      ['h2: repository init nas', 'fails', /only on h1, which is offline/],
      ['h2: status', 'fails', /shop cannot be backed up/],
    ]));

  test('is not replaced by an empty directory or another repository without --replace', () =>
    expectSteps('/srv/nas', [
      'h1: backup run shop',
      add('h2', 'other', '/srv/other'),
      'h2: repository rm other --yes',
      'move: h2 /srv/other h2 /srv/nas',
      'wait: 30s',
      ['h2: backup run shop --json', 'ok', /"host": ?"h1"/],
      ['h2: backup ls shop', 'ok', /shop/],
      ['h2: status', 'fails', /\/srv\/nas on h2 is another repository/],
      'move: h1 /srv/nas h1 /srv/unmounted',
      'wait: 12s',
      ['h1: backup run shop', 'fails', /h2 finds another repository .*init nas --replace/],
      ['h1: repository init nas', 'fails', /h2 finds another repository/],
      ['h1: backup restore shop --yes', 'fails', /h2 finds another repository/],
      'move: h1 /srv/unmounted h1 /srv/nas',
      ['h1: backup run shop --json', 'ok', /"host": ?"h1"/],
      ['h1: repository init nas --replace', 'fails', /choose one with .* --on HOST/],
      ['h1: repository init nas --replace --on h2', 'ok', /no longer used/],
      'wait: 3s',
      ['h1: backup run shop --json', 'ok', /"host": ?"h2"/],
    ]));

  test('is not restored as the latest from an outdated copy', () =>
    expectSteps('/srv/nas', [
      'h1: backup run shop',
      'copy: h1 /srv/nas h1 /srv/old',
      'wait: 2s',
      'h1: backup run shop',
      'move: h1 /srv/nas h1 /srv/new',
      'move: h1 /srv/old h1 /srv/nas',
      ['h1: backup restore shop --yes', 'fails', /last good backup of shop.* is not in repository/],
      'move: h1 /srv/new h2 /srv/nas',
      'wait: 200s',
      ['h1: status', 'fails', /h1 and h2 have separate copies of repository nas/],
    ]));

  test('is usable after the suggested command if that host has no data', () =>
    expectSteps('/srv/nas', [
      'h1: backup run shop',
      'move: h1 /srv/nas h3 /srv/nas',
      'wait: 15s',
      ['h1: backup run shop', 'fails', /on h3, but not on h.*`trellis role add main --host h3`/],
      'h1: role add main --host h3',
      'wait: 30s',
      ['h1: backup run shop --json', 'ok', /"host": ?"h3"/],
    ]));
});

test(
  'a bucket that was emptied gets a new repository only with --replace',
  { timeout: 120_000 },
  () =>
    expectSteps('s3:https://s3.invalid/backups --credentials-secret s3', [
      'h1: backup run shop',
      'empty the bucket',
      ['h1: backup run shop', 'fails', /nas is missing from s3:.*init nas --replace/],
      ['h1: repository init nas', 'fails', /nas is missing from s3:/],
      `${add('h1', 'other', 's3:https://s3.invalid/backups')} --credentials-secret s3`,
      ['h1: backup run shop', 'fails', /finds another repository/],
      ['h1: repository init nas --replace', 'ok', /no longer used/],
      'wait: 2s',
      'h1: backup run shop',
      ['h2: backup restore shop --yes', 'ok', /restored backup/],
    ]),
);
