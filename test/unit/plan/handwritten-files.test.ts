/** Tests handwritten files: shorthands from other tools, habits from other formats, and files of the wrong type. */
import { describe, expect, test } from 'vitest';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import { isComposeText } from '../../../daemon/compose/compose-text.ts';

const head = 'apiVersion: trellis/v1\nservices:\n';

function read(text: string) {
  const made = parseDesiredFile(text, 'site.yaml');
  return 'ok' in made
    ? { services: made.ok.services, errors: [] }
    : { services: [], errors: made.errors.map(({ line, message }) => `${line}: ${message}`) };
}

/** Parses a service with the given fields. Returns the errors, or the service without its name, role and image. */
function service(fields: string) {
  const lines = fields.split('\n').map((line) => `    ${line}\n`);
  const { services, errors } = read(`${head}  a:\n    role: web\n    image: x\n${lines.join('')}`);
  const { name: _name, role: _role, image: _image, ...rest } = services[0] ?? {};
  return errors.length > 0 ? errors : rest;
}

describe('port shorthands', () => {
  const open = { expose: 'public' };

  test('publishes HOST:CONTAINER on every host, and exposes a single number only to other services', () => {
    expect(service("ports: ['8080:80', '8443:443/tcp', '53:53/UDP', 9000, '9001']")).toEqual({
      ports: [
        { name: 'p80', container: 80, host: 8080, ...open },
        { name: 'p443', container: 443, host: 8443, ...open },
        { name: 'p53-udp', container: 53, host: 53, protocol: 'udp', ...open },
        { name: 'p9000', container: 9000 },
        { name: 'p9001', container: 9001 },
      ],
      publish: { p80: 'cluster', p443: 'cluster', 'p53-udp': 'cluster' },
    });
    expect(service('ports: [8080: 80]')).toEqual(service("ports: ['8080:80']"));
    expect(service('ports: 8080:80')).toEqual(service("ports:\n  - '8080:80'"));
    expect(service("ports: ['127.0.0.1:8080:80']")).toMatchObject({ publish: { p80: 'loopback' } });
    expect(service("ports: ['10.0.0.7:80:80', '10.0.0.8:80:80']")).toMatchObject({
      publish: { p80: '10.0.0.7', 'p80-10-0-0-8': '10.0.0.8' },
    });
  });

  test('gives unnamed ports unique names', () => {
    expect(
      service("ports: [{ container: 80, host: 81 }, '82:80', { name: p90, container: 90 }, 90]"),
    ).toMatchObject({
      ports: [{ name: 'p80' }, { name: 'p80-82' }, { name: 'p90' }, { name: 'p90-more' }],
    });
  });

  test.each([
    ["['8000-8010:8000-8010']", 'is a range; list each port separately'],
    ["['10.0.0.700:80:80']", 'contains 10.0.0.700, which is not a host IP address'],
    ["['10.0.0.7:80:80', '80:81']", 'host port 80/tcp is used twice'],
    ['[http]', "is not a valid port; write '8080:80'"],
    ["['99999:80']", 'must be a whole number from 1 to 65535'],
    ['[{ target: 80, published: 8080 }]', '.target; use `container` instead'],
  ])('rejects %s with an explanation', (ports, words) => {
    const errors = service(`ports: ${ports}`);
    expect(errors).toEqual(expect.arrayContaining([expect.stringMatching(/^6: /)]));
    expect(errors).toEqual(expect.arrayContaining([expect.stringContaining(words)]));
  });
});

test.each([
  ['command: sh -c "echo hi"', { command: ['sh', '-c', 'echo hi'] }],
  ['entrypoint: /bin/app --quiet', { entrypoint: ['/bin/app', '--quiet'] }],
  ['env: [A=1, B=x=y]', { env: { A: '1', B: 'x=y' } }],
  ['count: 3', { count: { perRole: { min: 3, max: 3 } } }],
  ['labels: [team=shop]', { labels: { team: 'shop' } }],
  ['tmpfs: /run', { tmpfs: ['/run'] }],
  ['networks: { shop: db }', { networks: { shop: ['db'] } }],
  ['capDrop: all', { capDrop: ['ALL'] }],
  ['stopSignal: sigint', { stopSignal: 'SIGINT' }],
  ['restart: unless-stopped', { restart: 'always' }],
  ['restart: on-failure:3', { restart: 'on-error:3' }],
  ['restart: no', { restart: 'never' }],
  ['readOnly: yes', { readOnly: true }],
  ['init: Off', { init: false }],
  ['logFiles: "3"', { logFiles: 3 }],
  ['shmSize: 256 MiB', { shmSize: 256 << 20 }],
  ['stopGrace: 10 Seconds', { stopGraceMs: 10_000 }],
  ['stopGrace: " 500MS "', { stopGraceMs: 500 }],
  ['resources: { memory: "512m " }', { resources: { memoryBytes: 512 << 20 } }],
])('accepts the shorthand %s', (fields, expected) => {
  expect(service(fields)).toEqual(expected);
});

