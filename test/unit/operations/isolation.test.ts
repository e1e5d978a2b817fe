/** Tests who may reach a project, which hosts open its ports, and how a project from an earlier level is isolated. */
import { expect, test } from 'vitest';
import { levelPut } from '../../../crdt/levels.ts';
import { isolationOf, somePort } from '../../../crdt/projects/isolation.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { renderRoutes } from '../../../daemon/plan/render/render-routes.ts';
import type { RenderInput } from '../../../daemon/plan/render/render-input.ts';
import hooks from '../../../plugins/firewall/hooks.ts';
import { firewallOperations } from '../../../plugins/firewall/operations/firewall.ts';
import { previewFirewall } from '../../../plugins/firewall/operations/preview.ts';
import { FakeNode, runOperation, session } from './fake-node.ts';

const operations = [...envOperations, ...applyOperations, ...firewallOperations({} as HostTools)];

function cluster(level: number) {
  const node = new FakeNode(['h1', 'h2', 'h3']);
  for (const [name, roles] of Object.entries({ h1: ['web'], h2: ['edge'], h3: [] }))
    node.host(name).roles = roles;
  const remote = (host: string) =>
    Promise.resolve(host === node.self.host ? [{ from: 'crm-app', to: 'shop-db/sql' }] : []);
  const run = (name: string, given: object) =>
    runOperation(operations, name, given, { node, remote }) as Promise<EditAnswer>;
  const apply = (source: string, services: Record<string, object>, isProject = true) => {
    const all = Object.entries(services).map(([name, more]) => [
      name,
      { role: 'web', image: 'demo/a:1', ...more },
    ]);
    const storage = isProject ? { [source]: { role: 'web', path: `/srv/trellis/${source}` } } : {};
    const file = { apiVersion: 'trellis/v1', storage, services: Object.fromEntries(all) };
    return run('desired/apply', { text: JSON.stringify(file), source, prune: true });
  };
  const inputs = () => node.committedPlan()!.inputs;
  const routesOn = (host: string) => {
    const isolation = isolationOf(inputs(), node.envView());
    const input = { inputs: inputs(), isolation, self: node.host(host), live: [], placements: [] };
    return renderRoutes(input as unknown as RenderInput, new Map(inputs().numbers));
  };
  node.doc.edit(session.id, 'level', [levelPut(level)]);
  return {
    node,
    run,
    apply,
    inputs,
    /** Returns undefined if everyone may connect. */
    callers: (service: string) => routesOn('h1').find((one) => one.service === service)!.callers,
    hostsOfPort: (port: number) =>
      ['h1', 'h2', 'h3'].filter((host) =>
        routesOn(host).some(({ ports }) => ports.some(({ fixed }) => fixed?.number === port)),
      ),
    findings: () => hooks.checks![0]!.find(node, 0).map(({ subject }) => subject),
  };
}

const on = (...names: string[]) => ({
  networks: Object.fromEntries(names.map((one) => [one, []])),
});
const db = { ...on('shop.default'), ports: [{ name: 'sql', container: 5432 }] };
const published = (host: number, reach = 'cluster') => ({
  name: `p${host}`,
  container: host,
  host,
  reach,
});
const web = { ...on('shop.default'), ports: [published(8099)] };

test('a service is reachable from its networks and from dependents outside its project', async () => {
  const { apply, callers } = cluster(10);
  const apart = { ...on('shop.front'), dependsOn: [{ service: 'shop-db' }] };
  await apply('shop', { 'shop-db': db, 'shop-web': web, 'shop-apart': apart });
  await apply('blog', { 'blog-app': on('blog.default') });
  await apply('crm', {
    'crm-app': on('crm.default', 'shop.default'),
    'crm-job': on('crm.default'),
  });
  const services = {
    report: { dependsOn: [{ service: 'shop-db', port: 'sql' }] },
    backup: { env: { HOST: '{{services.shop-db.host}}' } },
    plain: { ports: [{ name: 'http', container: 80 }] },
  };
  await apply('tools.yaml', services, false);
  expect(callers('shop-db')).toEqual(['backup', 'crm-app', 'report', 'shop-db', 'shop-web']);
  expect(callers('plain')).toBeUndefined();
});

test('removing a service names only the users that share one of its networks', async () => {
  const { apply } = cluster(10);
  const shop = (removed?: string) => {
    const services = Object.entries({ 'shop-db': db, 'shop-web': on('shop.front') });
    return apply('shop', Object.fromEntries(services.filter(([name]) => name !== removed)));
  };
  await shop();
  await apply('crm', { 'crm-app': on('shop.default') });
  const warningsWithout = async (name: string) => JSON.stringify((await shop(name)).plan);
  expect(await warningsWithout('shop-web')).not.toContain('crm-app');
  expect(await warningsWithout('shop-db')).toContain('can no longer reach shop-db');
});

