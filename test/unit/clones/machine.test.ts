import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Log } from '../../../daemon/base/ports.ts';
import { readHardware } from '../../../daemon/store/hardware.ts';
import {
  isOtherMachine,
  needsQuarantine,
  readMachine,
  recordMachine,
  updateMachine,
} from '../../../daemon/store/machine-file.ts';
import { clearSystem } from '../../../plugins/clones/image.ts';
import { poolFile, renewRandomPool } from '../../../plugins/clones/random-pool.ts';
import { writeHardware, type HardwareFiles } from './hardware-files.ts';

const log = { warn: (event: string) => expect.fail(event) } as Partial<Log> as Log;
const [uuid, otherUuid] = ['1', '2'].map((n) => `4c4c4544-0042-3510-8052-00000000000${n}`) as [
  string,
  string,
];
const [macA, macB, macC] = ['00:1b:21:00:00:0a', '00:1b:21:00:00:0b', '00:1b:21:00:00:0c'];
const server = { uuid, macs: [macA, macB] };
const cloud = (id: string, platform = 'ec2') => ({ cloud: { instance_id: id, platform } });
const usb = { files: { 'sys/class/net/eth0/device/modalias': 'usb:v0BDAp8153' } };
const lxc = { files: { 'run/systemd/container': 'lxc' } };

let dir: string;
let boots = 0;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-clones-'));
  process.env['TRELLIS_HARDWARE_ROOT'] = join(dir, 'hardware');
  process.env['TRELLIS_BOOT_ID_PATH'] = join(dir, 'boot-id');
});

afterEach(() => {
  delete process.env['TRELLIS_HARDWARE_ROOT'];
  delete process.env['TRELLIS_BOOT_ID_PATH'];
  rmSync(dir, { recursive: true });
});

function boot(files: HardwareFiles): void {
  writeHardware(join(dir, 'hardware'), files);
  writeFileSync(join(dir, 'boot-id'), `${++boots}\n`);
}

function isOtherAfter(before: HardwareFiles, after: HardwareFiles): boolean {
  boot(before);
  recordMachine(dir, log);
  boot(after);
  return isOtherMachine(readMachine(dir));
}

