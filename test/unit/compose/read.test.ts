/** Tests the conversion of Compose files to desired-state objects. */
import { describe, expect, test } from 'vitest';
import { read, service } from './project.ts';

const shop = `
name: shop
x-common: &common
  restart: always
  environment: { LEVEL: info, PASSWORD: '\${PASSWORD}' }
services:
  web:
    <<: *common
    image: demo/web:\${TAG:-1}
    command: serve --port 80 "two words"
    ports: ["8080:80", "127.0.0.1:9000:9000"]
    depends_on: { db: { condition: service_healthy } }
    healthcheck: { test: curl -f http://localhost/ }
  db:
    <<: [*common]
    image: demo/db:1
    container_name: main.store
    volumes: ["data:/data"]
volumes:
  data:
`;

describe('a project', () => {
  const made = read(shop, { variables: { PASSWORD: 'a{{config.b}}' } });

  test('gets one storage that all services follow, and prefixed service names', () => {
    expect(made.errors).toEqual([]);
    expect(made.storage).toEqual({
      shop: { role: 'main', path: '/srv/trellis/shop', driver: 'sync', exclusive: true },
    });
    expect(Object.keys(made.services)).toEqual(['shop-web', 'shop-db']);
    for (const one of Object.values(made.services))
      expect(one).toMatchObject({ role: 'main', follows: 'shop', imageVolumes: true });
  });

  test('has the same settings as under Docker Compose', () => {
    expect(made.services['shop-web']).toMatchObject({
      image: 'demo/web:1',
      command: ['serve', '--port', '80', 'two words'],
      // Braces in user text are escaped so that they are not read as a Trellis template.
      env: { LEVEL: 'info', PASSWORD: 'a{{braces}}config.b}}' },
      ports: [
        { name: 'p80', container: 80, host: 8080, expose: 'public', reach: 'cluster' },
        { name: 'p9000', container: 9000, host: 9000, reach: 'loopback' },
      ],
      waitFor: { 'shop-db': 'healthy' },
      health: {
        exec: ['/bin/sh', '-c', 'curl -f http://localhost/'],
        interval: '30s',
        timeout: '30s',
        startPeriod: '0s',
        retries: 3,
      },
      networks: { 'shop.default': ['web'] },
      init: false,
      noNewPrivileges: false,
    });
    expect(made.services['shop-db']).toMatchObject({
      mounts: { '/data': 'volumes/data:image' },
      networks: { 'shop.default': ['db', 'main.store'] },
    });
    expect(made.services['shop-db']).not.toHaveProperty('restart');
  });

  test('does not replicate its data if no host can hold leases', () => {
    expect(read(shop, { mayMove: false }).storage).toEqual({
      shop: { role: 'main', path: '/srv/trellis/shop' },
    });
  });

  test('takes its name from the command line, a variable, the file or the directory', () => {
    const plain = 'services: { a: { image: demo/a:1 } }';
    expect(read(plain).name).toBe('my-shop1');
    expect(read(`name: b\n${plain}`).name).toBe('b');
    expect(read(`name: b\n${plain}`, { variables: { COMPOSE_PROJECT_NAME: 'c_d' } }).name).toBe(
      'c-d',
    );
    expect(read(`name: b\n${plain}`, { projectName: 'e' }).name).toBe('e');
    expect(read(plain, { projectName: 'My Shop' }).errors[0]).toContain(
      '"My Shop" must be 1 to 63',
    );
    expect(read(`name: MyApp\n${plain}`)).toMatchObject({ errors: [], name: 'myapp' });
    // The error is reported once, not for every service.
    expect(read(plain, { projectName: 'MyApp' }).errors).toEqual([
      expect.stringContaining('"MyApp" must be 1 to 63 lowercase letters'),
    ]);
    expect(read(`name: ${'a'.repeat(60)}\n${plain}`).errors).toEqual([
      expect.stringContaining('has more than 40 characters'),
    ]);
    const todo = 'choose a name with --project NAME, or set `name: NAME` in the file';
    expect(read(plain, { directory: 'приложение' }).errors).toEqual([
      `0: cannot derive a project name from the directory "приложение", which contains no letters a to z and no digits; ${todo}`,
    ]);
    expect(read(plain, { directory: '' }).errors).toEqual([`0: the project has no name; ${todo}`]);
  });
});

