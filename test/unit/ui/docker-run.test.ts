import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { readCompose } from '../../../crdt/compose/read.ts';
import { convertDockerRun, isDockerRun } from '../../../daemon/ui/add/docker-run.ts';

interface File {
  readonly name: string;
  readonly services: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  readonly volumes?: object;
  readonly networks?: object;
}

function fileOf(line: string): File & { readonly notes: readonly string[]; readonly text: string } {
  const made = convertDockerRun(line);
  if ('fault' in made) throw new Error(made.fault);
  return { ...(parse(made.text) as File), ...made };
}

/** Returns the Compose fields that these `docker run` flags are converted to. */
function fieldsOf(flags: string): Readonly<Record<string, unknown>> {
  const { services, notes } = fileOf(`docker run ${flags} demo/site:1`);
  expect(notes).toEqual([]);
  const [[, { image, ...fields }]] = Object.entries(services) as [
    [string, Record<string, unknown>],
  ];
  expect(image).toBe('demo/site:1');
  return fields;
}

test("converts a typical command from an image's documentation into a project with a volume", () => {
  const { name, services, volumes, notes } = fileOf(`
    $ sudo docker run -d \\
        --name=grafana \\
        -p 3000:3000 \\
        -v grafana-data:/var/lib/grafana \\
        -e "GF_SERVER_ROOT_URL=http://my.grafana.server/" \\
        --restart unless-stopped \\
        grafana/grafana:12.1`);
  expect(notes).toEqual([]);
  expect(name).toBe('grafana');
  expect(volumes).toEqual({ 'grafana-data': {} });
  expect(services).toEqual({
    app: {
      image: 'grafana/grafana:12.1',
      ports: ['3000:3000'],
      volumes: ['grafana-data:/var/lib/grafana'],
      environment: ['GF_SERVER_ROOT_URL=http://my.grafana.server/'],
      restart: 'unless-stopped',
    },
  });
});

test.each([
  ['-dit', { stdin_open: true, tty: true }],
  ['-p80:80 -p=81:81 --publish=82:82', { ports: ['80:80', '81:81', '82:82'] }],
  ['-itp 80:80', { stdin_open: true, tty: true, ports: ['80:80'] }],
  [
    '-e A=1 --env B="two words" --env-file .env',
    { environment: ['A=1', 'B=two words'], env_file: ['.env'] },
  ],
  [
    '-m 512m --cpus 1.5 -u 1000:1000 -w /srv -h web',
    { mem_limit: '512m', cpus: '1.5', user: '1000:1000', working_dir: '/srv', hostname: 'web' },
  ],
  ['-v "$(pwd)/conf:/etc/app:ro" -v /data', { volumes: ['./conf:/etc/app:ro', '/data'] }],
  ['-v ${PWD}/a:/a -v `pwd`/b:/b', { volumes: ['./a:/a', './b:/b'] }],
  [
    '--mount type=bind,source=./conf,target=/etc/app,readonly',
    { volumes: [{ type: 'bind', source: './conf', target: '/etc/app', read_only: true }] },
  ],
  [
    '--mount type=tmpfs,dst=/run,tmpfs-size=64m',
    { volumes: [{ type: 'tmpfs', target: '/run', tmpfs: { size: '64m' } }] },
  ],
  [
    '--cap-add NET_ADMIN --cap-drop=ALL --privileged --device /dev/ttyUSB0',
    { cap_add: ['NET_ADMIN'], cap_drop: ['ALL'], privileged: true, devices: ['/dev/ttyUSB0'] },
  ],
  [
    '--init --read-only --tmpfs /tmp --shm-size 1g',
    { init: true, read_only: true, tmpfs: ['/tmp'], shm_size: '1g' },
  ],
  [
    '--ulimit nofile=1024:2048 --ulimit core=0 --sysctl net.core.somaxconn=1024',
    {
      ulimits: { nofile: { soft: 1024, hard: 2048 }, core: 0 },
      sysctls: ['net.core.somaxconn=1024'],
    },
  ],
  [
    '--log-driver json-file --log-opt max-size=10m --log-opt max-file=3',
    { logging: { driver: 'json-file', options: { 'max-size': '10m', 'max-file': '3' } } },
  ],
  [
    '--health-cmd "curl -f localhost" --health-interval 5s --health-start-period=1m',
    { healthcheck: { test: 'curl -f localhost', interval: '5s', start_period: '1m' } },
  ],
  [
    '--no-healthcheck --stop-timeout 30 --stop-signal SIGINT',
    { healthcheck: { disable: true }, stop_grace_period: '30s', stop_signal: 'SIGINT' },
  ],
  ['--net host', { network_mode: 'host' }],
  ['--network bridge --rm --pull always', {}],
  ['--restart no', { restart: 'no' }],
])('converts the flags %s to Compose fields', (flags, fields) => {
  expect(fieldsOf(flags)).toEqual(fields);
});

