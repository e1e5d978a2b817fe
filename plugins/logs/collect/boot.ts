/** Names the boot session that a line belongs to. */
import { z } from 'zod';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { bootIdPath } from '../../../crdt/facts/boot-id.ts';
import type { Parsed } from '../../../crdt/shapes.ts';
import { defineState } from '../../../daemon/system/state.ts';

const bootShape = z.object({
  kernelId: z.string(),
  atMs: z.number(),
  session: z.string(),
  /** The session of lines from before this boot that are collected only now. */
  previous: z.string(),
  /** When the boot was last written to the records. */
  recordedMs: z.number(),
});
export type Boot = Parsed<typeof bootShape>;

export const bootState = defineState({
  name: 'boot.json',
  shape: bootShape.nullable(),
  empty: null,
  ifDamaged: 'recompute',
});

export function readKernelBoot(nowMs: number): Pick<Boot, 'kernelId' | 'atMs'> {
  const read = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '');
  // The boot time in /proc/stat is rounded down to a second, in which a system container can reboot.
  const atMs = Math.floor(nowMs - Number(read('/proc/uptime').split(' ')[0]) * 1_000);
  return { kernelId: read(bootIdPath(process.env)).trim(), atMs };
}

/** A session is computed once per boot, because setting the clock changes the kernel's boot time. */
export function currentBoot(
  host: string,
  kernel: Pick<Boot, 'kernelId' | 'atMs'>,
  stored: Boot | null,
  nowMs: number,
): Boot {
  if (stored?.kernelId === kernel.kernelId) return stored;
  // A system container, or a machine without a hardware clock, can report a time before the previous boot ended.
  const atMs =
    kernel.atMs > Math.max(stored?.atMs ?? 0, stored?.recordedMs ?? 0) ? kernel.atMs : nowMs;
  const hash = createHash('sha256').update(`${host}:${Math.floor(atMs / 1_000)}`);
  const session = hash.digest('hex').slice(0, 6);
  return { ...kernel, atMs, session, previous: stored?.session ?? session, recordedMs: 0 };
}
