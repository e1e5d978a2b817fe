import { describe, expect, test } from 'vitest';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import {
  formatDuration,
  formatSize,
  parseCpu,
  parseDuration,
  parseSize,
} from '../../../crdt/durations.ts';

const head = 'apiVersion: trellis/v1\n';

function errorsOf(text: string): string[] {
  const result = parseDesiredFile(text, 'site.yaml');
  return 'errors' in result ? result.errors.map((e) => `${e.line} ${e.code} ${e.message}`) : [];
}

function service(lines: string): string {
  return `${head}services:\n  site:\n    role: web\n    image: demo/site:7.1\n${lines}`;
}

describe('desired-state file', () => {
  test('rejects an invalid image name with its line number, and suggests a correction', () => {
    const text = `${head}services:\n  x:\n    role: web\n    image: https://hub.docker.com/_/nginx\n`;
    expect(errorsOf(text)).toEqual([
      '5 FILE_INVALID services.x.image must be an image name, not a URL; use nginx',
    ]);
    expect(errorsOf(text.replace('https://hub.docker.com/_/nginx', 'demo//site'))).toEqual([
      '5 FILE_INVALID services.x.image must not have an empty path component; use demo/site',
    ]);
  });

  test('parses every field that this release supports, in YAML and JSON', () => {
    const text = `${head}
roles:
  web: { minHosts: 2 }
  spare:
  lb: { dedicated: true }
services:
  site:
    role: web
    image: demo/site:7.1
    command: [httpd, -f, 80]
    count: { perHost: { max: 1 }, perRole: 4 }
    ports: [ { name: http, container: 80, host: 8080, expose: public } ]
    env: { DB: "{{services.db.host}}:{{services.db.ports.sql}}", N: 08, ON: true }
    resources: { cpu: 500m, memory: 128Mi }
    health: { http: { port: http, path: /healthz }, interval: 2s, timeout: 500ms, retries: 3, startPeriod: 10s }
    dependsOn: [ { service: db, port: sql, onChange: none } ]
    relocatable: yes
    placement: { policy: pack, where: { dc: east } }
    onIsolation: stop
    stopGrace: 5s
    exclusive: false
  db: { role: database, image: demo/db:1, ports: [ { name: sql, container: 5432 } ] }
`;
    const result = parseDesiredFile(text, 'site.yaml');
    expect(result).toEqual({
      ok: {
        fileName: 'site.yaml',
        roles: [{ name: 'lb', isDedicated: true }, { name: 'spare' }, { name: 'web', minHosts: 2 }],
        services: [
          {
            name: 'db',
            role: 'database',
            image: 'demo/db:1',
            ports: [{ name: 'sql', container: 5432 }],
          },
          {
            name: 'site',
            role: 'web',
            image: 'demo/site:7.1',
            command: ['httpd', '-f', '80'],
            count: { perHost: { max: 1 }, perRole: { min: 4, max: 4 } },
            ports: [{ name: 'http', container: 80, host: 8080, expose: 'public' }],
            env: { DB: '{{services.db.host}}:{{services.db.ports.sql}}', N: '08', ON: 'true' },
            resources: { cpu: 0.5, memoryBytes: 128 << 20 },
            health: {
              kind: 'http',
              port: 'http',
              path: '/healthz',
              intervalMs: 2000,
              timeoutMs: 500,
              retries: 3,
              startPeriodMs: 10_000,
            },
            dependsOn: [{ service: 'db', port: 'sql', onChange: 'none' }],
            relocatable: 'yes',
            placement: { policy: 'pack', where: { dc: 'east' } },
            onIsolation: 'stop',
            stopGraceMs: 5000,
          },
        ],
      },
    });
    const json = JSON.stringify(
      { apiVersion: 'trellis/v1', services: { a: { role: 'web', image: 'x' } } },
      null,
      '\t',
    );
    expect(parseDesiredFile(json, 'a.json')).toHaveProperty('ok.services.0.name', 'a');
  });

  test('rejects unknown fields by name and line, and suggests the closest known field', () => {
    const errors = errorsOf(
      service('    imge: x\n    health: { http: { prt: http } }\n    zzzzzzzz: 1\n'),
    );
    expect(errors[0]).toBe('6 FILE_INVALID unknown field services.site.imge; did you mean image?');
    expect(errors.join('\n')).toContain(
      '7 FILE_INVALID unknown field services.site.health.http.prt; did you mean port?',
    );
    expect(errors.join()).toContain('unknown field services.site.zzzzzzzz; valid fields are role');
  });

  test('rejects each field that is not supported yet', () => {
    const text = `${service(`    config: { a: b }
    resources: { network: 10Mbit }
    placement: { policy: least-load }
`)}storage: { data: { role: web, driver: external, path: /srv/x } }\n`;
    const errors = errorsOf(text);
    expect(errors.every((error) => error.includes('NOT_SUPPORTED'))).toBe(true);
    expect(errors.map((error) => Number(error.split(' ')[0]))).toEqual([6, 7, 8, 9]);
  });

  test('parses exclusive services and storage', () => {
    const text = `${head}
services:
  db:
    role: database
    image: demo/db:1
    exclusive: true
    follows: dbdata
    lease: { profile: fast, onLoss: freeze, lockDelay: 2s, onDaemonDown: move, preempt: 10m }
  cron:
    role: web
    image: demo/cron:1
    exclusive: true
    lease: { profile: fenced, fence: command, fenceCommand: [/usr/bin/fence, "--off"], preempt: never }
    placement: { policy: order, hosts: [h2, h1], where: { dc: east } }
storage:
  dbdata: { role: database, driver: sync, exclusive: true, path: /srv/db, placement: { policy: score, key: rank } }
  logs: { role: web, path: /srv/logs }
`;
    expect(parseDesiredFile(text, 'f')).toMatchObject({
      ok: {
        services: [
          {
            name: 'cron',
            isExclusive: true,
            lease: {
              profile: 'fenced',
              fence: 'command',
              fenceCommand: ['/usr/bin/fence', '--off'],
              preemptAfterMs: null,
            },
            placement: { policy: 'order', hosts: ['h2', 'h1'], where: { dc: 'east' } },
          },
          {
            name: 'db',
            isExclusive: true,
            follows: 'dbdata',
            lease: {
              profile: 'fast',
              onLoss: 'freeze',
              lockDelayMs: 2_000,
              onDaemonDown: 'move',
              preemptAfterMs: 600_000,
            },
          },
        ],
        storage: [
          {
            name: 'dbdata',
            role: 'database',
            driver: 'sync',
            isExclusive: true,
            path: '/srv/db',
            placement: { policy: 'score', key: 'rank' },
          },
          { name: 'logs', role: 'web', path: '/srv/logs' },
        ],
      },
    });
  });

  test.each([
    ['exclusive: true\n    count: 3', '7 FILE_INVALID services.site.count: an exclusive service'],
    [
      'exclusive: true\n    count: { perRole: 2 }',
      '7 FILE_INVALID services.site.count: an exclusive service has exactly one instance',
    ],
    [
      'exclusive: true\n    count: { perHost: 1 }',
      '7 FILE_INVALID services.site.count: an exclusive service has exactly one instance',
    ],
    ['exclusive: true\n    count: { perRole: 1 }', ''],
    [
      'lease: { profile: fast, onLoss: keep }',
      '6 FILE_INVALID services.site.lease: requires `exclusive: true`',
    ],
    [
      'follows: dta',
      '6 FILE_INVALID services.site.follows: there is no storage named dta; did you',
    ],
    [
      'follows: data\n    count: { perRole: 2 }',
      '7 FILE_INVALID services.site.count: an exclusive',
    ],
    ['follows: far', '6 FILE_INVALID services.site.follows: storage far has role database'],
    ['follows: free\n    count: { perRole: 2 }', ''],
    ['follows: free\n    lease: { onLoss: keep }', '7 FILE_INVALID services.site.lease: requires'],
    [
      'follows: data\n    lease: { onLoss: keep }',
      '7 FILE_INVALID services.site.lease: differs from the setting of',
    ],
    ['follows: data\n    lease: { profile: wan }', ''],
    [
      'follows: data\n    placement: { policy: sticky }',
      '7 FILE_INVALID services.site.placement: differs from the setting of storage data',
    ],
    [
      'placement: { policy: order, hosts: [h1] }',
      '6 FILE_INVALID services.site.placement: policy order is only for exclusive services',
    ],
    [
      'exclusive: true\n    placement: { policy: order }',
      '7 FILE_INVALID services.site.placement: policy order requires `hosts`',
    ],
    [
      'exclusive: true\n    placement: { hosts: [h1] }',
      '7 FILE_INVALID services.site.placement.hosts only applies to policy order or pinned',
    ],
    ['exclusive: true\n    placement: { policy: score }', 'policy score requires `key`'],
    ['exclusive: true\n    placement: { policy: pinned, hosts: [a, a] }', 'lists a twice'],
    ['exclusive: true\n    lease: { fence: command }', 'command requires fenceCommand'],
    ['exclusive: true\n    lease: { fenceCommand: [x] }', 'is only used with `fence: command`'],
    ['exclusive: true\n    lease: { fence: watchdog }', 'set `profile: fenced`'],
    ['exclusive: true\n    lease: { fence: watchdog, profile: fenced }', ''],
    ['exclusive: true\n    lease: { fence: panic, onLoss: keep }', 'choose one'],
    ['exclusive: true\n    lease: { profile: slow }', 'must be fast or wan or fenced'],
    ['exclusive: true\n    lease: { preempt: 5 }', 'must be a duration with a unit'],
    ['exclusive: true\n    lease: { ttl: 5s }', 'unknown field services.site.lease.ttl'],
    ['exclusive: maybe', 'must be true or false'],
  ])('validates exclusive service settings: %s', (lines, words) => {
    const storage = `storage:
  data: { role: web, exclusive: true, path: /srv/data, lease: { profile: wan }, placement: { policy: load } }
  far: { role: database, exclusive: true, path: /srv/data }
  free: { role: web, path: /srv/free }
`;
    const errors = errorsOf(`${service(`    ${lines}\n`)}${storage}`).join('\n');
    if (words === '') expect(errors).toBe('');
    else expect(errors).toContain(words);
  });

  test.each([
    ['path: /srv/db', ''],
    ['path: /srv/db/', 'letters, digits'],
    ['path: srv/db', 'must be an absolute path'],
    ['path: /srv/../etc', 'must not contain . or ..'],
    ['path: /srv/.db.trellis/copy', 'must not contain a component like .NAME.trellis'],
    ['path: /srv//db', 'single slashes'],
    ['path: "/srv/a b"', 'letters, digits'],
    ['path: "/srv/a:b"', 'letters, digits'],
    ['path: /', 'is shared with other software'],
    ['path: /srv', 'use a dedicated subdirectory of /srv'],
    ['path: /etc', 'is in /etc, which belongs to the system'],
    ['path: /etc/db', 'is in /etc'],
    ['path: /var/lib/docker/volumes', 'is in /var/lib/docker'],
    ['path: /var/lib', 'is shared with other software'],
    ['path: /var/lib/trellis', 'is in /var/lib/trellis'],
    ['path: /run/db', 'is in /run'],
    ['path: /home/db', ''],
    ['path: /var/lib/db', ''],
    ['driver: sync, path: /srv/db', 'set `exclusive: true`'],
    ['driver: zfs, path: /srv/db', 'must be local or sync'],
    ['path: /srv/db, lease: { profile: wan }', 'storage.db.lease requires `exclusive: true`'],
    ['path: /srv/db, placement: { where: { dc: a } }', 'storage.db.placement requires'],
    ['path: /srv/db, quota: 5', 'unknown field storage.db.quota'],
    ['path: /srv/db, size: 1Gi', 'size requires `driver: iscsi`'],
    ['path: /srv/db, driver: iscsi, exclusive: true', 'needs a `size`'],
    ['path: /srv/db, driver: iscsi, size: 1Gi', 'and `exclusive: true`'],
    ['path: /srv/db, driver: iscsi, exclusive: true, size: 5Ti', 'from 64Mi to 4Ti'],
    [
      'path: /srv/db, driver: iscsi, exclusive: true, size: 1Gi, shared: true',
      'shared cannot be combined',
    ],
    [
      'path: /srv/db, driver: iscsi, exclusive: true, size: 1Gi, lease: { onLoss: keep }',
      'onLoss: stop',
    ],
    ['path: /srv/db, driver: iscsi, exclusive: true, size: 1.5 GB', ''],
    ['exclusive: true', 'storage.db.path is missing'],
  ])('validates storage settings: %s', (fields, words) => {
    const errors = errorsOf(`${head}storage:\n  db: { role: a, ${fields} }\n`);
    if (words === '') expect(errors).toEqual([]);
    else expect(errors.join()).toMatch(/^3 FILE_INVALID/);
    expect(errors.join()).toContain(words);
  });

  test('rejects overlapping storage paths within one role, regardless of name order', () => {
    const storage = (lines: string) => errorsOf(`${head}storage:\n${lines}`);
    const overlap = storage(
      '  a: { role: x, path: /srv/db/in }\n  b: { role: x, path: /srv/db }\n  c: { role: x, path: /srv/db-2 }\n  d: { role: y, path: /srv/db }\n',
    );
    expect(overlap).toEqual([
      '3 FILE_INVALID storage.a.path: /srv/db/in overlaps /srv/db of storage b on hosts of role x',
    ]);
  });

  test('parses the reach of each port, and stores it separately from the ports', () => {
    const ports = (lines: string) => service(`    ports:\n${lines}`);
    const text = ports(`      - { name: web, container: 80, host: 80, reach: cluster }
      - { name: admin, container: 81, host: 81, reach: loopback }
      - { name: plain, container: 82, host: 82, reach: host }
`);
    const result = parseDesiredFile(text, 'site.yaml');
    expect('ok' in result && result.ok.services[0]).toMatchObject({
      publish: { web: 'cluster', admin: 'loopback' },
    });
    expect(
      errorsOf(
        ports(`      - { name: a, container: 80, reach: cluster }
      - { name: b, container: 80, host: 80, reach: far }
      - { name: c, container: 81, host: 81, reach: loopback, expose: public }
`),
      ),
    ).toEqual([
      '7 FILE_INVALID services.site.ports[0]: reach: cluster requires a published port; set `host` to a port number',
      '8 FILE_INVALID services.site.ports[1].reach must be host or cluster or loopback or a host IP address such as 192.168.1.5',
      '9 FILE_INVALID services.site.ports[2]: expose: public cannot be combined with reach: loopback',
    ]);
  });

  test('reports all errors at once, sorted by line', () => {
    const errors = errorsOf(
      service(`    count: { perHost: { min: 3, max: 1 } }
    ports:
      - { name: http, container: 70000 }
      - { name: HTTP, container: 80 }
      - { name: a, container: 80, host: 8080 }
      - { name: a, container: 81, host: 8080 }
      - { name: c, container: 81, host: 70000 }
      - { name: d, container: 81, expose: public }
    env: { "a b": x, B: null, C: "{{services.site.prts.a}}", D: "{{services.sit.host}}", E: "{{services.site.ports.zz}}" }
    resources: { cpu: -1, memory: 12 }
    health: { tcp: { port: zz }, interval: 2 }
    dependsOn: [ { service: site }, { service: nowhere } ]
    stopGrace: 5
    relocatable: maybe
    command: httpd -f > log
`),
    );
    expect(errors.map((error) => error.split(' ')[0])).toEqual([
      '6',
      '8',
      '9',
      '11',
      '11',
      '12',
      '13',
      '14',
      '14',
      '14',
      '14',
      '14',
      '15',
      '15',
      '16',
      '17',
      '17',
      '18',
      '19',
      '20',
    ]);
    expect(errors.join('\n')).toContain('there is no service named sit; did you mean site?');
  });

  test("rejects a CPU limit below the engine's minimum", () => {
    const errorsAt = (cpu: string) => errorsOf(service(`    resources: { cpu: ${cpu} }\n`));
    expect(errorsAt('9m')).toEqual([expect.stringContaining('at least 0.01')]);
    expect(errorsAt('10m')).toEqual([]);
  });

  test('detects dependency cycles, and resolves references to existing services', () => {
    const text = `${head}services:
  a: { role: r, image: i, dependsOn: [ { service: b } ] }
  b: { role: r, image: i, dependsOn: [ { service: c } ] }
`;
    const existing = (dependsOn: { service: string }[]) => ({
      services: new Map([['c', { ports: [{ name: 'x' }], dependsOn }]]),
    });
    expect(errorsOf(text).join()).toContain('no service named c');
    expect(parseDesiredFile(text, 'f', existing([]))).toHaveProperty('ok');
    const circle = parseDesiredFile(text, 'f', existing([{ service: 'a' }]));
    expect(JSON.stringify(circle)).toContain(
      'services.a.dependsOn: a depends on b, b depends on c, c depends on a: this dependency cycle prevents any of them from starting',
    );
  });

  test('reports a cycle once across all dependency fields, and only if the file is part of it', () => {
    const text = `${head}storage: { s: { role: r, path: /s } }
services:
  a: { role: r, image: i, follows: s, waitFor: { c: healthy } }
  b: { role: r, image: i, follows: s, networkMode: 'with:a' }
  c: { role: r, image: i, follows: s, waitFor: { b: started } }
`;
    expect(errorsOf(text)).toEqual([
      expect.stringContaining(
        'services.a.waitFor: a depends on c, c depends on b, b depends on a: this dependency cycle prevents any of them from starting',
      ),
    ]);
    const existing = new Map(
      ['xy', 'yx'].map(([name = '', other = '']) => [
        name,
        { ports: [], dependsOn: [], waitFor: { [other]: 'started' } },
      ]),
    );
    const alone = `${head}services: { d: { role: r, image: i, dependsOn: [{ service: x }] } }`;
    expect(parseDesiredFile(alone, 'f', { services: existing })).toHaveProperty('ok');
  });

  test.each([
    ['', 'is empty'],
    ['[1, 2', 'a `[` that was opened above is not closed'],
    ['a: 1\na: 2\n', 'duplicate key a'],
    ['a: *x\n', 'alias *x has no anchor above it'],
    ['a: &a [*a]\n', 'alias *a has no anchor above it'],
    ['[1]', 'defines no services: a Trellis file starts with'],
    ['apiVersion: v2\n', 'apiVersion must be trellis/v1'],
    ['services: {}\n', 'apiVersion is missing'],
    [`${head}services: []\n`, 'services must be a map of names'],
    [
      `${head}services: { Site: { role: a, image: b } }\n`,
      'service name must be 1 to 63 lowercase',
    ],
    [`${head}services: { site: }\n`, 'services.site must be a map'],
    [`${head}services: { site: {} }\n`, 'services.site.role is missing'],
    ['? [a]\n: 1\n', 'a key must be a plain string'],
    ['a: 1\n---\nb: 1\n', '2 FILE_INVALID a second YAML document starts here (`---`)'],
    ['a: !x 1\n', 'a value that starts with `!` needs quotes: "!x 1"'],
    ['B: a: b\n', 'a value that contains a colon followed by a space needs quotes: "a: b"'],
    ['a:\n  b:\u00a0\n    c: 1\n', '2 FILE_INVALID contains a non-breaking or other special space'],
    [
      `${head}services:\n  a:\u00a0x\n`,
      '3 FILE_INVALID services contains a non-breaking or other special space',
    ],
    ['a:\n\tb: 1\n', '2 FILE_INVALID this line is indented with a tab'],
    [
      'a:\n  b: 1\n c: 2\n',
      '3 FILE_INVALID this line is not indented like the other lines of its block',
    ],
    ['a: "x\n', 'a quote that was opened above is not closed'],
    ['a: "C:\\Users"\n', 'a backslash in double quotes must be doubled'],
    ['{"a": 1\n "b": 2}', '2 FILE_INVALID a comma is missing before "b": 2}'],
    ['<!DOCTYPE html>\n<html>\n', 'is a web page'],
    ['```yaml\na: 1\n```\n', 'starts with a Markdown code fence'],
    ['apiVersion: apps/v1\nkind: Deployment\n', 'is a Kubernetes manifest (Deployment)'],
    [
      'web: { image: x }\ndb: { build: . }\n',
      'version 1 Compose file; move its contents under `services:`',
    ],
    ['services: { image: { role: web, image: x } }\n', 'write `apiVersion: trellis/v1`'],
    ['['.repeat(100_000), 'nested too deeply'],
    ['- '.repeat(4_000), 'nested too deeply'],
    ['&a '.repeat(100_000), 'anchors'],
    [' '.repeat((8 << 20) + 1), 'larger than 8 MB'],
  ])('rejects malformed file %#', (text, words) => {
    expect(errorsOf(text).join('\n')).toContain(words);
  });

  test('accepts merge keys, x-… fields, an empty last document and CR line endings', () => {
    const text = `${head}x-common: &common
  role: web
  image: demo/site:1
  env: &env { A: 1, B: 2 }
services:
  a: { <<: *common, env: { <<: *env, B: 3 }, x-note: for people }
  b: { image: demo/other:1, <<: [{ image: demo/none:1, stopGrace: 1s }, *common] }
---
`;
    const expected = {
      ok: {
        services: [
          { name: 'a', role: 'web', image: 'demo/site:1', env: { A: '1', B: '3' } },
          { name: 'b', role: 'web', image: 'demo/other:1', stopGraceMs: 1000 },
        ],
      },
    };
    expect(parseDesiredFile(text, 'f')).toMatchObject(expected);
    expect(parseDesiredFile(text.replaceAll('\n', '\r'), 'f')).toMatchObject(expected);
    expect(errorsOf(`${head}services:\n  a: { <<: 1 }\n`)[0]).toContain('`<<` takes a map');
  });

  test('reports a whitespace error in a merged block once, at its own line', () => {
    const merged = (block: string) =>
      errorsOf(
        `${head}x-common: &common\n  ${block}\nservices:\n  a: { <<: *common }\n  b: { <<: *common }\n`,
      ).filter((error) => error.startsWith('3 ') || error.includes('<<'));
    expect(merged('role:\u00a0web')).toEqual([
      expect.stringContaining('contains a non-breaking or other special space'),
    ]);
    expect(merged('role:web')).toEqual([expect.stringContaining('a space is missing')]);
  });

  test('accepts value formats that are common in other tools', () => {
    const text = service(`    resources: { memory: 512m }
    exclusive: yes
    stopGrace: 10 s
    health: { http: { port: http }, interval: 2min, retries: "3" }
    ports: [{ name: http, container: "80" }]
`);
    expect(parseDesiredFile(text, 'f')).toMatchObject({
      ok: {
        services: [
          {
            resources: { memoryBytes: 512 << 20 },
            isExclusive: true,
            stopGraceMs: 10_000,
            health: { intervalMs: 120_000, retries: 3 },
            ports: [{ container: 80 }],
          },
        ],
      },
    });
  });

  test('rejects alias bombs before expanding them, and accepts harmless aliases', () => {
    const names = 'abcdefghij'.split('');
    const bomb = names
      .map(
        (name, i) =>
          `${name}: &${name} [${Array.from({ length: 9 }, () => (i === 0 ? 'x' : `*${names[i - 1]}`)).join(',')}]`,
      )
      .join('\n');
    expect(errorsOf(bomb)).toEqual([
      expect.stringContaining('expands to more than 1000000 values'),
    ]);
    const text = `${head}services:\n  a: &base { role: r, image: i, env: &env { A: x } }\n  b: { role: r, image: i, env: *env }\n  c: *base\n`;
    expect(parseDesiredFile(text, 'f')).toHaveProperty('ok.services.2.env', { A: 'x' });
  });

  test('limits the number of errors and ports', () => {
    const many = `${head}${Array.from({ length: 5_000 }, (_, i) => `k${i}: 1`).join('\n')}\n`;
    expect(errorsOf(many)).toHaveLength(201);
    const ports = Array.from({ length: 257 }, (_, i) => `{ name: p${i}, container: 80 }`).join(
      ', ',
    );
    expect(errorsOf(service(`    ports: [ ${ports} ]\n`)).join()).toContain('more than 256 items');
  });

  test('leaves the template syntax of other tools unchanged', () => {
    expect(errorsOf(service('    command: [ps, --format, "{{.Names}} {{ .ID }}"]\n'))).toEqual([]);
    expect(errorsOf(service('    env: { A: "{{services.site.host" }\n')).join()).toContain(
      'has no closing }}',
    );
  });
});

