/** Tests what the plan of a Compose project says about its data, failover and differences from Docker Compose. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { gpuDevices } from '../../../crdt/containers/gpus.ts';
import type { ProjectReport } from '../../../daemon/commands/views/project-report.ts';
import type { Survival } from '../../../daemon/answers/apply.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from './simulated-cli.ts';

const root = mkdtempSync(path.join(tmpdir(), 'trellis-plan-'));
let world: PageWorld;

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 3, roles: ['web'], startWallMs: Date.now() });
});
afterAll(async () => {
  await world.close();
  rmSync(root, { recursive: true, force: true });
});

function project(name: string, files: Readonly<Record<string, string>>): string {
  for (const [file, text] of Object.entries(files)) {
    const target = path.join(root, name, file);
    mkdirSync(path.dirname(target), { recursive: true });
    writeFileSync(target, text);
  }
  return path.join(root, name);
}

async function answerOf(line: string, on = world): Promise<ProjectReport> {
  const { exit, output } = await runLine(on, `${line} --json`);
  expect(exit, output).toBe(0);
  return JSON.parse(output.trim().split('\n').at(-1) ?? '');
}

describe('differences from Docker Compose', () => {
  test.each(['plan', 'apply --dry-run'])(
    'are in the JSON of %s, and pass --strict',
    async (verb) => {
      const directory = project('mail', {
        'compose.yaml': `services:
  inbox: { image: demo/a, volumes: ['./consume:/consume'] }
  smtp: { image: demo/a, ports: ['25:25', '587'] }
  admin: { image: demo/a, ports: ['127.0.0.1:81:80'] }
  direct: { image: demo/a, ports: [{ target: 80, published: 82, mode: host }] }
  slow: { image: demo/a, healthcheck: { test: a, start_period: 1m, start_interval: 1s } }
  lan: { image: demo/a, network_mode: host, use_api_socket: true }`,
      });
      const { differences } = await answerOf(`${verb} -f ${directory} --strict`);
      expect(differences).toEqual(
        expect.arrayContaining([
          expect.objectContaining({ code: 'directory-copied-once', services: ['inbox'] }),
          expect.objectContaining({ code: 'port-moves', services: ['admin', 'direct', 'lan'] }),
          expect.objectContaining({ code: 'port-not-published', services: ['smtp'] }),
          expect.objectContaining({ code: 'start-interval', services: ['slow'] }),
          expect.objectContaining({ code: 'engine-socket', services: ['lan'] }),
          expect.objectContaining({ code: 'client-address', services: ['smtp'] }),
        ]),
      );
    },
  );

  test('say how to deploy an adopted directory, for which `:ro` is not enough', async () => {
    const planWith = (adopted: string): Promise<ProjectReport> => {
      const directory = project('moved', {
        'compose.yaml': "services: { web: { image: demo/a, volumes: ['./static:/www:ro'] } }",
        'trellis.hints.yaml': `x-trellis: { adopted: [${adopted}] }`,
        'static/index.html': 'old',
      });
      return answerOf(`plan -f ${directory}`);
    };
    const { differences } = await planWith('static');
    expect(differences.find(({ code }) => code === 'directory-copied-once')?.remedy).toContain(
      'remove it from `adopted` in trellis.hints.yaml',
    );
    expect((await planWith('')).data).toContainEqual(
      expect.objectContaining({ mount: './static', handling: 'copied-on-apply' }),
    );
  });

  test('name what changes between services that may run on different hosts', async () => {
    const directory = project('tiers', {
      'compose.yaml': `services:
  web: { image: demo/a, restart: always, deploy: { replicas: 3 } }
  db: { image: demo/a, restart: on-failure, ports: ['8091-8092:80', '91-92:91-92'] }
  lone: { image: demo/a, restart: always, networks: [lone], ports: ['93-94:93-94'] }
  edge: { image: demo/a, restart: always, networks: [default, edge] }
  vault: { image: demo/a, networks: [closed] }
networks: { lone: {}, edge: { name: edge }, closed: { name: closed, internal: true } }`,
    });
    const { differences } = await answerOf(`plan -f ${directory} --strict`);
    expect(Object.fromEntries(differences.map(({ code, services }) => [code, services]))).toEqual({
      'balanced-names': ['web', 'edge', 'vault'],
      'undeclared-ports': ['web', 'edge', 'vault'],
      'shared-network-names': ['edge', 'vault'],
      'internal-shared-network': ['vault'],
      'restarted-after-error': ['vault'],
      'port-range': ['db'],
      'client-address': ['db', 'lone'],
    });
  });

  test('name jobs, shared aliases, domain names and the anonymous volumes of replicas', async () => {
    const pool = 'networks: { default: { aliases: [pool] } }';
    const afterMail = 'depends_on: { mail: { condition: service_healthy } }';
    const directory = project('jobs', {
      'compose.yaml': `services:
  migrate: { image: demo/a }
  seed: { image: demo/a, restart: 'no', volumes: [/seed], ${afterMail} }
  mail: { image: demo/a, hostname: mail, domainname: example.test, healthcheck: { test: a }, ${pool} }
  web: { image: demo/a, hostname: www, scale: 2, ${pool}, ${afterMail} }
  cache:
    image: demo/a
    scale: 2
    volumes: [/scratch]
    depends_on: { migrate: { condition: service_completed_successfully }, mail: { condition: service_started } }`,
    });
    const { differences } = await answerOf(`plan -f ${directory}`);
    expect(
      Object.fromEntries(differences.map(({ code, services }) => [code, services])),
    ).toMatchObject({
      'job-runs-once': ['migrate', 'seed'],
      'alias-not-balanced': ['mail', 'web'],
      'start-without-waiting': ['web'],
      'qualified-hostname': ['mail'],
      'anonymous-volume-shared': ['cache'],
    });
  });
});

const service = (fields: string): string =>
  `services: { db: { image: demo/db, restart: always, ${fields} } }`;

async function survivalOf(text: string, on = world): Promise<Survival> {
  return (await answerOf(`plan -f ${project('case', { 'compose.yaml': text })}`, on)).survival;
}

const codesOf = ({ obstacles }: Survival): string[] => obstacles.map(({ code }) => code);

describe('the plan of a project', () => {
  const files = {
    'compose.yaml': `x-trellis: { paths: { /mnt/nas: shared, /mnt/cache: local } }
services:
  app:
    image: demo/app
    cpu_shares: 2
    environment: { DB_PASSWORD: hunter22 }
    volumes: ['data:/data', './inbox:/in', './app.conf:/app.conf:ro', './state.json:/state.json', '/mnt/nas:/nas', '/mnt/cache:/cache']
  worker: { image: demo/app, cpu_shares: 2, volumes: ['data:/data'] }
volumes: { data: }`,
    'app.conf': 'a',
    'state.json': '{}',
  };

  test('says where the data of each mount is', async () => {
    const { data, survival } = await answerOf(`plan -f ${project('wiki', files)}`);
    expect(survival).toEqual({ survives: true, isReplicated: true, obstacles: [] });
    expect(
      data.map(({ mount, handling, isReplicated }) => [mount, handling, isReplicated]),
    ).toEqual([
      ['data', 'replicated', true],
      ['volumes declared by images', 'replicated', true],
      ['./inbox', 'copied-once', true],
      ['./state.json', 'copied-on-change', true],
      ['./app.conf', 'copied-on-apply', false],
      ['/mnt/nas', 'shared', false],
      ['/mnt/cache', 'each-host', false],
    ]);
  });

  test.each(['plan', 'apply --dry-run'])(
    'shows changes, data and differences in order in %s',
    async (verb) => {
      const line = `${verb} -f ${project('wiki', files)}`;
      const { output } = await runLine(world, line);
      expect(output).toMatch(
        /wiki-app .*1 secret is new; no downtime.*MOUNT.*survives.*\/mnt\/cache stay behind.*Differences/s,
      );
      expect(output.match(/^.*cpu_shares.*$/gm)).toEqual([
        expect.stringMatching(/^- app, worker: .*line 5/),
      ]);
      expect(output).not.toMatch(/DB_PASSWORD|registries/);
      expect((await runLine(world, `${line} --verbose`)).output).toMatch(
        /DB_PASSWORD.*registries/s,
      );
    },
  );

  test('is left out of an apply that changes nothing', async () => {
    const line = `apply -f ${project('blog', { 'compose.yaml': service('cpu_shares: 2') })}`;
    expect((await runLine(world, line)).output).toMatch(/survives.*cpu_shares/s);
    expect((await runLine(world, line)).output).toBe('no changes needed\n');
  });

  test('is repeated when a mount changes, but not for a new variable', async () => {
    const apply = async (fields: string): Promise<string> =>
      (await runLine(world, `apply -f ${project('news', { 'compose.yaml': service(fields) })}`))
        .output;
    await apply('');
    const routine = await apply('environment: { A: b }, cpu_shares: 2');
    expect(routine).not.toMatch(/MOUNT|survives|replicated/);
    expect(routine).toContain('cpu_shares');
    const mounted = await apply('volumes: [/cache]');
    expect(mounted).toMatch(/MOUNT.*\/cache/s);
    expect(mounted).not.toContain('survives');
  });

  test('has only new differences and new reasons in an apply', async () => {
    const apply = async (fields: string): Promise<string> =>
      (await runLine(world, `apply -f ${project('feed', { 'compose.yaml': service(fields) })}`))
        .output;
    expect(await apply("ports: ['99']")).toContain('without a host port');
    const pinned = "ports: ['99'], devices: [/dev/ttyUSB0]";
    const second = await apply(pinned);
    expect(second.match(/^.*(stays on|only run on).*$/gm)).toEqual([
      expect.stringContaining('Not protected: feed stays on h1'),
    ]);
    expect(second).not.toContain('without a host port');
    expect(await apply(`${pinned}, mem_limit: 64m`)).not.toMatch(/protected|host port|running/);
  });

  test('of a commit names no flag of `apply` and no path of the checkout', async () => {
    const text = service('command: run $TAG');
    const directory = project('repo', { 'compose.yaml': text });
    const line = `apply -f ${directory} --project repo`;
    expect((await runLine(world, `${line} --dry-run`)).output).toContain(directory);
    const { exit, output } = await runLine(world, `${line} --confine ${directory} --json`);
    expect([exit, output]).toEqual([0, expect.stringContaining('TAG')]);
    expect(output).not.toContain(directory);

    const external = `${service("volumes: ['old:/old']")}\nvolumes: { old: { external: true } }`;
    project('repo', { 'compose.yaml': external });
    expect((await runLine(world, `${line}2`)).output).toContain('`--empty`');
    expect((await runLine(world, `${line}2 --confine ${directory}`)).output).toMatch(
      /would start empty(?!.*--empty)/,
    );
  });

  test('never calls the data of a pinned project replicated', async () => {
    const directory = project('meet', {
      'compose.yaml': service('volumes: ["/mnt/meet:/config", "./logs:/logs", /cache]'),
    });
    const { output } = await runLine(world, `plan -f ${directory} --verbose`);
    expect(output).toContain('meet stays on h1 because it mounts /mnt/meet');
    expect(output).toMatch(/meet-db +starts on h1/);
    expect(output).not.toContain('replicated');
    const [declaration] = /x-trellis: \{ paths: [^`]*/.exec(output) ?? [];
    const declared = `${declaration}\n${service('volumes: ["/mnt/meet:/config"]')}`;
    expect((await survivalOf(declared)).survives).toBe(true);
  });
});

