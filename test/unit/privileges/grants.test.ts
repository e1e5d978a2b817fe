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
  newPrivileges({ services: after }, { services: before });
const engine = 'controls the engine of its host, and so every container there';

test.each<[ContainerSettings, readonly string[]]>([
  [{ hostPaths: { '/s': '/var/run/docker.sock:ro' } }, [engine]],
  [{ hostPaths: { '/s': '/var/../run/docker.sock' } }, [engine]],
  [
    { hostPaths: { '/s': '/run:ro' } },
    [engine, 'controls the system services of its host', 'reads system files of its host: /run'],
  ],
  [{ hostPaths: { '/x': '/etc/cron.d' } }, ['may write to files of its host: /etc/cron.d']],
  [{ hostPaths: { '/x': '/etc:ro' } }, ['reads system files of its host: /etc']],
  [{ privileged: true }, ['has all rights over its host']],
  [{ networkMode: 'host' }, ['uses the network of its host']],
  [{ pidMode: 'host' }, ['sees the processes of its host, and may end them']],
  [{ ipcMode: 'host' }, ['shares the memory of programs on its host']],
  [{ userMode: 'host' }, ['has the users of its host, root as well']],
  [{ cgroupMode: 'host' }, ['sees the control groups of its host']],
  [{ devices: ['/dev/ttyUSB0:/dev/modem'] }, ['uses devices of its host: /dev/ttyUSB0']],
  [{ deviceRules: ['c 189:* rmw'] }, ['may use devices of its host by number: c 189:* rmw']],
  [
    { capAdd: ['SYS_ADMIN', 'NET_ADMIN'] },
    ['has rights that reach beyond its container: SYS_ADMIN'],
  ],
  [
    { capAdd: ['NET_ADMIN'], networkMode: 'host' },
    ['has rights that reach beyond its container: NET_ADMIN', 'uses the network of its host'],
  ],
  [
    { securityOptions: ['apparmor=unconfined', 'seccomp=unconfined'] },
    ['runs without what confines containers: apparmor, seccomp'],
  ],
  [
    { capAdd: ['OF_A_LATER_KERNEL'] },
    ['has rights that reach beyond its container: OF_A_LATER_KERNEL'],
  ],
  [{ securityOptions: ['label=type:spc_t'] }, ['runs without what confines containers: label']],
  [{ runtime: 'io.containerd.x.v2' }, ['is started by another runtime: io.containerd.x.v2']],
  [
    { subnets: { a: '192.168.0.0/8' } },
    ["receives its host's traffic to public addresses: 192.168.0.0/8"],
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
    `may write to files of its host: ${path}`,
  ]);
  expect(hostPrivileges({ hostPaths: { '/x': `${path}:ro` } })).toEqual([
    `reads system files of its host: ${path}`,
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
    's0 may write to files of its host: /etc/sudoers.d',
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
  expect(addedPrivileges([after], [before])).toEqual([
    `${before.name} uses the network of its host`,
  ]);
  expect(addedPrivileges([before], [before])).toEqual([]);
  expect(addedPrivileges([before], [])).toEqual([`${before.name} has all rights over its host`]);
});
