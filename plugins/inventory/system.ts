/** Reads the host's kernel, operating system, boot and machine IDs, privileges and load. */
import { parseEnv } from 'node:util';
import os from 'node:os';
import { bootIdFile } from '../../crdt/facts/boot-id.ts';
import type { InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import { readSourceFile, readValue, type Source } from './source.ts';
import { hasNetAdmin } from '../shared/network-rules.ts';
import { isWritable } from '../../daemon/base/system-calls.ts';

export async function readKernel(source: Source): Promise<InventoryFact['kernel']> {
  const release = (await readSourceFile(source, 'proc/sys/kernel/osrelease')) ?? os.release();
  const mounts = (await readSourceFile(source, 'proc/self/mounts')) ?? '';
  // A host may mount an empty cgroup v2 hierarchy next to v1 controllers, so go by where the memory controller is.
  const hasV1 = /^\S+ \S+ cgroup \S*\bmemory\b/m.test(mounts);
  const hasV2 = /^\S+ \S+ cgroup2 /m.test(mounts);
  return { release: release.trim(), cgroup: hasV1 ? 'v1' : hasV2 ? 'v2' : 'none' };
}

export async function readOs(source: Source): Promise<InventoryFact['os']> {
  const text =
    (await readSourceFile(source, 'etc/os-release')) ??
    (await readSourceFile(source, 'usr/lib/os-release', true)) ??
    '';
  const { ID: id = os.platform(), VERSION_ID: version = '', PRETTY_NAME: name } = parseEnv(text);
  return { id, version, name: name ?? `${id} ${version}`.trim() };
}

/**
 * Reads the boot ID. Tests use `bootIdPath` to override the kernel's file, because their simulated hosts share one
 * kernel and would otherwise never appear to reboot.
 */
export async function readBootId(source: Source, bootIdPath: string | null): Promise<string> {
  const id =
    bootIdPath === null
      ? await readValue(source, bootIdFile.slice(1), true)
      : await readValue({ root: '/', gaps: source.gaps }, bootIdPath, true);
  return id || 'unknown';
}

export async function readHostname(source: Source): Promise<string> {
  if (source.root === '/') return os.hostname();
  return (await readValue(source, 'etc/hostname')) || 'unknown';
}

export async function readPrivileges(
  source: Source,
  engineSocket: string | null,
): Promise<InventoryFact['privileges']> {
  const uid = process.getuid?.() ?? -1;
  const status = (await readSourceFile(source, 'proc/self/status')) ?? '';
  return {
    uid,
    isRoot: uid === 0,
    isNetAdmin: hasNetAdmin(status),
    mayUseEngine: uid === 0 || (engineSocket !== null && isWritable(engineSocket)),
  };
}

export async function readLoad(source: Source): Promise<InventoryFact['load']> {
  const text = await readValue(source, 'proc/loadavg');
  const [one, five, fifteen] = text.split(' ').map(Number);
  return [one || 0, five || 0, fifteen || 0];
}
