/** Tests NFS and CIFS volumes, and bind mounts that are declared shared or local. */
import { describe, expect, test } from 'vitest';
import { carriedBlobs } from '../../../crdt/containers/carried-blobs.ts';
import { settingExpectation } from '../../../crdt/containers/setting-values.ts';
import { needsOf } from '../../../crdt/levels.ts';
import { exportedAgain, read } from './project.ts';

const nfs = "{ type: nfs, o: 'addr=192.0.2.3,rw', device: ':/export/pg' }";
const cifs =
  "{ type: cifs, o: 'username=ann,password=hun,,ter2,vers=3.0', device: //nas/My Files }";

function project(fields: string, top: string) {
  const made = read(`name: p\nservices:\n  a: { image: x, ${fields} }\n${top}`);
  return { ...made, a: made.services['p-a'] ?? {} };
}

const withVolume = (options: string, fields = "volumes: ['v:/data']") =>
  project(fields, `volumes: { v: { driver_opts: ${options} } }`);

describe('an NFS or CIFS volume', () => {
  test("uses the project's lease and does not pin the project to a host", () => {
    const made = withVolume(nfs);
    expect([made.errors, made.warnings, made.bound]).toEqual([[], [], []]);
    expect(made.a).toMatchObject({
      follows: 'p',
      networkVolumes: { '/data': ':/export/pg nfs addr=192.0.2.3,rw' },
    });
    expect(made.a).not.toHaveProperty('mounts');
    expect(made.storage).toMatchObject({ p: { exclusive: true } });
  });

  test('keeps read_only, nocopy and subpath', () => {
    const mount =
      '{ type: volume, source: v, target: /d, read_only: true, volume: { nocopy: true, subpath: a } }';
    expect(withVolume(nfs, `volumes: [${mount}]`).a['networkVolumes']).toEqual({
      '/d': ':/export/pg/a nfs addr=192.0.2.3,rw,x-readonly,x-nocopy',
    });
  });

  test('keeps writing replicas on one host unless spread is enabled', () => {
    const follows = (fields: string) =>
      Object.values(withVolume(nfs, `scale: 2, ${fields}`).services).map((one) => one['follows']);
    expect(follows("volumes: ['v:/d']")).toEqual(['p', 'p']);
    expect(follows("volumes: ['v:/d'], x-trellis: { spread: true }")).toEqual([undefined]);
    expect(follows("volumes: ['v:/d:ro']")).toEqual([undefined]);
    expect(withVolume(nfs, "volumes: ['v:/d'], deploy: { mode: global }").errors).toEqual([
      expect.stringContaining('writes to :/export/pg; set `x-trellis: { spread: true }`'),
    ]);
  });

  test.each([cifs, "{ type: cifs, o: 'user=ann%hunter2', device: //nas/files }"])(
    'keeps its password in a packed file, out of the desired state and exports: %s',
    (options) => {
      const made = withVolume(options);
      expect(made.errors).toEqual([]);
      expect(made.packed).toEqual([expect.stringMatching(/^user.*ter2.* {"mode":256}$/)]);
      expect(carriedBlobs(made.a)).toEqual(['1'.padStart(64, '0')]);
      expect(JSON.stringify(made.services) + exportedAgain(made, {}).file).not.toMatch(/hun|ter2/);
    },
  );

  test.each([
    ["{ type: nfs, o: 'addr=h', device: /export }", 'device must look like :/export/data'],
    ["{ type: cifs, o: 'password=hunter2' }", 'device must look like //server/share'],
    ["{ type: cifs, o: 'credentials=/root/smb', device: //a/b }", 'use username= and password='],
  ])('is rejected with a reason that does not quote its options: %s', (options, reason) => {
    const { errors } = withVolume(options);
    expect(errors).toEqual([expect.stringContaining(reason)]);
    expect(errors.join()).not.toContain('hunter2');
  });

  test('cannot contain a password or become a bind mount in a desired-state file', () => {
    const fault = (text: string) => settingExpectation('networkVolumes', { '/d': text });
    expect(fault('//nas/files cifs guest')).toBeNull();
    expect(fault('//nas/files cifs password=x')).not.toBeNull();
    expect(fault('//etc/ssh cifs bind')).not.toBeNull();
    expect(fault('/dev/sda1 ext4')).not.toBeNull();
  });
});

describe('a bind mount', () => {
  const mounting = (paths: string, fields = '') =>
    project(`volumes: ['/mnt/backups/db:/b'], ${fields}`, `x-trellis: { paths: ${paths} }`);

  test('pins its project until it is declared', () => {
    const { bound } = mounting('{ /mnt/back: shared }');
    expect(bound).toEqual(['/mnt/backups/db']);
    const advice = 'x-trellis: { paths: { /mnt/backups/db: shared } }';
    expect(project("volumes: ['/mnt/backups/db:/b']", advice)).toMatchObject({
      errors: [],
      bound: [],
    });
  });

  test('declared shared is never created and is written from only one host', () => {
    const made = mounting('{ /mnt: local, /mnt/backups/: shared }', 'scale: 2');
    expect([made.errors, made.bound, made.missing]).toEqual([[], [], []]);
    expect(made.warnings).toEqual([
      expect.stringContaining('/mnt/backups/db does not exist on this host'),
    ]);
    expect(made.a).toMatchObject({ follows: 'p', pathScopes: { '/mnt/backups/db': 'shared' } });
  });

  test('declared local lets replicas spread', () => {
    const made = mounting('{ /mnt/backups: local }', 'scale: 2');
    expect([made.errors, made.warnings, made.bound]).toEqual([[], [], []]);
    expect(made.a).toMatchObject({ count: { perRole: 2 } });
  });

  test.each(['{ backups: shared }', '{ /mnt: everywhere }', '[/mnt]'])(
    'cannot be declared as %s',
    (paths) => {
      expect(mounting(paths).errors).toEqual([expect.stringContaining('to shared or local')]);
    },
  );
});

test.each([
  ["volumes: ['n:/n', 'n:/again:ro,nocopy', 'c:/c', '/mnt/a:/a', '/mnt/b/c:/b:ro']"],
  ["volumes: ['n:/n', '/mnt/a:/a'], scale: 2, x-trellis: { spread: true }"],
])('reads an exported project back unchanged: %s', (fields) => {
  const top = `volumes: { n: { driver_opts: ${nfs} }, c: { driver_opts: ${cifs} } }
x-trellis: { paths: { /mnt/a: shared, /mnt/b: local } }`;
  const { errors, before, after } = exportedAgain(project(fields, top), {});
  expect(errors).toEqual([]);
  expect(before).toContain('networkVolumes');
  expect(after).toBe(before);
});

test.each(['/networkVolumes/~1data', '/pathScopes/~1mnt'])(
  'keeps a service with %s off hosts that run the previous release',
  (pointer) => {
    expect(needsOf('service', new Map([[pointer, 'x']]))).toEqual({ needs: 7 });
  },
);
