/** Refusals, failures and interruptions of `adopt`, with real Docker Compose and each kind of mount. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { Candidate } from '../../plugins/adopt/answers.ts';
import { eventually } from '../await.ts';
import { condaProgram } from '../testbed/cached-files.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { installCompose } from '../testbed/docker-compose.ts';
import { dynamicLoader, makeImage, webImage } from '../testbed/image.ts';

const logs = ['/named/log', '/directory/log', '/declared/log', '/named/inner/log', '/single.log'];
/** Appends each line to all logs, and then to the witness on the host. A second writer would not get the lock. */
const writer = `#!/bin/sh
[ ! -e /witness/fail ] || [ "$(cat /witness/fail)" = "$(hostname)" ] || exit 1
exec 9>/witness/lock; /usr/bin/flock -n 9 || echo twice >>/witness/log
trap 'stop=1' TERM; httpd -p 80 -h /named
while [ -z "$stop" ]; do
  read line </proc/sys/kernel/random/uuid
  for file in ${logs.join(' ')} /witness/log; do echo $line >>$file; done
  usleep 200000
done`;
const password = String.raw`a$b "c" \n #d`;
const patience = { withinMs: 60_000, everyMs: 200 };
let cluster: TestCluster;
let host: LocalHost;

const run = (line: string) => host.mustExec(`set -e; exec 2>&1; ${line}`, { timeoutMs: 180_000 });
const witnessed = (name: string) => host.readFile(`/srv/witness/${name}/log`);
const adopt = (flags: string) => run(`trellis adopt ${flags} --yes`);

async function start(name: string, more = ''): Promise<void> {
  host.writeFile(`/root/${name}/.env`, `DB_PASSWORD='${password}'\n`);
  host.writeFile(
    `/root/${name}/compose.yaml`,
    `services:
  app:
    image: writer:1
    restart: always
    environment: [DB_PASSWORD]
    secrets: [key]
    volumes: ['named:/named', './directory:/directory', './single.log:/single.log', '/srv/witness/${name}:/witness']
    ${more}
volumes: { named: }
secrets: { key: { file: key.txt } }`,
  );
  await run(`cd /root/${name}; touch single.log; echo sesame >key.txt; docker compose up -d`);
}

/** Expects that one container writes, and has every line that was witnessed. Returns who runs it. */
async function expectWhole(name: string): Promise<'compose' | 'trellis'> {
  return await eventually(async () => {
    const before = witnessed(name);
    const names = (await run(`docker ps -f name=${name}-app --format '{{.Names}}'`)).trim();
    expect(names).toMatch(/^\S+$/);
    const heads = await run(`docker exec ${names} head -qc ${before.length} ${logs.join(' ')}`);
    expect(heads).toBe(before.repeat(logs.length));
    expect(witnessed(name)).not.toBe(before);
    if (names.startsWith('trellis')) return 'trellis';
    expect(await run(`docker inspect -f '{{.HostConfig.RestartPolicy.Name}}' ${names}`)).not.toBe(
      'no\n',
    );
    return 'compose';
  }, patience);
}

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 1, engines: true, daemonEnv: relaxedTimeouts });
  host = cluster.bed.host(0);
  await installCompose(host);
  await makeImage(host, 'writer:1', {
    files: { '/bin/writer': writer },
    programs: ['/usr/bin/flock'],
    command: ['writer'],
    changes: ['VOLUME /declared /named/inner'],
  });
  await start('notes', "ports: ['8080:80']");
}, 300_000);

afterAll(() => cluster?.destroy());