test('a project on one host is planned and applied without jargon, and with one verdict', async () => {
  const one = await PageWorld.make('one', {
    hostCount: 1,
    roles: ['web'],
    startWallMs: Date.now(),
  });
  onTestFinished(() => one.close());
  const text = `services:
  site: { image: demo/a, restart: always, ports: ['8080:80'] }
  my_db: { image: demo/a, restart: always, ports: ['127.0.0.1:5432:5432'], volumes: ['data:/data'] }
volumes: { data: }`;
  const directory = project('sample', { 'compose.yaml': text });
  const verdict = 'Not protected: the cluster has one host. Add two more with `trellis invite`.';
  const plan = await runLine(one, `plan -f ${directory}`);
  const applied = await runLine(one, `apply -f ${directory} --wait`);
  for (const { output } of [plan, applied]) {
    expect(output.replaceAll(directory, '')).not.toMatch(/lease|storage|role|field|vote|edit /);
    expect(output.match(/^.*(has one host|fail).*$/gm), output).toEqual([verdict]);
  }
  expect(applied.output.trimEnd().split('\n').slice(-3)).toEqual([
    '  my_db  running on h1, at tcp://127.0.0.1:5432',
    expect.stringMatching(/^ {2}site {3}running on h1, at http:\/\/[\d.]+:8080$/),
    verdict,
  ]);
  expect((await runLine(one, `apply -f ${directory} --wait`)).output).not.toContain(verdict);
  expect((await runLine(one, `plan -f ${directory} --verbose`)).output).toContain('only run on');
});

