/**
 * Backs up a cluster of h1 and h2, destroys it, and restores it on h3 and h4, which have other addresses. The tests
 * share the hosts and run in order.
 */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { OperatorRow } from '../../daemon/answers/operator.ts';
import type { BackupAnswer, BackupStatus } from '../../plugins/cluster-backup/answers.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { filesWithValue } from '../testbed/find-value.ts';
import { makeImage } from '../testbed/image.ts';
import { Testbed } from '../testbed/testbed.ts';
import type { InitOutcome } from '../../daemon/answers/cluster.ts';

const withinMs = 60_000;
const [password, token, repositoryPassword] = [1, 2, 3].map(() => randomBytes(15).toString('hex'));
const passphrases = {
  ben: 'copper-lantern-7-willow-tide',
  carl: 'marble-orchard-4-quiet-ferry',
  vera: 'velvet-harbor-9-amber-plough',
};
const common = 'image: demo/app:1, stop_grace_period: 1s';
const shop = `services:
  db: { ${common}, environment: [DB_PASSWORD], secrets: [key], volumes: ['data:/data', './app.ini:/app.ini:ro'] }
volumes: { data: }
secrets: { key: { file: ./key } }
`;
const plain = `apiVersion: trellis/v1
config: { currency: { default: EUR } }
files: { web.ini: { template: "money = {{ config.currency }}" } }
secrets: { token: { volatile: true }, own: { generate: 16, perHost: true } }
storage: { cache: { role: web, path: /srv/cache } }
services:
  web: { role: web, image: demo/app:1, stopGrace: 1s, secrets: [token], files: [{ file: web.ini, mount: /web.ini }] }
  cache: { role: web, image: demo/app:1, stopGrace: 1s, follows: cache }
  agent: { role: web, image: demo/app:1, stopGrace: 1s, follows: cache, count: { perHost: 1 } }
`;

let cluster: TestCluster;
let oldKey = '';
const [h1, h2, h3, h4] = [0, 1, 2, 3];
const sh = (index: number, script: string): Promise<string> =>
  cluster.bed.host(index).mustExec(script);
const write = (index: number, name: string, text: string): void =>
  cluster.bed.host(index).writeFile(`/srv/shared/${name}`, text, 0o600);
const inside = (index: number, service: string, script: string): Promise<string> =>
  eventually(
    () =>
      sh(index, `docker exec $(docker ps -qf label=trellis.service=${service}) sh -c '${script}'`),
    { withinMs },
  );

/** Runs a command in the directory that all hosts share, and returns its output. */
async function run(index: number, line: string, code = 0): Promise<string> {
  const result = await cluster.bed
    .host(index)
    .exec(`cd /srv/shared; trellis ${line}`, { timeoutMs: 150_000 });
  const output = result.stdout + result.stderr;
  expect(result.code, `${line}: ${output}\n${cluster.log(index).slice(-1_500)}`).toBe(code);
  return line.includes('--json') ? result.stdout : output;
}

const json = async <T>(index: number, line: string, code = 0): Promise<T> =>
  JSON.parse(await run(index, `${line} --json`, code)) as T;
const login = (index: number, name = 'admin'): Promise<string> =>
  run(index, `login --operator ${name} --passphrase-file ${name}`);
const isMember = async (index: number): Promise<boolean> =>
  (await cluster.ask<{ isMember: boolean }>(index, 'cluster/info')).isMember;
const findings = async (index: number): Promise<string> =>
  JSON.stringify(await cluster.ask(index, 'cluster/findings'));
const operators = async (index: number): Promise<string[]> =>
  (await cluster.ask<OperatorRow[]>(index, 'operator/ls'))
    .map(({ name, rights }) => `${name} ${rights.map(({ right }) => right).join()}`)
    .toSorted();

/** Waits until the daily backup has this status. */
async function reaches(index: number, expected: string): Promise<void> {
  const check = async (): Promise<true> => {
    const { targets } = await cluster.ask<BackupStatus>(index, 'backup/copies');
    const states = targets.map(({ target, state }) => `${target} ${state}`).join(', ');
    expect(states, JSON.stringify(targets)).toBe(expected);
    return true;
  };
  await eventually(check, { withinMs });
}

