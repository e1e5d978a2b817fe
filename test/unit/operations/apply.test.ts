import { createHash } from 'node:crypto';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import type { PlanAnswer } from '../../../daemon/answers/edit.ts';
import { applyReport, planReport } from '../../../daemon/commands/views/desired.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { exportOperations } from '../../../daemon/operations/desired/export.ts';
import { hasRegistry } from '../../../daemon/operations/images/apply-images.ts';
import { imageOperations } from '../../../daemon/operations/images/image.ts';
import { serviceStatuses } from '../../../daemon/health/services/service-rows.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { knownLevel, levelPut } from '../../../crdt/levels.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { Hash } from '../../../crdt/ids.ts';
import type { Blobs } from '../../../plugins/api.ts';
import { encodeManifest } from '../../../plugins/docker/images/manifest.ts';
import { eventually } from '../../await.ts';
import { FakeNode, runOperation, session } from './fake-node.ts';
import type { RunOptions } from './fake-node.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';
import { makeStyle } from '../../../daemon/commands/terminal.ts';

const file = (image = 'demo/site:1', more = '') => `
apiVersion: trellis/v1
roles:
  web: { minHosts: 1 }
services:
  site:
    role: web
    image: ${image}
    count: { perRole: { min: 2, max: 2 } }
    ports: [ { name: http, container: 80 } ]
${more}`;

let node: FakeNode;
beforeEach(() => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const name of ['h1', 'h2']) node.host(name).roles = ['web'];
});

const given = (text: string, more: object = {}) => ({
  text,
  fileName: 'site.yaml',
  source: 'site.yaml',
  ...more,
});

const apply = (text: string, more: object = {}, options: RunOptions = {}) =>
  runOperation(applyOperations, 'desired/apply', given(text, more), {
    node,
    ...options,
  }) as Promise<ApplyAnswer>;

const run = (name: string, params: object) =>
  runOperation([...applyOperations, ...exportOperations], name, params, { node });

function heads(): string {
  return JSON.stringify([node.doc.heads(), node.committed?.pointerHash]);
}

