/** Tests how each setting in `crdt/containers/container-settings.ts` maps to the engine's create options. */
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { hostSettings } from '../../../plugins/docker/containers/settings.ts';
import type { ContainerSettings } from '../../../crdt/containers/container-settings.ts';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { takenPortIn } from '../../../plugins/docker/engine/errors.ts';
import {
  findUnsafeLink,
  explainMissing,
  hostMounts,
  missingDevice,
  parseMissingResource,
} from '../../../plugins/docker/containers/host-resources.ts';
import { createOptions } from '../../../plugins/docker/containers/spec.ts';
import { parseSubnet, dynamicRange } from '../../../plugins/docker/network/subnets.ts';
import { ipv4Number } from '../../../crdt/addresses/networks.ts';

const plain = {
  service: 'app',
  instance: 'app-0',
  containerName: 'trellis-cc-app-0',
  command: [],
  env: {},
  ports: [{ name: 'http', container: 80, host: 8080, protocol: 'tcp', expose: 'members' }],
  resources: {},
  dependsOn: [],
  stopGraceMs: 1_000,
  restart: 'unless-stopped',
} as unknown as DesiredInstance;

function asked(settings?: ContainerSettings, more: Partial<DesiredInstance> = {}) {
  const instance = { ...plain, ...more, ...(settings === undefined ? {} : { settings }) };
  return createOptions(instance, {
    view: { clusterId: 'c', hostId: 'h', env: 'prod', advertise: '10.0.0.1' } as never,
    network: 'own',
    address: '10.213.0.2',
    shared: [{ name: 'own-shop', aliases: ['app'], address: '172.30.9.53' }],
    joined: settings?.networkMode?.startsWith('with') ? new Map([['vpn', 'id-of-vpn']]) : new Map(),
    hostsFile: '/h',
    imageId: 'sha256:i',
    cgroupParent: null,
    forwarding: null,
  });
}

const hostConfig = (settings: ContainerSettings) => asked(settings).HostConfig;

describe('container create options', () => {
  test.each<[ContainerSettings, object]>([
    [{ privileged: true }, { Privileged: true }],
    [{ capAdd: ['SYS_ADMIN'] }, { CapAdd: ['SYS_ADMIN'] }],
    [{ deviceRules: ['c 189:* rmw'] }, { DeviceCgroupRules: ['c 189:* rmw'] }],
    [{ gpus: 'all' }, { DeviceRequests: [{ Count: -1, Capabilities: [['gpu']] }] }],
    [{ gpus: '2' }, { DeviceRequests: [{ Count: 2, Capabilities: [['gpu']] }] }],
    [
      { gpus: 'ids:0,GPU-1' },
      { DeviceRequests: [{ DeviceIDs: ['0', 'GPU-1'], Capabilities: [['gpu']] }] },
    ],
    [{ runtime: 'nvidia' }, { Runtime: 'nvidia' }],
    [{ pidMode: 'host' }, { PidMode: 'host' }],
    [{ ipcMode: 'shareable' }, { IpcMode: 'shareable' }],
    [{ cgroupMode: 'host' }, { CgroupnsMode: 'host' }],
    [{ userMode: 'host' }, { UsernsMode: 'host' }],
    [{ utsMode: 'host' }, { UTSMode: 'host' }],
    [
      { securityOptions: ['apparmor=unconfined', 'systempaths=unconfined'] },
      {
        SecurityOpt: ['no-new-privileges', 'apparmor=unconfined'],
        MaskedPaths: [],
        ReadonlyPaths: [],
      },
    ],
    [{ dns: ['9.9.9.9'] }, { Dns: ['9.9.9.9'] }],
    [{ dnsSearch: ['lan'] }, { DnsSearch: ['lan'] }],
    [{ dnsOptions: ['ndots:1'] }, { DnsOptions: ['ndots:1'] }],
    [{ groupAdd: ['video'] }, { GroupAdd: ['video'] }],
    [{ pidsMax: 50 }, { PidsLimit: 50 }],
    [{ cpuSet: '0-1' }, { CpusetCpus: '0-1' }],
  ])('match `docker run` for %j', (settings, expected) => {
    expect(hostConfig(settings)).toMatchObject(expected);
  });

  test("include the requested platform, and omit the hostname in the host's UTS namespace", () => {
    expect(asked({ platform: 'linux/arm64' })).toMatchObject({ platform: 'linux/arm64' });
    expect(asked({ utsMode: 'host' }).Hostname).toBeUndefined();
  });

  test('use mounts for host paths, so that the engine never creates missing ones', () => {
    const { Mounts } = hostConfig({
      hostPaths: {
        '/photos': '/mnt/photos:ro,rslave',
        '/run/docker.sock': '/var/run/docker.sock',
      },
    })!;
    expect(Mounts?.slice(1)).toEqual([
      {
        Type: 'bind',
        Source: '/mnt/photos',
        Target: '/photos',
        ReadOnly: true,
        BindOptions: { Propagation: 'rslave' },
      },
      {
        Type: 'bind',
        Source: '/var/run/docker.sock',
        Target: '/run/docker.sock',
        ReadOnly: false,
      },
    ]);
    const own = hostConfig({ hostPaths: { '/etc/hosts': '/etc/hosts:ro' } })!;
    expect(own.Mounts?.map(({ Source }) => Source)).toEqual(['/etc/hosts']);
  });

  test('include devices with their host path, container path and permissions', () => {
    const device = (outside: string, inside = outside, access = 'rwm') => ({
      PathOnHost: outside,
      PathInContainer: inside,
      CgroupPermissions: access,
    });
    const devices = ['/dev/a', '/dev/b:/dev/c', '/dev/d:r', '/dev/e:/dev/f:rw', 'x.com/gpu=0'];
    expect(hostConfig({ devices })).toMatchObject({
      Devices: [
        device('/dev/a'),
        device('/dev/b', '/dev/c'),
        device('/dev/d', '/dev/d', 'r'),
        device('/dev/e', '/dev/f', 'rw'),
      ],
      DeviceRequests: [{ Driver: 'cdi', DeviceIDs: ['x.com/gpu=0'] }],
    });
  });

  test('disable Watchtower with a label unless the service overrides it', () => {
    const name = 'com.centurylinklabs.watchtower.enable';
    expect(asked().Labels?.[name]).toBe('false');
    expect(asked({ labels: { [name]: 'true' } }).Labels?.[name]).toBe('true');
  });
});