test('rejects all unsupported fields by name and line, and suggests corrections for unknown ones', () => {
  const made = service(
    'volumes_from: [b]\nsecrets: [a]\nexternal_links: [c]\nimagee: b\nx-trellis: { spred: true }\npost_start: []\npre_start: []',
  );
  expect(made.errors).toEqual([
    '4: services.a.volumes_from is not supported yet; copy the `volumes` of that service into this one',
    '5: services.a.secrets refers to a, which is not declared in the top-level `secrets` section',
    expect.stringMatching(
      /^6: services\.a\.external_links is not supported yet; join the other project's network/,
    ),
    '7: unknown field services.a.imagee; did you mean image?',
    '8: unknown field services.a.x-trellis.spred; did you mean spread?',
    expect.stringMatching(
      /^9: services\.a\.post_start is not supported yet; move it into the command/,
    ),
    expect.stringMatching(/^10: services\.a\.pre_start is not supported yet; run each step as/),
  ]);
});

test('lets default capabilities be dropped and added back', () => {
  const dropped = (fields: string) => {
    const { errors, a } = service(fields);
    return errors.length > 0 ? errors : a['capDrop'];
  };
  expect(dropped('cap_add: [NET_BIND_SERVICE]')).toBeUndefined();
  expect(dropped('cap_drop: [ALL]')).toEqual(['ALL']);
  expect(dropped('cap_drop: [NET_RAW, MKNOD]\ncap_add: [CAP_NET_RAW]')).toEqual(['MKNOD']);
  const most = dropped('cap_drop: [ALL]\ncap_add: [NET_BIND_SERVICE, chown]');
  expect(most).toHaveLength(12);
  expect(most).toEqual(expect.not.arrayContaining(['NET_BIND_SERVICE']));
  const { a } = service('cap_drop: [ALL]\ncap_add: [CHOWN, CAP_SYS_ADMIN]');
  expect(a).toMatchObject({
    capAdd: ['SYS_ADMIN'],
    capDrop: expect.not.arrayContaining(['CHOWN']),
  });
  expect(service('cap_add: [net_admin, NET_RAW]').a).toMatchObject({ capAdd: ['NET_ADMIN'] });
});

test('warns about ignored settings and treats a link as a start dependency', () => {
  const made = read(
    'services:\n  a: { image: demo/a:1, oom_score_adj: 9, network_mode: bridge, links: [b] }\n  b: { image: demo/b:1 }',
  );
  expect(made.warnings).toEqual([
    '2: services.a.oom_score_adj is ignored: the service runs without this setting',
  ]);
  expect(made.services['my-shop1-a']).toMatchObject({ waitFor: { 'my-shop1-b': 'started' } });
});

test('reports desired-state errors at their line in the Compose file', () => {
  // A common game server port, which is in the service number range but unused.
  expect(service('ports: ["25565:25565"]').errors).toEqual([]);
  expect(service('mem_limit: 1m').errors[0]).toMatch(/^4: services\.a\.mem_limit must be/);
});

