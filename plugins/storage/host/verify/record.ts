/** What a standby remembers about the verification of its replica, in `verify.json` next to the storage's state. */
import { join } from 'node:path';
import type { Verification } from '../../../../crdt/facts/storage-fact.ts';
import { readJson, writeDurably } from '../../../shared/atomic-file.ts';
import { workDirectory } from '../files.ts';

export interface VerifyRecord extends Verification {
  /** The wall-clock time of the next verification. */
  readonly dueMs: number;
  /** The number of attempts that have failed in a row. */
  readonly failures?: number;
}

/** Returns null if the file is missing, damaged or belongs to an earlier storage at the path. */
export function readVerifyRecord(path: string, id: string): VerifyRecord | null {
  const stored = readJson(fileOf(path)) as { id?: string; record?: VerifyRecord } | null;
  const record = stored?.id === id ? stored.record : undefined;
  return record !== undefined && Number.isFinite(record.dueMs) ? record : null;
}

export function writeVerifyRecord(path: string, id: string, record: VerifyRecord): Promise<void> {
  return writeDurably(fileOf(path), `${JSON.stringify({ v: 1, id, record })}\n`);
}

function fileOf(path: string): string {
  return join(workDirectory(path), 'verify.json');
}
