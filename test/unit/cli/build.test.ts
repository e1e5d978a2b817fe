/**
 * Tests `trellis apply` for projects that build images. The `docker` command is a stub script that records its
 * arguments.
 */
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { fakeClient } from './fake-client.ts';
import type { Answer } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

let dir: string;
let bin: string;

beforeEach(() => {
  const base = mkdtempSync(path.join(tmpdir(), 'trellis-build-'));
  [dir, bin] = [path.join(base, 'shop'), path.join(base, 'bin')];
  mkdirSync(path.join(dir, 'web'), { recursive: true });
  mkdirSync(bin);
  write('compose.yaml', 'services: { web: { build: ./web } }');
  write('web/Dockerfile', 'FROM scratch');
  command('echo "$DOCKER_HOST $DOCKER_BUILDKIT $@" >>"$CALLS"; /bin/cat >>"$CALLS"; echo Step 1');
});
afterEach(() => rmSync(path.dirname(dir), { recursive: true, force: true }));

const write = (name: string, text: string): void => writeFileSync(path.join(dir, name), text);

/** Installs a stub `docker` command. It has BuildKit, and neither images nor a build cache. */
function command(build: string, version = '20.10.24+dfsg1'): void {
  const script = `#!/bin/sh\n[ "$1" = --version ] && echo "Docker version ${version}, build x" && exit
[ "$1" = system ] && printf 'HTTP/1.0 200 OK\\r\\n\\r\\n{}'
[ "$1" = build ] || exit 0
${build}\n`;
  writeFileSync(path.join(bin, 'docker'), script);
  chmodSync(path.join(bin, 'docker'), 0o755);
}

async function run(argv: readonly string[], more: Readonly<Record<string, Answer>> = {}) {
  const calls = path.join(path.dirname(dir), 'calls');
  rmSync(calls, { force: true });
  const env = { PATH: bin, CALLS: calls, HOME: path.dirname(dir) };
  const terminal = fakeTerminal({ env });
  const host = {
    name: 'h1',
    roles: [],
    isSelf: true,
    isAlive: true,
    leaseFault: null,
    hasFiles: false,
  };
  const client = fakeClient(
    {
      'project/ground': () => ({ project: null, roles: [], hosts: [host] }),
      'image/find': () => ({ endpoint: 'tcp://engine.test:1', found: [] }),
      'desired/apply': () => ({ hash: null, pruned: [], pushed: [], plan: null, changes: [] }),
      ...more,
    },
    [{ type: 'result', data: null }],
  );
  const code = await runCli([...argv, '-f', dir], terminal, () => client);
  const applied = client.asked.filter(({ call }) => call === 'desired/apply');
  const output = existsSync(calls) ? readFileSync(calls, 'utf8') : '';
  return { code, calls: output, applied, out: terminal.stdout(), err: terminal.stderr() };
}

test("builds an image with the daemon's container engine and then applies it", async () => {
  const { code, calls, applied, err } = await run(['apply']);
  expect([code, calls]).toEqual([0, 'tcp://engine.test:1 1 build --tag shop-web ./web\n']);
  // A dry run validates the project before the build.
  expect(applied.map(({ params }) => [params['dryRun'], params['looks']])).toEqual([
    [true, { 'shop-web': 'later' }],
    [undefined, { 'shop-web': 'built' }],
  ]);
  expect(err).toContain('building shop-web from ./web\nStep 1\n');
});

test('lets a newer Docker CLI choose its builder, and passes an inline Dockerfile on stdin', async () => {
  command('echo "${DOCKER_BUILDKIT-own}" >>"$CALLS"; /bin/cat >>"$CALLS"', '28.2.2');
  write('compose.yaml', 'services: { web: { build: { dockerfile_inline: FROM scratch } } }');
  expect((await run(['apply'])).calls).toBe('own\nFROM scratch');
});

test('diff says that it does not compare build contexts', async () => {
  write('compose.yaml', 'services: { web: { build: ./web } }');
  const { code, calls, err } = await run(['diff'], {
    'desired/diff': () => ({ changes: [] }),
  });
  expect([code, calls]).toEqual([0, '']);
  expect(err).toContain('build contexts are not compared');
});

test('a plan or dry run builds nothing and reports what would be built', async () => {
  write(
    'compose.yaml',
    'services: { web: { build: ./web }, api: { image: "demo/api:1", build: . }, db: { image: "demo/db:1", build: . } }',
  );
  const unseen = (image: string) => ({ image, services: ['x'], waiting: [], isLookedFor: true });
  const unseenImages = ['shop-web', 'demo/api:1'].map(unseen);
  const plan = { id: 'a1', steps: [], warnings: [], unplaceable: [] };
  for (const argv of [['apply', '--dry-run'], ['plan']]) {
    const answer = { hash: null, pruned: [], pushed: [], plan: null, changes: [], dryRun: true };
    const { code, calls, out } = await run(argv, {
      'desired/apply': () => ({ ...answer, unseenImages }),
      'plan/show': () => ({ ...plan, unseenImages }),
    });
    expect([code, calls]).toEqual([0, '']);
    expect(out).toContain('shop-web: would be built from ./web\n');
    expect(out).toContain('shop-api: demo/api:1 would be pulled, or built from this directory');
    expect(out).not.toContain('shop-db');
    expect(out).not.toContain('registries were not checked');
  }
});