describe('volumes', () => {
  const beside = { './full/': '', './empty': null, './app.conf': 'x', './env': 'A=1\nB=2\nC=3' };
  const mounts = (...texts: string[]) => {
    const made = service(`volumes: ${JSON.stringify(texts)}`, { beside });
    return { ...made, mounts: made.a['mounts'], carries: made.a['carries'] };
  };

  test("stores data in the project's storage", () => {
    expect(
      mounts(
        'v:/v',
        'v:/ro:z,ro',
        './new:/new',
        './empty:/empty',
        './full:/full',
        '/anonymous',
        './a b:/c',
      ).mounts,
    ).toEqual({
      '/v': 'volumes/v:image',
      '/ro': 'volumes/v:ro,image',
      '/new': 'files/new',
      // Existing directories provide the initial contents; an empty one still provides its owner and mode.
      '/empty': `files/empty:begin=${'1'.padStart(64, '0')}`,
      '/full': `files/full:begin=${'2'.padStart(64, '0')}`,
      '/anonymous': 'image/my-shop1-a/anonymous:image',
      '/c': expect.stringMatching(/^files\/a_b-[0-9a-f]+$/),
    });
  });

  test('treats an absolute path inside the project directory as relative', () => {
    const long = '{ type: bind, source: /home/shop/new, target: /new }';
    const text = `volumes: [${long}, "/home/shop/app.conf:/app.conf"]`;
    const inside = { './app.conf': 'x' };
    expect(service(text, { beside: inside }).a).toMatchObject({
      mounts: { '/new': 'files/new' },
      carries: { '/app.conf': '1'.padStart(64, '0') },
    });
  });

  test('distributes files and read-only directories to the host', () => {
    const made = mounts('./app.conf:/etc/app.conf', './full:/etc/full:ro');
    expect(made.mounts).toBeUndefined();
    expect(made.carries).toEqual({
      '/etc/app.conf': '1'.padStart(64, '0'),
      '/etc/full': '2'.padStart(64, '0'),
    });
    expect(made.packed).toEqual(['./app.conf', './full']);
  });

  test('rejects a missing file for which Docker Compose would create a directory', () => {
    expect(mounts('./init.sql:/init.sql:Z').errors).toEqual([
      '4: services.a.volumes ./init.sql: no such file',
    ]);
    expect(mounts('./conf.d:/etc/nginx/conf.d').errors).toEqual([]);
    expect(mounts('w:/w').errors[0]).toContain('refers to volume w, which is not declared');
    expect(mounts('v:/x', './y:/x/').errors).toEqual(['4: services.a.volumes /x is mounted twice']);
  });

  test('keeps directories above the project apart from those inside it', () => {
    const found = mounts('../a:/1', './a:/2', './b/../a:/3', '../../a:/4').mounts;
    expect(found).toEqual({
      '/1': 'files/@up/a',
      '/2': 'files/a',
      '/3': 'files/a',
      '/4': 'files/@up/@up/a',
    });
  });

  test('reads the long syntax', () => {
    const long = [
      { type: 'volume', source: 'v', target: '/v', read_only: true, volume: { nocopy: true } },
      { type: 'bind', source: './new', target: '/n', bind: { create_host_path: true } },
      { type: 'tmpfs', target: '/t', tmpfs: { size: 1000 } },
    ];
    expect(service(`volumes: ${JSON.stringify(long)}`).a).toMatchObject({
      mounts: { '/v': 'volumes/v:ro', '/n': 'files/new' },
      tmpfs: ['/t:size=1000'],
    });
  });

  test('applies env_file before environment, and passes through variables without a value', () => {
    const made = service('env_file: [./env]\nenvironment: [B=b, C, D, E=]', {
      beside,
      variables: { D: 'd' },
    });
    expect(made.a['env']).toEqual({ A: '1', B: 'b', D: 'd', E: '' });
    expect(service('env_file: { path: ./none, required: true }').errors).toEqual([
      '4: services.a.env_file ./none: no such file; add it, or store its variables with `trellis project set-variables my-shop1 --service my-shop1-a --from-file none`',
    ]);
    expect(service('env_file: [{ path: ./none, required: false }]').errors).toEqual([]);
  });
});

test.each([
  ['"80"', [{ name: 'p80', container: 80 }]],
  [
    '"53:53/udp"',
    [
      {
        name: 'p53-udp',
        container: 53,
        protocol: 'udp',
        host: 53,
        reach: 'cluster',
        expose: 'public',
      },
    ],
  ],
  [
    '"[::]:1-2:3-4"',
    [
      { name: 'p3', container: 3, host: 1, reach: 'cluster', expose: 'public' },
      { name: 'p4', container: 4, host: 2, reach: 'cluster', expose: 'public' },
    ],
  ],
  [
    '{ target: 25, published: 2525, mode: host }',
    [{ name: 'p25', container: 25, host: 2525, reach: 'host', expose: 'public' }],
  ],
])('reads port %s', (text, ports) => {
  expect(service(`ports: [${text}]`).a['ports']).toEqual(ports);
});

