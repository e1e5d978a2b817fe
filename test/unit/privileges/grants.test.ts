/** Tests which container settings grant host privileges, and how plans describe them. */
import { expect, test } from 'vitest';
import type { ContainerSettings } from '../../../crdt/containers/container-settings.ts';
import type { Service } from '../../../crdt/objects.ts';
import { grantsOf, newPrivileges } from '../../../crdt/privileges/objects.ts';
import { describeGrants } from '../../../crdt/privileges/privilege.ts';
import { serviceOf } from '../../property/plan/plan-arbitraries.ts';

const hostPrivileges = (settings: ContainerSettings) =>
  describeGrants(grantsOf('service', settings));
const addedPrivileges = (after: Service[], before: Service[]) =>
  newPrivileges({ services: after }, [{ services: before }]);
const engine = "controls the host's container engine, and therefore every container on it";

test.each<[ContainerSettings, readonly string[]]>([
  [{ hostPaths: { '/s': '/var/run/docker.sock:ro' } }, [engine]],
  [{ hostPaths: { '/s': '/var/../run/docker.sock' } }, [engine]],
  [
    { hostPaths: { '/s': '/run:ro' } },
    [engine, "controls the host's system services", 'can read host system files: /run'],
  ],
  [{ hostPaths: { '/x': '/etc/cron.d' } }, ['can write to host files: /etc/cron.d']],
  [{ hostPaths: { '/x': '/etc:ro' } }, ['can read host system files: /etc']],
  [{ privileged: true }, ['has full access to its host']],
  [{ networkMode: 'host' }, ["uses the host's network"]],
  [{ pidMode: 'host' }, ["can see and kill the host's processes"]],
  [{ ipcMode: 'host' }, ["shares memory with the host's processes"]],
  [{ userMode: 'host' }, ["uses the host's user IDs, including root"]],
  [{ cgroupMode: 'host' }, ["can see the host's cgroups"]],
  [{ devices: ['/dev/ttyUSB0:/dev/modem'] }, ['uses host devices: /dev/ttyUSB0']],
  [{ deviceRules: ['c 189:* rmw'] }, ['can access host devices by number: c 189:* rmw']],
  [
    { capAdd: ['SYS_ADMIN', 'NET_ADMIN'] },
    ['has capabilities that reach beyond its container: SYS_ADMIN'],
  ],
  [
    { capAdd: ['NET_ADMIN'], networkMode: 'host' },
    ['has capabilities that reach beyond its container: NET_ADMIN', "uses the host's network"],
  ],
  [
    { securityOptions: ['apparmor=unconfined', 'seccomp=unconfined'] },
    ['runs with weakened container isolation: apparmor, seccomp'],
  ],
  [
    { capAdd: ['OF_A_LATER_KERNEL'] },
    ['has capabilities that reach beyond its container: OF_A_LATER_KERNEL'],
  ],
  [{ securityOptions: ['label=type:spc_t'] }, ['runs with weakened container isolation: label']],
  [{ runtime: 'io.containerd.x.v2' }, ['uses a custom container runtime: io.containerd.x.v2']],
  [
    { subnets: { a: '192.168.0.0/8' } },
    ["receives the host's traffic to public addresses: 192.168.0.0/8"],
  ],
])('describes the privileges of %j', (settings, words) => {
  expect(hostPrivileges(settings)).toEqual(words);
});

test.each([
  '/root/.ssh',
  '/home/ann',
  '/home/ann/.config',
  '/data/backup/.ssh',
  '/var/spool/cron',
  '/var/lib/docker',
  '/var/lib/dpkg',
  '/var/lib/trellis-pool',
  '/mnt/disk/.trellis-pool',
  '/srv/trellis',
  '/opt/containerd',
  '/tmp/tmux-0',
  '/dev',
  '/proc',
  '/run/trellis',
])('requires an admin to mount %s, even read-only', (path) => {
  expect(hostPrivileges({ hostPaths: { '/x': `/srv/..${path}/` } })).toEqual([
    `can write to host files: ${path}`,
  ]);
  expect(hostPrivileges({ hostPaths: { '/x': `${path}:ro` } })).toEqual([
    `can read host system files: ${path}`,
  ]);
});

test('detects a replaced path in a long list as a new privilege', () => {
  const withLast = (last: string) =>
    serviceOf(0, {
      hostPaths: Object.fromEntries(
        ['a', 'b', 'c', 'd', 'e', 'f', last].map((name) => [`/${name}`, `/etc/${name}`]),
      ),
    });
  expect(addedPrivileges([withLast('sudoers.d')], [withLast('h')])).toEqual([
    's0 can write to host files: /etc/sudoers.d',
  ]);
});

test('grants no privileges for harmless settings', () => {
  const none: ContainerSettings = {
    hostPaths: {
      '/photos': '/mnt/photos',
      '/etc/localtime': '/etc/localtime:ro',
      '/home': '/home/ann/photos',
      '/www': '/var/www/shop',
      '/data': '/data',
    },
    networkMode: 'none',
    ipcMode: 'shareable',
    capAdd: ['NET_ADMIN', 'SYS_NICE'],
    devices: ['/dev/net/tun'],
    securityOptions: ['apparmor=docker-default'],
    gpus: 'all',
    runtime: 'nvidia',
    subnets: { a: '172.30.9.0/24', b: '10.0.0.0/8' },
  };
  expect(hostPrivileges(none)).toEqual([]);
  expect(hostPrivileges({})).toEqual([]);
});

test('lists only new privileges in a plan', () => {
  const before = serviceOf(0, { privileged: true });
  const after = { ...before, networkMode: 'host' };
  expect(addedPrivileges([after], [before])).toEqual([`${before.name} uses the host's network`]);
  expect(addedPrivileges([before], [before])).toEqual([]);
  expect(addedPrivileges([before], [])).toEqual([`${before.name} has full access to its host`]);
});
