/** Builds untrusted projects as a deployment from Git does, with real engines and both builders. */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { eventually } from '../../await.ts';
import { dockerBuildx } from '../../testbed/docker-buildx.ts';
import { debian13Programs } from '../../testbed/test-engine.ts';
import { fakeClient } from '../../unit/cli/fake-client.ts';
import { fakeTerminal } from '../../unit/cli/terminal.ts';
import { createTestHost, importBusybox, type TestHost } from './engine.ts';

type Files = Readonly<Record<string, string>>;

describe.each([
  ['BuildKit', 'debian-13'],
  ['the legacy builder', 'installed'],
] as const)('with %s', { timeout: 120_000 }, (builder, engine) => {
  const isBuildKit = builder === 'BuildKit';
  let host: TestHost;
  let env: Record<string, string>;

  beforeAll(async () => {
    host = await createTestHost(`build-${engine}`, engine);
    await host.startEngine();
    await importBusybox(host, 'localhost:1/base');
    const programs = isBuildKit ? `${await debian13Programs()}:` : '';
    env = {
      PATH: programs + process.env['PATH'],
      HOME: host.dir,
      DOCKER_HOST: `unix://${host.socket}`,
      DOCKER_BUILDKIT: isBuildKit ? '1' : '0',
    };
    mkdirSync(join(host.dir, '.docker/cli-plugins'), { recursive: true });
    symlinkSync(await dockerBuildx(), join(host.dir, '.docker/cli-plugins/docker-buildx'));
  }, 600_000);
  afterAll(() => host.destroy(), 60_000);

  const docker = (...args: string[]): string =>
    execFileSync('docker', args, { env, encoding: 'utf8', stdio: 'pipe' });
  const inImage = (script: string, image = 'shop-web'): string =>
    docker('run', '--rm', '--network=none', image, 'sh', '-c', script);
  const from = 'FROM localhost:1/base\n';

  function checkout(files: Files, build = '.'): string {
    const tree = mkdtempSync(join(host.dir, 'tree-'));
    const all = { 'compose.yaml': `services: { web: { build: ${build} } }`, ...files };
    for (const [name, text] of Object.entries(all)) {
      mkdirSync(dirname(join(tree, name)), { recursive: true });
      writeFileSync(join(tree, name), text);
    }
    return tree;
  }

  /** Returns the exit code and the output. */
  async function apply(tree: string, flags = ['--local-images'], more: Files = {}) {
    const self = { name: 'h1', roles: [], isSelf: true, isAlive: true, leaseFault: null };
    const answers = {
      'project/ground': () => ({ project: null, roles: [], hosts: [self] }),
      'image/find': () => ({ endpoint: env['DOCKER_HOST'], found: [] }),
      'desired/apply': () => ({ hash: null, pruned: [], pushed: [], plan: null, changes: [] }),
    };
    const client = fakeClient(answers, [{ type: 'result', data: null }]);
    const terminal = fakeTerminal({ env: { ...env, ...more } });
    const argv = ['apply', '--project=shop', `--file=${tree}`, `--confine=${tree}`, ...flags];
    return { code: await runCli(argv, terminal, () => client), output: terminal.stderr() };
  }

  async function mustApply(...args: Parameters<typeof apply>): Promise<void> {
    const { code, output } = await apply(...args);
    expect(code, output).toBe(0);
  }

  test('a new checkout of the same files gives the same image, and the cache does not pile up', async () => {
    const build = async (a: string, unused: string): Promise<string> => {
      await mustApply(checkout({ Dockerfile: `${from}COPY a /`, a, unused }));
      return docker('images', '--quiet', 'shop-web');
    };
    const first = await build('a', '');
    for (const unused of ['', '1', '2', '3']) expect(await build('a', unused)).toBe(first);
    for (const a of ['b', 'c']) await build(a, '');
    const { BuildCache } = (await host.docker.df()) as { BuildCache?: { Description: string }[] };
    const archives = BuildCache?.filter(({ Description }) => Description.startsWith('http url'));
    expect(archives?.length ?? 0).toBeLessThanOrEqual(2);
  });

  if (isBuildKit)
    test('git runs no program that a committed repository names', async () => {
      const marker = join(host.dir, 'ran');
      const tree = checkout(
        { 'web/Dockerfile': `${from}COPY --from=more config /` },
        '{ context: web, additional_contexts: { more: web } }',
      );
      // Buildx runs `git show`, which fetches the missing commit with the configured program.
      const script = `git init -q --bare . && echo ${'1'.repeat(40)} >HEAD
      printf '[core]\nbare=false\nworktree=..\n[remote "origin"]\npromisor\nurl=.\nuploadpack=touch ${marker}' >>config`;
      execFileSync('sh', ['-ec', script], { cwd: join(tree, 'web') });
      await mustApply(tree);
      expect(existsSync(marker)).toBe(false);
      docker('build', `--build-context=more=${tree}/web`, join(tree, 'web'));
      expect(existsSync(marker), 'Docker runs it if it gets the directory').toBe(true);
    });

  test('the image has the same files as if Docker had read the directory', async () => {
    const names = `BZh1 a.md README.md a.MD doc/b.md doc/keep/c.txt doc/d.txt x/y/z.log z.log app/(admin)/p app/admin/p
      temp1 temp12 c++/a t/a1 t/b1 t/c1 all/x/y constructor #x star* starry ${'long/'.repeat(60)}é`;
    const tree = checkout({
      ...Object.fromEntries(names.split(/\s+/).map((name) => [name, name])),
      Dockerfile: `${from}COPY . /c`,
      '.dockerignore': String.raw`#x
        *.md
        ! README.md
        /doc/
        !doc/keep
        **/*.log
        app/(admin)
        ./temp?
        c++
        t/[^a-b]1
        all/**
        constructor
        star\*`,
    });
    symlinkSync('doc/b.md', join(tree, 'link'));
    execFileSync('chmod', ['755', join(tree, 'temp12')]);
    // Docker 20.10 reads some characters of a pattern as those of a regular expression.
    if (!isBuildKit) execFileSync('rm', ['-r', join(tree, 'app'), join(tree, 'c++')]);
    if (!isBuildKit) execFileSync('sed', ['-i', '/c++/d', join(tree, '.dockerignore')]);
    await mustApply(tree);
    docker('build', '--no-cache', '--tag=reference', tree);
    const list = `busybox find /c -exec busybox stat -c '%N %A %u' {} + | busybox sort; cat /c/temp12`;
    expect(inImage(list)).toBe(inImage(list, 'reference'));
  });

  test('a Dockerfile can be outside the context, ignored or inline, and have its own ignore file', async () => {
    const text = `${from}COPY . /c`;
    const files = { 'web/a': '', 'web/b': '', 'web/.dockerignore': 'a\nDockerfile' };
    const variants: readonly (readonly [Files, string, string])[] = [
      [{ 'web/Dockerfile': text }, 'web', 'b'],
      [{ own: text, 'own.dockerignore': 'b' }, '{ context: web, dockerfile: ../own }', 'a'],
      [{}, `{ context: web, dockerfile_inline: ${JSON.stringify(text)} }`, 'b'],
    ];
    for (const [more, build, kept] of variants) {
      await mustApply(checkout({ ...files, ...more }, build));
      expect(inImage('ls /c'), build).toBe(`${kept}\n`);
    }
  });

  test("without --local-images, a build cannot read the engine's images", async () => {
    for (const Dockerfile of [from, 'FROM scratch\nCOPY --from=localhost:1/base /etc /'])
      expect((await apply(checkout({ Dockerfile }), [])).output).toMatch(/localhost:1\/v2\//);
  });

  if (isBuildKit)
    test("a step gets a committed secret, but not the host's network", async () => {
      const Dockerfile = `${from}RUN --mount=type=secret,id=key cat /run/secrets/key >/seen`;
      const compose = `services: { web: { build: { secrets: [key] } } }\nsecrets: { key: { file: ./key } }`;
      await mustApply(checkout({ Dockerfile, key: 'k', 'compose.yaml': compose }));
      expect(inImage('cat /seen')).toBe('k');
      const { output } = await apply(checkout({ Dockerfile: `${from}RUN --network=host true` }));
      expect(output).toContain('network.host is not allowed');
    });

  const limits = ['--local-images', '--build-memory=64Mi', '--build-cpu=0.5'];
  const allocating = (size: string): string =>
    checkout({ Dockerfile: `${from}RUN busybox dd if=/dev/zero of=/dev/null count=1 bs=${size}` });

  test('a step that exceeds the memory limit is killed, and the error names the limit', async () => {
    await mustApply(allocating('16M'), limits);
    expect((await apply(allocating('200M'), limits)).output).toContain('memory limit of 64 MiB');
    await mustApply(allocating('200M'));
  });

  test('a step has the CPU limit', async () => {
    // The step waits until the test has read the quotas of its cgroup and of those above it.
    const Dockerfile = `${from}RUN exec sleep 100`;
    const applied = apply(checkout({ Dockerfile }), limits);
    const pid = await eventually(async () => (await host.run('pgrep', '-x', 'sleep')).trim(), {
      withinMs: 60_000,
    });
    const cgroups = await host.run('cat', `/proc/${pid}/cgroup`);
    const v1 = /:cpu(?:,cpuacct)?:(.*)/.exec(cgroups)?.[1];
    const [root, file] = v1 ? ['cpu', 'cpu.cfs_quota_us'] : ['', 'cpu.max'];
    const quotas: number[] = [];
    for (let at = v1 ?? /^0::(.*)/m.exec(cgroups)![1]!; at !== '/'; at = dirname(at))
      quotas.push(Number.parseInt(readFileSync(join('/sys/fs/cgroup', root, at, file), 'utf8')));
    await host.run('kill', '-KILL', pid);
    await applied;
    expect(quotas).toContain(50_000);
    expect(existsSync(join('/sys/fs/cgroup', root, 'trellis-build-shop-web'))).toBe(false);
  });

  if (!isBuildKit)
    test('the limits also hold if Docker would ignore them with BuildKit', async () => {
      const { output } = await apply(allocating('201M'), limits, { DOCKER_BUILDKIT: '1' });
      expect(output).toContain('memory limit of 64 MiB');
    });
});
