/** Tests image builds and pull policies in Compose files. */
import { describe, expect, test } from 'vitest';
import { read, service } from './project.ts';
import { buildArguments } from '../../../daemon/cli/compose/build-images.ts';

/** Returns the build command for each image of a project named `shop`. */
const commands = (services: string, more: Parameters<typeof read>[1] = {}) => {
  const made = read(`services:\n${services}`, { projectName: 'shop', ...more });
  expect(made.errors).toEqual([]);
  return { ...made, commands: made.builds.map((build) => buildArguments(build).join(' ')) };
};

test('runs the built image under its Docker Compose name if `image` is not set', () => {
  const made = commands('  my_web: { build: . }\n  api: { build: { context: ./api } }');
  expect(made.services['shop-my-web']?.['image']).toBe('shop-my_web');
  expect(made.commands).toEqual(['build --tag shop-my_web .', 'build --tag shop-api ./api']);
  expect(made.builds).toMatchObject([
    { service: 'shop-my-web', isFallback: false, line: 2 },
    { service: 'shop-api', isFallback: false, line: 3 },
  ]);
});

test('builds a named image only as a fallback, unless pull_policy is build', () => {
  const { builds } = commands(
    '  a: { image: "demo/a:1", build: . }\n  b: { image: "demo/b:1", build: ., pull_policy: build }',
  );
  expect(builds).toMatchObject([
    { image: 'demo/a:1', isFallback: true },
    { image: 'demo/b:1', isFallback: false },
  ]);
});

test('passes build settings to `docker build`', () => {
  const made = commands(
    `  web:
    platform: linux/arm64
    build:
      context: ./web/
      dockerfile: docker/Dockerfile.prod
      target: run
      args: [VERSION=1.2, TOKEN, LOST]
      labels: { team: blue }
      network: host
      shm_size: 64m
      extra_hosts: ["old.test=10.0.0.7", "six.test:[::1]"]
      cache_from: [demo/web:0]
      tags: ["demo/web:latest"]
      ulimits: { nofile: { soft: 1, hard: 2 }, nproc: 9 }
      ssh: [default]
      no_cache: true
      pull: true`,
    { variables: { TOKEN: 'x' } },
  );
  expect(made.commands).toEqual([
    'build --tag shop-web --file ./web/docker/Dockerfile.prod --target run --network host --shm-size 67108864 ' +
      '--no-cache --pull --build-arg VERSION=1.2 --build-arg TOKEN=x --label team=blue --add-host old.test:10.0.0.7 ' +
      '--add-host six.test:::1 --cache-from demo/web:0 --ssh default --tag demo/web:latest ' +
      '--ulimit nofile=1:2 --ulimit nproc=9 --platform linux/arm64 ./web/',
  ]);
});

test('supports an inline Dockerfile and a URL as the build context', () => {
  const url = 'https://git.test/shop.git#main:web';
  const made = commands(
    `  a: { build: { dockerfile_inline: "FROM scratch" } }\n  b: { build: { context: "${url}", dockerfile: own } }\n  c: { build: -x }`,
  );
  expect(made.builds[0]?.inline).toBe('FROM scratch');
  expect(made.commands).toEqual([
    'build --tag shop-a --file - .',
    `build --tag shop-b --file own ${url}`,
    'build --tag shop-c ./-x',
  ]);
});

test('builds base images first and shared images only once', () => {
  const made =
    commands(`  web: { build: { context: ., additional_contexts: { base: service:base, files: ../f } } }
  job: { image: "demo/job:1", build: ./job, depends_on: [late] }
  twin: { image: "demo/job:1", build: ./job }
  late: { build: ./late }
  base: { image: "demo/base:1", build: ./base }`);
  expect(made.commands).toEqual([
    'build --tag demo/base:1 ./base',
    'build --tag shop-web --build-context base=docker-image://demo/base:1 --build-context files=../f .',
    'build --tag shop-late ./late',
    'build --tag demo/job:1 ./job',
  ]);
  expect(made.warnings).toEqual([]);
  const other = commands(
    '  a: { image: "x:1", build: ./a }\n  b: { image: "x:1", build: { context: ./a, target: b } }',
  );
  expect(other.warnings).toEqual([
    expect.stringContaining('services.b.build builds x:1 with different options'),
  ]);
});