beforeAll(async () => {
  cluster = new TestCluster(await Testbed.create({ hosts: 4, hasSharedDisk: true }));
  oldKey = (await cluster.found(['db'])).recovery;
  await cluster.join(h2, ['web']);
  await cluster.waitReady(2);
  await makeImage(cluster.bed.host(h1), 'demo/app:1');
  const files = {
    ...passphrases,
    admin: cluster.passphrase,
    'old.key': oldKey,
    token: token!,
    restic: repositoryPassword!,
    'plain.yaml': plain,
    'shop/compose.yaml': shop,
    'shop/.env': `DB_PASSWORD=${password}`,
    'shop/key': 'the key',
    'shop/app.ini': 'mode = fast',
  };
  for (const [name, text] of Object.entries(files)) write(h1, name, text);
  for (const [name, right] of [
    ['ben', 'operator'],
    ['carl', 'admin'],
    ['vera', 'viewer'],
  ]) {
    write(
      h1,
      'code',
      (await json<{ code: string }>(h1, `operator add ${name} --permission ${right}`)).code,
    );
    await run(h1, `operator enter --code-file code --passphrase-file ${name}`);
    await login(h1);
  }
  await run(h1, 'host set h2 rack=b voter=never --wait');
  await run(h1, 'apply -f shop --role db --wait --watch 0s');
  await run(h1, 'apply -f plain.yaml --set currency=USD');
  await run(h1, 'secret put token token --wait --watch 0s');
  await inside(h1, 'shop-db', 'echo old > /data/rows');
  await cluster.waitAsDesired(h1);
}, 400_000);

afterAll(() => cluster?.destroy());

describe('trellis backup FILE', { timeout: 180_000 }, () => {
  it('says what the file contains, what it omits and who can open it', async () => {
    const output = await run(h1, 'backup before.backup');
    expect(output).toContain('4 secrets, 4 services, 2 storage, 1 value, 4 operators, 2 hosts');
    expect(output).toContain('the passphrase of admin or ben or carl, or the recovery key');
    expect(output).toContain('stored images (demo/app:1)');
    expect(output).toContain('per-host secrets (own)');
    expect(await sh(h1, 'stat -c %a /srv/shared/before.backup')).toBe('600\n');
  });

  it('is not encrypted for a removed operator', async () => {
    await run(h1, 'operator rm carl --yes');
    const made = await json<BackupAnswer>(h1, 'backup create shop.backup --images');
    expect(made).toMatchObject({ operators: ['admin', 'ben'], counts: { image: 1, operator: 3 } });
  });

  it('needs an admin on a vault host, and replaces no other file', async () => {
    expect(await run(h2, 'backup x.backup', 3)).toContain('requires an operator login');
    await login(h2, 'ben');
    expect(await run(h2, 'backup x.backup', 3)).toContain('ben is not allowed');
    await login(h2);
    expect(await run(h2, 'backup x.backup', 1)).toContain('run the command on one of them: h1');
    expect(await run(h1, 'backup plain.yaml', 3)).toContain('exists and is not a Trellis backup');
    expect(await run(h1, 'backup list', 2)).toContain('did you mean `trellis backup ls`');
    expect(await sh(h1, 'ls /srv/shared')).not.toMatch(/x\.backup|list/);
  });

  it('keeps the earlier file when the disk is full', async () => {
    await sh(h1, 'mkdir /root/small; mount -t tmpfs -o size=200k tmpfs /root/small');
    await run(h1, 'backup /root/small/a.backup');
    const before = await sh(h1, 'md5sum /root/small/*');
    expect(await run(h1, 'backup /root/small/a.backup --images', 1)).toContain('DISK_FULL');
    expect(await sh(h1, 'md5sum /root/small/*')).toBe(before);
  });
});