describe('container networking', () => {
  test('assigns a fixed address and publishes ports by default', () => {
    expect(asked()).toMatchObject({
      Hostname: 'app-0',
      ExposedPorts: { '80/tcp': {} },
      HostConfig: { NetworkMode: 'own', PortBindings: { '80/tcp': [{ HostPort: '8080' }] } },
      NetworkingConfig: {
        EndpointsConfig: { own: { IPAMConfig: { IPv4Address: '10.213.0.2' } } },
      },
    });
  });

  test('assigns no address and publishes no ports in host mode', () => {
    const options = asked({ networkMode: 'host' });
    expect(options.HostConfig).toMatchObject({ NetworkMode: 'host' });
    expect(options.HostConfig?.PortBindings).toBeUndefined();
    expect([options.Hostname, options.NetworkingConfig]).toEqual([undefined, undefined]);
    expect(asked({ networkMode: 'host', hostname: 'hub' }).Hostname).toBe('hub');
  });

  test("joins another container's network by ID, without a hostname or ports", () => {
    const options = asked({ networkMode: 'with:vpn', pidMode: 'with:vpn' });
    expect(options.HostConfig).toMatchObject({
      NetworkMode: 'container:id-of-vpn',
      PidMode: 'container:id-of-vpn',
    });
    expect([options.Hostname, options.ExposedPorts]).toEqual([undefined, undefined]);
    expect(options.Labels?.['trellis.joined']).toBe('id-of-vpn');
  });

  test("attaches an internal container only to its project's network", () => {
    expect(asked({ internal: true })).toMatchObject({
      HostConfig: { NetworkMode: 'own-shop' },
      NetworkingConfig: {
        EndpointsConfig: {
          'own-shop': { Aliases: ['app', 'app-0'], IPAMConfig: { IPv4Address: '172.30.9.53' } },
        },
      },
    });
    expect(asked({ internal: true }).HostConfig?.PortBindings).toBeUndefined();
  });

  test('excludes static addresses of services from the dynamic range', () => {
    const subnet = parseSubnet('172.30.9.0/24')!;
    const beside = (...chosen: string[]) =>
      dynamicRange(
        subnet,
        chosen.map((one) => ipv4Number(one)!),
      );
    expect(beside('10.0.0.1')).toEqual({});
    expect(beside('172.30.9.53')).toEqual({
      Gateway: '172.30.9.1',
      IPRange: '172.30.9.128/25',
    });
    expect(beside('172.30.9.1', '172.30.9.200')).toEqual({
      Gateway: '172.30.9.2',
      IPRange: '172.30.9.64/26',
    });
  });
});

