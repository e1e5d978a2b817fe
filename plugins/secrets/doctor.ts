/** Checks whether the kernel could write this host's volatile secrets to a disk. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { listed } from '../../crdt/listed.ts';
import { resultOf, type CheckResult } from '../../daemon/sdk/health.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';
import { secretsFor, versionsInUse } from './vault/needs.ts';
import { hostStatuses } from './vault/status.ts';

export function hasVolatileSecrets(node: NodeApi): boolean {
  const { host } = node.self;
  const hasVault = hostStatuses(node).some((one) => one.host.id === host && one.stored > 0);
  const secrets = hasVault ? [...versionsInUse(node).values()] : secretsFor(node, host);
  return secrets.some(({ isVolatile }) => isVolatile);
}

/** `root` is the directory that contains `proc` and `sys`. */
export function volatileMemoryCheck(root = '/'): CheckResult {
  const read = (path: string): string =>
    existsSync(join(root, path)) ? readFileSync(join(root, path), 'utf8').trim() : '';
  // Swap in compressed memory (zram) never reaches a disk, and cannot hold a hibernation image.
  const swaps = (read('proc/swaps').match(/^\/\S+/gm) ?? []).filter(
    (device) => !/\/zram\d+$/.test(device),
  );
  if (swaps.length === 0) return resultOf([], 'this host has no swap on a disk');
  // A limit applies to the cgroup that has it and to all below it.
  const cgroup = (/^0::(.*)$/m.exec(read('proc/self/cgroup'))?.[1] ?? '').split('/');
  const isProtected = cgroup.some(
    (_, index) =>
      read(join('sys/fs/cgroup', ...cgroup.slice(0, index + 1), 'memory.swap.max')) === '0',
  );
  const hibernation = {
    text: 'this host can hibernate, which would write volatile secrets to disk',
    todo: 'add `nohibernate` to the kernel command line and reboot, or turn swap off',
  };
  const swap = {
    text: `the daemon's memory, which contains volatile secrets, can be swapped to ${listed(swaps)}`,
    todo: 'run the daemon with `MemorySwapMax=0` on cgroup v2, as the installer does, or turn swap off',
  };
  const problems = [
    ...(/\bdisk\b/.test(read('sys/power/state')) ? [hibernation] : []),
    ...(isProtected ? [] : [swap]),
  ];
  return resultOf(
    problems.map((problem) => ({ ...problem, severity: 'warn' })),
    'the daemon is never swapped out, and this host cannot hibernate',
  );
}