describe('adopt', { timeout: 240_000 }, () => {
  test.each([
    [
      'compose.yaml, from which notes was started, is missing',
      'mv compose.yaml old',
      'mv old compose.yaml',
    ],
    ['variable DB_PASSWORD', 'mv .env old; echo DB_PASSWORD=other >.env', 'mv old .env'],
    [
      'would not be moved: /etc/patch',
      'docker exec notes-app-1 touch /etc/patch',
      'docker exec notes-app-1 rm /etc/patch',
    ],
    [
      'can write to notes_named',
      'docker run -d --name other -v notes_named:/x writer:1 httpd -f',
      'docker rm -f other',
    ],
    [
      'differ in the mount',
      "sed -i.old 's,named:/named,named:/new,' compose.yaml",
      'mv compose.yaml.old compose.yaml',
    ],
    [
      'trellis.hints.yaml is a link',
      'ln -s /etc/hostname trellis.hints.yaml',
      'rm trellis.hints.yaml',
    ],
    ['.env is not a regular file', 'mv .env old; mkfifo .env', 'mv old .env'],
    [
      '/etc/passwd, which no container mounts',
      "sed -i.old 's,key.txt,/etc/passwd,' compose.yaml",
      'mv compose.yaml.old compose.yaml',
    ],
    [
      'is available',
      'mkdir -p /srv/trellis; mount -t tmpfs -o size=8k none /srv/trellis',
      'umount /srv/trellis',
    ],
  ])('changes nothing and says: %s', async (message, damage, repair) => {
    await run(`cd /root/notes; ${damage}`);
    await expect.soft(adopt('notes')).rejects.toThrow(message);
    await run(`cd /root/notes; ${repair}`);
    expect([await expectWhole('notes'), await cluster.ask(0, 'storage/ls')]).toEqual([
      'compose',
      [],
    ]);
  });

  test('starts the original again if the project fails, and leaves no old copy for `apply`', async () => {
    await run('docker exec notes-app-1 hostname >/root/fail; mv /root/fail /srv/witness/notes');
    await expect.soft(adopt('notes')).rejects.toThrow(/exit code 1.*is with Docker Compose/s);
    await run('rm /srv/witness/notes/fail');
    expect(await expectWhole('notes')).toBe('compose');
    await expect(run('trellis apply -f /root/notes')).rejects.toThrow('would start empty');
  });

  test('moves a directory that is too large to upload, after which `apply` changes nothing', async () => {
    await run('truncate -s 200M /root/notes/directory/large');
    await adopt('notes');
    const [aside] = /aside-\S*replaced[\w.-]*/.exec(await run('trellis storage ls'))!;
    expect(await run(`trellis storage files notes ${aside} volumes/named`)).toContain('log');
    expect(await cluster.json(0, ['apply', '-f', '/root/notes'])).toMatchObject({ changed: 0 });
    expect(await expectWhole('notes')).toBe('trellis');
    expect(await run(`curl -s ${host.ip}:8080/log`)).toContain(witnessed('notes').slice(0, 36));
  });

  test('is reversed by `eject`, with the secrets and the published port', async () => {
    await run('trellis eject notes /root/out --yes');
    await run('cd /root/out; docker compose up -d');
    expect(await expectWhole('notes')).toBe('compose');
    expect(
      await run(`docker exec notes-app-1 sh -c 'cat /run/secrets/key; printf %s "$DB_PASSWORD"'`),
    ).toBe(`sesame\n${password}`);
    expect(await run(`curl -s ${host.ip}:8080/log`)).toContain(witnessed('notes').slice(0, 36));
    await run('trellis down notes --yes');
    await expect(adopt('notes')).rejects.toThrow('data of an earlier notes');
    expect(await expectWhole('notes')).toBe('compose');
  });
});

describe('a project behind Traefik', { timeout: 240_000 }, () => {
  test('is refused while the proxy is private, and then keeps its routes', async () => {
    const traefik = await condaProgram('traefik');
    await makeImage(host, 'traefik:3', {
      programs: [traefik, dynamicLoader],
      changes: [`ENTRYPOINT ["${traefik}"]`],
    });
    await webImage(host, 'web:1', 'hello');
    const up = (ports: string) => {
      host.writeFile(
        '/root/blog/compose.yaml',
        `services:
  proxy:
    image: traefik:3
    command: [--providers.docker.exposedbydefault=false, '--entrypoints.web.address=:80', --global.checknewversion=false]
    ports: ['${ports}']
    volumes: ['/var/run/docker.sock:/var/run/docker.sock:ro']
  web:
    image: web:1
    labels: ['traefik.enable=true', 'traefik.http.routers.web.rule=Host(\`blog.test\`)']
  hidden:
    image: web:1
    labels: ['traefik.http.routers.hidden.rule=Host(\`hidden.test\`)']`,
      );
      return run('cd /root/blog; docker compose up -d');
    };
    await up('127.0.0.1:80:80');
    await expect(adopt('blog --force')).rejects.toThrow('port 80 published only on 127.0.0.1');
    await up('80:80');
    await adopt('blog --force');
    expect(await cluster.ask(0, 'site/ls')).toMatchObject([{ name: 'blog.test' }]);
    await eventually(
      async () => (await run(`curl -sH 'Host: blog.test' ${host.ip}`)) === 'hello\n',
      patience,
    );
    expect(await cluster.json(0, ['apply', '-f', '/root/blog'])).toMatchObject({ changed: 0 });
    await run('trellis down blog --yes');
  });
});

