import { expect, test } from 'vitest';
import { find } from '../../../daemon/ui/frame/find.ts';

const service = {
  condition: 'running',
  enabled: true,
  exclusive: false,
  source: '',
  role: 'web',
  ports: [],
} as const;
const known = {
  pages: [
    { path: 'services', title: 'Services', group: 'Projects', about: '' },
    { path: 'hosts', title: 'Hosts', group: 'Hosts', about: '' },
    { path: 'me', title: 'Your account', group: 'Access', about: 'Second factor' },
  ] as const,
  services: [
    {
      ...service,
      name: 'site',
      source: '/srv/shop.yaml',
      ports: [{ name: 'http', container: 80, host: 8088 }],
    },
    { ...service, name: 'start-page' },
    { ...service, name: 'db', exclusive: true },
    { ...service, name: 'wiki', enabled: false },
  ],
  hosts: [
    { name: 'h1', state: 'ready', roles: ['web', 'tools'] },
    { name: 'h2', state: 'drained', roles: [] },
  ] as const,
  not: undefined,
};
const words = (text: string): readonly string[] => find(text, known).map(({ word }) => word);

test.each([
  ['restart site', ['Restart site']],
  ['restart s', ['Restart site', 'Restart start-page', 'Restart project shop.yaml']],
  ['scale sit', ['Scale site']],
  ['drain h1', ['Drain h1']],
  ['undrain h2', ['Undrain h2']],
  ['add service', ['New project']],
  ['invite', ['Invite host']],
  ['start wiki', ['Start wiki']],
  ['stop shop', ['Stop project shop.yaml']],
  ['scale db', []],
  ['host h1', ['h1']],
  ['log site', ['Logs of site']],
  ['shop', ['shop.yaml']],
  ['factor', ['Your account']],
  ['8088', ['site']],
  ['display', ['Wall displays']],
  ['dark', ['Preferences']],
  ['role', ['Role tools', 'Role web', 'Roles of h1', 'Roles of h2']],
  ['tools', ['Role tools']],
])('finds the expected views, services and actions for %s', (text, found) => {
  expect(words(text)).toEqual(found);
});

test('lists names before actions, and no actions for a single letter', () => {
  expect(words('sta')[0]).toBe('start-page');
  expect(words('s')).not.toContain('Stop site');
});

test('includes the reason when the operator may not run an action', () => {
  const not = 'Requires the operator permission';
  expect(find('restart site', { ...known, not })).toMatchObject([{ not }]);
  expect(find('log site', { ...known, not })[0]).not.toHaveProperty('not');
});

test('leaves out the pages that the operator may not open', () => {
  expect(find('invite', { ...known, pages: [] })).toEqual([]);
});