test("a service in another one's network namespace has its callers, and one in the host's network is open", async () => {
  const { apply, callers } = cluster(10);
  const [follows, ports] = ['shop', [{ name: 'http', container: 80 }]];
  await apply('shop', {
    'shop-vpn': { ...on('shop.default'), follows },
    'shop-web': web,
    'shop-client': { networkMode: 'with:shop-vpn', follows, ports },
    'shop-host': { networkMode: 'host', ports: [{ ...ports[0], host: 80 }] },
  });
  expect(callers('shop-client')).toEqual(['shop-client', 'shop-vpn', 'shop-web']);
  expect(callers('shop-host')).toBeUndefined();
});

test('the previous version of a service keeps its networks for as long as it runs', async () => {
  const { node, apply, inputs } = cluster(10);
  await apply('shop', { 'shop-db': db });
  await apply('crm', { 'crm-app': on('crm.default') });
  const [app, target] = ['crm-app', 'shop-db'].map((name) => node.envView().services.get(name)!);
  const mayConnect = (state: object): boolean => {
    const former = { ...app!, ...on('shop.default') };
    const changes = [{ service: app!.id, number: 1, former, formerImage: null, ...state }];
    const isolation = isolationOf({ ...inputs(), changes }, node.envView());
    return isolation.callersOf(target!, somePort).includes('crm-app');
  };
  const states = [{}, { isDone: true, isBack: true }, { isDone: true }];
  expect(states.map(mayConnect)).toEqual([true, true, false]);
});

test("a project's port opens on the hosts of its role, and one with an address on any host with a role", async () => {
  const { apply, hostsOfPort } = cluster(10);
  await apply('shop', {
    'shop-web': { ...web, ports: [published(8099), published(81, '192.0.2.7')] },
  });
  await apply('tools.yaml', { plain: { ports: [published(8100)] } }, false);
  expect([8099, 81, 8100].map(hostsOfPort)).toEqual([['h1'], ['h1', 'h2'], ['h1', 'h2', 'h3']]);
});

test('with the firewall off, only the rules for isolated projects remain', async () => {
  const { node, run, apply } = cluster(10);
  await apply('shop', { 'shop-db': db });
  await apply(
    'tools.yaml',
    { plain: { ports: [published(8100)], allow: ['192.0.2.0/24'] } },
    false,
  );
  await run('env/set', { key: 'firewall', value: 'off' });
  const { rules, inside } = previewFirewall(node, {});
  expect(rules.flatMap(({ from, askedBy }) => (from ? askedBy : []))).toEqual([
    'shop-db/sql, for its own instances only',
  ]);
  expect(inside?.callees.map(({ service }) => service)).toEqual(['shop-db']);
});

test('a project from level 9 stays open until its isolation is confirmed, which first names what ends', async () => {
  const { run, apply, callers, hostsOfPort, findings } = cluster(9);
  await apply('shop', { 'shop-db': db, 'shop-web': web });
  await apply('crm', {
    'crm-job': { ...on('crm.default'), env: { URL: 'pg://u@shop-db:5432/x' } },
  });
  await expect(run('project/isolate', { project: 'shop' })).rejects.toThrow('env set level 10');
  const raised = await run('env/set', { key: 'level', value: '10' });
  expect(raised.warnings?.join()).toContain('trellis project isolate --all');
  expect(raised.planned?.steps).toEqual([]);
  await apply('blog', { 'blog-db': { ...db, ...on('blog.default') } });
  expect([callers('shop-db'), callers('blog-db')]).toEqual([undefined, ['blog-db']]);

  const { plan } = await run('project/isolate', { project: 'shop', dryRun: true });
  expect(plan).toEqual([
    'isolate shop',
    'the connections from crm-app to shop-db/sql end on h1',
    'crm-job has the name shop-db in its settings, and can no longer reach it',
    'port 8099/tcp of shop-web closes on h2 and h3, which the role web does not include',
    expect.stringContaining('shop_default'),
  ]);
  expect([findings(), hostsOfPort(8099)]).toEqual([
    ['crm', 'shop'],
    ['h1', 'h2', 'h3'],
  ]);

  expect((await run('project/isolate', { project: 'shop' })).planned?.steps).toEqual([]);
  expect([findings(), hostsOfPort(8099)]).toEqual([['crm'], ['h1']]);
  expect(callers('shop-db')).toEqual(['shop-db', 'shop-web']);
  expect((await run('project/isolate', { project: 'shop' })).hash).toBeNull();
  await run('project/isolate', { all: true });
  expect(findings()).toEqual([]);
});

test('isolating needs exactly one known project, or all', async () => {
  const { run } = cluster(10);
  for (const given of [{}, { project: 'shop', all: true }])
    await expect(run('project/isolate', given)).rejects.toMatchObject({ code: 'USAGE' });
  await expect(run('project/isolate', { project: 'shop' })).rejects.toMatchObject({
    code: 'NOT_FOUND',
  });
});
