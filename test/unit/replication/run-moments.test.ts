/** Tests that edits to a job record the time from which its runs count, so that all hosts agree on them. */
import { beforeEach, expect, test } from 'vitest';
import { TrellisDocument } from '../../../crdt/document/document.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { ObjectId, SessionId } from '../../../crdt/ids.ts';
import { withRunTimestamps } from '../../../daemon/replication/run-timestamps.ts';

const session = 'ab'.repeat(16) as SessionId;
const job = 'a'.repeat(16) as ObjectId;
const second = 1_000;
let document = new TrellisDocument(null);

const put = (pointer: string, value: LeafPut['value']): LeafPut => ({
  object: job,
  pointer,
  value,
});

/** Applies an edit at the given second, and returns the job's `runSince` afterward. */
function runSinceAfter(atS: number, ...puts: readonly LeafPut[]): unknown {
  const edit = withRunTimestamps({ message: '', puts }, document, atS * second + 999);
  document.edit(session, '', edit.puts);
  return document.leaf(job, '/runSince');
}

beforeEach(() => {
  document = new TrellisDocument(null);
});

test('a one-time job gets a new run for each change to what it executes', () => {
  const first = [put('/kind', 'service'), put('/image', 'demo/migrate:1'), put('/run', 'once')];
  expect(runSinceAfter(100, ...first)).toBe(100);
  expect(runSinceAfter(200, ...first)).toBe(100);
  expect(runSinceAfter(210, put('/relocatable', 'no'))).toBe(100);
  expect(runSinceAfter(300, put('/image', 'demo/migrate:2'))).toBe(300);
  expect(runSinceAfter(300, put('/env/LEVEL', '2'))).toBe(301);
  expect(runSinceAfter(50, put('/restarts', 1))).toBe(302);
  const pushed = { object: 'settings', pointer: '/images/demo~1migrate:2' } as const;
  expect(runSinceAfter(400, { ...pushed, value: ['new'] })).toBe(400);
  expect(runSinceAfter(500, { ...pushed, value: ['new'] })).toBe(400);
});

test('a schedule counts from when it was last changed, enabled or disabled', () => {
  expect(runSinceAfter(100, put('/run', '0 3 * * *'), put('/image', 'demo/backup:1'))).toBe(100);
  expect(runSinceAfter(200, put('/image', 'demo/backup:2'))).toBe(100);
  expect(runSinceAfter(300, put('/timeZone', 'Europe/Berlin'))).toBe(300);
  expect(runSinceAfter(400, put('/isEnabled', false))).toBe(400);
  expect(runSinceAfter(500, put('/runAsked', 500))).toBe(400);
});

test('services that are not jobs get no run timestamp', () => {
  expect(runSinceAfter(100, put('/image', 'demo/site:1'))).toBeNull();
});
