/** Tests the Compose fields that give a service access to its host. */
import { describe, expect, test } from 'vitest';
import { read, service } from './project.ts';

test('translates settings that grant host privileges', () => {
  const made = service(
    `privileged: true
devices: ["/dev/net/tun", { source: /dev/dri, target: /dev/dri, permissions: rw }, "vendor.com/x=1"]
device_cgroup_rules: ["c 189:* rmw"]
pid: host
ipc: shareable
cgroup: host
userns_mode: host
uts: host
runtime: nvidia
group_add: [video, 44]`,
    { beside: { '/dev/net/tun': 'x', '/dev/dri': null } },
  );
  expect([made.errors, made.warnings, made.bound]).toEqual([[], [], []]);
  expect(made.a).toMatchObject({
    privileged: true,
    devices: ['/dev/net/tun', '/dev/dri:/dev/dri:rw', 'vendor.com/x=1'],
    deviceRules: ['c 189:* rmw'],
    pidMode: 'host',
    ipcMode: 'shareable',
    cgroupMode: 'host',
    userMode: 'host',
    utsMode: 'host',
    runtime: 'nvidia',
    groupAdd: ['video', '44'],
  });
});

test('accepts security profiles, including from files', () => {
  const beside = { './own.json': '{ "defaultAction": "x" }', './none.txt': 'x' };
  const { a, errors } = service(
    'security_opt: ["apparmor:unconfined", "label=disable", "seccomp=./own.json"]',
    { beside },
  );
  expect(errors).toEqual([]);
  expect(a).toMatchObject({
    noNewPrivileges: false,
    securityOptions: ['apparmor=unconfined', 'label=disable', 'seccomp={"defaultAction":"x"}'],
  });
  expect(service('security_opt: ["seccomp=./none.json"]').errors[0]).toContain('no such file');
});

describe('network_mode', () => {
  const beside = (mode: string, more = '') =>
    read(
      `services:\n  vpn: { image: demo/vpn:1, container_name: my-vpn, ports: ["8080:80"] }\n  client: { image: demo/web:1, network_mode: "${mode}"${more} }`,
    );

  test.each(['service:vpn', 'container:my-vpn'])(
    '%s shares the network of another service',
    (mode) => {
      const made = beside(mode);
      expect(made.errors).toEqual([]);
      expect(made.services['my-shop1-client']).toMatchObject({ networkMode: 'with:my-shop1-vpn' });
      expect(made.services['my-shop1-client']).not.toHaveProperty('networks');
    },
  );

  test('rejects a container that is not in the file', () => {
    expect(beside('container:other').errors).toEqual([
      "3: services.client.network_mode refers to container:other, which is not defined in this file; available: my-vpn; to use a container of another project, add that project's file with `include`",
    ]);
    expect(beside('some_network').errors[0]).toContain('use host or none');
    expect(beside('host', ', networks: [default]').errors[0]).toContain('mutually exclusive');
  });

  test("host keeps the container's port numbers", () => {
    const { a, warnings } = service('network_mode: host\nports: ["8123:8123", "80:8080"]');
    expect(a['networkMode']).toBe('host');
    expect(a['ports']).toEqual([
      { name: 'p8123', container: 8123, host: 8123 },
      { name: 'p8080', container: 8080, host: 8080 },
    ]);
    expect(warnings).toEqual([expect.stringContaining('does not publish port 80:')]);
  });
});

