/** Tests exporting projects as Compose files. Applying an export must change nothing. */
import { describe, expect, test } from 'vitest';
import { objectsIn } from '../../../crdt/compose/export/objects.ts';
import { composeText } from '../../../crdt/compose/export/project.ts';
import { exportedAgain, read } from './project.ts';

const beside = { './conf': '', './data/': '', './empty': null, './own.env': 'A=$$x' };

function exported(text: string) {
  const first = read(text, { beside, projectName: 'shop' });
  expect(first.errors).toEqual([]);
  return exportedAgain(first, { beside });
}

const of = (fields: string, top = '') =>
  `services:\n  a:\n    image: demo/a:1\n${fields
    .split('\n')
    .map((line) => `    ${line}`)
    .join('\n')}\n  b_1: { image: "demo/b:1", healthcheck: { test: "true" } }\n${top}`;

test.each([
  [
    'working_dir: /$${A-b}\ntmpfs: [/$$T]\nvolumes: ["/mnt/$${A-..}:/$$x", "v:/$$v"]\nlabels: { a: $$b }',
  ],
  ['tty: true\nstdin_open: true\ninit: true\nread_only: true'],
  ['command: [sh, -c, "echo $$HOME {{.Names}} {{ name }}"]\nentrypoint: ""'],
  ['environment: { A: "1", B: "yes", C: "a$$b", D: "{{host.name}}", E: "", F: "0440" }'],
  ['env_file: ./own.env\nlabels: { traefik.enable: "true", rule: "Host(`a`)" }'],
  [
    'ports: ["8080:80", "53:53/udp", "127.0.0.1:9000:9000", { target: 25, published: 25, mode: host }]\nexpose: [90, "91/udp"]',
  ],
  [
    'volumes: ["v:/v", "v:/ro:ro", "./data:/d", "./empty:/e", "../up:/up", "/anonymous", ".:/all:ro"]',
  ],
  [
    'volumes: [{ type: volume, source: v, target: /v, volume: { nocopy: true, subpath: a/b } }, { type: tmpfs, target: /t, tmpfs: { size: 9 } }]',
  ],
  ['volumes: ["/mnt/x:/x:ro,rslave", "/proc:/host/proc"]\ndevices: [/dev/kvm]\nprivileged: true'],
  ['volumes: ["./conf:/etc/conf"]\nsecrets: [s]'],
  ['volumes: ["./conf:/etc/conf", "./conf:/again:ro", "./own.env:/own.env:ro"]'],
  ['depends_on: { b_1: { condition: service_healthy } }\nrestart: "on-failure:3"'],
  ['depends_on: { b_1: { condition: service_started, restart: true } }'],
  ['depends_on: { b_1: { condition: service_completed_successfully } }\nrestart: always'],
  ['links: ["b_1:database"]\nrestart: "no"'],
  ['healthcheck: { test: [CMD, a, "$$b"], interval: 1m30s, start_period: 500ms, retries: 9 }'],
  ['healthcheck: { test: "curl $$X" }'],
  ['healthcheck: { disable: true }'],
  ['hostname: mail\ndomainname: a.test\ncontainer_name: my.mail'],
  ['container_name: main.store'],
  ['networks: { n: { ipv4_address: 10.9.0.5, aliases: [x] }, default: , shared: }'],
  ['networks: [back]'],
  ['networks: []'],
  ['network_mode: host\nports: ["8123:8123"]\nexpose: [77]'],
  ['network_mode: "service:b_1"\npid: host\nipc: host'],
  ['security_opt: [no-new-privileges, "apparmor=unconfined"]\nuser: "1000:1000"\ngroup_add: [44]'],
  ['cap_drop: [ALL]\ncap_add: [CHOWN, NET_ADMIN]'],
  [
    'mem_limit: 64m\ncpus: 0.25\nshm_size: 1000000\npids_limit: 7\ncpuset: "0"\nstop_grace_period: 1h',
  ],
  ['ulimits: { nproc: 9, nofile: { soft: 1, hard: 2 } }\nsysctls: { net.core.somaxconn: 9 }'],
  [
    'logging: { options: { max-size: 1m, max-file: 2 } }\nstop_signal: SIGINT\nplatform: linux/amd64',
  ],
  ['gpus: all'],
  [
    'deploy: { update_config: { parallelism: 2, order: stop-first, failure_action: pause, monitor: 30s } }',
  ],
  ['gpus: [{ count: 2 }]'],
  ['gpus: [{ device_ids: ["0", "1"] }]\nruntime: nvidia'],
  [
    'dns: [1.1.1.1]\ndns_search: [a.test]\ndns_opt: [x]\nextra_hosts: ["a:1.1.1.1", "h:host-gateway"]',
  ],
  ['scale: 3\nvolumes: ["v:/v"]'],
  ['scale: 3'],
  ['scale: 0\nvolumes: ["v:/v"]'],
  ['deploy: { mode: global, placement: { constraints: [node.labels.a == b] } }'],
  ['deploy: { replicas: 4, placement: { max_replicas_per_node: 2 } }'],
  ['x-trellis: { spread: true }'],
])('a project is unchanged after exporting and reading it again: %j', (fields) => {
  const top = `volumes: { v: }
networks: { n: { ipam: { config: [{ subnet: 10.9.0.0/24 }] } }, back: { internal: true }, shared: { external: true, name: other_net } }
secrets: { s: { content: hidden } }`;
  const { errors, before, after, file } = exported(of(fields, top));
  expect(errors, file).toEqual([]);
  expect(after, file).toBe(before);
  expect(file).not.toContain('cannot be expressed');
  expect(file).not.toContain('hidden');
});

