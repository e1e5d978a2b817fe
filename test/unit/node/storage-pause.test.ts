import { expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { GuardCommand, GuardReply } from '../../../daemon/lease/guard-api.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import { pauseBy } from '../../../plugins/storage/operations/connect.ts';

const quiet = (): void => undefined;
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet } as never;
const storage = 'abcdefabcdefabcd' as ObjectId;
const refused: GuardReply = { isOk: false, code: 'LEASE_BUSY', details: {} };

function rig(answers: Partial<Record<GuardCommand['kind'], GuardReply | Error>>) {
  let nowMs = 1_000;
  const asked: GuardCommand[] = [];
  const guard = {
    command: (command: GuardCommand): Promise<GuardReply> => {
      asked.push(command);
      const answer = answers[command.kind] ?? { isOk: true };
      return answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer);
    },
  };
  const clock = { monotonicMs: () => nowMs } as Clock;
  return {
    asked,
    pass: (ms: number) => (nowMs += ms),
    pause: pauseBy(guard, 'prod', { clock, log }),
  };
}

test('storage is paused and resumed through its lease', async () => {
  const { pause, asked } = rig({});
  const resume = await pause(storage, 500);
  expect(await resume?.()).toBe(true);
  const name = `storage/prod/${storage}`;
  expect(asked).toEqual([
    { kind: 'pause', name, maxMs: 500 },
    { kind: 'resume', name },
  ]);
});

test('a pause fails if the guard process rejects it or does not respond', async () => {
  expect(await rig({ pause: refused }).pause(storage, 500)).toBeNull();
  expect(await rig({ pause: new Error('gone') }).pause(storage, 500)).toBeNull();
});

test('a pause is valid only if the guard process confirms in time that it was not interrupted', async () => {
  for (const resume of [refused, new Error('gone')])
    expect(await (await rig({ resume }).pause(storage, 500))?.()).toBe(false);
  const { pause, pass } = rig({});
  const resume = await pause(storage, 500);
  pass(2_000);
  expect(await resume?.()).toBe(false);
  const longer = await pause(storage, 4_000);
  pass(3_900);
  expect(await longer?.()).toBe(true);
});