describe('a project does not survive the loss of a host', () => {
  test.each([
    ['pinned', service('devices: [/dev/ttyUSB0]'), false],
    ['no-copies', `x-trellis: { copies: 0 }\n${service('')}`, false],
    ['host-address', service('ports: ["192.0.2.7:80:80"]'), true],
    ['unchecked', service('runtime: nvidia'), true],
  ])('with the obstacle %s', async (code, text, isReplicated) => {
    const survival = await survivalOf(text);
    expect([survival.survives, codesOf(survival), survival.isReplicated]).toEqual([
      false,
      [code],
      isReplicated,
    ]);
  });

  test('if only one host matches its constraints', async () => {
    await runLine(world, 'host set h2 disk=ssd');
    const constraints = 'placement: { constraints: [node.labels.disk == ssd] }';
    const alone = await survivalOf(service(`deploy: { ${constraints} }`));
    expect([codesOf(alone), alone.isReplicated]).toEqual([['no-other-host'], false]);
    expect(codesOf(await survivalOf(service(`deploy: { replicas: 2, ${constraints} }`)))).toContain(
      'no-other-host',
    );
  });

  test('if only one host has a GPU, which is where it starts', async () => {
    const text = service('gpus: all');
    world.host(0).missing = gpuDevices;
    expect((await survivalOf(text)).survives).toBe(true);
    world.host(1).missing = gpuDevices;
    const { output } = await runLine(world, `plan -f ${project('ml', { 'compose.yaml': text })}`);
    expect(output).toContain('ml can run only on h3 (h1 has no GPU, h2 has no GPU)');
    expect(output).toContain('the project starts on h3');
    expect(output).toContain('does not fail over to a host without a GPU');
  });

  test.each([
    [1, 'single-host'],
    [2, 'no-quorum'],
  ])('with %i hosts', async (hostCount, code) => {
    const small = await PageWorld.make('small', {
      hostCount,
      roles: ['web'],
      startWallMs: Date.now(),
    });
    onTestFinished(() => small.close());
    expect(codesOf(await survivalOf(service(''), small))).toEqual([code]);
  });
});
