/** Tests streaming calls from a browser: error statuses, and shells without a connection upgrade. */
import { request } from 'node:https';
import type { IncomingMessage } from 'node:http';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { z } from 'zod';
import { CallInput } from '../../../daemon/api/call-input.ts';
import { makeClient } from '../../../daemon/cli/client.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { Operation } from '../../../daemon/operations/operation.ts';
import type { ClientLine } from '../../../daemon/answers/wire.ts';
import { eventually } from '../../await.ts';
import { ManualClock, settled } from '../reconcile/manual-clock.ts';
import { newCluster, passphrase } from '../trust/cluster.ts';
import type { TestCluster } from '../trust/cluster.ts';
import { overHttps, overSocket, startWorld } from './world.ts';
import type { Answer, World } from './world.ts';

/** A streaming operation that fails after sending a given number of lines. */
const failing: Operation = {
  group: 'test',
  command: 'fail',
  summary: 'fails',
  access: 'viewer',
  privilege: 'none',
  isMutation: false,
  isStream: true,
  params: z.strictObject({ after: z.int() }),
  run: async ({ io }, given) => {
    const { after } = given as { after: number };
    for (let i = 0; i < after; i++) await io?.send(i);
    throw new ClusterError('NOT_FOUND', { kind: 'service', name: 'x', list: 'y' });
  },
};

/** An operation that sends more output than a client can buffer, and finishes after its first input. */
const flooding: Operation = {
  ...failing,
  command: 'flood',
  summary: 'floods',
  params: z.strictObject({}),
  run: async ({ io }) => {
    for await (const _ of io?.input ?? []) break;
    void io?.send('x'.repeat(32 << 20));
    return null;
  },
};

let cluster: TestCluster;
let world: World;
beforeAll(async () => {
  cluster = await newCluster();
  world = await startWorld(cluster, { operations: [failing, flooding] });
});
afterAll(async () => world.stop());

async function login(): Promise<string> {
  const body = { operator: 'ada', passphrase };
  const answer = await post('operator/login', body, '');
  return answer.json<{ token: string }>().token;
}

function post(path: string, body: unknown, token: string): Promise<Answer> {
  const headers: Record<string, string> = token === '' ? {} : { authorization: `Bearer ${token}` };
  return overHttps(world, cluster.founding.caPem, { path: `/api/v1/${path}`, body, headers });
}

interface Shell {
  readonly number: string;
  readonly lines: Record<string, unknown>[];
  /** Stops reading the response, like a stalled browser. */
  pause(): void;
  close(): void;
}

