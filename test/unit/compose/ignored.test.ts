/** Tests that no setting of a Compose file is ignored without a warning. */
import { expect, test } from 'vitest';
import { read } from './project.ts';

const inService = (text: string): string => `services:\n  a: { image: a, ${text} }`;
const inNetwork = (text: string): string =>
  `${inService('networks: [n]')}\nnetworks: { n: { ${text} } }`;
const onNetwork = (text: string): string =>
  `${inService(`networks: { n: { ${text} } }`)}\nnetworks: { n: {} }`;

test.each([
  [inNetwork('enable_ipv6: true'), 'networks.n.enable_ipv6'],
  [inNetwork('enable_ipv4: false'), 'networks.n.enable_ipv4'],
  [inNetwork('labels: { a: b }'), 'networks.n.labels'],
  [inNetwork('ipam: { driver: dhcp }'), 'networks.n.ipam: ignoring driver'],
  [inNetwork('ipam: { options: { a: b } }'), 'networks.n.ipam.options'],
  [inNetwork('ipam: { config: [{ aux_addresses: { a: 10.0.0.9 } }] }'), 'aux_addresses'],
  [`${inService('volumes: ["v:/v"]')}\nvolumes: { v: { labels: [a=b] } }`, 'volumes.v.labels'],
  [onNetwork('priority: 10'), 'services.a.networks.n.priority'],
  [onNetwork('gw_priority: 1'), 'networks.n.gw_priority'],
  [onNetwork('interface_name: eth7'), 'networks.n.interface_name'],
  [onNetwork('driver_opts: { a: b }'), 'networks.n.driver_opts'],
  [inService('annotations: { a: b }'), 'services.a.annotations'],
  [inService('logging: { options: { max-size: 1m, tag: x } }'), 'logging.options.tag'],
  [inService('deploy: { restart_policy: { delay: 5s } }'), 'restart_policy.delay'],
  [inService('deploy: { placement: { preferences: [{ spread: x }] } }'), 'preferences'],
  [inService('gpus: [{ driver: amd, count: 1 }]'), 'ignoring amd'],
  [inService('gpus: [{ capabilities: [gpu, video] }]'), 'ignoring video'],
  [inService('volumes: ["/mnt/a:/a:ro,z"]'), 'volumes.bind.selinux'],
  [
    inService(
      'volumes: [{ type: bind, source: /mnt/a, target: /a, bind: { recursive: disabled } }]',
    ),
    'volumes.bind.recursive',
  ],
])('warns about an ignored setting in %s', (text, setting) => {
  const { errors, warnings } = read(text);
  expect([errors, warnings]).toEqual([[], [expect.stringContaining(setting)]]);
});

test.each([
  inNetwork('enable_ipv6: false, enable_ipv4: true, attachable: true, ipam: { driver: default }'),
  inService('volumes: ["./data:/data:z"], attach: false, develop: { watch: [] }'),
])('does not warn if the project behaves as under `docker compose up -d`: %s', (text) => {
  const { errors, warnings } = read(text);
  expect([errors, warnings]).toEqual([[], []]);
});