test('passes a build secret in the environment, where other users cannot see it', async () => {
  command('echo "$BUILD_SECRET_0 $@" >>"$CALLS"');
  write('.env', 'TOKEN=x1');
  write(
    'compose.yaml',
    'services: { web: { build: { context: ./web, secrets: [t] } } }\nsecrets: { t: { environment: TOKEN } }',
  );
  expect((await run(['apply'])).calls).toMatch(/^x1 build .*--secret id=t,env=BUILD_SECRET_0/);
});

test('builds an image that exists or can be pulled only with --build', async () => {
  write('compose.yaml', 'services: { web: { image: "demo/web:1", build: ./web } }');
  const found = [{ image: 'demo/web:1', at: 'registry' }];
  const there = { 'image/find': () => ({ endpoint: 'tcp://engine.test:1', found }) };
  const taken = await run(['apply'], there);
  expect([taken.code, taken.calls]).toEqual([0, '']);
  expect(taken.err).toContain(
    'demo/web:1 is already available and not rebuilt; run `trellis apply --build`',
  );
  expect((await run(['apply', '--build'], there)).calls).toContain('--tag demo/web:1 ./web');
  expect((await run(['apply'])).calls).toContain('--tag demo/web:1 ./web');
});

test('builds a missing image that has `pull_policy: never`, even if a registry has it', async () => {
  write('compose.yaml', 'services: { web: { image: "own:1", build: ./web, pull_policy: never } }');
  const found = [{ image: 'own:1', at: 'registry' }];
  const { calls, applied } = await run(['apply'], {
    'image/find': () => ({ endpoint: 'tcp://engine.test:1', found }),
  });
  expect(calls).toContain('--tag own:1 ./web');
  // The daemon would refuse the dry run if it had `never` for an image that does not exist yet.
  expect(applied.map(({ params }) => params['looks'])).toEqual([undefined, { 'own:1': 'built' }]);
});

test('plan --build lists the images that exist already', async () => {
  write('compose.yaml', 'services: { web: { image: "demo/web:1", build: ./web } }');
  const plan = { 'plan/show': () => ({ id: 'a1', steps: [], warnings: [], unplaceable: [] }) };
  expect((await run(['plan'], plan)).out).not.toContain('built');
  expect((await run(['plan', '--build'], plan)).out).toContain('would be built from ./web');
});

test('a failed build reports its last output lines and changes nothing', async () => {
  command('echo Step 1; echo "no such file: app.js" >&2; exit 3');
  const { code, applied, out } = await run(['apply', '--json']);
  expect([code, applied.length]).toEqual([1, 1]);
  const { error } = JSON.parse(out) as {
    error: { code: string; message: string; details: object };
  };
  expect(error).toMatchObject({
    code: 'BUILD_FAILED',
    message: expect.stringMatching(
      /^shop-web: failed to build image shop-web: exit code 3; nothing/,
    ),
    details: { output: expect.arrayContaining(['no such file: app.js']) },
  });
  command('echo "the --mount option requires BuildKit." >&2; exit 1');
  expect((await run(['apply'])).err).toContain('install BuildKit (docker-buildx on Debian');
  command('echo "Cannot connect to the Docker daemon at tcp://x" >&2; exit 1');
  expect((await run(['apply'])).err).toContain('start Docker on this host, or apply from a host');
});

test('rejects an invalid project before building anything', async () => {
  const refuse = () => {
    throw new ClusterError('CONFLICT', { reason: 'port 8080 is taken', todo: 'publish another' });
  };
  expect(await run(['apply'], { 'desired/apply': refuse })).toMatchObject({ code: 3, calls: '' });
});

test('reports a missing build context or a missing Docker CLI with the next step', async () => {
  write(
    'compose.yaml',
    'services:\n  a:\n    build: ./none\n  b:\n    build: { context: ., dockerfile: own }',
  );
  for (const argv of [['apply'], ['plan']]) {
    const missing = await run(argv, { 'plan/show': () => ({ steps: [] }) });
    expect([missing.code, missing.calls]).toEqual([2, '']);
    expect(missing.err).toContain('line 3: shop-a is built from ./none, which is not a directory');
    expect(missing.err).toContain('line 5: shop-b is built from this directory, which has no own');
  }
  write('compose.yaml', 'services: { web: { build: ./web } }');
  rmSync(path.join(bin, 'docker'));
  const { code, err } = await run(['apply']);
  expect([code, err]).toEqual([1, expect.stringContaining('`apt-get install docker-cli`')]);
});

test('suggests a Compose file for a directory that has only a Dockerfile', async () => {
  rmSync(path.join(dir, 'compose.yaml'));
  write('Dockerfile', 'FROM scratch\nEXPOSE 3000/tcp\n');
  const { code, err } = await run(['apply']);
  expect(code).toBe(2);
  const [, text = ''] = /`echo '([^']+)' >\S*compose\.yaml`/.exec(err) ?? [];
  expect(text).toBe('services: { shop: { build: ., ports: ["3000:3000"] } }');
  write('compose.yaml', text);
  expect((await run(['apply'])).calls).toContain('--tag shop-shop .');
});
