import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  addressCheck,
  isForeignAddress,
  isSelinuxEnforcing,
  selinuxCheck,
} from '../../../daemon/operations/doctor/doctor-host.ts';
import type { DoctorAnswer } from '../../../daemon/answers/doctor.ts';
import { doctorOperations } from '../../../daemon/operations/doctor/doctor.ts';
import { clusterOperations } from '../../../daemon/operations/cluster/cluster.ts';
import type { InviteDeps } from '../../../daemon/operations/cluster/invite.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { runOperation } from './fake-node.ts';

test('doctor reports an advertised address that the host does not have, unless NAT forwards it', async () => {
  const own = { advertise: '192.168.7.9', addresses: ['10.0.0.1'], peerPort: 7440 };
  const isForeign = (advertise: string): boolean => isForeignAddress({ ...own, advertise });
  expect(['192.168.7.9', '10.0.0.1', '127.0.0.1'].map(isForeign)).toEqual([true, false, false]);
  const open = { probe: () => Promise.resolve(null) };
  const closed = { probe: () => Promise.resolve('timeout') };
  expect(await addressCheck(own, [], open)).toMatchObject({ result: 'ok' });
  expect(await addressCheck(own, [], closed)).toMatchObject({ result: 'warn' });
  const h2 = { name: 'h2', addresses: [own.advertise] };
  expect(await addressCheck(own, [h2], open)).toMatchObject({ result: 'fail' });
});

test('doctor accepts a public address in front of a private one, even if the host cannot reach it', async () => {
  const closed = { probe: () => Promise.resolve('timeout') };
  const check = (...addresses: string[]) =>
    addressCheck({ advertise: '203.0.113.9', addresses, peerPort: 7440 }, [], closed);
  expect(await check('10.0.0.1', '2001:db8::1')).toMatchObject({ result: 'ok' });
  expect(await check('10.0.0.1', '203.0.113.8')).toMatchObject({ result: 'warn' });
  expect(await check()).toMatchObject({ result: 'warn' });
});

describe('a host outside a cluster that advertises an address that it does not have', () => {
  const toolsWith = (advertise: string | null) =>
    ({ advertise, tryProgram: async () => null }) as Partial<HostTools> as HostTools;
  const problem = /advertises the address fd00:dead::9.*systemctl restart trellis/s;

  test('is reported by doctor', async () => {
    const rowOf = async (advertise: string | null) => {
      const operations = doctorOperations(toolsWith(advertise));
      const { checks } = (await runOperation(operations, 'cluster/doctor', {}, {})) as DoctorAnswer;
      return checks.find(({ name }) => name === 'address');
    };
    const row = await rowOf('fd00:dead::9');
    expect(row?.result).toBe('warn');
    expect(`${row?.detail} ${row?.todo}`).toMatch(problem);
    expect([await rowOf(null), await rowOf('127.0.0.1')]).toEqual([undefined, undefined]);
  });

  test('gets a warning before it joins', async () => {
    const lines: string[] = [];
    const lifecycle = { cluster: () => null, join: () => Promise.reject(new Error('joining')) };
    const deps = { lifecycle, tools: toolsWith('fd00:dead::9') } as unknown as InviteDeps;
    const given = { code: 'c', peers: ['192.0.2.1'], caPem: 'ca' };
    const onProgress = (text: string): void => void lines.push(text);
    await expect(
      runOperation(clusterOperations(deps), 'cluster/join', given, { onProgress }),
    ).rejects.toThrow('joining');
    expect(lines).toEqual([expect.stringMatching(problem)]);
  });
});

test('doctor names the SELinux boolean that is missing', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-selinux-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  expect(isSelinuxEnforcing(dir)).toBe(false);
  for (const path of ['booleans', 'plugins/balancer'])
    mkdirSync(join(dir, path), { recursive: true });
  writeFileSync(join(dir, 'enforce'), '1');
  writeFileSync(join(dir, 'booleans/haproxy_connect_any'), '0 0');
  expect(isSelinuxEnforcing(dir)).toBe(true);
  expect(selinuxCheck(dir, dir)).toMatchObject({ result: 'ok' });
  writeFileSync(join(dir, 'plugins/balancer/start.sh'), '');
  expect(selinuxCheck(dir, dir).todo).toContain('setsebool -P haproxy_connect_any 1');
  writeFileSync(join(dir, 'booleans/haproxy_connect_any'), '1 1');
  expect(selinuxCheck(dir, dir)).toMatchObject({ result: 'ok' });
});