test.each([
  ['', 'on-error'],
  ['restart: "no"', 'never'],
  ['restart: no', 'never'],
  ['restart: always', undefined],
  ['restart: unless-stopped', undefined],
  ['restart: on-failure:3', 'on-error:3'],
])('converts %s to the restart policy %s', (fields, restart) => {
  expect(service(fields === '' ? 'tty: false' : fields).a['restart']).toBe(restart);
});

test('does not warn about a health check that only sets `disable: false`', () => {
  expect(service('healthcheck: { disable: false }').warnings).toEqual([]);
  expect(service('healthcheck: { interval: 5s }').warnings).toHaveLength(1);
});

test('converts an external volume to a project volume and shortens a long service name', () => {
  const made = read(
    `services: { ${'a'.repeat(60)}: { image: x, volumes: ["v:/v"] } }\nvolumes: { v: { external: true } }`,
  );
  expect([made.errors, made.warnings]).toEqual([
    [],
    [expect.stringContaining('2: volumes.v.external: the project gets its own private volume')],
  ]);
  expect(Object.keys(made.services)[0]).toMatch(/^my-shop1-a{45}-[0-9a-f]{8}$/);
});

test('converts Docker sizes, durations and limits to Trellis units', () => {
  expect(
    service(
      'shm_size: 64m\nmem_limit: 512m\ncpus: 0.5\nstop_grace_period: 1m30s\nulimits: { nproc: 65535, nofile: { soft: 1, hard: 2 } }\n' +
        'logging: { driver: json-file, options: { max-size: 1m, max-file: "3" } }\nsecurity_opt: ["no-new-privileges:true"]\ninit: true\nentrypoint: ""',
    ).a,
  ).toMatchObject({
    shmSize: 64 << 20,
    resources: { memory: '512Mi', cpu: 0.5 },
    stopGrace: '90s',
    ulimits: { nproc: '65535', nofile: '1:2' },
    logSize: 1 << 20,
    logFiles: 3,
    noNewPrivileges: true,
    init: true,
    entrypoint: [''],
  });
});

test('warns once for each place where an unset variable truncates a password', () => {
  const made = read(
    'services:\n  a: { image: x, env_file: a.env, environment: { P: "x$y" } }\n  b: { image: x, env_file: a.env }',
    {
      beside: { 'a.env': '\n\n\n\nX="ab$cd"' },
      more: [{ fileName: 'more.yaml', text: 'services:\n  b: { environment: { P: "x$y" } }' }],
    },
  );
  const todo = 'write $$ for a literal $';
  expect(made.warnedAt).toEqual([
    `compose.yaml:2 variable y is not set and defaults to an empty string; ${todo}`,
    `more.yaml:2 variable y is not set and defaults to an empty string; ${todo}`,
    'a.env:5 X: variable cd is not set and defaults to an empty string; put the value in single quotes to keep a literal $',
  ]);
});

test('omits the services of a profile unless it is enabled', () => {
  const text = 'services: { a: { image: demo/a:1 }, b: { image: demo/b:1, profiles: [more] } }';
  expect(Object.keys(read(text).services)).toEqual(['my-shop1-a']);
  expect(Object.keys(read(text, { profiles: ['x', 'more'] }).services)).toHaveLength(2);
});

test('accepts the output of `docker compose config` with its explicit defaults', () => {
  const made = read(
    `
name: shop
services:
  web:
    command: null
    depends_on: { db: { condition: service_healthy, required: true } }
    entrypoint: null
    environment: { A: "1" }
    image: demo/web:1
    networks: { default: null }
    ports: [{ mode: ingress, target: 80, published: "8080", protocol: tcp }]
    volumes:
      - { type: bind, source: /home/shop/data, target: /data, bind: { create_host_path: true } }
      - { type: volume, source: more, target: /more, volume: {} }
  db:
    command: null
    entrypoint: null
    healthcheck: { test: [CMD, "true"] }
    image: "demo/db:1"
    networks: { default: null }
networks: { default: { name: shop_default, ipam: {}, external: false } }
volumes: { more: { name: shop_more } }
`,
  );
  expect([made.errors, made.warnings]).toEqual([[], []]);
  expect(made.services['shop-web']).toMatchObject({
    env: { A: '1' },
    mounts: { '/data': 'files/data', '/more': 'volumes/more:image' },
    networks: { 'shop.default': ['web'] },
    ports: [{ container: 80, host: 8080, reach: 'cluster' }],
    waitFor: { 'shop-db': 'healthy' },
  });
  expect(made.services['shop-web']).not.toHaveProperty('entrypoint');
});