describe('host paths', () => {
  const beside = { '/mnt/photos': null, '/etc/localtime': 'x', '/': null, '/home/me/x': null };

  test('pin the project to its host unless every host has them', () => {
    const made = service(
      `volumes:
  - /mnt/photos:/photos:ro
  - /:/rootfs:ro,rslave
  - /var/run/docker.sock:/var/run/docker.sock
  - /etc/localtime:/etc/localtime:ro
  - ~/x:/x
  - { type: bind, source: /sys, target: /sys, bind: { propagation: rslave } }`,
      {
        beside: { ...beside, '/sys': null, '/var/run/docker.sock': 'x' },
        variables: { HOME: '/home/me' },
      },
    );
    expect([made.errors, made.warnings]).toEqual([[], []]);
    expect(made.a).toMatchObject({
      hostPaths: {
        '/photos': '/mnt/photos:ro',
        '/rootfs': '/:ro,rslave',
        '/var/run/docker.sock': '/var/run/docker.sock',
        '/x': '/home/me/x',
        '/sys': '/sys:rslave',
      },
      carries: { '/etc/localtime': expect.any(String) },
    });
    expect(made.bound).toEqual(['/mnt/photos', '/home/me/x']);
  });

  test('can be mounted through a named volume', () => {
    const of = (options: string) =>
      read(
        `services: { a: { image: x, volumes: ["v:/v"] } }\nvolumes:\n  v: { driver_opts: ${options} }`,
        { beside },
      );
    const made = of('{ type: none, o: bind, device: /mnt/photos }');
    expect(made.services['my-shop1-a']).toMatchObject({ hostPaths: { '/v': '/mnt/photos' } });
    expect(made.bound).toEqual(['/mnt/photos']);
    expect(of('{ type: none, o: bind, device: ./here }').services['my-shop1-a']).toMatchObject({
      mounts: { '/v': 'files/here' },
    });
    expect(of('{ type: ext4, device: /dev/sdb1 }').errors[0]).toMatch(
      /^3: volumes\.v\.driver_opts \(ext4\) is not supported yet; use type nfs or cifs, or mount it on the hosts/,
    );
    expect(of('{ type: tmpfs, device: tmpfs, o: size=1m }').services['my-shop1-a']).toMatchObject({
      tmpfs: ['/v:size=1m'],
    });
  });

  test('produce a warning or are created if they are missing', () => {
    const made = service('volumes: ["/mnt/none:/x", "/mnt/a.conf:/a.conf", "/lib/modules:/m"]');
    expect(made.warnings).toEqual([
      expect.stringContaining('4: services.a.volumes /mnt/a.conf does not exist on this host'),
      expect.stringContaining('4: services.a.volumes /lib/modules does not exist on this host'),
    ]);
    expect(made.missing).toEqual(['/mnt/none']);
  });

  test('do not pin the project if every host has their parent, except for Docker volume contents', () => {
    const mounting = (source: string) =>
      service(`volumes: ["${source}:/x"]\ndeploy: { mode: global }`, {
        beside: { [source]: null },
      });
    for (const path of [
      '/var/lib/docker/volumes',
      '/var/lib/docker/image/',
      '/etc/ssl/certs/ca.crt',
    ])
      expect([path, mounting(path).errors, mounting(path).bound]).toEqual([path, [], []]);
    expect(mounting('/var/lib/docker/volumes/notes_data/_data').errors).toEqual([
      expect.stringContaining('which belongs to one host'),
    ]);
  });

  test('produce a warning for missing devices in any syntax', () => {
    const asked = 'devices: ["/dev/dri:/dev/dri", { source: /dev/ttyUSB0 }, "nvidia.com/gpu=0"]';
    const made = service(`${asked}\nvolumes: ["/dev/ttyACM0:/dev/ttyACM0"]`);
    expect(made.warnings).toEqual([
      expect.stringContaining('5: services.a.volumes /dev/ttyACM0 does not exist on this host'),
      expect.stringContaining('4: services.a.devices /dev/dri does not exist on this host'),
      expect.stringContaining('4: services.a.devices /dev/ttyUSB0 does not exist on this host'),
    ]);
    expect(made.missing).toEqual([]);
    expect(service(asked, { beside: { '/dev/dri': 'x', '/dev/ttyUSB0': 'x' } }).warnings).toEqual(
      [],
    );
  });

  test('pin the project if they are devices attached to one host', () => {
    expect(service('devices: ["/dev/ttyUSB0:/dev/modem", /dev/kvm]').bound).toEqual([
      '/dev/ttyUSB0',
    ]);
  });

  test('include the Docker socket with use_api_socket', () => {
    expect(service('use_api_socket: true').a).toMatchObject({
      hostPaths: { '/var/run/docker.sock': '/var/run/docker.sock' },
    });
  });
});

const reserved = (device: string) =>
  `deploy: { resources: { reservations: { devices: [${device}] } } }`;

test.each([
  ['gpus: all', 'all', []],
  ['gpus: [{ count: 2 }]', '2', []],
  [reserved('{ driver: nvidia, count: all, capabilities: [gpu] }'), 'all', []],
  [reserved('{ capabilities: [gpu], count: 1 }'), '1', []],
  [reserved('{ capabilities: [[gpu]], device_ids: ["0", "3"] }'), undefined, []],
  [reserved('{ capabilities: [gpu], device_ids: ["0", "3"] }'), 'ids:0,3', ['GPU 0, 3']],
])('reads the GPU request %s', (field, gpus, bound) => {
  const made = service(field);
  expect([made.a['gpus'], made.bound, made.warnings]).toEqual([gpus, bound, []]);
});

test('accepts all kinds of resource limits', () => {
  const of = (fields: string) => service(fields).a;
  expect(of('cpuset: "0-1"\npids_limit: 100\nplatform: linux/arm64')).toMatchObject({
    cpuSet: '0-1',
    pidsMax: 100,
    platform: 'linux/arm64',
  });
  const unset = { variables: { NONE: '' } };
  expect(service('platform: $NONE\nuser: $NONE', unset).a).not.toHaveProperty('platform');
  expect(of('pids_limit: -1')).not.toHaveProperty('pidsMax');
  expect(of('cpu_quota: 50000')).toMatchObject({ resources: { cpu: 0.5 } });
  expect(of('cpu_quota: 50000\ncpu_period: 25000')).toMatchObject({ resources: { cpu: 2 } });
  expect(of('cpu_count: 3')).toMatchObject({ resources: { cpu: 3 } });
  expect(
    of('deploy: { resources: { limits: { pids: 7, cpus: "1.5", memory: 64M } } }'),
  ).toMatchObject({ pidsMax: 7, resources: { cpu: 1.5, memory: '64Mi' } });
  expect(of('mem_reservation: 1g')).toMatchObject({ memoryReservation: '1Gi' });
  expect(of('deploy: { resources: { reservations: { memory: 64M } } }')).toMatchObject({
    memoryReservation: '64Mi',
  });
  expect(of('mem_reservation: 0')).not.toHaveProperty('memoryReservation');
  expect(service('mem_reservation: lots').warnings[0]).toContain('must be a size');
});
