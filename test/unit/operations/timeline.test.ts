/** Tests listing the events in a time range, and the timeline around a point in time. */
import { beforeEach, expect, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { MomentAnswer } from '../../../daemon/answers/overview.ts';
import { eventsOperations } from '../../../daemon/operations/overview/events.ts';
import { momentOperations } from '../../../daemon/operations/overview/timeline.ts';
import type { InstanceRun } from '../../../plugins/container-runtime.ts';
import { FakeNode, runOperation, session } from './fake-node.ts';
import type { RunOptions } from './fake-node.ts';

const noonMs = Date.parse('2026-12-20T12:00:00Z');
const at = (s: number): string => new Date(noonMs + s * 1_000).toISOString();

let node: FakeNode;
beforeEach(() => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const s of [-40, -10, 10, 40])
    node.eventList.push({
      host: node.host(s < 0 ? 'h1' : 'h2').id,
      seq: 100 + s,
      atWallMs: noonMs + s * 1_000,
      kind: 'host.seen',
      severity: 'info',
      text: `event ${s}`,
    });
});

test('lists the events in a time range', async () => {
  const ask = async (given: object): Promise<unknown> => {
    const rows = await runOperation(eventsOperations, 'events/ls', given, { node });
    return (rows as { text: string }[]).map(({ text }) => Number(text.split(' ')[1]));
  };
  expect(await ask({ from: at(-10), until: at(40) })).toEqual([-10, 10]);
  expect(await ask({ until: at(40), max: 1 })).toEqual([10]);
  expect(await ask({ from: '5m' })).toEqual([]);
  await expect(ask({ follow: true, until: at(0) })).rejects.toMatchObject({ code: 'INVALID' });
  await expect(ask({ from: 'noon' })).rejects.toThrow('must be a time such as 14:02:11');
});

const ended = (s: number, more: Partial<InstanceRun> = {}): InstanceRun => ({
  startedAt: null,
  endedAt: at(s),
  exitCode: 1,
  text: 'exit code 1',
  ...more,
});

test('lists the events before a given time, and keeps the newest when truncating', async () => {
  const ask = async (given: object): Promise<unknown> => {
    const options = { node, runtime: { runs: () => [] } };
    const answer = await runOperation(momentOperations, 'cluster/moment', given, options);
    const { rows, leftOut, until } = answer as MomentAnswer;
    return [rows.map(({ text }) => Number(text.split(' ')[1])), leftOut, until];
  };
  const given = { at: at(40), isBefore: true, spanMs: 400 * 86_400_000 };
  expect(await ask(given)).toEqual([[-40, -10, 10], 0, at(40)]);
  expect(await ask({ ...given, max: 2 })).toEqual([[-10, 10], 1, at(40)]);
  expect(await ask({ ...given, spanMs: 50_000 })).toEqual([[-10, 10], 0, at(40)]);
});

test('lists events, edits and process exits from all hosts around a given time, oldest first', async () => {
  node.setInstances('h1', [{ instance: 'site-0' }]);
  node.setInstances('h2', [{ instance: 'site-1' }]);
  const lastEnd = { atMs: noonMs + 2_000, exitCode: 7, text: 'exit code 7' };
  node.setInstances('h3', [{ instance: 'site-2', lastEnd }]);
  for (const s of [-300, -5])
    node.historyList.push({
      hash: 'e'.repeat(64) as Hash,
      doc: 'env/prod',
      seq: 1,
      opCount: 1,
      session: session.id,
      atWallMs: noonMs + s * 1_000,
      message: `edit ${s}`,
    });
  const own = { exitCode: 143, text: 'stopped by Trellis', isOwn: true } as const;
  const runtime = { runs: () => [ended(-50), ended(-3, own), ended(1)] };
  const remote: RunOptions['remote'] = async (host, call) => {
    if (host === node.host('h3').id)
      throw new ClusterError('HOST_UNREACHABLE', { host, state: 'dead', ago: '1 s' });
    const there = new FakeNode(['h2']);
    there.setInstances('h2', [{ instance: 'site-1' }]);
    const name = `${call.group}/${call.command}`;
    const known = { runs: () => [ended(3)] };
    return runOperation(momentOperations, name, call.params, { node: there, runtime: known });
  };
  const ask = async (more: RunOptions = {}): Promise<MomentAnswer> => {
    const options = { node, runtime, remote, ...more };
    const answer = await runOperation(momentOperations, 'cluster/moment', { at: at(0) }, options);
    return answer as MomentAnswer;
  };
  const { rows, ...rest } = await ask();
  expect(rows.map(({ what, host, severity, text }) => [what, host, severity, text])).toEqual([
    ['event', 'h1', 'info', 'event -10'],
    ['edit', null, 'info', 'edit -5'],
    ['end', 'h1', 'info', 'site-0 exited: stopped by Trellis'],
    ['end', 'h1', 'warn', 'site-0 exited: exit code 1'],
    ['end', 'h3', 'warn', 'site-2 exited: exit code 7'],
    ['end', 'h2', 'warn', 'site-1 exited: exit code 1'],
    ['event', 'h2', 'info', 'event 10'],
  ]);
  expect(rest).toEqual({
    from: at(-30),
    until: at(30),
    leftOut: 0,
    unheard: [{ host: 'h3', reason: 'is not responding' }],
  });
  const { unheard } = await ask({ isLoggedOut: true });
  expect(unheard.map(({ reason }) => reason)).toEqual(['was not asked', 'was not asked']);
  // A host that hangs does not block the response.
  const clock: RunOptions['clock'] = {
    monotonicMs: () => 0,
    wallMs: () => noonMs,
    setTimer: (_, fire) => {
      setImmediate(fire);
      return { cancel: () => undefined };
    },
  };
  const late = await ask({ clock, remote: () => new Promise(() => undefined) });
  expect(late.unheard.map(({ reason }) => reason)).toEqual([
    'is not responding',
    'is not responding',
  ]);
  const many = Array.from({ length: 1_500 }, (_, i) => ended((i - 750) / 50));
  const bounded = await ask({ runtime: { runs: () => many } });
  expect([bounded.rows.length, bounded.leftOut]).toEqual([1_000, 505]);
  expect(bounded.rows.every((row) => Math.abs(Date.parse(row.at) - noonMs) <= 10_100)).toBe(true);
});
