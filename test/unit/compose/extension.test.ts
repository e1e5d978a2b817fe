/** Tests that every setting of a service or storage can be written in a Compose file. */
import { describe, expect, test } from 'vitest';
import { objectsIn } from '../../../crdt/compose/export/objects.ts';
import { composeText } from '../../../crdt/compose/export/project.ts';
import { passedFields } from '../../../crdt/compose/extension.ts';
import { origins } from '../../../crdt/compose/error-mapping.ts';
import { fieldNames } from '../../../crdt/compose/fields.ts';
import { replicationKeys } from '../../../crdt/compose/replication.ts';
import { namesInFile } from '../../../crdt/kinds/group.ts';
import { serviceKind } from '../../../crdt/kinds/service.ts';
import { storageKind } from '../../../crdt/kinds/storage.ts';
import { exportedAgain, read, service } from './project.ts';

const secrets = { secret: [], plain: [], stored: {} };

describe('every field has a Compose spelling or a reason', () => {
  test('of a service', () => {
    const reasons = {
      role: 'a project has one role, `x-trellis.role`',
      allow: '`x-trellis.allow`',
      dependsOn: '`depends_on` gives the order',
      exclusive: "a service on the project's host already runs once",
      lease: "services share the project's `x-trellis.lease`",
      files: 'Compose has `configs`',
      imageVersion: '`apply` sets it',
    };
    const spelled = [...fieldNames, ...Object.keys(origins), ...passedFields];
    const others = namesInFile(serviceKind.fields).filter((name) => !spelled.includes(name));
    expect(others.toSorted()).toEqual(Object.keys(reasons).toSorted());
  });

  test('of a storage', () => {
    const reasons = {
      role: '`x-trellis.role`',
      driver: 'follows from `x-trellis.copies` and `volume`',
      size: '`x-trellis.volume`',
      copies: '`x-trellis.copies`',
      standbys: '`x-trellis.copies`',
      path: 'projects are found by their path',
      exclusive: 'set whenever the hosts can hold leases',
      shared: 'shared files are mounted with `x-trellis.paths` or an NFS volume',
    };
    const others = namesInFile(storageKind.fields).filter((one) => !replicationKeys.includes(one));
    expect(others.toSorted()).toEqual(Object.keys(reasons).toSorted());
  });
});