test('merges build settings from an override file, even over the short syntax', () => {
  const base =
    'services:\n  a: { build: ./a }\n  b: { build: { context: ./b, args: [ONE=1, TWO=2] } }\n';
  const text = 'services:\n  a: { build: { target: dev } }\n  b: { build: { args: { TWO: "3" } } }';
  const made = read(base, { projectName: 'shop', more: [{ text, fileName: 'more.yaml' }] });
  expect(made.builds.map((build) => buildArguments(build).slice(3).join(' '))).toEqual([
    '--target dev ./a',
    '--build-arg ONE=1 --build-arg TWO=3 ./b',
  ]);
});

test('passes build secrets without exposing them in the process list', () => {
  const made = commands(
    `  web: { build: { context: ., secrets: [token, { source: key, target: id }] } }
secrets: { token: { environment: TOKEN }, key: { file: "./a,b.key" } }`,
    { variables: { TOKEN: 'x' } },
  );
  expect(made.commands).toEqual([
    'build --tag shop-web --secret id=token,env=BUILD_SECRET_0 --secret id=id,"src=./a,b.key" .',
  ]);
  expect(made.builds[0]?.secrets).toEqual({ BUILD_SECRET_0: 'x' });
  expect(service('build: { secrets: [none] }').errors).toEqual([
    expect.stringContaining('services.a.build.secrets refers to none, which is not declared'),
  ]);
});

test('rejects unsupported build settings with their line and warns about ignored ones', () => {
  const refused = service(
    'build:\n  context: .\n  privileged: true\n  contxt: x\n  shm_size: much',
  );
  expect(refused.errors).toEqual([
    expect.stringContaining('6: services.a.build.privileged'),
    expect.stringMatching(/^7: unknown field services\.a\.build\.contxt; did you mean context\?/),
    expect.stringContaining('8: services.a.build.shm_size must be a size'),
  ]);
  const both = service('build: { dockerfile: a, dockerfile_inline: FROM b }');
  expect(both.errors).toEqual([expect.stringContaining('mutually exclusive')]);
  const warned = service(
    'build:\n  platforms: [linux/amd64, linux/arm64]\n  cache_to: [type=inline]',
  );
  expect(warned.warnings).toEqual([
    expect.stringContaining('6: services.a.build.cache_to is ignored'),
    expect.stringContaining(
      '5: services.a.build.platforms lists several platforms, but the image is only built for this host',
    ),
  ]);
});

describe('pull_policy', () => {
  test.each([
    ['always', 'always'],
    ['never', 'never'],
    ['daily', 86_400_000],
    ['weekly', 604_800_000],
    ['every_12h', 43_200_000],
    ['every_1w2d', 777_600_000],
    ['missing', undefined],
    ['if_not_present', undefined],
    ['build', undefined],
  ])('%s sets when the tag is resolved', (policy, look) => {
    const { looks, errors, warnings } = service(`pull_policy: ${policy}`);
    expect([looks, errors, warnings]).toEqual([
      look === undefined ? {} : { 'demo/a:1': look },
      [],
      [],
    ]);
  });

  test.each(['sometimes', 'every_', 'every_day', 'every_0h'])('rejects %s', (policy) => {
    expect(service(`pull_policy: ${policy}`).errors).toEqual([
      expect.stringContaining('4: services.a.pull_policy must be always, missing, never'),
    ]);
  });

  test('always takes priority if two services share an image', () => {
    const two = (a: string, b: string) =>
      read(`services:\n  a: { image: x, pull_policy: ${a} }\n  b: { image: x, pull_policy: ${b} }`)
        .looks;
    expect([two('always', 'never'), two('never', 'always')]).toEqual([
      { x: 'always' },
      { x: 'always' },
    ]);
  });
});

test('rejects a service without a container with a single error', () => {
  expect(read('services: { x: { image: "external://db.test" } }').errors).toEqual([
    expect.stringContaining('in a cluster file'),
  ]);
});
