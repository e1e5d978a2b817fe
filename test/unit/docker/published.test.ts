import { expect, test } from 'vitest';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { bindMismatch, bindOf, unpublished } from '../../../plugins/docker/network/published.ts';
import type { PortForwarding } from '../../../plugins/routes-api.ts';

const http = {
  name: 'http',
  container: 80,
  host: 8080,
  protocol: 'tcp',
  expose: 'members',
} as const;
const all = { name: 'all', container: 81, host: 8081, protocol: 'tcp', expose: 'public' } as const;

const instanceOf = (publish: DesiredInstance['publish'] = {}) =>
  ({ ports: [http, all], publish }) as unknown as DesiredInstance;
const rules = { canForward: () => true } as unknown as PortForwarding;
const at = (advertise: string, forwarding: PortForwarding | null = null) =>
  bindOf(instanceOf(), { address: '172.16.0.2', advertise, forwarding });

test('lets the engine publish ports only when Trellis rules cannot forward them', () => {
  expect(at('10.0.0.1')).toBe('172.16.0.2 0.0.0.0:8081>81/tcp 10.0.0.1:8080>80/tcp');
  expect(at('10.0.0.1', rules)).toBe('172.16.0.2');
});

test('keeps a container whose ports the engine published under an earlier release, at any address', () => {
  const instance = instanceOf();
  for (const bind of [at('10.0.0.1', rules), at('10.0.0.9', rules), at('10.0.0.9')])
    expect(bindMismatch(at('10.0.0.1'), { bind, instance })).toBe(null);
  expect(unpublished(at('10.0.0.1'), at('10.0.0.9'))).toEqual(['10.0.0.9:8080>80/tcp']);
  expect(unpublished(at('10.0.0.1'), at('10.0.0.9', rules))).toEqual([]);
});

test('recreates a container whose ports are more widely exposed than configured', () => {
  const bind = at('10.0.0.1', rules);
  const faultOf = (publish: DesiredInstance['publish']) =>
    bindMismatch(at('10.0.0.1'), { bind, instance: instanceOf(publish) });
  expect(faultOf({ http: 'cluster' })).toBe(null);
  expect(faultOf({ http: 'loopback' })).toContain('more widely than configured');
  expect(faultOf({ all: 'loopback' })).toContain('more widely than configured');
  expect(bindMismatch('172.16.0.3', { bind, instance: instanceOf() })).toBe('its address changed');
});