describe('x-trellis', () => {
  const file = `name: shop
x-trellis:
  lease: { profile: wan }
  placement: { policy: order, hosts: [h2, h1] }
  backup: { repository: offsite, keep: { daily: 14 } }
services:
  web:
    image: demo/web:1
    cpus: 0.5
    expose: [80]
    environment: { A: b }
    deploy: { replicas: 2, update_config: { order: stop-first }, placement: { constraints: [node.labels.dc == east] } }
    x-trellis:
      scale: { max: 8, cpu: 70% }
      update: { before: [migrate, $$HOME], verify: [check], drain: 5m, healthTimeout: 10m, maxUnavailable: 25% }
      window: Sun 02:00-05:00
      env: { HOST: '{{host.name}}', CURRENCY: '{{config.currency}}', VERSION: '{{braces}}secret.x}}' }
      health: { http: /healthz }
      placement: { policy: pack }
      resources: { disk: 2Gi }
      secrets: [{ secret: tls-key, mode: 0400, onChange: reload }]
      reload: USR1
      relocatable: careful
      onIsolation: stop
      allow: [192.0.2.0/24]
  agent: { image: demo/agent:1, x-trellis: { count: { perHost: 2 } } }
  report: { image: demo/report:1, x-trellis: { run: '0 3 * * *', timeZone: Europe/Berlin } }`;

  test('adds its settings to those of the Compose fields', () => {
    const { services, storage, errors } = read(file, { secrets });
    expect(errors).toEqual([]);
    const objects = objectsIn(JSON.stringify({ apiVersion: 'trellis/v1', services, storage }));
    expect(objects.storage).toMatchObject([
      { lease: { profile: 'wan' }, placement: { policy: 'order' } },
    ]);
    expect(objects.services.find(({ name }) => name === 'shop-web')).toMatchObject({
      count: { perRole: { min: 2, max: 8 } },
      scale: { cpu: 70 },
      update: { order: 'stop-first', before: ['migrate', '$HOME'], drainMs: 300_000 },
      env: { A: 'b', HOST: '{{host.name}}' },
      health: { kind: 'http' },
      placement: { policy: 'pack', where: { dc: 'east' } },
      resources: { cpu: 0.5, diskBytes: 2 ** 31 },
      relocatable: 'careful',
    });
  });

  test('is exported without loss', () => {
    const {
      file: text,
      errors,
      before,
      after,
    } = exportedAgain(read(file, { secrets }), { secrets });
    expect([errors, after]).toEqual([[], before]);
    expect(text).not.toContain('cannot be');
  });

  test('exports sites and the names of volumes', () => {
    const { services, storage } = service('expose: [80]\nvolumes: [v:/v]');
    const objects = objectsIn(JSON.stringify({ apiVersion: 'trellis/v1', services, storage }));
    const text = composeText({
      project: 'my-shop1',
      services: objects.services,
      storage: objects.storage[0],
      sites: { 'shop.example.com': { service: 'my-shop1-a', include: 'acl a path $x' } },
      volumeNames: new Map([['v', 'files']]),
    });
    expect(text).toMatch(/shop\.example\.com:\s+service: a\s+include: acl a path \$\$x/);
    expect(text).toMatch(/v:\s+name: files/);
    expect(read(text).errors).toEqual([]);
  });

  test.each([
    ['x-trellis:\n  update:\n    drain: soon', /^6: services\.a\.x-trellis\.update\.drain /],
    ['x-trellis:\n  window: never', /^5: services\.a\.x-trellis\.window/],
    ['x-trellis:\n  scale: { cpu: 70% }', /^5: services\.a\.x-trellis\.scale needs `max`/],
    ['x-trellis:\n  scale: { max: 3, cpu: 70% }', /^5: .*x-trellis\.scale.* relative to `cpus`/],
    ['x-trellis:\n  scale: 3', /^5: services\.a\.x-trellis\.scale /],
    ['x-trellis:\n  secrets: 3\n  scale: [1]', /^\d: services\.a\.x-trellis\./],
    ['volumes: [v:/v]\nx-trellis: { count: 2 }', /^5: .*x-trellis\.count .* mounts project data/],
    ['x-trellis:\n  update: { before: [migrate] }', /^5: .*before needs `spread: true`/],
    ['network_mode: none\nuts: host\nhostname: a', /`uts: host`/],
  ])('reports the line and field of %j', (fields, words) => {
    expect(service(fields).errors[0]).toMatch(words);
  });

  test("reports an error in the project's settings at its line", () => {
    const text = 'services: { a: { image: x } }\nx-trellis:\n  volume: 1Gi\n  interval: 5s';
    expect(read(text).errors).toEqual([expect.stringMatching(/^4: x-trellis\.interval/)]);
  });
});

describe('{{secret.NAME}}', () => {
  test('refers to the secret where the file spells it out', () => {
    const env = {
      URL: 'postgres://app:{{secret.postgres-password}}@postgres:5432/app',
      DB_PASSWORD: '{{secret.postgres-password}}',
      API_TOKEN: 'Token {{secret.api}}',
    };
    const fields = `environment: ${JSON.stringify(env)}\ncommand: [run, '{{secret.api}}', '{{.Name}}', '{{host.name}}']`;
    const made = service(fields, { secrets });
    expect([made.errors, made.warnings, made.secrets]).toEqual([[], [], {}]);
    const command = ['run', '{{secret.api}}', '{{.Name}}', '{{braces}}host.name}}'];
    expect(made.a).toMatchObject({ env, command });
  });

  test('stays text, with a warning, if it comes from a variable or has spaces', () => {
    const variables = { GIVEN: '{{secret.api}}' };
    const made = service("environment: { A: $GIVEN, B: '{{ secret.b }}' }", { secrets, variables });
    expect(made.a['env']).toEqual({ A: '{{braces}}secret.api}}', B: '{{braces}} secret.b }}' });
    expect(made.warnings).toHaveLength(2);
  });
});