test('accepts the output of `docker compose config` with capabilities, secrets and networks', () => {
  const made = read(
    `
name: shop
services:
  web:
    annotations: {}
    cap_add: [NET_ADMIN]
    command: null
    configs: [{ source: conf, target: /etc/conf }]
    container_name: w
    deploy: { replicas: 1, resources: { limits: { cpus: 0.5, memory: "67108864", pids: 9 } }, placement: {} }
    devices: [{ source: /dev/net/tun, target: /dev/net/tun, permissions: rwm }]
    dns: [1.1.1.1]
    entrypoint: null
    extra_hosts: ["a=1.1.1.1"]
    image: demo/web:1
    logging: { driver: json-file, options: { max-size: 1m } }
    networks: { default: null, proxy: { aliases: [x] } }
    secrets: [{ source: s, target: /run/secrets/s, mode: "0440" }]
    shm_size: "67108864"
    tmpfs: [/run]
    ulimits: { nofile: { soft: 1, hard: 2 }, nproc: 5 }
    volumes: [{ type: bind, source: /var/run/docker.sock, target: /var/run/docker.sock, bind: { create_host_path: true } }]
networks:
  default: { name: shop_default, ipam: {} }
  proxy: { name: proxy, external: true }
secrets: { s: { name: shop_s, environment: S } }
configs: { conf: { name: shop_conf, content: hello } }
`,
    { variables: { S: 'hidden' }, beside: { '/var/run/docker.sock': '', '/dev/net/tun': '' } },
  );
  expect([made.errors, made.warnings, made.bound]).toEqual([[], [], []]);
  expect(made.services['shop-web']).toMatchObject({
    networks: { 'shop.default': ['web', 'w'], proxy: ['web', 'w', 'x'] },
    devices: ['/dev/net/tun:/dev/net/tun:rwm'],
    resources: { cpu: 0.5, memory: '64Mi' },
    hostPaths: { '/var/run/docker.sock': '/var/run/docker.sock' },
    extraHosts: { a: '1.1.1.1' },
    pidsMax: 9,
  });
});

test('warns with a line number about a setting that behaves differently than written', () => {
  expect(
    read(
      'services:\n  a: { image: demo/a:1, environment: { X: $NO }, networks: [back] }\nnetworks:\n  back: { driver: macvlan }',
    ).warnings,
  ).toEqual([
    '2: variable NO is not set and defaults to an empty string; write $$ for a literal $',
    '4: networks.back.driver is ignored: the services use a bridge network on their host',
  ]);
});

test.each([['deploy: { resources: { reservations: { cpus: 1 } } }', /reservations is ignored/]])(
  'warns about the ignored fields in `%s`',
  (field, words) => {
    expect(service(field).warnings).toEqual([expect.stringMatching(words)]);
  },
);

test('restarts a service along with the dependencies that ask for it', () => {
  const text = `services:
  a: { image: x, depends_on: { b: { restart: true }, c: { restart: false } } }
  b: { image: x }
  c: { image: x }`;
  const { services, warnings } = read(text);
  expect([services['my-shop1-a']?.['restartWith'], warnings]).toEqual([['my-shop1-b'], []]);
});

test('publishes a `mode: host` port on one host only, without a warning', () => {
  const of = (mode: string) => service(`ports: [{ target: 80, published: 8080, mode: ${mode} }]`);
  expect(of('ingress').warnings).toEqual([]);
  const { a, warnings } = of('host');
  expect(a['ports']).toMatchObject([{ host: 8080, reach: 'host' }]);
  expect(warnings).toEqual([]);
});

