/** Deploys from a machine outside the cluster, with its own Docker and without GNU tar, through real sshd, HTTPS and haproxy. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import { domain, publishApi } from '../testbed/api-site.ts';
import { allowSsh } from '../testbed/ssh-server.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { webImage } from '../testbed/image.ts';

const slow = { timeout: 300_000 };
let cluster: TestCluster;
let laptop: LocalHost;
const host = (index: number) => cluster.bed.host(index);
const shell = async (script: string) => {
  const { code, stdout, stderr } = await laptop.exec(
    `set -e; export HOME=/root; cd /root/shop; ${script}`,
    { timeoutMs: 280_000 },
  );
  if (code !== 0) throw new Error(`exit ${code}: ${stderr}${stdout}`);
  return stderr + stdout;
};

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 2, roles: [['lb'], []] });
  laptop = await cluster.bed.grow({ engine: true });
  await webImage(laptop, 'demo/base:1', 'base');
  await laptop.mustExec('mkdir -p /root/shop/conf; ln -sf /bin/false /usr/bin/tar');
  await allowSsh(laptop, [host(0), host(1)]);
  for (const one of [host(0), host(1)])
    one.writeFile('/root/.bashrc', 'echo Welcome; echo >>/run/ssh-logins\n');
  await host(0).mustExec('mkdir /srv/media; echo host >/srv/media/name');
  laptop.writeFile('/root/pass', `${cluster.passphrase}\n`, 0o600);
  laptop.writeFile(
    '/root/info.json',
    Buffer.from(`\uFEFF${JSON.stringify(await cluster.json(0, ['info']))}\r\n`, 'utf16le'),
  );
  laptop.writeFile(
    '/root/shop/Dockerfile',
    'FROM demo/base:1\nCOPY large /\nCOPY page /www/index.html\n',
  );
  laptop.writeFile(
    '/root/shop/compose.yaml',
    `services:
  web:
    build: .
    command: [sh, -c, 'cat /www/index.html; exec serve']
    volumes: ['./conf:/conf:ro', '/srv/media:/media:ro']`,
  );
  await shell('head -c 20M /dev/urandom >large; ln -s name conf/link');
}, 400_000);

afterAll(() => cluster?.destroy());

describe('context add', slow, () => {
  test.each([
    ['https://10.44.0.1:8443', 'certificate is not trusted'],
    ['https://10.44.0.1', 'port 8443'],
    ['10.44.0.1:8443', 'write https://10.44.0.1:8443'],
    ['unknown@10.44.0.1', 'Permission denied'],
    ['root@10.44.0.1:2', 'Connection refused'],
    ["'root@a;b'", 'is not an address'],
    ['root@10.44.0.1 --ca Dockerfile', 'contains no certificate'],
  ])('refuses %s, and saves nothing', async (address, reason) => {
    await expect(shell(`trellis context add bad ${address}`)).rejects.toThrow(reason);
    expect(await shell('trellis context ls --json')).toBe('[]\n');
  });
});

describe.each([
  ['ssh', 'root@10.44.0.2 ssh://root@10.44.0.1:22', 3],
  ['https', 'https://10.44.0.2:8443 https://10.44.0.1:8443/ui/ --ca ../info.json', 1],
])('over %s', slow, (name, addresses, layers) => {
  test('apply builds locally, and sends the files and only the missing layers', async () => {
    await shell(`trellis context add ${name} ${addresses}; trellis context use ${name}`);
    expect(await shell('trellis login --json <../pass')).not.toContain('token');
    await host(1).mustExec(': >/run/ssh-logins');
    const output = await shell(
      `echo ${name} | tee page >conf/name; trellis apply --role lb --init-on h1 --yes --wait`,
    );
    expect(output.match(/uploading layer/g)).toHaveLength(layers);
    expect(host(1).readFile('/run/ssh-logins')).toBe(name === 'ssh' ? '\n' : '');
    expect(
      await shell(
        'test ! -e /srv/media; trellis exec shop-web -- cat /www/index.html /conf/link /media/name',
      ),
    ).toBe(`${name}\n${name}\nhost\n`);
    expect(await shell('trellis logs shop-web --tail 1')).toContain(name);
  });

  test('exec passes on input, output and the exit code', async () => {
    expect(await shell('head -c 5M large | trellis exec -T shop-web -- cat | md5sum')).toBe(
      await shell('head -c 5M large | md5sum'),
    );
    await expect(shell("trellis exec shop-web -- sh -c 'exit 7'")).rejects.toThrow('exit 7');
  });
});

describe('a context', slow, () => {
  test('changes nothing when the project is applied again', async () => {
    const before = await shell('trellis history --json');
    expect(await shell('trellis apply --context ssh')).not.toContain('uploading');
    expect(await shell('trellis history --json')).toBe(before);
  });

  test('pushes an image from the local Docker', async () => {
    await expect(shell('trellis image push demo/none:1')).rejects.toThrow(/No such image/i);
    await shell('trellis image push demo/base:1');
    expect(await cluster.ask(0, 'image/ls')).toContainEqual(
      expect.objectContaining({
        reference: 'demo/base:1',
        imageId: (await shell("docker inspect -f '{{.Id}}' demo/base:1")).trim(),
      }),
    );
  });

  test('uploads an image that only this machine has, and builds a missing one like a new runner', async () => {
    const deploy = (page: string, build: string) =>
      shell(`mkdir -p ../app; cd ../app; echo ${page} >page
        printf 'FROM demo/base:1\\nCOPY page /\\n' >Dockerfile; ${build}
        trellis apply --role lb --wait --watch 0s; trellis exec app-web -- cat /page`);
    const file = (fields: string) =>
      `echo 'services: { web: { image: "localhost:1/app:1", ${fields} } }' >compose.yaml`;
    const byHand = `${file('pull_policy: never')}; docker build -qt localhost:1/app:1 .`;
    expect(await deploy('first', byHand)).toMatch(/first\n$/);
    expect(await deploy('second', byHand)).toMatch(/second\n$/);
    const newRunner = `${file('build: .')}; docker rmi localhost:1/app:1`;
    expect(await deploy('third', newRunner)).toMatch(/third\n$/);
    await shell('trellis down app --yes');
  });

  test('refuses commands for the local machine, and a host of another cluster', async () => {
    await expect(shell('trellis leave --yes --context ssh')).rejects.toThrow(
      'cannot run through context ssh',
    );
    await expect(
      shell(`mkdir -p /run/trellis; sed 's/"clusterId": "/&0/' ~/.config/trellis/contexts.json >/run/trellis/contexts.json
      XDG_CONFIG_HOME=/run trellis ps --context ssh`),
    ).rejects.toThrow('belongs to another cluster');
  });

  test('refuses a saved context without a name', async () => {
    await expect(
      shell(`sed '/"name"/d' ~/.config/trellis/contexts.json >/run/trellis/contexts.json
      XDG_CONFIG_HOME=/run trellis context ls`),
    ).rejects.toThrow('a context has no name');
  });

  test("works through the cluster's own site", async () => {
    await host(0).mustExec(`echo 10.44.0.1 ${domain} >>/etc/hosts`);
    await publishApi(cluster);
    laptop.writeFile('/root/site.pem', host(0).readFile('/root/site.crt'));
    await shell(
      `echo 10.44.0.1 ${domain} >>/etc/hosts; trellis context add site https://${domain} --ca ../site.pem`,
    );
    await expect(shell('trellis ps --context site')).rejects.toThrow(
      'trellis login --context site',
    );
    await shell('trellis login --context site <../pass');
    expect(await shell('echo in | trellis exec --context site shop-web -- cat')).toBe('in\n');
  });

  test('reports a host that fails during a command, and uses the next host afterward', async () => {
    const commands = ['ssh', 'https'].map((name) =>
      shell(`trellis logs -f shop-web --context ${name} >/run/${name}.out`).catch(String),
    );
    await eventually(() => shell('test -s /run/ssh.out; test -s /run/https.out; echo both'), {
      withinMs: 60_000,
      everyMs: 500,
    });
    await host(1).powerCut();
    for (const output of await Promise.all(commands)) expect(output).toContain('CONNECTION_LOST');
    for (const name of ['ssh', 'https'])
      expect(await shell(`trellis role create by-${name} --context ${name}`)).toMatch(
        /cannot use \S+10.44.0.2.*using \S+10.44.0.1/s,
      );
    for (const name of ['ssh', 'https'])
      expect(await shell(`trellis role ls --context ${name}`)).not.toContain('cannot use');
  });

  test('keeps its tokens private, and ends them at logout', async () => {
    const file = '~/.config/trellis/contexts.json';
    expect(await shell(`stat -c %a ${file}`)).toBe('600\n');
    await expect(
      shell(`cp ${file} /run/saved; trellis logout; cp /run/saved ${file}; trellis ps`),
    ).rejects.toThrow('not logged in');
  });
});