describe('a state directory', () => {
  test.each<[string, HardwareFiles, HardwareFiles]>([
    ['one of two network cards is replaced', server, { uuid, macs: [macC, macB] }],
    ['no identifier can be read', server, {}],
    ['there were no identifiers before', {}, server],
    ['the UUID is in upper case', server, { ...server, uuid: uuid.toUpperCase() }],
    ['the byte order changes', server, { ...server, uuid: '44454c4c-4200-1035-8052-000000000001' }],
    ['the UUID becomes a dummy', server, { uuid: '00020003-0004-0005-0006-000700080009' }],
    ['the UUID becomes zero', server, { uuid: '00000000-0000-0000-0000-000000000000' }],
    [
      'a board invents its address',
      { macs: ['02:00:00:00:00:01'] },
      { macs: ['02:00:00:00:00:02'] },
    ],
    [
      'an instance is resized',
      { ...server, ...cloud('i-1') },
      { uuid: otherUuid, ...cloud('i-1') },
    ],
    ['only the instance ID changes', { ...server, ...cloud('1') }, { ...server, ...cloud('2') }],
    [
      'it has no address, and the instance ID changes',
      { uuid, ...cloud('1') },
      { uuid, ...cloud('2') },
    ],
    [
      'a board with a UUID invents its address',
      { uuid, macs: ['76:92:f5:00:00:01'] },
      { uuid, macs: ['ce:49:41:00:00:02'] },
    ],
    ['a USB adapter is replaced', { macs: [macA], ...usb }, { macs: [macB], ...usb }],
    ['an LXC container moves to another server', { uuid, ...lxc }, { uuid: otherUuid, ...lxc }],
    ['LXD renames a container', cloud('1', 'lxd'), cloud('2', 'lxd')],
  ])('stays on its machine if %s', (_, before, after) => {
    expect(isOtherAfter(before, after)).toBe(false);
  });

  test.each<[string, HardwareFiles, HardwareFiles]>([
    ['the UUID differs', server, { ...server, uuid: otherUuid }],
    ['boards share a UUID but no address', server, { uuid, macs: [macC] }],
    ['a board without a UUID has another address', { macs: [macA] }, { macs: [macB] }],
    ['the instance ID differs', cloud('i-1'), cloud('i-2')],
    [
      'the instance ID was copied with the disk',
      { uuid, ...cloud('web', 'nocloud') },
      { uuid: otherUuid, ...cloud('web', 'nocloud') },
    ],
  ])('is on another machine if %s', (_, before, after) => {
    expect(isOtherAfter(before, after)).toBe(true);
  });

  test('ignores virtual interfaces and addresses that are not permanent', () => {
    const net = 'sys/class/net';
    const files = {
      [`${net}/veth0/address`]: macB,
      [`${net}/veth0/addr_assign_type`]: '0',
      [`${net}/usb0/address`]: macC,
      [`${net}/usb0/addr_assign_type`]: '1',
      [`${net}/usb0/device`]: '',
    };
    boot({ uuid, macs: [macA], files });
    expect(readHardware().macs).toEqual([macA]);
  });

  test('remembers identifiers that were missing during one boot', () => {
    boot(server);
    recordMachine(dir, log);
    expect(isOtherAfter({ macs: [macA] }, { macs: [macB] })).toBe(false);
    boot({ uuid: otherUuid });
    expect(isOtherMachine(readMachine(dir))).toBe(true);
  });

  test('stays on its machine if the hardware changes without a reboot', () => {
    boot(server);
    recordMachine(dir, log);
    writeHardware(join(dir, 'hardware'), { uuid: otherUuid });
    expect(isOtherMachine(readMachine(dir))).toBe(false);
  });

  test('is quarantined only once the feature level allows it', () => {
    expect(isOtherAfter(server, { uuid: otherUuid })).toBe(true);
    expect(needsQuarantine(readMachine(dir))).toBe(false);
    updateMachine(dir, { isEnforced: true });
    expect(needsQuarantine(readMachine(dir))).toBe(true);
  });

  test('records its hardware again if the file is damaged', () => {
    boot(server);
    writeFileSync(join(dir, 'machine.json'), '{"hardware":');
    expect(isOtherMachine(readMachine(dir))).toBe(false);
    const warnings: string[] = [];
    recordMachine(dir, { ...log, warn: (event) => void warnings.push(event) });
    expect(warnings).toEqual(['machine.record-damaged']);
    expect(readFileSync(join(dir, 'machine.json.damaged'), 'utf8')).toBe('{"hardware":');
    expect(readMachine(dir)?.hardware).toEqual({ ...server, instanceId: null });
  });

  test('names the file if it cannot be read', () => {
    const path = join(dir, 'unreadable', 'machine.json');
    mkdirSync(path, { recursive: true });
    expect(() => readMachine(join(dir, 'unreadable'))).toThrow(path);
  });
});

test('the random pool is private, and each start feeds it to the kernel and replaces it', () => {
  const [pool, device] = [join(dir, poolFile), join(dir, 'urandom')];
  writeFileSync(device, '');
  renewRandomPool(dir, log, device);
  const first = readFileSync(pool);
  expect([first.length, statSync(pool).mode & 0o777]).toEqual([64, 0o600]);
  renewRandomPool(dir, log, device);
  expect(readFileSync(device)).toEqual(first);
  expect(readFileSync(pool)).not.toEqual(first);
});

test.each(['a file', 'a link'])(
  "preparing an image resets the system's identity if the ID of D-Bus is %s",
  (kind) => {
    for (const name of ['etc', 'var/lib/dbus', 'var/lib/systemd'])
      mkdirSync(join(dir, name), { recursive: true });
    const [id, dbusId] = [join(dir, 'etc/machine-id'), join(dir, 'var/lib/dbus/machine-id')];
    const seeds = ['random-seed', 'credential.secret'].map((name) =>
      join(dir, 'var/lib/systemd', name),
    );
    for (const path of [id, ...seeds]) writeFileSync(path, 'abc');
    if (kind === 'a link') symlinkSync(id, dbusId);
    else writeFileSync(dbusId, 'abc');
    clearSystem(dir);
    expect(readFileSync(id, 'utf8')).toBe('');
    expect([dbusId, ...seeds].filter((path) => existsSync(path))).toEqual(
      kind === 'a link' ? [dbusId] : [],
    );
  },
);