test('rejects a dependency cycle and lists its services in order', () => {
  const errors = (text: string) => read(`services:\n${text}`).errors;
  const end = ': this dependency cycle prevents any of them from starting';
  expect(
    errors(
      '  c: { image: x, depends_on: [a] }\n  a: { image: x, depends_on: { b: { condition: service_healthy } } }\n' +
        '  b: { image: x, depends_on: [c] }\n  d: { image: x, depends_on: [a] }',
    ),
  ).toEqual([`3: services.a.depends_on: a depends on b, b depends on c, c depends on a${end}`]);
  expect(errors('  a: { image: x, links: ["b:db"] }\n  b: { image: x, depends_on: [a] }')).toEqual([
    `2: services.a.links: a depends on b via \`links\`, b depends on a${end}`,
  ]);
  expect(
    errors(
      '  a: { image: x, depends_on: [b] }\n  b: { image: x, network_mode: "container:one" }\n  c: { image: x, container_name: one, links: [a] }',
    ),
  ).toEqual([
    `2: services.a.depends_on: a depends on b, b depends on c via \`network_mode\`, c depends on a via \`links\`${end}`,
  ]);
  expect(
    errors('  a: { image: x, depends_on: [b] }\n  b: { image: x, volumes_from: ["a:ro"] }'),
  ).toContain(
    `2: services.a.depends_on: a depends on b, b depends on a via \`volumes_from\`${end}`,
  );
  expect(errors('  a: { image: x, depends_on: [a] }')).toEqual([
    `2: services.a.depends_on: a depends on a${end}`,
  ]);
  expect(
    errors('  a: { image: x, depends_on: [b] }\n  b: { image: x, scale: 0, depends_on: [a] }'),
  ).toEqual([]);
});

test('reports errors in the generated file together with all other errors', () => {
  const text = `services:
  a:
    image: x
    ports:
      - "22:22"
      - { target: 80, published: 80, host_ip: nowhere, mode: far }
  b: { image: y, oom: 1 }
  c: [1]
  d: { image: z, network_mode: "service:c", hostname: "no name" }`;
  const { errors } = read(text);
  expect(errors).toEqual(
    expect.arrayContaining([
      expect.stringMatching(/^6: services\.a\.ports/),
      expect.stringMatching(/^7: unknown field services\.b\.oom/),
      expect.stringMatching(/^8: services\.c must be a map/),
    ]),
  );
  // Each cause is reported once: the invalid service `c` causes no error for `d`.
  expect(errors.filter((one) => one.startsWith('8:'))).toHaveLength(1);
  expect(errors.join()).not.toMatch(/there is no service|unknown service|no such service/);
});

test.each([
  [
    'services:\n  web:\n    image: x\n    environment:\n    A: 1\n    user: y',
    ['5: unknown field services.web.A; if it belongs to the empty `environment` above, indent it'],
  ],
  [
    'services:\nweb:\n  image: x',
    [
      '1: `services` must be a map of service names to definitions',
      '2: unknown field web; if it belongs to the empty `services` above, indent it',
    ],
  ],
  [
    'services:\n  web:\n  image: x\n  ports: ["80:80"]',
    [
      '2: services.web is empty; indent its fields, such as `image`, below it',
      '3: services.image is not a service; if it belongs to `web`, indent it',
      '4: services.ports is not a service; if it belongs to `web`, indent it',
    ],
  ],
  [
    'services:\n  web:\n    image: x\n  volumes:\n    data:',
    [
      '4: services.volumes is not a service; put `volumes` at the same indentation level as `services`',
    ],
  ],
  [
    'services:\n  web:\n    image: x\n    healthcheck:\n      test: "true"\n      restart: always\n    interval: 5s',
    [
      '6: unknown field services.web.healthcheck.restart; it belongs one level up: reduce its indentation',
      '7: unknown field services.web.interval; it belongs to `healthcheck`: indent it under that',
    ],
  ],
  [
    'services:\n  web:\n    image: x\n    environment:\n      A: 1\n      ports: ["80:80"]\nrestart: always',
    [
      "6: services.web.environment.ports must be a string; if you meant the service's `ports` field, reduce its indentation",
      '7: unknown field restart; it belongs to a service: indent it under that',
    ],
  ],
])('identifies an indentation mistake: %#', (text, errors) => {
  expect(read(text).errors).toEqual(errors);
});

