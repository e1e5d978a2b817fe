/** Tests how the outcome of a run is derived from the container's state. */
import { expect, test } from 'vitest';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { outcomeOf } from '../../../daemon/exclusive/jobs/run-outcome.ts';
import type { RunSituation } from '../../../daemon/exclusive/jobs/run-outcome.ts';

const minuteMs = 60_000;
const run = {
  number: 8,
  host: 'a'.repeat(32) as HostId,
  state: 'running',
  startedMs: 0,
} as const;

function whyAfter(
  wallMs: number,
  reported: Partial<InstanceFact> | null,
  more: Partial<RunSituation> = {},
): string | null | undefined {
  const instance = reported === null ? null : ({ run: 8, sinceMs: 0, ...reported } as InstanceFact);
  const end = outcomeOf(run, instance, { isHeld: true, isEnabled: true, wallMs, ...more });
  return end === null ? null : end.state === 'done' ? 'done' : end.why;
}

test('a run stays in progress until its container exits', () => {
  expect(whyAfter(999 * minuteMs, { state: 'running' })).toBeNull();
  expect(whyAfter(minuteMs, { state: 'created' })).toBeNull();
  expect(whyAfter(minuteMs, { state: 'exited', run: 6 })).toBeNull();
  const lastEnd = { atMs: 9, exitCode: 0, text: 'exit code 0' };
  expect(whyAfter(minuteMs, { state: 'exited', lastEnd })).toBe('done');
});

test('a container that cannot be created or started fails the run, with the reason', () => {
  const reason = 'START_FAILED: executable not found: the image does not contain /x';
  expect(whyAfter(1, { state: 'failed', reason })).toMatch(/^executable not found/);
  const unpulled = { state: 'failed', run: 6, reason: 'IMAGE_UNAVAILABLE: no such image' } as const;
  expect(whyAfter(minuteMs, unpulled)).toBeNull();
  expect(whyAfter(16 * minuteMs, unpulled)).toBe('no such image');
});

test('an interrupted run reports what interrupted it', () => {
  const stopped = { state: 'exited' } as const;
  expect(whyAfter(minuteMs, stopped)).toBe('it was stopped before it finished');
  expect(whyAfter(minuteMs, stopped, { isHeld: false })).toBe('its host lost the lease');
  expect(whyAfter(minuteMs, stopped, { isEnabled: false })).toBe('an operator stopped it');
});