describe('checks before a container starts', () => {
  test('detect a missing device', () => {
    const host =
      (...paths: string[]) =>
      (path: string) =>
        paths.includes(path);
    expect(missingDevice({ devices: ['/dev/ttyUSB0:/dev/modem'] }, host())).toBe('/dev/ttyUSB0');
    expect(missingDevice({ devices: ['/dev/ttyUSB0'] }, host('/dev/ttyUSB0'))).toBeNull();
    expect(missingDevice({ devices: ['/dev/ttyUSB0'] }, host('/.dockerenv'))).toBeNull();
    expect(missingDevice({ gpus: 'all' }, host())).toBe('graphics processor');
    expect(missingDevice({ gpus: 'all' }, host('/dev/nvidiactl'))).toBeNull();
  });

  test('reject a symlink in the storage that points to a system directory', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'trellis-detour-'));
    try {
      symlinkSync('/etc', join(dir, 'out'));
      symlinkSync(dir, join(dir, 'in'));
      const ask = (name: string) =>
        findUnsafeLink([{ source: join(dir, name), target: '/x', isReadOnly: true }]);
      expect(await ask('out')).toContain('it resolves to /etc, which belongs to the system');
      expect([await ask('in'), await ask('missing')]).toEqual([null, null]);
      expect(await findUnsafeLink(hostMounts({ hostPaths: { '/x': '/etc' } }))).toBeNull();
    } finally {
      rmSync(dir, { recursive: true });
    }
  });

  test('explain engine and runtime errors about missing paths', () => {
    for (const engineMessage of [
      'invalid mount config for type "bind": bind source path does not exist: /mnt/photos',
      'runc create failed: error mounting "/mnt/photos" to rootfs at "/photos": stat /mnt/photos: no such file or directory',
      'rootfs_linux.go:76: mounting "/mnt/photos" to rootfs at "/photos" caused: stat /mnt/photos: no such file or directory: unknown',
      'error gathering device information while adding custom device "/mnt/photos": no such file or directory',
    ])
      expect(parseMissingResource(engineMessage), engineMessage).toBe('/mnt/photos');
    expect(parseMissingResource('exec: "/x": stat /x: no such file or directory')).toBeNull();
    const error = new Error('bind source path does not exist: /a b');
    expect((explainMissing(error, 'h2') as Error).message).toBe('h2 has no /a b');
    const other = new Error('something else');
    expect(explainMissing(other, 'h2')).toBe(other);
  });
});

test.each([
  ['Bind for 0.0.0.0:8080 failed: port is already allocated', 8080],
  ['listen tcp4 0.0.0.0:8080: bind: address already in use', 8080],
  ['failed to bind host port for 0.0.0.0:8080:172.18.0.2:80/tcp: address already in use', 8080],
  ['failed to bind host port 0.0.0.0:8080/tcp: address already in use', 8080],
  ['failed to bind host port [::]:53/udp: address already in use', 53],
  ['address already in use', Number.NaN],
  ['no such image', null],
])("extracts the conflicting port from the engine's error: %s", (engineMessage, port) => {
  expect(takenPortIn(engineMessage)).toEqual(port);
});

test('raises a CPU limit to the minimum that engines accept', () => {
  const limit = (cpu: number) => asked(undefined, { resources: { cpu } }).HostConfig?.NanoCpus;
  expect([0.005, 0.01, 1.5].map(limit)).toEqual([1e7, 1e7, 1.5e9]);
});

test("passes a health check's start interval in nanoseconds", () => {
  const health = { kind: 'exec', command: ['true'], intervalMs: 1_000, startPeriodMs: 9_000 };
  const more = { health, healthStartIntervalMs: 500 } as unknown as Partial<DesiredInstance>;
  expect(asked(undefined, more).Healthcheck).toMatchObject({ StartInterval: 5e8 });
});

test('disables core dumps for a container with volatile secrets, whatever its service sets', () => {
  const settings = { ulimits: { core: '-1', nofile: '10:20' } };
  const volatile = { settings, hasVolatileSecrets: true } as unknown as DesiredInstance;
  expect(hostSettings(volatile).Ulimits).toEqual([
    { Name: 'core', Soft: 1, Hard: 1 },
    { Name: 'nofile', Soft: 10, Hard: 20 },
  ]);
});
