/**
 * The stored records of a project's deployments. They are settings that 0.3.0 accepts and ignores, so every feature
 * level has them. A record is written once, and its result separately, by whichever host finishes the deployment.
 */
import { z } from 'zod';
import { pointerOf, type LeafPut, type LeafReader } from './document/leaves.ts';
import type { HostId } from './ids.ts';
import { jsonOrNull } from './json.ts';
import {
  flagOrFalse,
  listOf,
  numberOrZero,
  parseAs,
  textAs,
  textOrEmpty,
  textOrNull,
} from './shapes.ts';
import type { Parsed } from './shapes.ts';

/** A new record replaces the oldest one, so that the configuration does not grow. */
export const deploymentsKept = 20;

const triggers = ['apply', 'git', 'image-update', 'rollback', 'promotion', 'edit'] as const;

const recordShape = z.object({
  /** Tells concurrent deployments with the same number apart, and names the log. */
  id: z.string().regex(/^[0-9a-f]{16}$/),
  number: z.int().min(1),
  atMs: z.int().min(0).max(8e15),
  /** How long before `atMs` its build or rehearsal began. */
  preparedMs: numberOrZero,
  host: textAs<HostId>(),
  operator: textOrEmpty,
  trigger: z.enum(triggers).catch('edit'),
  message: textOrEmpty,
  commit: textOrNull,
  author: textOrNull,
  /** The request of the Git plugin that the deployment answers. */
  request: textOrEmpty,
  /** Whether the configuration was changed in the same edit. */
  isApplied: flagOrFalse,
  /** Set if the project's own token deploys, so that another host can continue. */
  isAutomatic: flagOrFalse,
  /** Set if there is no earlier version to return to. */
  isFirst: flagOrFalse,
  /** Set if the services stop until their data is restored. */
  restoresData: flagOrFalse,
  services: listOf(z.string()),
  plan: listOf(z.string()),
  warnings: listOf(z.string()),
  dataChanges: listOf(z.string()),
  /** For a held deployment, what it would change, without the values that viewers may not read. */
  diff: listOf(
    z.object({
      object: z.string(),
      action: z.enum(['added', 'changed', 'removed']),
      lines: listOf(z.string()),
    }),
  ),
  /** Identifies those data changes, so that a confirmation covers no others. */
  ticket: textOrEmpty,
  /** A snapshot that the command has taken itself. */
  snapshot: textOrNull,
  /** The latest automatic snapshot at the start. The next one belongs to this deployment. */
  earlierSnapshot: textOrEmpty,
});

const resultShape = z.object({
  id: z.string(),
  state: z
    .enum(['held', 'confirmed', 'undoing', 'deployed', 'failed', 'rolled-back', 'superseded'])
    .catch('superseded'),
  error: textOrEmpty,
  /** The host that has the end of the log. */
  host: textAs<HostId>(),
  snapshot: textOrNull,
  /** Zero if the outcome was noticed only later. */
  atMs: numberOrZero,
  /** Set if a confirmation asks for a rehearsal. */
  rehearses: z.literal(true).optional().catch(undefined),
});

export type DeploymentRecord = Parsed<typeof recordShape>;
export type DeploymentResult = Parsed<typeof resultShape>;

export interface Deployment extends DeploymentRecord {
  readonly project: string;
  /** Null while it is rolling out. */
  readonly result: DeploymentResult | null;
}

function slotPointer(part: 'records' | 'results', project: string, number: number): string {
  return pointerOf('deployments', project, part, String(number % deploymentsKept));
}

/** Returns the deployments of a project, newest first. */
export function readDeployments(reader: LeafReader, project: string): readonly Deployment[] {
  const read = (part: 'records' | 'results', slot: number): unknown =>
    jsonOrNull(String(reader.leaf('settings', slotPointer(part, project, slot))));
  return Array.from({ length: deploymentsKept }, (_, slot) => slot)
    .flatMap((slot): Deployment[] => {
      const stored = read('records', slot);
      const record = stored === null ? null : parseAs(recordShape, stored);
      if (record === null) return [];
      const result = parseAs(resultShape, read('results', slot));
      return [{ ...record, project, result: result?.id === record.id ? result : null }];
    })
    .toSorted((a, b) => b.number - a.number);
}

export function recordPut({ project, result: _result, ...record }: Deployment): LeafPut {
  const pointer = slotPointer('records', project, record.number);
  // Reading fills in the empty fields.
  const filled = Object.entries(record).filter(([, one]) =>
    Array.isArray(one) ? one.length > 0 : Boolean(one),
  );
  return { object: 'settings', pointer, value: JSON.stringify(Object.fromEntries(filled)) };
}

export function resultPut({ project, number, result }: Deployment): LeafPut {
  const pointer = slotPointer('results', project, number);
  return { object: 'settings', pointer, value: result && JSON.stringify(result) };
}

/** Returns the ID of the deployment that an edit applies to a project, or null. */
export function appliedIn(writes: readonly LeafPut[], project: string): string | null {
  const prefix = `${pointerOf('deployments', project, 'records')}/`;
  const put = writes.find(({ pointer }) => pointer.startsWith(prefix));
  const record = parseAs(recordShape, jsonOrNull(String(put?.value ?? null)));
  return record?.isApplied === true ? record.id : null;
}

/** Whether a field only tracks the progress of deployments. The history neither shows nor reverts such a field. */
export function isProgress({ object, pointer }: Pick<LeafPut, 'object' | 'pointer'>): boolean {
  const pattern =
    /^\/deployments\/[^/]+\/(records|results|outcome|isPending|firstFailure|warnings|request|triedImages)(\/|$)/;
  return object === 'settings' && pattern.test(pointer);
}