describe('apply', () => {
  test('edits, plans and commits in one step, and changes nothing when repeated', async () => {
    const first = await apply(file());
    expect(first.hash).toMatch(/^[0-9a-f]{64}$/);
    expect(first.plan?.steps.map(({ kind, service }) => `${kind} ${service}`)).toEqual([
      'start site',
      'start site',
    ]);
    expect(node.committed?.plan.placements.length).toBe(2);
    expect(node.envView().numbers.get('site/http')).toBeGreaterThanOrEqual(20_000);
    const before = heads();
    const second = await apply(file());
    expect([second.hash, second.changed, second.plan?.steps, heads()]).toEqual([
      null,
      0,
      [],
      before,
    ]);
  });

  test('returns the plan and the changes in a dry run without applying them', async () => {
    const before = heads();
    const dry = await apply(file(), { dryRun: true }, { isLoggedOut: true });
    expect(heads()).toBe(before);
    expect(dry.plan?.steps.length).toBe(2);
    expect(dry.changes).toContainEqual({
      path: 'services/site/image',
      from: null,
      to: 'demo/site:1',
    });
  });

  test('rejects a port that another service publishes on every host, and names that service', async () => {
    const publishing = (name: string, role: string, port: string) => `
apiVersion: trellis/v1
services:
  ${name}: { role: ${role}, image: x, ports: [ { name: http, container: 80, ${port} } ] }
`;
    await apply(publishing('wiki', 'web', 'host: 8080, reach: cluster'));
    await expect(
      apply(publishing('blog', 'lb', 'host: 8080, reach: cluster'), { source: 'blog.yaml' }),
    ).rejects.toMatchObject({
      code: 'FILE_INVALID',
      details: {
        reason: expect.stringMatching(
          /^line 4: services.blog.ports: port 8080\/tcp belongs to service wiki; publish another, or publish it on one host only: .*`reach: host`/,
        ),
        errors: [{ path: 'services.blog.ports', line: 4 }],
      },
    });
    // Each alternative that the error suggests is accepted.
    for (const port of ['host: 8081, reach: cluster', 'host: 8080', 'host: 8080, reach: loopback'])
      await apply(publishing('blog', 'lb', port), { source: 'blog.yaml' });
  });

  test('rejects a port for an existing service if another service uses it on the host that stores its data', async () => {
    node.host('h3').roles = ['db'];
    const project = (name: string, port: number, more = '', above = '') =>
      apply(
        `${above}
apiVersion: trellis/v1
services:
  ${name}:
    role: db
    image: x
    follows: ${name}data
    ports: [ { name: http, container: 80, host: ${port}${more} } ]
storage:
  ${name}data: { role: db, path: /srv/${name} }
`,
        { source: `${name}.yaml` },
      );
    await project('wiki', 8080);
    await project('blog', 8081);
    await expect(project('blog', 8080)).rejects.toMatchObject({
      code: 'FILE_INVALID',
      details: {
        reason: expect.stringMatching(
          /^line 8: .*port 8080 of h3 belongs to service wiki, and blog has its data on h3; publish another, or move/,
        ),
      },
    });
    // A file that is too large for line lookup is still rejected, without a line number.
    await expect(project('blog', 8080, '', `# ${'-'.repeat(70_000)}`)).rejects.toMatchObject({
      details: { reason: expect.stringMatching(/^services\.blog\.ports: port 8080 of h3 belongs/) },
    });
    await project('blog', 8080, ', reach: loopback');
  });

  test('rejects a file that exceeds the edit size limit before planning', async () => {
    const service = (i: number) =>
      `  s${i}: { role: web, image: x, env: { A: ${'a'.repeat(900)} } }\n`;
    const text = `apiVersion: trellis/v1\nservices:\n${Array.from({ length: 1_200 }, (_, i) => service(i)).join('')}`;
    for (const call of ['desired/apply', 'plan/show'])
      await expect(run(call, { text })).rejects.toMatchObject({ code: 'EDIT_TOO_LARGE' });
  });

  test('edits without planning when --no-plan is given', async () => {
    const answer = await apply(file(), { noPlan: true });
    expect([answer.hash === null, answer.plan, node.committed]).toEqual([false, null, null]);
  });

  test('changes nothing without a login', async () => {
    const before = heads();
    await expect(apply(file(), {}, { isLoggedOut: true })).rejects.toMatchObject({
      code: 'LOGIN_REQUIRED',
    });
    expect(heads()).toBe(before);
  });

  test.each([
    ['FILE_INVALID', 'services: { site: { rolle: web, image: x, role: web } }', 'rolle'],
    ['NOT_SUPPORTED', 'storage: { data: { role: web, driver: external, path: /srv/x } }', 'line 3'],
    ['NOT_SUPPORTED', 'services: { db: { role: web, image: x, config: {} } }', 'config'],
  ])('fails with %s, names the field or line, and changes nothing', async (code, text, words) => {
    const before = heads();
    const refused = apply(`# a file\napiVersion: trellis/v1\n${text}\n`);
    await expect(refused).rejects.toMatchObject({ code });
    await expect(refused).rejects.toThrow(words);
    expect(heads()).toBe(before);
  });

  const publishing = (port: number): string =>
    `apiVersion: trellis/v1\nservices:\n  git:\n    role: web\n    image: x\n    ports:\n      - { name: a, container: 80, host: ${port} }\n`;

  test('accepts port 22 once SSH uses another port on every host', async () => {
    const withSsh = (onH3: readonly number[] | 'offline') => {
      const remote: RunOptions['remote'] = async (host) => {
        if (host !== node.host('h3').id) return { sshPorts: [2222] };
        if (onH3 === 'offline') throw new ClusterError('HOST_UNREACHABLE', { host: 'h3' });
        return { sshPorts: onH3 };
      };
      return apply(publishing(22), {}, { remote });
    };
    await expect(withSsh([22, 2222])).rejects.toThrow(
      /line 7: services\.git\.ports\[0\]\.host: port 22 belongs to SSH on h3; .*sshd_config/,
    );
    await expect(withSsh('offline')).rejects.toThrow(
      'h3 did not confirm that SSH uses another port',
    );
    expect((await withSsh([2222])).hash).not.toBe(null);
    expect((await withSsh('offline')).hash).toBe(null);
  });

  test.each([
    ['health: { exec: [a], retries: 120 }'],
    ['health: { exec: [a], interval: 24h }'],
    ['env: { "Logging:Level": debug }'],
    [`ports: [${Array.from({ length: 256 }, (_, i) => `'${5_000 + i}:${5_000 + i}'`).join()}]`],
  ])('accepts raised limit %# only at feature level 7 or higher', async (field) => {
    const text = `apiVersion: trellis/v1\nservices: { a: { role: web, image: x, ${field} } }`;
    node.doc.edit(session.id, 'lower', [levelPut(6)]);
    await expect(apply(text)).rejects.toThrow('trellis env set level 7');
    node.doc.edit(session.id, 'raise', [levelPut(knownLevel)]);
    expect((await apply(text)).hash).not.toBe(null);
  });

  test('rejects ports that Trellis itself uses, with the line number', async () => {
    const on = (port: number) => apply(publishing(port));
    await expect(on(8443)).rejects.toThrow(/port 8443 belongs to Trellis itself on h1.*--api /);
    node.setFact('lease', 'h2', { v: 1, leasePort: 7441 });
    for (const port of [7440, 7441]) await expect(on(port)).rejects.toThrow('Trellis itself');
    expect((await on(8080)).hash).not.toBe(null);
  });

  test('names all unsupported fields at once', async () => {
    const refused = apply(file('demo/site:1', '    config: {}\n    storage: {}\n'));
    await expect(refused).rejects.toThrow(
      /^config inside a service, storage \(use follows\) is not supported yet; remove it from line 11, 12 of site.yaml/,
    );
  });

  test('fails with STALE if a field was changed elsewhere, unless --overwrite is given', async () => {
    await apply(file());
    const scale = { service: 'site', count: '3' };
    await runOperation(serviceOperations, 'service/scale', scale, { node });
    const before = heads();
    const stale = apply(file('demo/site:2'));
    await expect(stale).rejects.toMatchObject({ code: 'STALE' });
    await expect(stale).rejects.toThrow('services/site/count/perRole/max (now 3)');
    expect(heads()).toBe(before);
    expect((await apply(file('demo/site:2'), { overwrite: true })).changed).toBeGreaterThan(0);
    expect(node.envView().services.get('site')?.count.perRole).toEqual({ min: 2, max: 2 });
  });

  test('does not fail with STALE after a command that set a field to its current value', async () => {
    const one = (image: string, more = '') =>
      `apiVersion: trellis/v1\nservices:\n  blog: { role: web, image: ${image} }\n${more}`;
    await apply(one('demo/blog:1', '  old: { role: web, image: x }\n'));
    const scale = (service: string, count: string) =>
      runOperation(serviceOperations, 'service/scale', { service, count }, { node });
    expect(await scale('blog', '1')).toMatchObject({ hash: null, changed: 0 });
    // Write the unchanged counts explicitly, as a host with an older release does.
    const written = ['blog', 'old'].flatMap((name) => {
      const object = node.envView().services.get(name)?.id ?? ('names' as const);
      return ['min', 'max'].map((end) => ({
        object,
        pointer: `/count/perRole/${end}`,
        value: 1,
      }));
    });
    node.doc.edit(session.id, 'scale to 1', written);
    expect((await apply(one('demo/blog:2'), { prune: true })).pruned).toEqual(['service old']);
    expect(node.envView().services.get('blog')?.image).toBe('demo/blog:2');
    await scale('blog', '2');
    await expect(apply(one('demo/blog:3'))).rejects.toThrow(/perRole\/max \(now 2\), .*min/);
  });

  test('refuses to scale a per-host service to a total count', async () => {
    const agent = 'agent: { role: web, image: x, count: { perHost: { min: 1, max: 1 } } }';
    await apply(`apiVersion: trellis/v1\nservices: { ${agent} }\n`);
    const scale = (more: object) =>
      runOperation(serviceOperations, 'service/scale', { service: 'agent', ...more }, { node });
    const before = heads();
    for (const dryRun of [true, false])
      await expect(scale({ count: 3, dryRun })).rejects.toThrow(
        'service agent has no total instance count: it runs 1 on each host with the role web; set the count per host with `trellis service scale agent N --per-host`',
      );
    await expect(scale({ count: 0 })).rejects.toThrow('with `trellis service stop agent`');
    await expect(scale({ count: 3 })).rejects.toMatchObject({ code: 'CONFLICT' });
    expect(heads()).toBe(before);
    await scale({ count: 2, perHost: true });
    expect(node.envView().services.get('agent')?.count).toEqual({ perHost: { min: 2, max: 2 } });
  });

  test('names manually changed objects that --prune would remove', async () => {
    const old = (image: string) => file('demo/site:1', `  old: { role: web, image: ${image} }\n`);
    await apply(old('demo/old:1'));
    await apply(old('demo/old:2'), { was: old('demo/old:1') });
    const before = heads();
    const gone = apply(file(), { prune: true });
    await expect(gone).rejects.toThrow('services/old (which would be removed)');
    await expect(gone).rejects.toThrow(
      'review the change with `trellis history services/old --values`',
    );
    expect(heads()).toBe(before);
  });

  test('prunes objects that were only scaled, as shown in the dry run', async () => {
    await apply(file());
    const scale = { service: 'site', count: '3' };
    await runOperation(serviceOperations, 'service/scale', scale, { node });
    const nothing = 'apiVersion: trellis/v1\n';
    const shown = await apply(nothing, { prune: true, dryRun: true });
    const gone = await apply(nothing, { prune: true, seenPlan: shown.plan?.id });
    expect([gone.pruned, node.committed?.plan.placements]).toEqual([
      ['role web', 'service site'],
      [],
    ]);
  });

  test('removes objects that are no longer in the file only with --prune', async () => {
    await apply(file('demo/site:1', '  old: { role: web, image: demo/old:1 }\n'));
    expect((await apply(file())).pruned).toEqual([]);
    expect(node.envView().services.has('old')).toBe(true);
    expect((await apply(file(), { prune: true, dryRun: true })).pruned).toEqual(['service old']);
    expect(node.envView().services.has('old')).toBe(true);
    await apply(file(), { prune: true });
    expect(node.envView().services.has('old')).toBe(false);
    expect(node.committed?.plan.placements.every(({ serviceName }) => serviceName === 'site')).toBe(
      true,
    );
  });

  describe('two files with the same name', () => {
    const of = (name: string, more = '') =>
      `apiVersion: trellis/v1\nroles: { web: {} }\nservices:\n  ${name}: { role: web, image: x }\n${more}`;
    const as = (source: string, more: object = {}) => ({ source, fileName: 'app.yaml', ...more });
    const services = () => [...node.envView().services.keys()];

    test("are separate sources that do not prune each other's objects", async () => {
      await apply(of('shop'), as('/srv/a/app.yaml'));
      const pruned = await apply(of('blog'), as('/srv/b/app.yaml', { prune: true }));
      expect([pruned.pruned, services()]).toEqual([[], ['blog', 'shop']]);
      const text = of('wiki');
      expect((await apply(text, as('/srv/b/app.yaml', { prune: true }))).pruned).toEqual([
        'service blog',
      ]);
      expect(services()).toEqual(['shop', 'wiki']);
    });

    test('that used to share a source are separated by which objects were created together', async () => {
      await apply(of('shop', '  cart: { role: web, image: x }\n'), as('app.yaml'));
      await apply(of('blog', '  feed: { role: web, image: x }\n'), as('app.yaml'));
      const answer = await apply(of('shop'), as('/srv/a/app.yaml', { prune: true }));
      expect([answer.pruned, services()]).toEqual([['service cart'], ['blog', 'feed', 'shop']]);
      expect(node.envView().services.get('shop')?.source).toBe('/srv/a/app.yaml');
      const again = await apply(of('shop'), as('/srv/a/app.yaml', { prune: true }));
      expect([again.hash, again.pruned]).toEqual([null, []]);
    });

    test('cannot be pruned without a source, because that would affect all files', async () => {
      const { text } = given(of('shop'));
      for (const name of ['desired/apply', 'desired/diff', 'plan/show'])
        await expect(run(name, { text, prune: true })).rejects.toMatchObject({ code: 'USAGE' });
    });

    test('can be exported by full path or by file name', async () => {
      await apply(of('shop'), as('/srv/a/app.yaml'));
      for (const source of ['/srv/a/app.yaml', 'app.yaml']) {
        const answer = (await run('desired/export', { format: 'json', source })) as {
          services: object;
        };
        expect(Object.keys(answer.services)).toEqual(['shop']);
      }
    });
  });

  test('agrees with diff, and names the fields that belong to another file', async () => {
    const limited = file('demo/site:1', '    resources: { memory: 64Mi }\n');
    await apply(limited, { source: '/srv/a.yaml' });
    const copy = { source: '/srv/b.yaml' };
    const foreign = [
      { object: 'service site', source: '/srv/a.yaml', fields: ['resources/memoryBytes'] },
    ];
    expect(await apply(file(), copy)).toMatchObject({ hash: null, changes: [], foreign });
    const diff = (text: string, more: object) => run('desired/diff', given(text, more));
    expect(await diff(file(), copy)).toMatchObject({ changes: [], foreign });
    expect(await diff(limited, copy)).toMatchObject({ changes: [], foreign: [] });
    const taken = await apply(file(), { ...copy, overwrite: true });
    expect(taken).toMatchObject({ foreign: [] });
    expect(node.envView().services.get('site')?.resources).toEqual({});
  });

  test('prunes objects that an older release accepted but this release considers invalid', async () => {
    await apply(file('demo/site:1', '  old: { role: web, image: demo/old:1 }\n'));
    const { id } = node.envView().services.get('old') ?? { id: 'names' as const };
    const put = { object: id, pointer: '/image', value: 'https://hub.docker.com/_/nginx' };
    node.doc.edit(session.id, 'by another release', [put]);
    expect(node.envView().problems.length).toBe(1);
    expect((await apply(file(), { prune: true, overwrite: true })).pruned).toEqual(['service old']);
    expect(node.envView().problems).toEqual([]);
  });

  test('warns once that storage pinned to one host cannot fail over', async () => {
    const pinned = (host: string) => `apiVersion: trellis/v1
services: { photos: { role: web, image: x, follows: photos } }
storage:
  photos:
    { role: web, driver: sync, exclusive: true, path: /srv/photos, placement: { policy: pinned, hosts: [${host}] } }
`;
    const source = 'photos';
    const reported = async (answer: Promise<unknown>): Promise<readonly string[]> => {
      const { plan, warnings = plan?.warnings } = (await answer) as Partial<
        ApplyAnswer & PlanAnswer
      >;
      return (warnings ?? []).filter((warning) => warning.includes('photos'));
    };
    const words = (host: string) =>
      `storage photos can only run on ${host}: no other host can take over if it fails`;
    expect(await reported(apply(pinned('h1'), { source, dryRun: true }))).toEqual([words('h1')]);
    expect(await reported(apply(pinned('h1'), { source }))).toEqual([words('h1')]);
    expect(await reported(apply(pinned('h1'), { source }))).toEqual([]);
    expect(await reported(run('plan/show', given(file())))).toEqual([]);
    expect(await reported(apply(file()))).toEqual([]);
    expect(await reported(apply(pinned('h2'), { source }))).toEqual([words('h2')]);
  });

  test('reports services that fit on no host, and runs the rest', async () => {
    const answer = await apply(
      file(
        'demo/site:1',
        '  far: { role: mail, image: demo/far:1, count: { perRole: { min: 1, max: 1 } } }\n',
      ),
    );
    expect(answer.plan?.unplaceable.map(({ service }) => service)).toEqual(['far']);
    expect(node.committed?.plan.placements.length).toBe(2);
  });

  test('commits no plan when the edit is rejected', async () => {
    node.refusal = new ClusterError('DISK_FULL', { dir: '/x', reason: 'no room' });
    await expect(apply(file())).rejects.toMatchObject({ code: 'DISK_FULL' });
    expect(node.committed).toBe(null);
  });

  test('pushes local-only images to the cluster as part of the same edit', async () => {
    const pushed: string[] = [];
    const runtime: RunOptions['runtime'] = {
      localImageId: (image) => Promise.resolve(image === 'demo/site:1' ? 'sha256:1' : null),
      pushImage: (reference) => {
        pushed.push(reference);
        const manifest = 'ab'.repeat(32) as never;
        return Promise.resolve({
          reference,
          manifest,
          imageId: 'sha256:1',
          sizeBytes: 7,
          layers: [],
        });
      },
    };
    await expect(apply(file(), { noPush: true }, { runtime })).rejects.toMatchObject({
      code: 'CONFLICT',
    });
    expect((await apply(file(), { dryRun: true }, { runtime })).pushed).toEqual(['demo/site:1']);
    expect([pushed, node.committed]).toEqual([[], null]);
    expect((await apply(file(), {}, { runtime })).pushed).toEqual(['demo/site:1']);
    expect(node.envView().images.get('demo/site:1')?.imageId).toBe('sha256:1');
    expect((await apply(file(), {}, { runtime })).pushed).toEqual([]);
    expect(pushed).toEqual(['demo/site:1']);
  });

  test('reports in a dry run which images are local, which are missing, and which services wait for them', async () => {
    const text = `apiVersion: trellis/v1
services:
  db: { role: web, image: 'here:1' }
  cache: { role: web, image: 'nowhere:1' }
  job: { role: web, image: 'here:1', waitFor: { cache: started } }
  late: { role: web, image: 'here:1', waitFor: { job: done, db: started } }
`;
    const runtime: RunOptions['runtime'] = {
      localImageId: (image) => Promise.resolve(image === 'here:1' ? 'sha256:1' : null),
      pushImage: () => Promise.reject(new Error('unexpected image push')),
    };
    const dry = await apply(text, { dryRun: true }, { runtime });
    const waiting = [
      { service: 'job', waitsFor: 'cache' },
      { service: 'late', waitsFor: 'job' },
    ];
    const nowhere = { image: 'nowhere:1', services: ['cache'], waiting, isLookedFor: true };
    expect(dry.unseenImages).toEqual([nowhere]);
    const shown = await runOperation(applyOperations, 'plan/show', given(text), {
      node,
      runtime,
    });
    expect(shown).toMatchObject({ unseenImages: [nowhere] });
    const lines = applyReport(dry as never, { style: makeStyle(false), params: {} });
    expect(lines).toContain('image here:1 would be pushed to the cluster from this host\n');
    expect(lines).toContain(
      'image nowhere:1 is not in the cluster or on this host (registries were not checked): cache starts once a host has the image; job is waiting for cache; late is waiting for job\n',
    );
    // With --no-push, the plan must not list any image as pushed.
    const { pushed, plan } = await apply(text, { dryRun: true, noPush: true }, { runtime });
    expect([pushed, plan?.steps.length]).toEqual([[], 4]);
    const blind = await apply(text, { dryRun: true });
    expect(blind.unseenImages).toMatchObject([
      { image: 'here:1', isLookedFor: false },
      { image: 'nowhere:1', isLookedFor: false },
    ]);
  });

  test('commits a new plan when a pushed image is used by a service', async () => {
    await apply(file());
    const before = node.committed?.pointerHash;
    const pushed = { manifest: 'ab'.repeat(32) as never, imageId: 'sha256:1', sizeBytes: 7 };
    const runtime: RunOptions['runtime'] = {
      pushImage: (reference) => Promise.resolve({ reference, ...pushed, layers: [] }),
    };
    const push = (image: string) =>
      runOperation(imageOperations, 'image/push', { image }, { node, runtime });
    await push('demo/other:1');
    expect(node.committed?.pointerHash).toBe(before);
    await push('demo/site:1');
    expect(node.committed?.inputs.images).toMatchObject([{ reference: 'demo/site:1' }]);
  });

  test('pulls a registry image once for all hosts, and lets each host try if that pull fails', async () => {
    const asked: [string, unknown][] = [];
    const runtime: RunOptions['runtime'] = {
      localImageId: () => Promise.resolve(null),
      pushImage: (reference, { mayPull }) => {
        asked.push([reference, mayPull]);
        if (reference === 'demo/none:1')
          return Promise.reject(
            new ClusterError('IMAGE_UNAVAILABLE', { image: reference, reason: 'gone' }),
          );
        const manifest = 'ab'.repeat(32) as never;
        return Promise.resolve({
          reference,
          manifest,
          imageId: 'sha256:1',
          sizeBytes: 7,
          layers: [],
        });
      },
    };
    const reported: string[] = [];
    const options = { runtime, onProgress: (text: string) => reported.push(text) };
    expect((await apply(file('r.test/site:2'), {}, options)).pushed).toEqual(['r.test/site:2']);
    expect(node.envView().images.get('r.test/site:2')?.imageId).toBe('sha256:1');
    expect((await apply(file('r.test/site:2'), {}, options)).pushed).toEqual([]);
    expect((await apply(file('demo/none:1'), {}, options)).pushed).toEqual([]);
    expect(reported.join()).toContain(
      'the hosts that run the image will try to pull it themselves',
    );
    expect(asked).toEqual([
      ['r.test/site:2', true],
      ['demo/none:1', true],
    ]);
  });

  describe('image sources', () => {
    const digest = `sha256:${'c'.repeat(64)}`;
    const local = new Map<string, string>();
    /** Creates a fake runtime whose engine has the images in `local`, and whose registry has all images except 'none*'. */
    const runtimeWith = (more: RunOptions['runtime'] & object = {}, asked: string[] = []) => ({
      localImageId: (image: string) => Promise.resolve(local.get(image) ?? null),
      compareImage: () => Promise.resolve('older' as const),
      pushImage: (reference: string, { mayPull = false }: { mayPull?: boolean | 'always' }) => {
        asked.push(`${reference} ${mayPull}`);
        const id = mayPull === false ? (local.get(reference) ?? '') : 'sha256:far';
        if (reference.startsWith('none') && mayPull !== false)
          return Promise.reject(
            new ClusterError('IMAGE_UNAVAILABLE', { image: reference, reason: 'gone' }),
          );
        const manifest = (id.endsWith('far') ? 'ab' : 'cd').repeat(32) as never;
        return Promise.resolve({ reference, manifest, imageId: id, sizeBytes: 7, layers: [] });
      },
      ...more,
    });
    const kinds = (...architectures: string[]) => {
      for (const [index, architecture] of architectures.entries())
        node.setFact('inventory', `h${index + 1}`, { cpu: { architecture, emulated: [] } });
    };
    beforeEach(() => local.clear());

    test('fetches all images before it deploys any service, and continues past a bad one', async () => {
      const images = ['none:1', 'r.test/a:1', 'r.test/b:1'];
      const services = images.map((image, index) => `s${index}: { role: web, image: '${image}' }`);
      const fetches: [string, number][] = [];
      const onProgress = (text: string): void => {
        if (text.startsWith('fetching')) fetches.push([text, node.envView().services.size]);
      };
      const text = `apiVersion: trellis/v1\nroles: { web: {} }\nservices: { ${services.join()} }`;
      const { pushed } = await apply(text, {}, { runtime: runtimeWith(), onProgress });
      expect(fetches).toEqual(images.map((image) => [expect.stringContaining(image), 0]));
      expect(pushed).toEqual(images.slice(1));
      expect(node.envView().services.size).toBe(3);
    });

    test('uses an image built for this apply, even if it is older than the running one', async () => {
      const [asked, image] = [[] as string[], 'shop-web'];
      const runtime = runtimeWith({}, asked);
      local.set(image, 'sha256:1');
      await apply(file(image), {}, { runtime });
      local.set(image, 'sha256:0');
      expect((await apply(file(image), {}, { runtime })).pushed).toEqual([]);
      const looks = { [image]: 'built' };
      expect((await apply(file(image), { looks }, { runtime })).pushed).toEqual([image]);
      local.clear();
      await expect(apply(file(image), { looks }, { runtime })).rejects.toMatchObject({
        code: 'IMAGE_UNAVAILABLE',
      });
    });

    test('pulls a tag again when it is due, and keeps the existing image if the registry is unreachable', async () => {
      const asked: string[] = [];
      let sinceMs: number | null = null;
      const runtime = runtimeWith({ imageSinceMs: () => Promise.resolve(sinceMs) }, asked);
      const looked = async (image: string, look?: unknown) => {
        asked.length = 0;
        const looks = look === undefined ? {} : { looks: { [image]: look } };
        const { pushed } = await apply(file(image), looks, { runtime });
        return [...asked, ...pushed];
      };
      expect(await looked('x:1')).toEqual(['x:1 true', 'x:1']);
      expect(await looked('x:1')).toEqual([]);
      // The pulled image is unchanged, so nothing is pushed.
      expect(await looked('x:1', 'always')).toEqual(['x:1 always']);
      expect(await looked('x:1', 60_000)).toEqual(['x:1 always']);
      sinceMs = Date.now() - 50_000;
      expect(await looked('x:1', 60_000)).toEqual([]);
      sinceMs -= 20_000;
      expect(await looked('x:1', 60_000)).toEqual(['x:1 always']);
      local.set('none:1', 'sha256:1');
      expect(await looked('none:1', 'always')).toEqual(['none:1 always', 'none:1 false', 'none:1']);
      expect(await looked('none:1', 'always')).toEqual(['none:1 always']);
    });

    test('requires an image to exist already if its pull policy is never', async () => {
      const looks = { 'x:1': 'never' };
      const before = heads();
      const refused = apply(file('x:1'), { looks }, { runtime: runtimeWith() });
      await expect(refused).rejects.toThrow('neither this host nor the cluster has image x:1');
      expect(heads()).toBe(before);
      local.set('x:1', 'sha256:1');
      expect((await apply(file('x:1'), { looks }, { runtime: runtimeWith() })).pushed).toEqual([
        'x:1',
      ]);
    });

    test('has another host pull an image that this host cannot get', async () => {
      const asked: unknown[] = [];
      const row = { reference: 'none:1', manifest: 'ef'.repeat(32), imageId: 'sha256:2' };
      const remote: RunOptions['remote'] = (host, { command, params }) => {
        const { name } = node.hostList.find(({ id }) => id === host) ?? {};
        asked.push([name, command, params]);
        const found = [{ image: 'none:1', at: 'registry' }];
        return Promise.resolve(command === 'find' ? { found } : { ...row, sizeBytes: 7 });
      };
      const options = { runtime: runtimeWith(), remote };
      expect((await apply(file('none:1'), {}, options)).pushed).toEqual(['none:1']);
      expect(asked).toEqual([
        ['h2', 'find', { images: ['none:1'] }],
        ['h2', 'fetch', { image: 'none:1' }],
      ]);
      expect(node.envView().images.get('none:1')?.manifest).toBe(row.manifest);
    });

    test('pins one image digest and lets each host pull it when CPU architectures differ', async () => {
      node.doc.edit(session.id, 'raise', [levelPut(knownLevel)]);
      kinds('x64', 'arm64');
      const asked: string[] = [];
      let platforms = ['linux/amd64', 'linux/arm64'];
      const atRegistry = (image: string) => {
        asked.push(image);
        return Promise.resolve({ digest, platforms });
      };
      const runtime = runtimeWith({ atRegistry }, asked);
      expect((await apply(file('r.test/x:1'), {}, { runtime })).pushed).toEqual([]);
      const service = () => node.envView().services.get('site');
      expect(service()?.imageVersion).toBe(`r.test/x:1@${digest}`);
      // Applying a file without a digest keeps the pinned digest.
      expect(await apply(file('r.test/x:1'), {}, { runtime })).toMatchObject({ hash: null });
      expect(asked).toEqual(['r.test/x:1']);
      platforms = ['linux/amd64'];
      await apply(file('r.test/x:2'), {}, { runtime });
      expect(asked.slice(1)).toEqual(['r.test/x:2', 'r.test/x:2 true']);
      expect(service()).not.toHaveProperty('imageVersion');
      // The registry now has the image for every platform, which replaces the single-platform image stored in the
      // cluster.
      platforms.push('linux/arm64');
      expect(node.envView().images.has('r.test/x:2')).toBe(true);
      await apply(file('r.test/x:2'), { looks: { 'r.test/x:2': 'always' } }, { runtime });
      expect(node.envView().images.has('r.test/x:2')).toBe(false);
      expect(service()?.imageVersion).toBe(`r.test/x:2@${digest}`);
    });

    test('warns when a host with another CPU architecture joins, and explains how to get an image for it', async () => {
      node.doc.edit(session.id, 'raise', [levelPut(knownLevel)]);
      kinds('x64', 'x64');
      const reported: string[] = [];
      const platforms = ['linux/amd64', 'linux/arm64'];
      const atRegistry = () => Promise.resolve({ digest, platforms });
      const pushImage = (reference: string) =>
        Promise.resolve({
          reference,
          manifest: 'ab'.repeat(32) as never,
          imageId: 'sha256:1',
          sizeBytes: 7,
          platform: 'linux/amd64',
          layers: [],
        });
      const runtime = runtimeWith({ atRegistry, pushImage });
      const again = (more: object = {}) =>
        apply(file('x:1'), more, { runtime, onProgress: (text) => reported.push(text) });
      await again();
      const hint = 'x:1 is built for amd64, but h2 is arm64; run `trellis apply` with `--pull`';
      expect(reported.join()).not.toContain('--pull');
      kinds('x64', 'arm64');
      node.host('h2').processors = ['arm64', 'arm'];
      const plan = (await run('plan/show', {})) as PlanAnswer;
      expect(plan.warnings).toContainEqual(
        expect.stringContaining(
          'h2 is arm64 and cannot run x:1, which is built for amd64: run `trellis',
        ),
      );
      expect(await again()).toMatchObject({ hash: null });
      expect(reported.join('\n')).toContain(hint);
      await again({ pull: true });
      expect(node.envView().services.get('site')?.imageVersion).toBe(`x:1@${digest}`);
      expect(node.envView().images.has('x:1')).toBe(false);
      reported.length = 0;
      expect(await again()).toMatchObject({ hash: null });
      expect(reported).toEqual([]);
    });

    test("rejects an image that no host can run before changing anything, and lists the hosts' architectures", async () => {
      kinds('x64', 'x64', 'arm64');
      local.set('x:1', 'sha256:1');
      const runtime = runtimeWith({ imagePlatform: () => Promise.resolve('linux/arm64/v8') });
      const before = heads();
      for (const dryRun of [true, false])
        await expect(apply(file('x:1'), { dryRun }, { runtime })).rejects.toThrow(
          'site needs arm64, but h1, h2 are amd64; build or choose an image for these hosts, or check the registry again',
        );
      expect(heads()).toBe(before);
      // The image with this name is about to be rebuilt, so its current platform is ignored.
      const looks = { 'x:1': 'later' };
      expect((await apply(file('x:1'), { dryRun: true, looks }, { runtime })).pushed).toEqual([]);
      node.host('h3').roles = ['web'];
      expect((await apply(file('x:1'), {}, { runtime })).pushed).toEqual(['x:1']);
    });
  });

  test('pushes an image again after it was rebuilt under the same name, and reports both IDs', async () => {
    let id = 'sha256:1';
    let how: 'older' | 'newer' | 'other' = 'other';
    const runtime: RunOptions['runtime'] = {
      localImageId: () => Promise.resolve(id),
      compareImage: () => Promise.resolve(how),
      pushImage: (reference) =>
        Promise.resolve({
          reference,
          manifest: id.slice(-1).repeat(64) as never,
          imageId: id,
          sizeBytes: 7,
          layers: [],
        }),
    };
    await apply(file(), {}, { runtime });
    id = 'sha256:2';
    const reported: string[] = [];
    const options = { runtime, onProgress: (text: string) => reported.push(text) };
    // Services from other files that use this image are also recreated, and the plan shows this in advance.
    const other =
      'apiVersion: trellis/v1\nservices: { other: { role: web, image: "demo/site:1" } }\n';
    const steps = ({ plan }: ApplyAnswer) =>
      plan?.steps.map(({ kind, service, reason }) => `${kind} ${service}: ${reason}`);
    const dry = await apply(other, { dryRun: true, source: 'other' }, options);
    const recreated = 'update site: demo/site:1 was rebuilt';
    expect(steps(dry)).toContain(recreated);
    const shown = await runOperation(
      applyOperations,
      'plan/show',
      given(other, { source: 'other' }),
      { node, ...options },
    );
    expect(steps({ ...dry, plan: shown as PlanAnswer })).toContain(recreated);
    const again = await apply(file(), {}, options);
    expect(again.pushed).toEqual(['demo/site:1']);
    expect(steps(again)).toContain(recreated);
    expect(reported.join()).toContain('demo/site:1 was rebuilt: 2 replaces 1');
    expect(node.envView().images.get('demo/site:1')?.imageId).toBe('sha256:2');
    expect((await apply(file(), {}, options)).pushed).toEqual([]);
    // Applying from a host that has an older image does not downgrade the running services.
    [id, how] = ['sha256:3', 'older'];
    expect((await apply(other, { source: 'other' }, options)).pushed).toEqual([]);
    expect(reported.at(-1)).toContain('is older than the cluster');
    // The cluster was rolled back from this host's image to an older one.
    [id, how] = ['sha256:1', 'newer'];
    expect((await apply(file(), {}, options)).pushed).toEqual([]);
    expect(reported.at(-1)).toContain('is the version that was rolled back');
    // The containerd image store has another ID for that image.
    id = 'sha256:4';
    const compareImage: typeof runtime.compareImage = async (_, { imageId }) =>
      imageId === 'sha256:1' ? 'same' : 'newer';
    expect((await apply(file(), {}, { runtime: { ...runtime, compareImage } })).pushed).toEqual([]);
    // A deployment from Git must run what it has built.
    id = 'sha256:1';
    const forced = { overwrite: true, looks: { 'demo/site:1': 'built' } };
    expect((await apply(file(), forced, options)).pushed).toEqual(['demo/site:1']);
  });

  test.each([
    ['refuses to upload an image that was rolled back, without --overwrite', '2025', 'STALE'],
    ['uploads the older image of a reverted commit', '2027', 'pushed 1'],
  ])('%s', async (_, currentYear, outcome) => {
    await using directory = await mkdtempDisposable(join(tmpdir(), 'trellis-uploads-'));
    const path = (hash: string): string => join(directory.path, hash);
    const put: Blobs['put'] = async (source) => {
      const bytes = source as Uint8Array;
      const hash = createHash('sha256').update(bytes).digest('hex') as Hash;
      await writeFile(path(hash), bytes);
      return { hash, sizeBytes: bytes.length };
    };
    const upload = async (created: string, overwrite = false): Promise<string> => {
      const fields = { created, os: 'linux', architecture: 'amd64', rootfs: { diff_ids: [] } };
      const config = await put(Buffer.from(JSON.stringify(fields)));
      const uploaded = { 'demo/site:1': (await put(encodeManifest({ config, layers: [] }))).hash };
      const blobs = { path, put, has: () => true };
      return `pushed ${(await apply(file(), { uploaded, overwrite }, { blobs })).pushed.length}`;
    };
    await upload('2026');
    await upload(currentYear);
    expect(await upload('2026').catch(({ code }: ClusterError) => code)).toBe(outcome);
    expect(await upload('2026', true)).toBe(outcome === 'STALE' ? 'pushed 1' : 'pushed 0');
  });

  test('--wait returns once all hosts have the edit and all of its services are healthy', async () => {
    const reported: string[] = [];
    node.missing = [node.host('h3').id];
    const waiting = apply(
      file(),
      { wait: true, timeoutMs: 5_000 },
      { onProgress: (text) => reported.push(text) },
    );
    let isDone = false;
    const settled = waiting.then(() => (isDone = true));
    await new Promise((resolve) => setImmediate(resolve));
    expect(isDone).toBe(false);
    node.missing = [];
    node.changed();
    await eventually(() => reported.join().includes('waiting for site (0/2 healthy)'), {
      withinMs: 5_000,
    });
    node.runEverything();
    await settled;
    expect((await waiting).seenBy).toEqual(['h1', 'h2', 'h3']);
  });

  test('--wait waits for every host to report on a cluster-wide port, and returns their warnings', async () => {
    const text = `apiVersion: trellis/v1
services: { site: { role: web, image: x, count: { perRole: 1 }, ports: ['8091:80'] } }
`;
    const waiting = apply(text, { wait: true, timeoutMs: 10_000, watchMs: 0 });
    let isDone = false;
    const settled = waiting.then(() => (isDone = true));
    await eventually(() => node.committed?.plan.placements.length === 1, { withinMs: 5_000 });
    const open = ['tcp/8091'];
    node.setFact('names', 'h1', { open });
    node.setFact('names', 'h2', { open: [] });
    node.runEverything();
    await new Promise((resolve) => setImmediate(resolve));
    expect(isDone).toBe(false);
    const message = 'port tcp/8091 is in use by python3 (process 8): site/p80 is reached elsewhere';
    node.setFact('names', 'h2', {
      open: [],
      faults: [{ item: 'site/p80', code: 'CONFLICT', message }],
    });
    await settled;
    expect((await waiting).plan?.warnings).toContain(`h2: ${message}`);
  });

  test('--wait does not wait for hosts to report on the port of a host-network service', async () => {
    const text = `apiVersion: trellis/v1
services:
  dns: { role: web, image: x, count: { perRole: 1 }, networkMode: host, ports: ['5353:5353'] }
`;
    const waiting = apply(text, { wait: true, timeoutMs: 10_000, watchMs: 0 });
    await eventually(() => node.committed?.plan.placements.length === 1, { withinMs: 5_000 });
    for (const { name } of node.hostList) node.setFact('names', name, { open: [] });
    node.runEverything();
    expect((await waiting).plan?.warnings.join()).not.toContain('has not confirmed');
  });

  test('warns that no other host has the edit yet when this host is isolated', async () => {
    const reported: string[] = [];
    const onProgress = (words: string): void => void reported.push(words);
    await apply(file(), {}, { onProgress });
    expect(reported.join()).not.toContain('has this change');
    for (const name of ['h2', 'h3']) node.host(name).liveness = 'dead';
    await apply(file().replace('demo/site:1', 'demo/site:2'), {}, { onProgress });
    expect(reported.join()).toContain(
      'no other host has this change yet: all of them are unreachable',
    );
  });

  describe('--wait with a service that is not running', () => {
    const only = 'apiVersion: trellis/v1\nservices: { crash: { role: web, image: x } }\n';
    const lastEnd = { atMs: 1_000, exitCode: 1, text: 'exit code 1' };
    const wait = (options: RunOptions = {}) =>
      apply(only, { wait: true, timeoutMs: 10_000, watchMs: 1_000 }, options);
    const where = () => {
      const placed = node.committed?.plan.placements.find((one) => one.serviceName === 'crash');
      return node.hostList.find(({ id }) => id === placed?.host)?.name ?? '';
    };
    const reportInstance = async (changes: Partial<InstanceFact>, atMs = 61_000): Promise<void> => {
      await eventually(() => where() !== '', { withinMs: 5_000 });
      node.setInstances(where(), [{ instance: 'crash-0', ...changes }], atMs);
      node.setHostFact('h1', {});
      node.setHostFact('h2', {});
      node.setHostFact('h3', {});
    };

    test('omits the output of the old container that keeps running when its replacement fails', async () => {
      const asked: unknown[] = [];
      const waiting = wait({ remote: (_, call) => Promise.resolve(asked.push(call)) });
      const failed = expect(waiting).rejects.toMatchObject({ details: { output: [] } });
      await reportInstance({ isDue: true, reason: 'PROGRAM_FAULT: executable not found: run' });
      await failed;
      expect(asked).toEqual([]);
    });

    test('fails as soon as the failure is certain, with the last lines of output and a next step', async () => {
      const output = ['started', 'no rights for /srv/pg'].map((line) => `${line}\n`).join('');
      const bytes = Buffer.from(output).toString('base64');
      const asked: unknown[] = [];
      const waiting = wait({
        remote: async (_, call, io) => {
          asked.push(call);
          await io?.send({ host: 'h1', instance: 'crash-0', stream: 'stderr', bytes });
        },
      });
      const failed = expect(waiting).rejects.toMatchObject({
        code: 'SERVICE_FAILED',
        details: {
          services: ['crash'],
          output: ['started', 'no rights for /srv/pg'],
          todo: 'check `trellis logs crash`',
        },
      });
      await reportInstance({ state: 'failed', restarts: 2, lastEnd });
      await failed;
      await expect(waiting).rejects.toThrow(
        /^the change was applied, but crash-0 on h\d has exited 2 times, most recently with exit code 1; check/,
      );
      expect(asked).toMatchObject([{ command: 'logs', params: { instance: 'crash-0', tail: 10 } }]);
    });

    test('names all failing services, including those still being retried, with a next step for each', async () => {
      const names = ['crash', 'lost', 'slow', 'four', 'five'];
      const services = names.map((name) => `  ${name}: { role: web, image: x }\n`).join('');
      const text = `apiVersion: trellis/v1\nservices:\n${services}`;
      const waiting = apply(text, { wait: true, timeoutMs: 10_000, watchMs: 1_000 });
      const failed = expect(waiting).rejects.toThrow(
        /exit code 1 \(check `trellis logs crash`\); .*; .* \(correct the image name.*; and 2 more; run `trellis status` for details$/,
      );
      await eventually(() => node.committed?.plan.placements.length === 5, { withinMs: 5_000 });
      const reason = 'IMAGE_UNAVAILABLE: image x is unavailable: no such host';
      const lost = { state: 'failed', reason, containerId: '' } as const;
      const hostOf = (service: string) =>
        node.committed?.plan.placements.find(({ serviceName }) => serviceName === service)?.host;
      for (const { id, name } of node.hostList) {
        const here = names.filter((service) => hostOf(service) === id);
        const facts = here.map((service) => ({
          instance: `${service}-0`,
          ...(service === 'crash' ? ({ state: 'failed', restarts: 2, lastEnd } as const) : lost),
        }));
        node.setInstances(name, facts);
        node.setHostFact(name, {});
      }
      await failed;
      const { details } = (await waiting.catch((error: unknown) => error)) as ClusterError;
      expect(details['services']).toEqual(['crash', 'five', 'four', 'lost', 'slow']);
    });

    test('names only the services that depend on the failing one', async () => {
      const more = `crash: { role: web, image: x }, free: { role: web, image: x },
        job: { role: web, image: x, waitFor: { crash: started } } }`;
      const text = only.replace('crash: { role: web, image: x } }', more);
      const waiting = apply(text, { wait: true, timeoutMs: 10_000, watchMs: 1_000 });
      const failed = expect(waiting).rejects.toThrow(
        /most recently with exit code 1; job is waiting for crash; check `trellis logs crash`$/,
      );
      await reportInstance({ state: 'failed', restarts: 2, lastEnd });
      await failed;
    });

    test('ignores failures that a host reported before it received the plan', async () => {
      const times = { nowMs: 0 };
      const reported: string[] = [];
      const waiting = wait({
        clock: {
          monotonicMs: () => times.nowMs,
          wallMs: () => Date.now(),
          setTimer: (_, fire) => {
            const timer = setImmediate(fire);
            return { cancel: () => clearImmediate(timer) };
          },
        },
        onProgress: (text) => reported.push(text),
      });
      await reportInstance({ state: 'exited', restarts: 5, lastEnd });
      const old = node.fact('docker' as Topic, node.host(where()).node)?.value;
      node.setFact('docker', where(), old, 60_000);
      await eventually(() => reported.includes('waiting for crash (0/1 healthy)'), {
        withinMs: 5_000,
      });
      times.nowMs = 1_000;
      node.changed();
      await reportInstance({});
      await waiting;
    });

    test('does not treat a brief run between two crashes as success', async () => {
      const waiting = wait();
      const failed = expect(waiting).rejects.toMatchObject({ code: 'SERVICE_FAILED' });
      await reportInstance({ lastEnd, restarts: 1, sinceMs: 60_900 });
      await reportInstance({ lastEnd, restarts: 2, sinceMs: 60_900 });
      await failed;
    });

    test('does not succeed while the host has not yet published that the process exited', async () => {
      const asked: unknown[] = [];
      const endedAt = new Date(5_000).toISOString();
      const waiting = wait({
        remote: (host, { group, command, params }) => {
          if (command !== 'ends') return Promise.resolve(null);
          asked.push([group, params]);
          const end = {
            at: endedAt,
            what: 'end',
            host: node.hosts().find(({ id }) => id === host)?.name,
          };
          return Promise.resolve([{ ...end, instance: 'crash-0', severity: 'info', text: '' }]);
        },
      });
      const failed = expect(waiting).rejects.toMatchObject({ code: 'SERVICE_FAILED' });
      // The host keeps reporting the state from before the exit for longer than the watch period.
      await reportInstance({ sinceMs: 1_000 });
      await eventually(() => asked.length > 0, { withinMs: 5_000 });
      expect(asked[0]).toMatchObject(['instance', { fromMs: 1_000 }]);
      await reportInstance({ lastEnd, restarts: 2, sinceMs: 60_900 });
      await failed;
    });

    test('does not treat a process as running if its start time is before its last exit', async () => {
      const waiting = wait();
      const failed = expect(waiting).rejects.toMatchObject({ code: 'SERVICE_FAILED' });
      const late = { ...lastEnd, atMs: 60_900 };
      await reportInstance({ lastEnd: late, restarts: 1, sinceMs: 1_000 });
      expect(serviceStatuses(node)[0]?.row.condition).toBe('failing');
      await reportInstance({ lastEnd: late, restarts: 2, sinceMs: 1_000 });
      await failed;
    });

    test('gives the reason when a service fits on no host, including a per-host service', async () => {
      const each = only.replace('image: x', 'image: x, count: { perHost: 1 }');
      const nowhere = (words: string) =>
        expect(apply(each, { wait: true, timeoutMs: 10_000 })).rejects.toMatchObject({
          code: 'SERVICE_FAILED',
          message: expect.stringContaining(words) as string,
        });
      for (const host of node.hostList) host.roles = [];
      await nowhere(
        'crash-0 cannot be placed on any host: no host has the role web; add the role to a host: `trellis role add web --host HOST`',
      );
      for (const host of node.hostList) host.roles = ['web'];
      node.host('h1').roles = [];
      for (const name of ['h2', 'h3']) node.host(name).meta = { disk: 'slow' };
      const where = each.replace('image: x', 'image: x, placement: { where: { disk: fast } }');
      await expect(apply(where, { wait: true, timeoutMs: 10_000 })).rejects.toThrow(
        'h2: disk is slow, not fast',
      );
    });

    test('does not repeat a progress line', async () => {
      const reported: string[] = [];
      const waiting = wait({ onProgress: (text) => reported.push(text) });
      for (let round = 0; round < 3; round++) {
        await reportInstance({ state: 'created', sinceMs: 0 });
        node.setHostFact('h1', { isBusy: true });
      }
      await reportInstance({});
      await waiting;
      expect(reported).toContain('waiting for crash (0/1 healthy)');
      expect(reported.join()).not.toContain('healthy), host h1');
      expect(new Set(reported).size).toBe(reported.length);
    });

    test('succeeds when a process that started on its fourth attempt stays up for the watch period', async () => {
      const waiting = wait();
      const end = { ...lastEnd, runsMs: [10_000, 10_000, 10_000] };
      await reportInstance({ lastEnd: end, restarts: 3, sinceMs: 55_000 });
      expect(serviceStatuses(node)[0]?.row.condition).toBe('failing');
      await waiting;
    });

    test('never treats a successful job as failed, whatever state its host has reported so far', async () => {
      const job = only.replace('image: x', 'image: x, restart: never');
      const waiting = apply(job, { wait: true, timeoutMs: 10_000, watchMs: 60_000 });
      const well = { atMs: 60_950, exitCode: 0, text: 'exit code 0' };
      // The engine sends the exit event before it lists the container as exited.
      await reportInstance({ lastEnd: well, restarts: 1, sinceMs: 60_900 });
      const states = () => serviceStatuses(node).map(({ row }) => row.condition);
      expect(states()).toEqual(['running']);
      await reportInstance({ state: 'exited', lastEnd: well, restarts: 1, sinceMs: 60_950 });
      expect(states()).toEqual(['done']);
      await waiting;
    });

    test('succeeds when a process stays up for the watch period', async () => {
      const waiting = wait();
      let isDone = false;
      const settled = waiting.then(() => (isDone = true));
      await reportInstance({ sinceMs: 60_500 });
      await new Promise((resolve) => setImmediate(resolve));
      expect(isDone).toBe(false);
      await reportInstance({ sinceMs: 60_500 }, 61_600);
      await settled;
    });

    test('retries an unavailable image once and then fails', async () => {
      const times = { nowMs: 0 };
      const clock: RunOptions['clock'] = {
        monotonicMs: () => times.nowMs,
        wallMs: () => Date.now(),
        setTimer: (_, fire) => {
          const timer = setImmediate(fire);
          return { cancel: () => clearImmediate(timer) };
        },
      };
      const reported: string[] = [];
      const options = { clock, onProgress: (text: string) => reported.push(text) };
      const waiting = apply(only, { wait: true, timeoutMs: 100_000 }, options);
      const failed = expect(waiting).rejects.toThrow('image x is unavailable: no such host');
      const reason = 'IMAGE_UNAVAILABLE: image x is unavailable: no such host';
      await reportInstance({ state: 'failed', containerId: '', reason });
      // The retry period starts at the first poll, so wait for that poll before advancing the clock.
      await eventually(() => reported.some((text) => text.startsWith('waiting for crash')), {
        withinMs: 5_000,
      });
      times.nowMs = 5_000;
      await reportInstance({ state: 'pulling', containerId: '' });
      await reportInstance({ state: 'failed', containerId: '', reason });
      times.nowMs = 9_000;
      await failed;
    });

    test('waits for a scaled-down instance to stop', async () => {
      await apply(file());
      node.runEverything();
      const before = node.committed?.plan.placements ?? [];
      const one = file().replaceAll('2, max: 2', '1, max: 1').replace('min: 2', 'min: 1');
      await expect(apply(one, { wait: true, timeoutMs: 100 })).rejects.toThrow(
        /waiting for site-\d on h\d to stop/,
      );
      expect(before).toHaveLength(2);
      node.runEverything();
      await apply(one, { wait: true, timeoutMs: 5_000 });
    });

    test('is not blocked by a host that keeps retrying an unrelated service', async () => {
      await apply('apiVersion: trellis/v1\nservices: { bad: { role: web, image: y } }\n', {
        source: 'other',
      });
      const waiting = wait();
      await eventually(() => node.committed?.plan.placements.length === 2, { withinMs: 5_000 });
      node.runEverything();
      const hostOf = (service: string): string => {
        const placements = node.committed?.plan.placements ?? [];
        const placed = placements.find(({ serviceName }) => serviceName === service);
        return node.hostList.find(({ id }) => id === placed?.host)?.name ?? '';
      };
      const host = hostOf('bad');
      const reason = 'IMAGE_UNAVAILABLE: image y is unavailable: no such host';
      const crash = host === hostOf('crash') ? [{ instance: 'crash-0' }] : [];
      node.setInstances(host, [{ instance: 'bad-0', state: 'failed', reason }, ...crash]);
      node.setHostFact(host, { isBusy: true });
      await waiting;
    });

    test('is not blocked by a standby that is preparing a service for failover', async () => {
      await apply(`apiVersion: trellis/v1
services: { app: { role: web, image: x, follows: shop }, bad: { role: web, image: y, follows: shop } }
storage: { shop: { role: web, driver: sync, exclusive: true, path: /srv/shop } }
`);
      const lease = `storage/prod/${node.envView().storage.get('shop')?.id ?? ''}`;
      node.holders.set(lease, { host: node.host('h1').id, epoch: 1 });
      const reason = 'IMAGE_UNAVAILABLE: image y is unavailable: no such host';
      for (const name of ['h1', 'h2', 'h3']) {
        const app = { instance: 'app-0', state: name === 'h1' ? 'running' : 'created' } as const;
        const bad = { instance: 'bad-0', state: 'failed', reason } as const;
        node.setInstances(name, name === 'h3' ? [] : [app, bad]);
        node.setHostFact(name, { isBusy: name !== 'h3' });
      }
      const stop = { service: 'app', wait: true, timeoutMs: 5_000 };
      const stopping = runOperation(serviceOperations, 'service/restart', stop, { node });
      await eventually(() => node.envView().services.get('app')?.restarts === 1, {
        withinMs: 5_000,
      });
      for (const name of ['h1', 'h2', 'h3']) node.setHostFact(name, { isBusy: name !== 'h3' });
      await stopping;
    });

    test('is not blocked by a standby that cannot prepare a service that is healthy elsewhere', async () => {
      const photos = `apiVersion: trellis/v1
services: { photos: { role: web, image: x, follows: photos } }
storage: { photos: { role: web, driver: sync, exclusive: true, path: /srv/photos } }
`;
      const source = 'photos';
      await apply(photos, { source });
      const lease = `storage/prod/${node.envView().storage.get('photos')?.id ?? ''}`;
      node.holders.set(lease, { host: node.host('h1').id, epoch: 1 });
      const seen = (): void => {
        const reason = 'CONFLICT: h2 has no /mnt/photos';
        node.setInstances('h1', [{ instance: 'photos-0' }]);
        node.setInstances('h2', [{ instance: 'photos-0', state: 'failed', reason }]);
        for (const name of ['h1', 'h2', 'h3']) node.setHostFact(name, { isBusy: name === 'h2' });
      };
      const nothing = 'apiVersion: trellis/v1\n';
      for (const [text, from] of [
        [nothing, 'gone'],
        [photos, source],
      ] as const) {
        seen();
        await apply(text, { source: from, wait: true, watchMs: 0, timeoutMs: 300 });
      }
    });

    test('fails as soon as all hosts have reported that a required directory is missing', async () => {
      const waiting = apply(
        `apiVersion: trellis/v1
services: { home: { role: web, image: x, exclusive: true, hostPaths: { /run/dbus: /run/dbus } } }
`,
        { source: 'home', wait: true, timeoutMs: 60_000 },
      );
      const failed = expect(waiting).rejects.toMatchObject({
        code: 'SERVICE_FAILED',
        message: expect.stringContaining(
          'has no /run/dbus; provide the missing directory or device on an eligible host',
        ) as string,
      });
      await eventually(() => node.committed !== null, { withinMs: 5_000 });
      for (const name of ['h1', 'h2', 'h3']) {
        const reason = `CONFLICT: ${name} has no /run/dbus`;
        const home = { instance: 'home-0', state: 'failed', reason } as const;
        node.setInstances(name, name === 'h3' ? [] : [home]);
        node.setHostFact(name, { isBusy: name !== 'h3' });
      }
      await failed;
    }, 20_000);

    test('blames a host problem only if that host holds the lease, not if it is a standby', async () => {
      const photos = `apiVersion: trellis/v1
services: { photos: { role: web, image: x, follows: photos } }
storage: { photos: { role: web, driver: sync, exclusive: true, path: /srv/photos } }
`;
      await apply(photos, { source: 'photos' });
      const lease = `storage/prod/${node.envView().storage.get('photos')?.id ?? ''}`;
      const subject = 'photos-0 on h2';
      const text = 'h2 has no /mnt/photos';
      const alert = { id: `host-fault:${subject}`, kind: 'host-fault', severity: 'warn', subject };
      const more = { text, todo: 'provide it on that host', holdsUp: true, sinceWallMs: 1_000 };
      node.setFact('alerts', 'h2', { v: 1, alerts: [{ ...alert, ...more }] });
      node.setInstances('h2', [{ instance: 'photos-0', state: 'waiting', lease }]);
      const wait = () => apply(photos, { source: 'photos', wait: true, timeoutMs: 30 });
      const busy = (): void => {
        for (const name of ['h1', 'h2', 'h3']) node.setHostFact(name, { isBusy: name === 'h2' });
      };
      busy();
      await expect(wait()).rejects.toThrow('it continues in the background');
      node.holders.set(lease, { host: node.host('h2').id, epoch: 1 });
      await expect(wait()).rejects.toThrow(`is blocked: ${text}; provide it on that host`);
    });

    test('waits for a standby to get ready, unless the watch period is zero', async () => {
      const photos = `apiVersion: trellis/v1
services: { photos: { role: web, image: x, follows: photos } }
storage: { photos: { role: web, driver: sync, exclusive: true, path: /srv/photos } }
`;
      const source = 'photos';
      await apply(photos, { source });
      const lease = `storage/prod/${node.envView().storage.get('photos')?.id ?? ''}`;
      node.holders.set(lease, { host: node.host('h1').id, epoch: 1 });
      node.setInstances('h1', [{ instance: 'photos-0' }]);
      node.setInstances('h2', [{ instance: 'photos-0', state: 'waiting' }]);
      for (const name of ['h1', 'h2', 'h3']) node.setHostFact(name, { isBusy: name === 'h2' });
      const waiting = { source, wait: true, timeoutMs: 300 };
      await apply(photos, { ...waiting, watchMs: 0 });
      await expect(apply(photos, { ...waiting, watchMs: 1 })).rejects.toThrow('host h2');
    });
  });

  test('--wait reports that nothing had to change when the state already matches', async () => {
    await apply(file());
    node.runEverything();
    const reported: string[] = [];
    const onProgress = (text: string): void => void reported.push(text);
    await apply(file(), { wait: true, timeoutMs: 5_000 }, { onProgress });
    expect(reported[0]).toBe('nothing had to change; waiting until it is so');
  });

  test('--wait times out with a message about what is still pending', async () => {
    const waiting = apply(file(), { wait: true, timeoutMs: 30 });
    await expect(waiting).rejects.toMatchObject({ code: 'TIMED_OUT' });
    await expect(waiting).rejects.toThrow('site (0/2 healthy)');
  });

  test('--wait names a host problem that needs manual repair when it times out', async () => {
    const alert = {
      id: 'host-fault:engine on h1',
      kind: 'host-fault',
      severity: 'warn',
      subject: 'engine on h1',
      text: 'h1: the engine cannot create networks',
      todo: 'restart it',
      holdsUp: true,
      sinceWallMs: 1_000,
    };
    node.setFact('alerts', 'h1', { v: 1, alerts: [alert] });
    const waiting = apply(file(), { wait: true, timeoutMs: 30 });
    await expect(waiting).rejects.toThrow(
      'the change was saved, but is blocked: h1: the engine cannot create networks; restart it',
    );
    const { holdsUp: _, ...announced } = alert;
    node.setFact('alerts', 'h1', { v: 1, alerts: [announced] });
    await expect(apply(file(), { wait: true, timeoutMs: 30 })).rejects.toThrow(
      'it continues in the background',
    );
  });

  test('--wait keeps waiting when no host acquires the lease, and gives the reason when it times out', async () => {
    const alert = {
      id: 'all-failed:service site',
      kind: 'all-failed',
      severity: 'alarm',
      subject: 'service site',
      text: 'no host can acquire service site (h1: path /srv/a is gone: `mkdir /srv/a`)',
      todo: 'fix the reported errors',
      sinceWallMs: 1_000,
    };
    node.setFact('alerts', 'h1', { v: 1, alerts: [alert] });
    const waiting = apply(file(), { wait: true, timeoutMs: 30 });
    await expect(waiting).rejects.toThrow(`the change was saved, but is blocked: ${alert.text}`);
    const other = { ...alert, subject: 'service photos' };
    node.setFact('alerts', 'h1', { v: 1, alerts: [other] });
    await expect(apply(file(), { wait: true, timeoutMs: 30 })).rejects.toThrow(
      'it continues in the background',
    );
  });

  test("--wait does not blame another project's problem when it times out", async () => {
    await apply(file().replace('site:', 'photos:'), { source: 'photos' });
    const subject = 'photos-0 on h1';
    const alert = {
      id: `host-fault:${subject}`,
      kind: 'host-fault',
      severity: 'warn',
      subject,
      text: 'h1: h1 has no /mnt/photos',
      todo: 'provide it on that host',
      holdsUp: true,
      sinceWallMs: 1_000,
    };
    node.setFact('alerts', 'h1', { v: 1, alerts: [alert] });
    node.setInstances('h1', [{ instance: 'photos-0', state: 'failed' }]);
    const wait = { wait: true, timeoutMs: 30 };
    await expect(apply(file(), wait)).rejects.toThrow('it continues in the background');
    await expect(
      apply(file().replace('site:', 'photos:'), { ...wait, source: 'photos' }),
    ).rejects.toThrow('is blocked: h1: h1 has no /mnt/photos');
  });

  test('--wait waits for a suspect host that may still run the previous version', async () => {
    await apply(file());
    node.runEverything();
    node.host('h2').liveness = 'suspect';
    node.setHostFact('h2', { plan: 'the one before' });
    const waiting = apply(file(), { wait: true, timeoutMs: 30 });
    await expect(waiting).rejects.toThrow('waiting for host h2');
    node.host('h2').liveness = 'alive';
    node.setHostFact('h2', {});
    await apply(file(), { wait: true, timeoutMs: 5_000 });
  });
});

describe('plan, diff and export', () => {
  test('plan -f changes nothing, and plan apply commits exactly the plan that was shown', async () => {
    await apply(file(), { noPlan: true });
    const before = heads();
    const shown = (await run('plan/show', {})) as PlanAnswer;
    expect([shown.steps.length, shown.id, heads()]).toEqual([
      2,
      shown.inputHash.slice(0, 12),
      before,
    ]);
    const other = (await run('plan/show', given(file('demo/site:9')))) as PlanAnswer;
    expect(other.inputHash).not.toBe(shown.inputHash);
    const applied = (await run('plan/apply', { id: shown.id })) as PlanAnswer;
    expect(applied.inputHash).toBe(shown.inputHash);
    expect(node.committed?.plan.inputHash).toBe(shown.inputHash);
  });

  test('rejects a plan as STALE if its inputs have changed', async () => {
    await apply(file(), { noPlan: true });
    const shown = (await run('plan/show', {})) as PlanAnswer;
    await apply(file('demo/site:2'), { noPlan: true });
    await expect(run('plan/apply', { id: shown.id })).rejects.toMatchObject({ code: 'STALE' });
    await expect(run('plan/apply', { id: 'nosuch' })).rejects.toMatchObject({ code: 'NOT_FOUND' });
    expect(node.committed).toBe(null);
  });

  test('diff lists changed fields, and none for a file that is already applied', async () => {
    await apply(file());
    expect(await run('desired/diff', given(file()))).toMatchObject({ changes: [] });
    expect(await run('desired/diff', given(file('demo/site:2')))).toMatchObject({
      changes: [{ path: 'services/site/image', from: 'demo/site:1', to: 'demo/site:2' }],
    });
  });

  test('applying an exported file changes nothing', async () => {
    await apply(file());
    const { text } = (await run('desired/export', {})) as { text: string };
    const answer = await apply(text);
    expect([answer.hash, answer.changes]).toEqual([null, []]);
    const json = (await run('desired/export', { format: 'json' })) as { services: object };
    expect(Object.keys(json.services)).toEqual(['site']);
  });
});

test('assumes a registry only if the image name includes a registry host or digest', () => {
  expect(['demo/site:1', 'site', 'a/b/c:2'].map(hasRegistry)).toEqual([false, false, false]);
  expect(['r.example/site:1', 'localhost/x', 'h:5000/x', 'x@sha256:00'].map(hasRegistry)).toEqual([
    true,
    true,
    true,
    true,
  ]);
});

describe('applying a manually edited export', () => {
  const exported = async (): Promise<string> =>
    ((await run('desired/export', {})) as { text: string }).text;
  /** Exports the current configuration, replaces `from` with `to`, and applies the result. */
  const change = async (from: string, to: string, more: object = {}): Promise<ApplyAnswer> => {
    const was = await exported();
    expect(was).toContain(from);
    return (await run('desired/apply', {
      text: was.replace(from, to),
      was,
      ...more,
    })) as ApplyAnswer;
  };
  const site = () => node.envView().services.get('site');

  test("changes only the edited fields, and keeps the object's source file", async () => {
    await apply(file());
    const answer = await change('demo/site:1', 'demo/site:2');
    expect(answer.changes).toEqual([
      { path: 'services/site/image', from: 'demo/site:1', to: 'demo/site:2' },
    ]);
    expect(answer.plan?.steps.map(({ kind }) => kind)).toEqual(['update', 'update']);
    expect([site()?.image, site()?.source]).toEqual(['demo/site:2', 'site.yaml']);
  });

  test('makes the next apply of the original file fail with STALE and name the changed field', async () => {
    await apply(file());
    await change('demo/site:1', 'demo/site:2');
    await expect(apply(file())).rejects.toMatchObject({
      code: 'STALE',
      details: { fields: [{ path: 'services/site/image', current: 'demo/site:2' }] },
    });
    expect((await apply(file('demo/site:2'))).changed).toBe(0);
  });

  test('resets a deleted field to its default', async () => {
    await apply(file());
    const was = await exported();
    const text = was.replace(/ {4}ports:\n( {6}.*\n)+/, '');
    expect(text).not.toBe(was);
    await run('desired/apply', { text, was });
    expect([site()?.ports, node.envView().numbers.size]).toEqual([[], 0]);
  });

  test('keeps concurrent changes to other fields, and rejects a concurrent change to the same field', async () => {
    await apply(file());
    const was = await exported();
    await runOperation(serviceOperations, 'service/scale', { service: 'site', count: 1 }, { node });
    const other = { text: was.replace('demo/site:1', 'demo/site:2'), was };
    await run('desired/apply', other);
    expect([site()?.image, site()?.count.perRole]).toEqual(['demo/site:2', { min: 1, max: 1 }]);
    const same = { text: was.replace('max: 2', 'max: 3'), was };
    await expect(run('desired/apply', same)).rejects.toThrow(
      'services/site/count/perRole/max (now 1) changed since you read it',
    );
    await run('desired/apply', { ...same, overwrite: true });
    expect(site()?.count.perRole).toEqual({ min: 1, max: 3 });
  });

  test('removes only the object that was deleted from the text', async () => {
    await apply(file('demo/site:1', '  other: { role: web, image: x }'));
    const was = 'apiVersion: trellis/v1\nservices: { other: { role: web, image: x } }';
    const text = 'apiVersion: trellis/v1';
    const dry = (await run('desired/apply', { text, was, dryRun: true })) as ApplyAnswer;
    expect([dry.pruned, dry.plan?.steps.map(({ kind, service }) => `${kind} ${service}`)]).toEqual([
      ['service other'],
      ['stop other'],
    ]);
    await run('desired/apply', { text, was });
    expect([...node.envView().services.keys()]).toEqual(['site']);
    // Removing the object a second time succeeds and changes nothing.
    expect((await run('desired/apply', { text, was })) as ApplyAnswer).toMatchObject({
      changed: 0,
    });
  });

  test('adds objects without a source file, and rejects ones that already exist', async () => {
    const was = 'apiVersion: trellis/v1';
    const text = `${was}\nservices: { site: { role: web, image: x } }`;
    await run('desired/apply', { text, was });
    expect(site()?.source).toBe('command');
    await expect(run('desired/apply', { text, was })).rejects.toMatchObject({ code: 'STALE' });
  });
});

test('plans a start instead of a recreation for a service without a container', async () => {
  await apply(file('missing:1'));
  const effects = async () => {
    const { steps } = (await run('plan/show', given(file('demo/site:1')))) as PlanAnswer;
    return [...new Set(steps.map(({ effect }) => effect))];
  };
  node.runEverything();
  expect(await effects()).toEqual(['anew']);
  for (const host of ['h1', 'h2'])
    node.setInstances(
      host,
      ['site-0', 'site-1'].map((instance) => ({ instance, containerId: '', state: 'failed' })),
    );
  expect(await effects()).toEqual(['start']);
});

test('reports an unplaceable service only when its own file is applied', async () => {
  const text = (name: string, cpu: number) =>
    `apiVersion: trellis/v1\nservices: { ${name}: { role: web, image: x, resources: { cpu: ${cpu} } } }`;
  const places = ({ plan }: ApplyAnswer) => plan?.unplaceable.map(({ service }) => service);
  const large = text('large', 64);
  expect(places(await apply(large, { source: 'large' }))).toEqual(['large']);
  expect(places(await apply(text('small', 1), { source: 'small' }))).toEqual([]);
  expect(places(await apply(large, { source: 'large' }))).toEqual(['large']);
});

test('lists new host privileges first in plan and apply, and only once', async () => {
  const text = file('demo/site:1', '    privileged: true');
  const powers = ['site has full access to its host'];
  const shown = (await run('plan/show', given(text))) as PlanAnswer;
  expect(shown.powers).toEqual(powers);
  const context = { style: makeStyle(false), params: {} } as never;
  expect(planReport(shown as never, context).split('\n')[0]).toBe(powers[0]);
  const done = await apply(text);
  expect(done.plan?.powers).toEqual(powers);
  expect(applyReport(done as never, context).split('\n')[0]).toBe(powers[0]);
  expect((await apply(text)).plan?.powers).toBeUndefined();
});

test('warns about host privileges and single-host dependencies before making changes, even if apply later fails', async () => {
  const text = `apiVersion: trellis/v1
services:
  home: { role: web, image: x, privileged: true, follows: home, hostPaths: { /run/dbus: /run/dbus } }
storage: { home: { role: web, driver: sync, exclusive: true, path: /srv/home } }
`;
  const before = heads();
  const reported: string[] = [];
  const onProgress = (line: string): void => {
    if (line.startsWith('warning: ')) expect(heads()).toBe(before);
    reported.push(line);
  };
  const having = new Set(['h2']);
  let silent = '';
  const remote: RunOptions['remote'] = (host) => {
    const { name } = node.hostList.find(({ id }) => id === host)!;
    if (name === silent) return Promise.resolve({});
    return Promise.resolve({ lacks: having.has(name) ? [] : ['/run/dbus'] });
  };
  const waiting = apply(text, { wait: true, timeoutMs: 30 }, { onProgress, remote });
  await expect(waiting).rejects.toMatchObject({ code: 'TIMED_OUT' });
  expect(reported).toContain('warning: home has full access to its host');
  expect(reported).toContain(
    'warning: storage home can only run on h2, the only host that has /run/dbus: it cannot fail over if that host goes down',
  );
  having.clear();
  const { plan } = await apply(text, {}, { remote });
  expect(plan?.warnings).toContain('storage home cannot run: no eligible host has /run/dbus');
  silent = 'h1';
  expect((await apply(text, {}, { remote })).plan?.warnings.join()).not.toContain('/run/dbus');
  silent = '';
  having.add('h1').add('h2');
  expect((await apply(text, {}, { remote })).plan?.warnings.join()).not.toContain('/run/dbus');
});

test("reports each apply's own host privileges when two operators apply concurrently", async () => {
  const names = ['hub', 'site'];
  const answers = await Promise.all(
    names.map((name) => {
      const text = `apiVersion: trellis/v1
services: { ${name}: { role: web, image: x, privileged: true } }`;
      return run('desired/apply', { ...given(text), source: name }) as Promise<ApplyAnswer>;
    }),
  );
  const first = answers.map(({ plan }) => plan?.powers?.[0]);
  expect(first).toEqual(names.map((name) => `${name} has full access to its host`));
});