describe('a host directory', { timeout: 240_000 }, () => {
  test('is named by `adopt`, and imported with --import-dirs', async () => {
    await start('media');
    expect(await run('trellis adopt media --dry-run')).toMatch(
      /will be pinned .* \/srv\/witness\/media; add --import-dirs/,
    );
    const lines = (await adopt('media --import-dirs')).trim().split('\n');
    expect(lines.at(-1)).toMatch(/^unprotected: media .*only one host/);
    const original = witnessed('media');
    const copy = () => run('cat /srv/trellis/media/imported/srv+witness+media/log');
    await eventually(async () => (await copy()).length > original.length, patience);
    expect([(await copy()).slice(0, original.length), witnessed('media')]).toEqual([
      original,
      original,
    ]);
    expect(await cluster.json(0, ['apply', '-f', '/root/media'])).toMatchObject({ changed: 0 });
    await run('trellis down media --yes');
  });

  test.each(['CLI', 'daemon'])(
    'loses no write if the %s is killed during its import',
    async (victim) => {
      const name = victim.toLowerCase();
      await start(name);
      await adopt(name);
      const cli = await host.spawn(['trellis', 'project', 'import-dir', name, '--yes'], {
        label: `import-${name}`,
      });
      await eventually(() => cli.log().includes('copying the last'), { ...patience, everyMs: 2 });
      if (victim === 'CLI') await cli.signal('KILL');
      else {
        await cluster.signalDaemon(0, 'KILL').then(() => cluster.startDaemon(0));
        await cluster.login(0);
        await run(`trellis project start ${name} --yes`);
      }
      const before = witnessed(name).length;
      await eventually(async () => {
        const read = (path: string) =>
          run(`docker exec $(docker ps -qf name=${name}-app) cat ${path}`);
        const mounted = await read('/witness/log');
        expect((await read('/named/log')).slice(0, mounted.length)).toBe(mounted);
        return mounted.length > before;
      }, patience);
      await run(`trellis down ${name} --overwrite --yes`);
    },
  );
});

describe('an interrupted adoption', { timeout: 240_000 }, () => {
  const moments = [
    'copying the data',
    'stopping the original',
    'copying the last',
    'starting the project',
    'waiting for',
  ];
  const cases = moments.flatMap((moment) =>
    ['CLI', 'daemon'].map((victim) => [victim, moment] as const),
  );
  let number = 1;

  beforeAll(() => start('p1'));

  test.each([['host', 'copying the last'] as const, ...cases])(
    'loses nothing if the %s is killed at: %s',
    async (victim, moment) => {
      const name = `p${number}`;
      const cli = await host.spawn(['trellis', 'adopt', name, '--yes'], {
        label: `adopt-${Date.now()}`,
      });
      await eventually(() => expect(cli.log()).toContain(moment) ?? true, {
        ...patience,
        everyMs: 2,
      });
      if (victim === 'CLI') await cli.signal('KILL');
      if (victim === 'daemon')
        await cluster.signalDaemon(0, 'KILL').then(() => cluster.startDaemon(0));
      if (victim === 'host') await host.powerCut().then(() => cluster.powerOn(0));
      expect(await cli.exited).not.toBe(0);
      if (victim !== 'CLI') await cluster.login(0);
      await eventually(async () => {
        const refusal = await cluster.ask(0, 'project/adopt', { name: 'unknown' }).catch(String);
        return String(refusal).includes('named unknown');
      }, patience);
      const side = await expectWhole(name);
      const row = async () =>
        (await cluster.json<Candidate[]>(0, ['adopt'])).find((one) => one.name === name)!;
      await eventually(async () => (await row()).isAdopted === (side === 'trellis'), patience);
      if (side === 'trellis') await start(`p${++number}`);
    },
  );

  test('does not start the original at a boot, reports it if a person does, and can be undone', async () => {
    await host.powerCut();
    await cluster.powerOn(0);
    await cluster.login(0);
    expect(await expectWhole('p1')).toBe('trellis');
    await run('docker start p1-app-1; trellis adopt p1 --undo --dry-run');
    await eventually(
      async () =>
        (await cluster.trellis(0, ['status'])).stdout.includes('both write to /srv/witness/p1'),
      patience,
    );
    expect(await adopt('p1 --undo')).toContain('only in /srv/trellis/p1/abandoned-');
    expect(host.exists('/root/p1/trellis.hints.yaml')).toBe(false);
    expect(await run("docker ps -f name=p1-app --format '{{.Names}}'")).toBe('p1-app-1\n');
  });
});