test('parses and formats durations, sizes and CPU counts', () => {
  expect(['2s', '500ms', '1m', '1h30m', '1.5s', '0'].map(parseDuration)).toEqual([
    2000, 500, 60_000, 5_400_000, 1500, 0,
  ]);
  expect(['10 s', '2min', '1 hour 30 minutes', '3 days', '5secs'].map(parseDuration)).toEqual([
    10_000, 120_000, 5_400_000, 259_200_000, 5000,
  ]);
  expect(['2', 's', '-1s', '2 weeks', '', '1.5ms', 2, null].map(parseDuration)).toEqual(
    Array(8).fill(null),
  );
  // Lowercase 'm' and 'g' are binary units, as in `docker run`. Uppercase 'M' and 'G' are decimal SI units.
  expect(['512m', '1g', '512mb', '512 MB', '512 MiB', '1gib'].map(parseSize)).toEqual([
    512 << 20,
    1 << 30,
    512 << 20,
    512e6,
    512 << 20,
    1 << 30,
  ]);
  expect(['128Mi', '1Gi', '64M', '1.5Gi', '5', 7, '1GB'].map(parseSize)).toEqual([
    128 << 20,
    1 << 30,
    64e6,
    1.5 * 2 ** 30,
    5,
    7,
    1e9,
  ]);
  expect(['Mi', '-1', '1X', '1.0000001Ki', 1.5].map(parseSize)).toEqual(Array(5).fill(null));
  expect([0.5, '500m', '2', '1.25'].map(parseCpu)).toEqual([0.5, 0.5, 2, 1.25]);
  expect([-1, 'x', 0.0001, Number.NaN].map(parseCpu)).toEqual(Array(4).fill(null));
  for (const ms of [0, 1, 500, 2000, 60_000, 90_000, 86_400_000])
    expect(parseDuration(formatDuration(ms))).toBe(ms);
  expect([64e6, 1 << 30, 1536 << 20, 1000, 999].map(formatSize)).toEqual([
    '64M',
    '1Gi',
    '1536Mi',
    '1k',
    '999',
  ]);
  for (const bytes of [0, 1, 1000, 1024, 64e6, 128 << 20])
    expect(parseSize(formatSize(bytes))).toBe(bytes);
});