test('exports `copies: 0` and the original service names', () => {
  const { file, before, after } = exported(
    'x-trellis: { copies: 0 }\nservices: { My_App: { image: x, volumes: ["v:/v"] } }\nvolumes: { v: }',
  );
  expect(after).toBe(before);
  expect(file)
    .toBe(`# Project shop as a Compose file: applying it with \`trellis apply --project shop\` changes nothing.
name: shop
x-trellis:
  copies: 0
services:
  My_App:
    image: x
    volumes:
      - v:/v
volumes:
  v:
`);
});

test('applies, exports and validates replication settings', () => {
  const compose = (settings: string): string =>
    `x-trellis: { ${settings} }\nservices: { app: { image: x } }`;
  const { file, before, after } = exported(
    compose('replication: rsync, interval: 10s, keepHourly: 0, keepDaily: 30, dataDisk: required'),
  );
  expect(after).toBe(before);
  expect(file).toContain('replication: rsync\n  interval: 10s\n  keepHourly: 0\n  keepDaily: 30');
  expect(file).toContain('dataDisk: required');
  expect(JSON.stringify(read(compose('keepDaily: 900')).errors)).toContain('x-trellis.keepDaily');
});

test('applies, exports and validates backup settings', () => {
  const compose = (backup: string): string =>
    `x-trellis: { backup: { ${backup} } }\nservices: { app: { image: x } }`;
  const { file, before, after } = exported(
    compose("repository: nas, schedule: '0 3 * * *', timeZone: Asia/Tokyo, keep: { daily: 3 }"),
  );
  expect(after).toBe(before);
  expect(file).toMatch(/repository: nas\n.*0 3 \* \* \*.*\n.*Asia\/Tokyo\n +keep:\n +daily: 3/);
  for (const [backup, field] of [
    ['schedule: "@daily"', 'repository'],
    ['repository: nas, schedule: once', 'x-trellis.backup.schedule'],
    ['repository: nas, keep: { last: 0 }', 'x-trellis.backup.keep.last'],
  ] as const)
    expect(JSON.stringify(read(compose(backup)).errors)).toContain(field);
});

describe('services that did not come from a Compose file', () => {
  const service = { role: 'web', image: 'demo/web:1', ports: [{ name: 'http', container: 80 }] };
  const written = (more: object, storage = {}) => {
    const text = { apiVersion: 'trellis/v1', services: { web: { ...service, ...more } }, storage };
    const { services } = objectsIn(JSON.stringify(text));
    expect(services).toHaveLength(1);
    return composeText({ project: 'site', services, storage: undefined });
  };

  test('are exported as far as Compose can express them', () => {
    const file = written({ count: { perRole: 2 }, env: { A: '1' } });
    expect(file).toContain('creates a separate project site, without their data');
    expect(file).toContain('  web:\n    image: demo/web:1\n    environment:\n      A: "1"');
    expect(file).toContain('replicas: 2');
  });

  test('get a comment that lists the settings Compose cannot express', () => {
    const file = written({
      env: { DB: '{{host.name}}' },
      health: { http: { port: 'http', path: '/' } },
      relocatable: 'no',
    });
    // Compose has no port names, which the health check refers to as well.
    expect(file).toMatch(/^# {3}web: ports, health\b/m);
  });
});