test('uses a bridge network for other drivers and warns about it', () => {
  const warned = (driver: string) =>
    read(`services: { a: { image: x } }\nnetworks: { n: { driver: ${driver} } }`).warnings;
  expect(warned('bridge')).toEqual([]);
  expect(warned('macvlan')).toEqual([expect.stringContaining('2: networks.n.driver is ignored')]);
});

test('warns about waiting for a healthy service that has no health check', () => {
  const warned = (db: string, isChecked?: boolean) =>
    read(
      `services:\n  a:\n    image: x\n    depends_on:\n      db: { condition: service_healthy }\n  db: { image: y${db} }`,
      { imageChecks: new Map(isChecked === undefined ? [] : [['y', isChecked]]) },
    ).warnings;
  const words =
    '5: services.a.depends_on waits for db to be healthy, but that service has no health check';
  const end = ': it counts as healthy as soon as it is running';
  expect(warned('')).toEqual([`${words} (unless its image defines one)${end}`]);
  expect(warned(', healthcheck: { interval: 5s }')).toContain(
    `${words} (unless its image defines one)${end}`,
  );
  expect(warned(', healthcheck: { disable: true }')).toEqual([words + end]);
  expect(warned(', healthcheck: { test: [NONE] }')).toEqual([words + end]);
  expect(warned(', healthcheck: { test: "true" }')).toEqual([]);
  // The image has been inspected, so its health check is known.
  expect(warned('', true)).toEqual([]);
  expect(warned('', false)).toEqual([words + end]);
});

test.each([
  ['ports: ["99999:80"]', '"99999:80": 99999 is not a valid port'],
  ['ports: ["8010-8000:80"]', '"8010-8000:80": 8010-8000 is not a valid port'],
  ['ports: ["80:70000"]', '"80:70000": 70000 is not a valid port'],
  ['ports: [{ target: 80, published: "99999" }]', '"99999" is not a valid port'],
  ['expose: [99999]', '"99999" is not a valid port'],
  ['ports: ["8000-8001:80-82"]', 'the host and container port ranges must be the same size'],
])('rejects %s with the reason', (fields, words) => {
  expect(service(fields).errors).toEqual([expect.stringContaining(words)]);
});

test('warns about Docker Swarm templates only in fields where Swarm would expand them', () => {
  const fields = [
    'hostname: "web-{{.Task.Slot}}"',
    'environment:',
    '  NODE: "{{ .Node.Hostname }}"',
    '  FORMAT: "{{.Names}}"',
    'volumes: ["./{{.Service.Name}}:/data"]',
    'command: docker ps --format "{{.Names}} {{.Node.Hostname}}"',
    'env_file: app.env',
  ].join('\n');
  const { a, errors, warnedAt } = service(fields, { beside: { 'app.env': 'A={{.Task.ID}}' } });
  expect(errors).toEqual([]);
  expect(warnedAt.filter((one) => one.includes('Swarm'))).toEqual([
    'compose.yaml:6 services.a.environment: {{ .Node.Hostname }} stays as it is: only Docker Swarm expands this template',
    'compose.yaml:8 services.a.volumes: {{.Service.Name}} stays as it is: only Docker Swarm expands this template',
    'app.env:1 A: {{.Task.ID}} stays as it is: only Docker Swarm expands this template',
    'compose.yaml:4 services.a.hostname is ignored: only Docker Swarm expands {{.Task.Slot}}',
  ]);
  expect(a).not.toHaveProperty('hostname');
});

test.each([
  ['hostname: "web 1"', 'services.a.hostname must be a host name'],
  ['hostname: "web 1"\ndomainname: test', 'services.a.hostname must be a host name'],
  ['container_name: "web 1"', 'services.a.container_name must be a name'],
])('reports a single error on the field itself for %s', (fields, words) => {
  expect(service(fields).errors).toEqual([expect.stringContaining(words)]);
});
