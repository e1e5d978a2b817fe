import { describe, expect, test } from 'vitest';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { projectSettingPut } from '../../../crdt/file/project-settings.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { ObjectKind, SpecOf } from '../../../crdt/kinds/kinds.ts';
import { objectToLeaves } from '../../../crdt/kinds/object.ts';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { projectOf, deployedProjects } from '../../../crdt/projects/project.ts';
import { changedView, EnvViewCache } from '../../../crdt/view.ts';
import { MemoryDocument } from '../../property/plan/arbitraries.ts';

function objectPuts<K extends ObjectKind>(kind: K, spec: SpecOf<K>): LeafPut[] {
  const object = `${kind}-${spec.name}` as ObjectId;
  return [...objectToLeaves(kind, spec)].map(([pointer, value]) => ({ object, pointer, value }));
}

/** A service of the project that its name starts with, on that project's default network and on `joins`. */
function service(name: string, joins: string[] = [], more: Partial<ServiceSpec> = {}): LeafPut[] {
  const [source = '', key = ''] = name.split('-');
  const networks = Object.fromEntries([`${source}.default`, ...joins].map((one) => [one, [key]]));
  return objectPuts('service', { name, source, role: 'web', image: 'i', networks, ...more });
}

function storage(name: string, source = name): LeafPut[] {
  return objectPuts('storage', { name, source, role: 'web', path: `/srv/trellis/${name}` });
}

function environment(...objects: LeafPut[][]) {
  const [doc, cache] = [new MemoryDocument(), new EnvViewCache('prod')];
  const edit = (...puts: LeafPut[]): EnvView => cache.update(doc, doc.put(puts));
  return { doc, cache, edit, view: edit(...objects.flat()) };
}

const namesOf = (objects: readonly { name: string }[]): string[] => objects.map(({ name }) => name);
const site = (name: string, to: string): LeafPut[] =>
  objectPuts('site', { name, service: to, source: 'command' });
const secret = (name: string): LeafPut[] => objectPuts('secret', { name, source: 'command' });

describe('what a project owns', () => {
  const { view } = environment(
    storage('shop'),
    service('shop-db'),
    service('shop-web'),
    service('shop-two-web', [], { source: 'shop-two' }),
    storage('shop-two', 'site.yaml'),
    site('shop.example.com', 'shop-web'),
    secret('shop.KEY'),
    secret('shop-two.KEY'),
  );

  test('has its storage, services, sites and secrets, and none of a project with a similar name', () => {
    const { storage: own, services, sites, secrets } = projectOf(view, 'shop');
    expect(own).toBe(view.storage.get('shop'));
    expect(namesOf([...services, ...sites, ...secrets])).toEqual([
      'shop-db',
      'shop-web',
      'shop.example.com',
      'shop.KEY',
    ]);
  });

  test('does not take a storage of its name that a file declared', () => {
    expect(projectOf(view, 'shop-two').storage).toBeNull();
  });

  test('is nothing for an unknown name', () => {
    expect(projectOf(view, 'wiki')).toMatchObject({ name: 'wiki', storage: null, services: [] });
    expect(namesOf(deployedProjects(view))).toEqual(['shop', 'shop-two']);
  });

  test('is the same in the inputs of a plan', () => {
    const lists = (['services', 'storage', 'sites', 'secrets'] as const).map((section) => [
      section,
      [...view[section].values()],
    ]);
    const inputs = Object.fromEntries(lists) as PlanInputs;
    expect(projectOf(inputs, 'shop')).toEqual(projectOf(view, 'shop'));
  });
});

describe('the users of a project', () => {
  test('join one of its networks, depend on one of its services, or have its address', () => {
    const { view } = environment(
      service('shop-db'),
      service('crm-app', ['shop.default']),
      service('crm-cache'),
      service('report-job', [], { source: 'site.yaml', dependsOn: [{ service: 'shop-db' }] }),
      service('wiki-app', [], { env: { DB: '{{services.shop-db.host}}' } }),
    );
    expect(projectOf(view, 'shop').users).toEqual([
      { project: 'crm', services: ['crm-app'] },
      { project: 'site.yaml', services: ['report-job'] },
      { project: 'wiki', services: ['wiki-app'] },
    ]);
    expect(projectOf(view, 'shop').uses).toEqual([]);
    expect(projectOf(view, 'crm')).toMatchObject({ users: [], uses: ['shop'] });
  });

  test('do not use each other by joining the same network of a third project', () => {
    const joined = ['crm-app', 'wiki-app'].map((name) => service(name, ['shop.default']));
    expect(projectOf(environment(service('shop-db'), ...joined).view, 'crm').users).toEqual([]);
  });

  test('are all other projects on a network that has a name of its own', () => {
    const { view } = environment(service('shop-db', ['backend']), service('crm-app', ['backend']));
    expect(projectOf(view, 'shop').users).toEqual([{ project: 'crm', services: ['crm-app'] }]);
    expect(projectOf(view, 'crm').users).toEqual([{ project: 'shop', services: ['shop-db'] }]);
  });
});

describe('the identity of a project', () => {
  const variable = (project: string, value: string): LeafPut[] => [
    projectSettingPut(project, ['variables', 'MODE'], value),
  ];
  const start = () =>
    environment(storage('shop'), service('shop-db'), variable('shop', 'a'), service('crm-app'));
  const changesOf = (name: string): Record<string, LeafPut[]> => ({
    'an image': service(name === 'shop' ? 'shop-db' : 'crm-app', [], { image: 'new' }),
    'a new service': service(`${name}-worker`),
    'a site': site('example.com', name === 'shop' ? 'shop-db' : 'crm-app'),
    'a secret': secret(`${name}.KEY`),
    'a variable': variable(name, 'b'),
    'an override': [projectSettingPut(name, ['overrides', 'db', 'MODE'], 'b')],
  });

  test.each(Object.entries(changesOf('crm')))('stays after %s of another project', (_, puts) => {
    const { view, edit } = start();
    const [shop, crm] = [projectOf(view, 'shop'), projectOf(view, 'crm')];
    const next = edit(...puts);
    expect(projectOf(next, 'shop')).toBe(shop);
    expect(projectOf(next, 'crm')).not.toBe(crm);
  });

  test.each([...Object.entries(changesOf('shop')), ['a user', service('x-app', ['shop.default'])]])(
    'changes with %s of its own',
    (_, puts) => {
      const { view, edit } = start();
      const shop = projectOf(view, 'shop');
      expect(projectOf(edit(...puts), 'shop')).not.toBe(shop);
    },
  );

  test('survives a dry run of its own change, views that nothing reads, and a full reread', () => {
    const { doc, cache, view, edit } = start();
    const shop = projectOf(view, 'shop');
    const draft = doc.copy();
    const planned = changedView(view, draft, draft.put(service('shop-worker')));
    expect(projectOf(planned, 'shop').services).toHaveLength(2);
    edit(...service('crm-worker'));
    expect(projectOf(cache.update(doc, 'all'), 'shop')).toBe(shop);
  });
});