describe('the daily backup', { timeout: 180_000 }, () => {
  const dir = '/var/lib/trellis/cluster-backups';
  const status = (): Promise<BackupStatus> => cluster.ask(h2, 'backup/copies');

  it('is off until it is turned on, and then keeps seven copies', async () => {
    expect(await run(h1, 'backup copies')).toContain('Daily backups are off');
    expect(cluster.bed.host(h1).exists(dir)).toBe(false);
    await run(h1, 'env set backup.daily on');
    await reaches(h2, 'host h1 ok');
    const today = (await status()).targets[0]!.files[0]!;
    const prefix = today.replace(/\d{4}-\d\d-\d\d\.backup$/, '');
    await sh(h1, `for d in 1 2 3 4 5 6 7 8; do cp ${today} ${prefix}2020-01-0$d.backup; done`);
    await sh(h1, `touch ${today}.1234.partial ${dir}/other-2020-01-01.backup`);
    const { targets } = await json<BackupStatus>(h2, 'backup cluster');
    const kept = [8, 7, 6, 5, 4, 3].map((day) => `${prefix}2020-01-0${day}.backup`);
    expect(targets[0]!.files).toEqual([today, ...kept]);
    expect(await sh(h1, `ls ${dir} | wc -l`)).toBe('8\n');
  });

  it('reports a failing command as a finding, and retries it', async () => {
    const host = cluster.bed.host(h1);
    host.writeFile('/root/send', '#!/bin/sh\nexit 7\n', 0o755);
    await login(h2, 'ben');
    expect(await run(h2, 'env set backup.command /root/send', 3)).toContain('FORBIDDEN');
    await run(h1, 'env set backup.command /root/send');
    await eventually(async () => (await findings(h2)).includes('exited with code 7'), { withinMs });
    expect(await run(h1, 'backup cluster', 1)).toContain('/root/send exited with code 7 on h1');
    host.writeFile('/root/send', '#!/bin/sh\ncp "$1" /root/sent\n', 0o755);
    await reaches(h2, 'host h1 ok, command ok');
    await eventually(async () => !(await findings(h2)).includes('cluster backup'), { withinMs });
    await sh(h1, `cmp /root/sent ${(await status()).targets[0]!.files[0]}`);
    await run(h1, 'env set backup.command off');
  });

  it('goes to a repository, from which plain restic gets it', async () => {
    await run(h1, 'secret put restic restic');
    await run(h1, 'repository add nas /srv/shared/nas --password-secret restic --cluster');
    await reaches(h2, 'host h1 ok, repository nas ok');
    const restic = 'restic -r nas -p restic --no-cache';
    await sh(
      h1,
      `cd /srv/shared; ${restic} dump --tag cluster-backup latest cluster.backup >daily.backup`,
    );
  });

  it('fails while the vault is closed, and keeps the good copy', async () => {
    const before = await sh(h1, `md5sum ${dir}/*`);
    await login(h2);
    await cluster.bed.host(h1).powerCut();
    await cluster.bed.host(h1).boot();
    await cluster.bed.host(h1).startEngine();
    await cluster.startDaemon(h1);
    await eventually(
      async () => (await run(h2, 'backup cluster', 1)).includes('the vault is closed'),
      { withinMs },
    );
    await eventually(async () => (await findings(h2)).includes('backup to host h1'), { withinMs });
    expect(await sh(h1, `md5sum ${dir}/*`)).toBe(before);
    await login(h1);
    await eventually(() => run(h1, 'backup cluster'), { withinMs });
  });
});

describe('a backup', { timeout: 180_000 }, () => {
  it('warns that it includes changes that await approval', async () => {
    await run(h1, 'env set approval plans', 3);
    expect(await run(h1, 'backup approval.backup')).toContain('changes that are not deployed');
    await run(h1, 'env set approval off');
  });

  it('that is killed halfway never has the final name', async () => {
    await makeImage(cluster.bed.host(h1), 'demo/big:1', {
      files: { '/big': randomBytes(60 << 20) },
    });
    await run(h1, 'image push demo/big:1');
    const backup = cluster.bed.host(h1).trellis(['backup', '/root/killed.backup', '--images']);
    await sh(h1, 'until [ -s /root/killed.backup.*.partial ]; do sleep 0.01; done');
    await cluster.signalDaemon(h1, 'KILL');
    expect((await backup).code).not.toBe(0);
    expect(await sh(h1, 'ls /root | grep killed')).toMatch(/^killed\.backup\.\w+\.partial\n$/);
    await sh(h1, 'cp /root/killed.backup.* /srv/shared/partial.backup');
  });
});