test('allows a health check without a port name if there is one port, and a dependency given as a plain name', () => {
  const { services, errors } = read(`${head}  web:
    { role: " web ", image: x, ports: [80], health: { http: /healthz }, dependsOn: [db] }
  db: { role: web, image: x, ports: [5432], health: { tcp: p5432 } }
`);
  expect(errors).toEqual([]);
  expect(services).toMatchObject([
    { name: 'db', health: { kind: 'tcp', port: 'p5432' } },
    {
      role: 'web',
      health: { kind: 'http', port: 'p80', path: '/healthz' },
      dependsOn: [{ service: 'db' }],
    },
  ]);
});

test.each([
  [
    'command: cd /app && ./run',
    'uses shell syntax but is not run by a shell; write [sh, -c, "cd /app && ./run"]',
  ],
  ['stopGrace: 10', "such as '10s'"],
  ['stopGrace: 5M', 'must be a duration'],
  ['mem_limit: 512m', 'use `resources.memory` instead'],
  ['environment: { A: 1 }', 'use `env` instead'],
  ['zzzzzz: 1', 'valid fields are role, image'],
  ['zzzzzz: 1', 'more: `trellis help file services`'],
  ['follows: My_Data', 'use my-data'],
])('rejects %s and suggests a correction', (fields, words) => {
  expect(service(fields)).toEqual([expect.stringContaining(words)]);
});

test('rejects two storages with the same path, and suggests `mounts`', () => {
  const storage = (name: string) => `  ${name}: { role: web, path: /data }\n`;
  const text = `apiVersion: trellis/v1\nstorage:\n${storage('one')}${storage('two')}`;
  expect(read(text).errors).toEqual([expect.stringContaining('`mounts: { /data: files }`')]);
});

test('rejects a health check on an unknown port, and lists the known ports', () => {
  expect(service('ports: [80, 90]\nhealth: { tcp: http }')).toEqual([
    expect.stringContaining('no port named http; its ports are p80, p90'),
  ]);
});

test('does not report a second error for a reference to an invalid port', () => {
  expect(
    service('ports: [{ name: Web!, container: 80 }]\nhealth: { http: { port: web } }'),
  ).toEqual([expect.stringContaining('ports[0].name must be')]);
});

test.each([
  ['# syntax=docker/dockerfile:1\nFROM debian:12\nRUN true\n', 'is a Dockerfile'],
  ['[Unit]\nDescription=x\n', 'is a systemd unit'],
  ['[Container]\nImage=nginx\n', 'is a systemd unit'],
  ['# settings\nDB_HOST=db\nDB_PORT=1\n', 'is a list of variables, such as an .env'],
  ['title = "x"\n[services.web]\n', 'is an INI or TOML file'],
  ['#!/bin/sh\ndocker run nginx\n', 'is a script, not a service definition'],
  ['docker run -p 80:80 nginx\n', 'is a command line, not a service definition'],
  ['job "web" {\n  group "web" {}\n}\n', 'is a Nomad or Terraform file'],
  ['--- a/site.yaml\n+++ b/site.yaml\n', 'is a patch'],
  [
    'apiVersion: v1\nkind: Service\n---\napiVersion: v1\nkind: Pod\n',
    'Kubernetes manifest (Service)',
  ],
  ['- hosts: all\n', 'defines no services: a Trellis file starts with'],
  ['Hello\n\nIt is a text.\n', 'defines no services: a Trellis file starts with'],
  [`${head}<<<<<<< HEAD\n  a: {}\n=======\n`, '3: contains merge conflict markers'],
  [`{\n // by hand\n "apiVersion": "trellis/v1" }`, '2: comments must start with `#`'],
  [`${head}  a:\n    role:web\n    image:x\n`, '4: services.a: a space is missing after the colon'],
  ['apiVersion:trellis/v1\nservices:\n  a: 1\n', '1: a space is missing after the colon'],
  [`${head}  a: { env: { A: {{host.name}} } }\n`, '3: a value that starts with `{{` needs quotes'],
  [`${head}  a: { env: { A: !b } }\n`, 'needs quotes: "!b"'],
])('gives a specific error message for %j', (text, words) => {
  expect(read(text).errors.join('\n')).toContain(words);
});

test('does not mistake a Trellis file with a misspelled apiVersion for a Compose file', () => {
  expect(isComposeText('ApiVersion: trellis/v1\nservices: {}\n')).toBe(false);
  expect(isComposeText("{'services': {}}")).toBe(true);
  expect(isComposeText('{"name":"shop","services":{}}')).toBe(true);
  expect(isComposeText('{"services":{},"apiVersion":"trellis/v1"}')).toBe(false);
  expect(read('apiversion: trellis/v1\nservices: {}\n').errors[0]).toContain('mean apiVersion?');
});