describe('project and service names', () => {
  test('come from the container name and the image', () => {
    const { name, services } = fileOf(
      'docker run --name My_Shop.db registry.test:5000/postgres:16',
    );
    expect([name, ...Object.keys(services)]).toEqual(['my-shop-db', 'postgres']);
  });

  test('come from the image if the container has no name', () => {
    const { name, services } = fileOf('docker run nginx@sha256:ab');
    expect([name, ...Object.keys(services)]).toEqual(['nginx', 'app']);
  });
});

test('converts several commands into one project whose services keep their names', () => {
  const { services, networks, volumes, notes } = fileOf(`
    # first the network
    docker network create shop
    docker run -d --name db --network shop --network-alias sql -v data:/var/lib/db demo/db:1
    docker run -d --name web --network shop -p 80:80 demo/site:1 httpd -f && docker ps`);
  expect(networks).toEqual({ shop: {} });
  expect(volumes).toEqual({ data: {} });
  expect(services).toEqual({
    db: {
      image: 'demo/db:1',
      volumes: ['data:/var/lib/db'],
      networks: { shop: { aliases: ['sql'] } },
    },
    web: { image: 'demo/site:1', command: ['httpd', '-f'], ports: ['80:80'], networks: ['shop'] },
  });
  expect(notes).toEqual(['`docker ps` was ignored']);
});

test('escapes quoted dollar signs and keeps shell variables as variables', () => {
  const { services } = fileOf(
    `docker run -e 'A=pa$$w' -e B=$HOME -e "C=\\$1" nginx sh -c 'echo $X'`,
  );
  expect(services['app']).toEqual({
    image: 'nginx',
    command: ['sh', '-c', 'echo $$X'],
    environment: ['A=pa$$$$w', 'B=$HOME', 'C=$$1'],
  });
});

test('warns about flags that cannot be converted', () => {
  const { notes, services } = fileOf(
    'docker run --ip 10.0.0.5 -P --shiny --frob 7 -e TOKEN --name web demo/site:1',
  );
  expect(services['site']).toEqual({ image: 'demo/site:1', environment: ['TOKEN'] });
  expect(notes).toEqual([
    '`--ip 10.0.0.5` was ignored',
    '`--publish-all` was ignored',
    '`--shiny` was ignored',
    '`--frob 7` was ignored',
    '`-e TOKEN` takes its value from the shell environment; add the value to the file',
  ]);
});

test.each([
  ['docker run -e "A=1 nginx', 'The command has an unclosed quote.'],
  [
    'docker run --name web -p 80:80',
    'The command has no image. Add the image name after the flags.',
  ],
  ['docker pull nginx', 'No `docker run` command was found.'],
])('rejects %s', (line, fault) => {
  expect(convertDockerRun(line)).toEqual({ fault });
});

test('distinguishes a `docker run` command from a YAML file', () => {
  expect(isDockerRun('  $ docker run nginx')).toBe(true);
  expect(isDockerRun('sudo podman run nginx')).toBe(true);
  expect(isDockerRun('# a web server\n\ndocker run nginx')).toBe(true);
  expect(isDockerRun('# docker run nginx')).toBe(true);
  expect(isDockerRun('services:\n  a: { command: docker run nginx }')).toBe(false);
  expect(isDockerRun('# docker run nginx does the same\nservices:\n  a: {}')).toBe(false);
});

test('produces a file that the Compose parser accepts', () => {
  const { text } = fileOf(
    `docker run -d --name shop -p 8080:80 -v data:/data -e "MOTTO=yes: it's #1" --restart=no --memory 64m demo/site:1 sh -c "sleep 1; echo 'on'"`,
  );
  const made = readCompose({
    text,
    fileName: 'compose.yaml',
    directory: 'here',
    files: {
      text: () => null,
      inside: () => null,
      kind: () => 'missing',
      pack: () => ({ hash: '' }),
      packText: () => ({ hash: '' }),
    },
    variables: {},
    profiles: [],
    role: 'web',
    mayMove: true,
  });
  if ('errors' in made) throw new Error(JSON.stringify(made.errors));
  const { services } = JSON.parse(made.ok.text) as File;
  expect(made.ok.warnings).toEqual([]);
  expect(services['shop-site']).toMatchObject({
    image: 'demo/site:1',
    command: ['sh', '-c', "sleep 1; echo 'on'"],
    env: { MOTTO: "yes: it's #1" },
    restart: 'never',
    resources: { memory: '64Mi' },
    mounts: { '/data': 'volumes/data:image' },
  });
});
