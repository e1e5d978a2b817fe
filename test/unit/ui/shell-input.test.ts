/** Tests that terminal input reaches the shell in order, exactly once and within the request size limit. */
import { expect, test } from 'vitest';
import type { CallInputBody } from '../../../daemon/answers/wire.ts';
import { ShellInput } from '../../../daemon/ui/shell/input.ts';
import { eventually } from '../../await.ts';

class FakeCall {
  readonly bodies: CallInputBody[] = [];
  readonly taken = new Map<number, string>();
  /** The numbers of the requests whose responses are dropped. */
  lost = new Set<number>();
  isOver = false;
  refused = 0;

  send = async (body: CallInputBody): Promise<void> => {
    await Promise.resolve();
    if (this.isOver) {
      this.refused++;
      throw new Error('over');
    }
    this.bodies.push(body);
    const texts = body.lines.map((line) =>
      line.type === 'input'
        ? Buffer.from(line.bytes, 'base64').toString('latin1')
        : `<${line.type}>`,
    );
    this.taken.set(body.seq, texts.join(''));
    if (this.lost.delete(this.bodies.length)) throw new Error('no answer');
  };

  get text(): string {
    return Buffer.from([...this.taken.values()].join(''), 'latin1').toString();
  }
}

function inputOf(call: FakeCall): ShellInput {
  return new ShellInput({
    send: call.send,
    isPassing: (error) => (error as Error).message === 'no answer',
    wait: () => Promise.resolve(),
  });
}

const soon = { withinMs: 5_000, everyMs: 1 };

test('batches keystrokes while a request is in progress, and retries after a lost response', async () => {
  const call = new FakeCall();
  call.lost = new Set([1, 3]);
  const input = inputOf(call);
  for (const letter of 'ls -la ü\r') input.type(letter);
  input.resize(80, 24);
  input.resize(120, 40);
  await eventually(() => call.text === 'ls -la ü\r<resize>', soon);
  expect(call.bodies.map(({ seq }) => seq)).toEqual([0, 0, 1, 1]);
});

test('splits a large paste into several requests, and rejects an oversized one', async () => {
  const call = new FakeCall();
  const input = inputOf(call);
  const text = 'x'.repeat(300_000);
  expect(input.type(text)).toBe(true);
  await eventually(() => call.text === text, soon);
  expect(Math.max(...call.bodies.map((body) => JSON.stringify(body).length))).toBeLessThan(
    128 << 10,
  );
  expect(input.type('x'.repeat(5 << 20))).toBe(false);
  expect(input.type('y')).toBe(true);
  await eventually(() => call.text === `${text}y`, soon);
});

test('stops sending input after the call has ended', async () => {
  const call = new FakeCall();
  const input = inputOf(call);
  call.isOver = true;
  input.type('a');
  await eventually(() => call.refused === 1, soon);
  input.type('b');
  await new Promise((resolve) => void setImmediate(resolve));
  expect([call.refused, call.bodies]).toEqual([1, []]);
});