describe('trellis init --restore', { timeout: 240_000 }, () => {
  beforeAll(async () => {
    for (const index of [h1, h2]) await cluster.bed.host(index).powerCut();
    await Promise.all([cluster.startDaemon(h3), cluster.startDaemon(h4)]);
  }, 120_000);

  it('changes nothing if the backup cannot be opened or used', async () => {
    await sh(
      h3,
      `cd /srv/shared; head -c -1 shop.backup >short.backup; sed '1s/1/2/' shop.backup >newer.backup`,
    );
    const listing = 'ls -R /var/lib/trellis';
    const before = await sh(h3, listing);
    for (const [file, operator, message] of [
      ['shop', 'carl', 'this passphrase does not open'],
      ['shop', 'vera', 'this passphrase does not open'],
      ['short', 'admin', 'is damaged or incomplete'],
      ['partial', 'admin', 'is damaged or incomplete'],
      ['newer', 'admin', 'written by a newer release (format 2)'],
    ]) {
      const line = `init --restore ${file}.backup --passphrase-file ${operator} --recovery-file new.key`;
      expect(await run(h3, line, 3)).toContain(message);
    }
    expect(await isMember(h3)).toBe(false);
    expect(await sh(h3, listing)).toBe(before);
    expect(await sh(h3, 'ls /srv/shared')).not.toContain('new.key');
  });

  it('with a passphrase brings back the operators, and storage waits', async () => {
    const output = await run(
      h3,
      'init --restore shop.backup --host-name h1 --recovery-file new.key <ben',
    );
    expect(output).toContain('ben is now an admin');
    expect(output).toContain('trellis invite --host-name h2');
    expect(output).toContain('trellis backup restore shop');
    expect(await operators(h3)).toEqual(['admin admin', 'ben admin', 'vera viewer']);
    await login(h3, 'vera');
    await login(h3);
    await run(h3, 'login --operator carl --passphrase-file carl', 3);
    await run(h3, 'operator recover --check --key-file old.key', 2);
    await run(h3, 'operator recover --check --key-file new.key');
    await eventually(async () => (await findings(h3)).includes('storage-awaited:shop'), {
      withinMs,
    });
    expect(await cluster.containers(h3)).toEqual([]);
  });

  it('gives a host that is invited under an old name its roles, files and secrets', async () => {
    expect(await run(h3, 'invite')).toContain('add --host-name NAME');
    write(h3, 'ticket', await run(h3, 'invite --host-name h2 --json'));
    await run(h4, 'join --code-file ticket');
    expect(await inside(h4, 'web', 'cat /run/secrets/token /web.ini')).toBe(`${token}money = USD`);
    expect((await cluster.hosts(h3)).find(({ name }) => name === 'h2')).toMatchObject({
      roles: ['web'],
      meta: { rack: 'b', voter: 'never' },
    });
    expect(await findings(h3)).toContain('agent and cache are waiting');
    expect(await cluster.containers(h4)).toHaveLength(1);
    expect(await cluster.containers(h3)).toEqual([]);
  });

  it('starts the Compose project when its storage is initialized, and it needs no changes', async () => {
    await run(h3, 'storage init shop --on h1 --yes');
    await run(h3, 'storage init cache --on h2 --yes');
    const script = 'echo $DB_PASSWORD; cat /run/secrets/key /app.ini; ls /data';
    expect(await inside(h3, 'shop-db', script)).toBe(`${password}\nthe keymode = fast`);
    await cluster.waitAsDesired(h3);
    expect(await cluster.containers(h4)).toHaveLength(3);
    expect(await run(h3, 'diff -f shop')).toContain('no differences');
    expect(await run(h3, 'diff -f plain.yaml')).toContain('no differences');
    expect(
      filesWithValue(`${cluster.bed.host(h3).rootPath}/var/lib/trellis/plugins/secrets`, token!),
    ).toEqual([]);
  });

  it('with the recovery key adds an admin, and can use the repository', async () => {
    await run(h4, 'leave --yes');
    expect(await run(h4, 'init --restore daily.backup --key-file new.key', 3)).toContain(
      'this recovery key does not open',
    );
    const outcome = await json<InitOutcome>(
      h4,
      'init --restore daily.backup --key-file old.key --host-name h2',
    );
    expect(outcome).toMatchObject({ name: 'testbed', env: 'prod', operator: 'recovery' });
    expect(outcome.recovery).not.toBe(oldKey);
    write(h4, 'recovery', outcome.passphrase!);
    await login(h4, 'recovery');
    expect(await operators(h4)).toEqual([
      'admin admin',
      'ben operator',
      'recovery admin',
      'vera viewer',
    ]);
    // The daily backup has no images, and this host still has the one that `web` needs.
    await makeImage(cluster.bed.host(h4), 'demo/app:1');
    expect(await inside(h4, 'web', 'cat /run/secrets/token')).toBe(token);
    await reaches(h4, 'host h2 ok, repository nas pending');
    await run(h4, 'backup cluster');
    await reaches(h4, 'host h2 ok, repository nas ok');
  });

  it('deploys nothing without the second operator if the cluster required approval', async () => {
    await run(h4, 'leave --yes');
    const output = await run(h4, 'init --restore approval.backup --host-name h2 <admin');
    const id = /plan approve (\w+)/.exec(output)![1]!;
    expect(await cluster.ps(h4)).toEqual([]);
    await login(h4, 'ben');
    await run(h4, `plan approve ${id} --yes`);
    expect(await inside(h4, 'web', 'cat /run/secrets/token')).toBe(token);
  });
});
