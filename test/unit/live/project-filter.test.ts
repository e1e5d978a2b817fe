import { expect, test } from 'vitest';
import { ProjectFilter } from '../../../daemon/health/live/project-filter.ts';

const services = { 'shop-web': { source: 'shop' }, 'blog-web': { source: 'blog' } };
const view = {
  services: new Map(Object.entries(services)),
  storage: new Map(),
  sites: new Map([['shop.test', { service: 'shop-web' }]]),
} as never;
const about = (...names: string[]) => ({
  objects: names.map((one) => ({ kind: one.split(' ')[0], name: one.split(' ')[1] })),
});

test('passes on only the rows of the own projects', () => {
  const set = {
    services,
    hosts: { blog: {} },
    events: { blog: {} },
    leases: { blog: {} },
    conflicts: { blog: {} },
    instances: { own: { service: 'shop-web' }, other: { service: 'blog-web' } },
    findings: {
      own: about('site shop.test', 'host h1', 'alert 7f3a'),
      shared: about('service shop-web', 'service blog-web'),
      host: about('host h1'),
    },
  };
  expect(new ProjectFilter(['shop']).apply({ set, gone: {} } as never, view).set).toEqual({
    cluster: {},
    services: { 'shop-web': services['shop-web'] },
    instances: { own: set.instances.own },
    findings: { own: set.findings.own },
  });
});

test('removes a row that leaves the project, and never names a removed row of another', () => {
  const filter = new ProjectFilter(['shop']);
  filter.apply({ set: { services }, gone: {} } as never, view);
  const next = {
    set: { services: { 'shop-web': { source: 'blog' } } },
    gone: { services: ['blog-web'], leases: ['blog'] },
  };
  expect(filter.apply(next as never, view).gone).toEqual({
    services: ['shop-web'],
    findings: [],
    instances: [],
  });
});
