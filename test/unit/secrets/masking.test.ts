/** Tests that values of secrets are hidden in output, however it is split or truncated. */
import type { ContainerInspectInfo } from 'dockerode';
import { expect, test } from 'vitest';
import { maskError, maskPieces, maskState } from '../../../plugins/docker/logs/masking.ts';
import { lineBytesMax, readLines } from '../../../plugins/docker/logs/output-lines.ts';
import type { LogPiece } from '../../../plugins/docker/logs/output-lines.ts';
import { Masker } from '../../../daemon/base/masker.ts';

const value = 'pä$$ "word".*[1';
const masker = new Masker([
  value,
  'seven77',
  '4711\n',
  'no',
  'first line\r\nend\n  last line\n',
  'line one',
]);
const stamp = '2026-01-01T00:00:00.000000001Z';

async function* piecesOf(...texts: readonly (string | Uint8Array)[]): AsyncGenerator<LogPiece> {
  for (const text of texts) yield { stream: 'stdout', bytes: Buffer.from(text), isFirst: true };
}

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}

test.each([
  [`a ${value} b ${value}`, 'a *** b ***'],
  [JSON.stringify({ value }), '{"value":"***"}'],
  [`db://app:${encodeURIComponent(value)}@db`, 'db://app:***@db'],
  ['mysql -pseven77, pin=4711', 'mysql -p***, pin=***'],
  ['no and end are too short', 'no and end are too short'],
  ['1: first line\n2: last line', '1: ***\n2: ***'],
  ['<first line one>', '<***>'],
  ['first lin, é', 'first lin, é'],
])('masks %j as %j', (text, masked) => {
  expect(masker.mask(text)).toBe(masked);
});

test('masks a value of the largest size', () => {
  const large = Array.from({ length: 16_384 }, (_, i) => i.toString(16).padStart(4, 'x')).join('');
  expect(new Masker([large]).mask(`<${large}>`)).toBe('<***>');
});

test('masks a stream wherever it is split, and leaves other bytes as they are', async () => {
  const around = (text: string): Buffer =>
    Buffer.concat([Buffer.of(0xff, 0), Buffer.from(`${'x'.repeat(60)}${text}\n${text}`)]);
  const whole = around(value);
  for (let at = 0; at <= whole.length; at++) {
    const pieces = piecesOf(whole.subarray(0, at), whole.subarray(at));
    const output = await all(maskPieces(pieces, () => masker));
    expect(Buffer.concat(output.map(({ bytes }) => bytes)), `at ${at}`).toEqual(around('***'));
  }
});

test('passes on a complete line without waiting for the next one', async () => {
  const first = await maskPieces(piecesOf('ready\n', 'later\n'), () => masker).next();
  expect(String(first.value.bytes)).toBe('ready\n');
});

test('masks a value that the engine split over two log entries', async () => {
  const pieces = piecesOf(`${stamp} a ${value.slice(0, 5)}`, `${stamp} ${value.slice(5)} b\n`);
  expect(await all(readLines(pieces, () => masker))).toMatchObject([{ text: 'a *** b' }]);
});

test('shows no part of a value at the point where a long line is truncated', async () => {
  const pieces = piecesOf(`${stamp} ${'x'.repeat(lineBytesMax - 10)}${value} more\n`);
  const { text, leftOutBytes = 0 } = (await all(readLines(pieces, () => masker)))[0]!;
  expect(text).toMatch(/^x+…$/);
  expect(text.length - 1 + leftOutBytes).toBe(lineBytesMax - 10 + Buffer.byteLength(value) + 5);
});

test('masks start errors and health output, also where the engine has truncated it', () => {
  const Log = [
    { Output: `bad ${value}` },
    { Output: `${'x'.repeat(4_086)}${value.slice(0, 9)}...` },
  ];
  const State = { Error: `exec: ${JSON.stringify(value)}: not found`, Health: { Log } };
  maskState({ State } as ContainerInspectInfo, masker);
  expect(State.Error).toBe('exec: "***": not found');
  expect(Log).toEqual([{ Output: 'bad ***' }, { Output: expect.stringMatching(/^x+\.\.\.$/) }]);
});

test("masks the engine's errors, and accepts errors with a read-only message", () => {
  const error = Object.assign(new Error(`400 ${value}`), { json: { message: value } });
  maskError(error, masker);
  expect([error.message, error.json.message]).toEqual(['400 ***', '***']);
  expect(() => maskError(AbortSignal.abort().reason, masker)).not.toThrow();
});
