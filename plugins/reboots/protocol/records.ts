/** What hosts store and publish about boots. A witness is a host that records another host's boots, or its own. */
import { z } from 'zod';
import type { Parsed } from '../../../crdt/shapes.ts';

export const networksMax = 16;
/** The number of boot keys that an acknowledgment lists. */
export const keysMax = 64;

const keySchema = z.string().regex(/^[0-9a-f]{64}$/);
const timeSchema = z.int().min(0).max(8e15);
const tagsSchema = z.string().max(64).array().max(keysMax);

export const claimSchema = z.object({
  /** The kernel's boot ID. */
  id: z.string().max(64),
  /** Counts the host's boots, and so reveals a machine that was restored from a snapshot. */
  number: z.int().min(0),
  /** The public boot key. */
  key: keySchema,
  /** Whether the daemon was stopped before the previous boot ended. */
  isClean: z.boolean(),
});

const bootSchema = claimSchema.extend({ networks: z.string().max(64).array().max(networksMax) });

const rebootSchema = z.object({
  tag: z.string().max(64),
  /** When the witness learned of the reboot. */
  atMs: timeSchema,
  isClean: z.boolean(),
  isExpected: z.boolean(),
  /** Whether the host had volatile secrets at the time. */
  isCounted: z.boolean(),
  /** Whether `release` was `ask` at the time. */
  isHeld: z.boolean(),
});

const alarmSchema = z.object({
  reason: z.enum(['second-key', 'older-boot', 'other-network']),
  /** The boot that was refused. */
  boot: bootSchema,
  atMs: timeSchema,
  /** The time of the latest acknowledgment that the witness knew, or 0. */
  ackMs: timeSchema,
});

/** What one witness knows about one host. */
export const entrySchema = z.object({
  boot: bootSchema.nullable(),
  reboots: rebootSchema.array().max(16),
  alarm: alarmSchema.nullable(),
});

export const entriesSchema = z.record(z.string(), entrySchema);

/** An operator's acknowledgment. It names boots instead of times, so it does not depend on any clock. */
export const ackSchema = z.object({
  atMs: timeSchema,
  operator: z.string().max(200),
  /** The boots whose reboots and alarms the operator has seen. */
  seen: tagsSchema,
  /** The boot that the operator accepted after an alarm, and those that it replaces. */
  approved: bootSchema.nullable(),
  retired: tagsSchema,
});

export type Claim = Parsed<typeof claimSchema>;
export type Boot = Parsed<typeof bootSchema>;
export type Reboot = Parsed<typeof rebootSchema>;
export type Alarm = Parsed<typeof alarmSchema>;
export type Entry = Parsed<typeof entrySchema>;
export type Ack = Parsed<typeof ackSchema>;

export const emptyEntry: Entry = { boot: null, reboots: [], alarm: null };
export const noAck: Ack = { atMs: 0, operator: '', seen: [], approved: null, retired: [] };

/** Abbreviates a boot's key to 80 bits, which nobody can match with another key. */
export function tagOf({ key }: Pick<Claim, 'key'>): string {
  return key.slice(0, 20);
}