async function start(token: string, command = 'echo'): Promise<Shell> {
  const outgoing = request({
    host: '127.0.0.1',
    port: world.port,
    ca: cluster.founding.caPem,
    servername: 'shop.trellis.internal',
    agent: false,
    path: '/api/v1/calls',
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${token}` },
  });
  outgoing.on('error', () => {});
  const answered = new Promise<IncomingMessage>((resolve) => outgoing.on('response', resolve));
  outgoing.end(JSON.stringify({ group: 'test', command }));
  const response = await answered;
  expect([response.statusCode, response.headers['content-type']]).toEqual([
    200,
    'application/x-ndjson',
  ]);
  let text = '';
  const lines: Record<string, unknown>[] = [];
  response.on('error', () => {});
  response.on('data', (chunk: Buffer) => {
    const pieces = (text + chunk.toString()).split('\n');
    text = pieces.pop() ?? '';
    for (const piece of pieces) if (piece !== '') lines.push(JSON.parse(piece) as never);
  });
  await eventually(() => lines.length > 0, { withinMs: 5_000 });
  const [first] = lines.splice(0, 1);
  expect(first).toMatchObject({ type: 'call', call: expect.stringMatching(/^[\w-]{32}$/) });
  return {
    number: String(first?.['call']),
    lines,
    pause: () => void response.pause(),
    close: () => void outgoing.destroy(),
  };
}

const typed = (text: string): ClientLine => ({
  type: 'input',
  bytes: Buffer.from(text).toString('base64'),
});

test("reports a stream's error as an HTTP status before the first line, and as an error line after it", async () => {
  const ask = async (after: number): Promise<unknown> => {
    const headers = { accept: 'application/x-ndjson, application/json' };
    const body = { after };
    const answer = await overSocket(world, { path: '/api/v1/test/fail', body, headers });
    const lines = answer.text.trim().split('\n');
    const last = JSON.parse(lines.at(-1) ?? '') as { error: { code: string } };
    return [answer.status, answer.headers['content-type'], lines.length, last.error.code];
  };
  expect(await ask(0)).toEqual([404, 'application/json; charset=utf-8', 1, 'NOT_FOUND']);
  expect(await ask(2)).toEqual([200, 'application/x-ndjson', 3, 'NOT_FOUND']);
  const client = makeClient(world.socket);
  for (const after of [0, 2])
    await expect(client.call('test/fail', { after })).rejects.toMatchObject({ code: 'NOT_FOUND' });
  const refused = await overSocket(world, { path: '/api/v1/test/count', body: { to: 'x' } });
  expect([refused.status, refused.json()]).toMatchObject([400, { error: { code: 'INVALID' } }]);
});

test('delivers shell input in order and exactly once, and only from the login that started the call', async () => {
  const token = await login();
  const shell = await start(token);
  const path = `calls/${shell.number}/input`;
  const second = post(path, { seq: 1, lines: [typed('b'), typed('c')] }, token);
  expect((await post(path, { seq: 0, lines: [typed('a')] }, token)).json()).toEqual({ next: 1 });
  expect((await second).json()).toEqual({ next: 2 });
  // Simulate a retry after a lost response.
  expect((await post(path, { seq: 1, lines: [typed('b'), typed('c')] }, token)).status).toBe(200);
  const resize = { type: 'resize', columns: 100, rows: 30 } as const;
  const other = await login();
  const refused = await Promise.all([
    post(path, { seq: 2, lines: [typed('evil')] }, other),
    post(path, { seq: 2, lines: [typed('evil')] }, ''),
    post('calls/AAAA/input', { seq: 2, lines: [] }, token),
    post(path, { seq: 2, lines: [{ type: 'resize', columns: 0, rows: 1 }] }, token),
  ]);
  expect(refused.map(({ status }) => status)).toEqual([409, 401, 409, 400]);
  await post(path, { seq: 2, lines: [resize, { type: 'end' }] }, token);
  const data = [typed('a'), typed('b'), typed('c'), resize, { type: 'end' }];
  const lines = [
    ...data.map((line) => ({ type: 'data', data: line })),
    { type: 'result', data: { lines: 5 } },
  ];
  await eventually(() => shell.lines.length === lines.length, { withinMs: 5_000 });
  expect(shell.lines).toEqual(lines);
  expect((await post(path, { seq: 3, lines: [] }, token)).status).toBe(409);
});

test('rejects an invalid or non-streaming call with the matching HTTP status', async () => {
  const token = await login();
  const ask = async (body: unknown): Promise<unknown> => {
    const answer = await post('calls', body, token);
    return [answer.status, answer.json<{ error: { code: string } }>().error.code];
  };
  expect(await ask({ group: 'test', command: 'hang' })).toEqual([400, 'INVALID']);
  expect(await ask({ group: 'test', command: 'none' })).toEqual([404, 'NOT_FOUND']);
  expect(await ask({ group: 'test', command: 'echo', params: { a: 1 } })).toEqual([400, 'USAGE']);
  expect(await ask({ command: 'echo' })).toEqual([400, 'INVALID']);
  const failed = { group: 'test', command: 'fail', params: { after: 0 } };
  expect(await ask(failed)).toEqual([404, 'NOT_FOUND']);
});

test('ends a shell when its login ends or its client disconnects', async () => {
  const token = await login();
  const [shell, left] = [await start(token), await start(token)];
  expect(world.bus.running).toBe(2);
  left.close();
  await eventually(() => world.bus.running === 1, { withinMs: 5_000 });
  await post('operator/logout', {}, token);
  await eventually(() => shell.lines.length === 1, { withinMs: 5_000 });
  expect(shell.lines).toMatchObject([{ type: 'error', error: { code: 'LOGIN_REQUIRED' } }]);
  await eventually(() => world.bus.running === 0, { withinMs: 5_000 });
});

test('closes a finished call even if the client does not read its last lines', async () => {
  const token = await login();
  const shell = await start(token, 'flood');
  shell.pause();
  const path = `calls/${shell.number}/input`;
  await post(path, { seq: 0, lines: [typed('a')] }, token);
  await eventually(async () => (await post(path, { seq: 1, lines: [] }, token)).status === 409, {
    withinMs: 5_000,
  });
  shell.close();
});

test('limits the number of shells per login', async () => {
  const token = await login();
  const shells = await Promise.all(Array.from({ length: 32 }, () => start(token)));
  const body = { group: 'test', command: 'echo' };
  expect((await post('calls', body, token)).json()).toMatchObject({
    error: { code: 'BUSY', details: { max: 32 } },
  });
  const other = await start(await login());
  for (const shell of [...shells, other]) shell.close();
  await eventually(() => world.bus.running === 0, { withinMs: 5_000 });
});

test('delays input until the buffer has space, and times out waiting for a missing earlier request', async () => {
  const clock = new ManualClock();
  const input = new CallInput(clock);
  const done: number[] = [];
  const send = (seq: number, chars: number): Promise<unknown> =>
    input.take(seq, [typed('x'.repeat(chars))]).then(() => done.push(seq));
  void send(0, 40_000);
  void send(1, 40_000);
  const late = send(3, 1);
  await settled();
  expect(done).toEqual([0]);
  const reader = input[Symbol.asyncIterator]();
  await reader.next();
  await settled();
  expect(done).toEqual([0, 1]);
  const refused = expect(late).rejects.toMatchObject({ code: 'CONFLICT', details: { next: 2 } });
  await clock.advance(5_000);
  await refused;
  const many = Array.from({ length: 8 }, () => input.take(9, []));
  await expect(input.take(2, [])).rejects.toMatchObject({ code: 'BUSY' });
  // Ending the call releases all waiting requests.
  input.end();
  await Promise.all(many);
  expect(clock.pending()).toEqual([]);
});
