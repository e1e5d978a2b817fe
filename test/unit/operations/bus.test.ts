import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { z } from 'zod';
import { silentLog } from '../../../daemon/base/logger.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { EditSession, NodeApi } from '../../../daemon/node-api.ts';
import { AuditLog } from '../../../daemon/member/audit/audit-log.ts';
import type { AuditHead, AuditEntry } from '../../../daemon/member/audit/audit-line.ts';
import { auditedParams } from '../../../daemon/operations/audit/audited-params.ts';
import { Bus, type BusOptions } from '../../../daemon/operations/bus.ts';
import type { Operation } from '../../../daemon/operations/operation.ts';
import type { Blobs } from '../../../plugins/api.ts';
import { eventually } from '../../await.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { FakeNode } from './fake-node.ts';
import { monitoringCommands } from '../../../daemon/commands/core/monitoring.ts';
import type { TypedCall } from '../../../daemon/commands/call.ts';
import type { Caller } from '../../../daemon/trust/caller.ts';
import { makeStyle } from '../../../daemon/commands/terminal.ts';
import type { Access } from '../../../daemon/commands/access.ts';

const session: EditSession = {
  id: '0'.repeat(32) as never,
  operator: 'ada',
  expiresAtWallMs: Date.now() + 60_000,
};
const node = {
  env: 'prod',
  self: { host: 'h1' },
  exclusion: () => null,
  environments: () => ['prod'],
} as unknown as NodeApi;

function operation(access: Access, changes: Partial<Operation> = {}): Operation {
  return {
    group: 'test',
    command: access,
    summary: '',
    access,
    privilege: 'none',
    isMutation: true,
    params: z.strictObject({ env: z.string().optional() }),
    run: async () => 'done',
    ...changes,
  };
}

const host: BusOptions['host'] = {
  node: () => node,
  runtime: () => null,
  askFact: async () => null,
  blobs: () => ({}) as Blobs,
  remote: () => null,
};

function busOf(
  operations: readonly Operation[],
  changes: Partial<BusOptions> = {},
): { bus: Bus; audited: AuditEntry[] } {
  const audited: AuditEntry[] = [];
  const bus = new Bus({
    operations,
    host,
    mayAct: (_session, right, env) => right !== 'admin' && env === 'prod',
    audit: (entry) => audited.push(entry),
    clock: systemClock,
    log: silentLog,
    ...changes,
  });
  return { bus, audited };
}

describe('permissions', () => {
  const all = ['public', 'viewer', 'local', 'operator', 'admin'] as const;
  const { bus } = busOf(all.map((access) => operation(access)));
  const outcome = async (access: Access, caller: Caller, params: unknown = {}): Promise<string> => {
    try {
      return String(await bus.run({ group: 'test', command: access, params }, caller));
    } catch (error) {
      return (error as { code: string }).code;
    }
  };
  const expired = { ...session, expiresAtWallMs: 1 };
  test.each([
    ['socket', null, ['done', 'done', 'done', 'LOGIN_REQUIRED', 'LOGIN_REQUIRED']],
    [
      'https',
      null,
      ['done', 'LOGIN_REQUIRED', 'LOGIN_REQUIRED', 'LOGIN_REQUIRED', 'LOGIN_REQUIRED'],
    ],
    [
      'peer',
      null,
      ['done', 'LOGIN_REQUIRED', 'LOGIN_REQUIRED', 'LOGIN_REQUIRED', 'LOGIN_REQUIRED'],
    ],
    ['socket', session, ['done', 'done', 'done', 'done', 'FORBIDDEN']],
    ['https', session, ['done', 'done', 'done', 'done', 'FORBIDDEN']],
    ['peer', session, ['done', 'done', 'done', 'done', 'FORBIDDEN']],
    [
      'https',
      expired,
      ['done', 'LOGIN_REQUIRED', 'LOGIN_REQUIRED', 'LOGIN_REQUIRED', 'LOGIN_REQUIRED'],
    ],
  ] as const)('are enforced for calls via %s with session %o', async (via, held, expected) => {
    const outcomes = [];
    for (const access of all) outcomes.push(await outcome(access, { via, session: held }));
    expect(outcomes).toEqual(expected);
  });

  test("are checked in the host's environment by default, and never in one that does not exist", async () => {
    const { bus: elsewhere } = busOf([operation('operator')], {
      host: {
        ...host,
        node: () => ({ ...node, env: 'test', environments: () => ['test'] }) as NodeApi,
      },
    });
    const caller = { via: 'https', session } as const;
    expect(await outcome('operator', caller, { env: 'test' })).toBe('INVALID');
    const call = { group: 'test', command: 'operator', params: {} };
    await expect(elsewhere.run(call, caller)).rejects.toMatchObject({ code: 'FORBIDDEN' });
    await expect(elsewhere.run({ ...call, params: { env: 'prod' } }, caller)).rejects.toMatchObject(
      { code: 'INVALID' },
    );
  });

  test('let an operator log out and still receive the response', async () => {
    const ending = new AbortController();
    const { bus } = busOf(
      [
        operation('viewer', {
          endsLogin: true,
          run: async () => {
            ending.abort(new ClusterError('LOGIN_REQUIRED', { action: 'x' }));
            return 'ended';
          },
        }),
      ],
      { watch: () => ({ signal: ending.signal, release: () => undefined }) },
    );
    const call = { group: 'test', command: 'viewer', params: {} };
    expect(await bus.run(call, { via: 'https', session })).toBe('ended');
  });

  test('are revoked with the login, which aborts running operations; finished calls stop watching it', async () => {
    const ended = new AbortController();
    let watched = 0;
    const { bus: watching } = busOf(
      [
        operation('operator', {
          run: ({ signal }) => new Promise((_, no) => signal.addEventListener('abort', no)),
        }),
        operation('viewer'),
      ],
      {
        watch: () => {
          watched += 1;
          return { signal: ended.signal, release: () => void (watched -= 1) };
        },
      },
    );
    const caller = { via: 'https', session } as const;
    expect(await watching.run({ group: 'test', command: 'viewer', params: {} }, caller)).toBe(
      'done',
    );
    expect(watched).toBe(0);
    const running = watching.run({ group: 'test', command: 'operator', params: {} }, caller);
    ended.abort(new ClusterError('LOGIN_REQUIRED', { action: 'x' }));
    await expect(running).rejects.toMatchObject({ code: 'LOGIN_REQUIRED' });
    expect(watched).toBe(0);
  });

  test('are checked before parameters, so unauthorized callers see no validation errors', async () => {
    expect(await outcome('operator', { via: 'https', session: null }, { nonsense: 1 })).toBe(
      'LOGIN_REQUIRED',
    );
    expect(await outcome('operator', { via: 'https', session }, { nonsense: 1 })).toBe('USAGE');
  });
});

describe('running operations', () => {
  const caller: Caller = { via: 'socket', session };
  test('aborts an operation on cancellation or timeout, and ignores its later failure', async () => {
    const seen: string[] = [];
    const hanging = operation('public', {
      timeLimitMs: 30,
      run: ({ signal }) =>
        new Promise((_, reject) => {
          signal.addEventListener('abort', () => {
            seen.push('aborted');
            reject(new Error('late'));
          });
        }),
    });
    const { bus } = busOf([hanging]);
    const call = { group: 'test', command: 'public', params: {} };
    await expect(bus.run(call, caller)).rejects.toMatchObject({ code: 'TIMED_OUT' });
    const gone = new AbortController();
    const running = bus.run(call, caller, { signal: gone.signal });
    gone.abort(new Error('gone'));
    await expect(running).rejects.toMatchObject({ code: 'INTERNAL' });
    expect(seen).toEqual(['aborted', 'aborted']);
    expect(bus.running).toBe(0);
  });

  test('handles an operation that throws synchronously, and a host without a blob store', async () => {
    const blobs = (): Blobs => {
      throw new Error('none');
    };
    const host: BusOptions['host'] = {
      node: () => null,
      runtime: () => null,
      askFact: async () => null,
      blobs,
      remote: () => null,
    };
    const throwing = operation('public', {
      run: () => {
        throw new Error('at once');
      },
    });
    const { bus } = busOf([throwing, operation('viewer')], { host });
    const call = { group: 'test', command: 'public', params: {} };
    await expect(bus.run(call, caller)).rejects.toMatchObject({ code: 'INTERNAL' });
    expect(await bus.run({ ...call, command: 'viewer' }, caller)).toBe('done');
  });

  test('closes open streams with the reason when this host is removed, but allows new ones', async () => {
    const fake = new FakeNode(['h1', 'h2']);
    const endless: Operation['run'] = ({ signal }) =>
      new Promise((_, no) => signal.addEventListener('abort', no));
    const streaming = { isMutation: false, isStream: true };
    const { bus } = busOf(
      [operation('viewer', { ...streaming, run: endless }), operation('public', streaming)],
      { host: { ...host, node: () => fake } },
    );
    const caller = { via: 'socket', session: null } as const;
    const open = bus.run({ group: 'test', command: 'viewer', params: {} }, caller);
    fake.excluded = { how: 'removed', reason: 'it burnt' };
    fake.changed();
    await expect(open).rejects.toMatchObject({
      code: 'HOST_REMOVED',
      details: { reason: 'it burnt' },
    });
    const later = bus.run({ group: 'test', command: 'public', params: {} }, caller);
    fake.changed();
    expect(await later).toBe('done');
  });

  test('rejects calls beyond the concurrency limit', async () => {
    const gate = Promise.withResolvers<string>();
    const { bus } = busOf([operation('public', { run: () => gate.promise })]);
    const call = { group: 'test', command: 'public', params: {} };
    const running = Array.from({ length: 512 }, () => bus.run(call, caller));
    await expect(bus.run(call, caller)).rejects.toMatchObject({ code: 'BUSY' });
    gate.resolve('x');
    await Promise.all(running);
  });

  test('runs a remote call to the local host directly, and requires a session to call another host', async () => {
    const there: unknown[] = [];
    const operations = [
      operation('public', {
        run: (context) =>
          context.remote(
            'h1' as never,
            { group: 'test', command: 'viewer', params: {} } as TypedCall,
          ),
      }),
      operation('viewer'),
      operation('local', {
        run: (context) =>
          context.remote(
            'h2' as never,
            { group: 'test', command: 'viewer', params: {} } as TypedCall,
          ),
      }),
    ];
    const remote = { call: async (...given: unknown[]) => there.push(given[0]) };
    const host: BusOptions['host'] = {
      node: () => node,
      runtime: () => null,
      askFact: async () => null,
      blobs: () => ({}) as Blobs,
      remote: () => remote,
    };
    const { bus } = busOf(operations, { host });
    expect(await bus.run({ group: 'test', command: 'public', params: {} }, caller)).toBe('done');
    await bus.run({ group: 'test', command: 'local', params: {} }, caller);
    expect(there).toEqual(['h2']);
    const nobody = bus.run(
      { group: 'test', command: 'local', params: {} },
      { via: 'socket', session: null },
    );
    await expect(nobody).rejects.toMatchObject({ code: 'LOGIN_REQUIRED' });
  });

  test('audits rejected calls, but not successful dry runs', async () => {
    const params = z.strictObject({ dryRun: z.boolean().default(false) });
    const { bus, audited } = busOf([operation('operator', { params }), operation('public')]);
    const ask = (command: string, dryRun: boolean, held: EditSession | null = session) =>
      bus
        .run({ group: 'test', command, params: { dryRun } }, { via: 'socket', session: held })
        .catch((error: ClusterError) => error.code);
    await ask('operator', true);
    expect(audited).toEqual([]);
    await ask('operator', false);
    await ask('operator', true, null);
    await ask('public', true);
    expect(audited.map(({ outcome }) => outcome)).toEqual(['ok', 'LOGIN_REQUIRED', 'USAGE']);
  });

  test('audits a login under the operator who logs in, not the one who was already logged in', async () => {
    const params = z.strictObject({ operator: z.string().optional() });
    let fault: Error | null = null;
    const run = async () => {
      if (fault !== null) throw fault;
      return { operator: 'anna' };
    };
    const { bus, audited } = busOf([operation('public', { params, run })]);
    const call = { group: 'test', command: 'public', params: {} };
    await bus.run(call, caller);
    fault = new ClusterError('LOGIN_REFUSED', { operator: 'admin' });
    const wrong = { ...call, params: { operator: 'admin' } };
    await expect(bus.run(wrong, caller)).rejects.toThrow(fault.message);
    await expect(bus.run(wrong, { ...caller, via: 'https' })).rejects.toThrow(fault.message);
    expect(audited.map(({ operator, session: id }) => [operator, id])).toEqual([
      ['anna', null],
      ['admin', null],
      [null, null],
    ]);
    const row = { at: new Date(0).toISOString(), via: 'socket', group: 'operator', result: 'ok' };
    const shown = monitoringCommands.audit.view?.(
      [{ ...row, operator: 'ada', command: 'rm', params: { name: 'ben' } }] as never,
      { style: makeStyle(false), params: {} },
    );
    expect(shown).toContain('operator rm ben');
  });

  test('omits secrets and large values from audited parameters', () => {
    expect(
      auditedParams(
        {
          passphrase: 'x',
          code: 'y',
          caPem: 'z'.repeat(500),
          roles: ['a'],
          count: 3,
          env: { A: 'secret' },
          issuingKey: 'k',
        },
        new Set(['roles', 'count']),
      ),
    ).toEqual({
      passphrase: '(hidden)',
      code: '(hidden)',
      caPem: '(500 characters)',
      roles: ['a'],
      count: 3,
      env: '(1 fields)',
      issuingKey: '(hidden)',
    });
    const typed = {
      service: 'db',
      cmd: ['psql', 'postgres://u:pw@db/shop'],
      environment: { PGPASSWORD: 'pw' },
      text: 'services: { a: { env: { PW: pw } } }',
    };
    const declared = new Set(['service', 'pairs']);
    const kept = auditedParams(typed, declared);
    expect(kept).toEqual({
      service: 'db',
      cmd: 'psql (2 words)',
      environment: '(1 fields)',
      text: '(hidden)',
    });
    expect(auditedParams(kept, declared)).toEqual(kept);
    expect(auditedParams({ cmd: ['PGPASSWORD=pw'] })).toEqual({ cmd: '(a program) (1 word)' });
    const pairs = auditedParams({ pairs: ['zone=b', 'api-token=x=y'] }, declared);
    expect(pairs).toEqual({ pairs: ['zone=b', 'api-token=(hidden)'] });
    expect(auditedParams(pairs, declared)).toEqual(pairs);
  });
});

describe('audit log', () => {
  let dir: string;
  beforeEach(() => (dir = mkdtempSync(join(tmpdir(), 'trellis-audit-'))));
  afterEach(() => rmSync(dir, { recursive: true, force: true }));
  const entry = (command: string): AuditEntry => ({
    group: 'g',
    command,
    via: 'socket',
    operator: 'ada',
    session: null,
    params: {},
    outcome: 'ok',
  });
  const openLog = (heads: AuditHead[] = []): AuditLog =>
    new AuditLog({
      dir,
      host: 'h1',
      clock: systemClock,
      log: silentLog,
      onHead: (head) => heads.push(head),
    });

  test('continues the hash chain across restarts, publishes its head, and detects a modified line', async () => {
    const heads: AuditHead[] = [];
    const first = openLog(heads);
    for (let i = 0; i < 5; i++) first.append(entry(`c${i}`));
    await eventually(() => heads.at(-1)?.seq === 5, { withinMs: 5_000 });
    first.close();
    const second = openLog();
    expect(second.head).toEqual(heads.at(-1));
    second.append(entry('c5'));
    expect(second.newest(2).map(({ command, seq }) => [command, seq])).toEqual([
      ['c5', 6],
      ['c4', 5],
    ]);
    second.close();
    const text = readFileSync(join(dir, 'audit.jsonl'), 'utf8');
    expect(await second.fault([])).toBeNull();
    writeFileSync(join(dir, 'audit.jsonl'), text.replace('"c2"', '"cX"'));
    expect(await second.fault([])).toBe('line 4 was modified or removed');
    writeFileSync(join(dir, 'audit.jsonl'), text.split('\n').toSpliced(2, 1).join('\n'));
    expect(await second.fault([])).toBe('line 3 was modified or removed');
  });

  test('detects modification, rewriting and truncation by comparing with the heads that other hosts have seen', async () => {
    const first = openLog();
    const heads: AuditHead[] = [];
    for (let i = 0; i < 5; i++) {
      first.append(entry(`c${i}`));
      heads.push(first.head);
    }
    expect(await first.fault(heads)).toBe(null);
    first.close();
    const path = join(dir, 'audit.jsonl');
    const text = readFileSync(path, 'utf8');
    writeFileSync(path, text.replace('"c2"', '"cX"'));
    expect(await openLog().fault([])).toBe('line 4 was modified or removed');
    // A truncated log still has a valid hash chain, so only the heads from other hosts reveal the truncation.
    writeFileSync(path, text.split('\n').slice(0, 3).join('\n') + '\n');
    const short = openLog();
    expect(await short.fault([])).toBe(null);
    expect(await short.fault(heads)).toBe(
      'the last lines of the log are missing: other hosts have seen it up to line 5',
    );
    for (const command of ['d3', 'd4', 'd5']) short.append(entry(command));
    expect(await short.fault([])).toBe(null);
    expect(await short.fault(heads)).toBe('line 4 differs from what other hosts recorded');
    short.close();
  });

  test('aggregates rejected calls from unauthenticated clients in a separate, bounded log', async () => {
    const clock = new ManualClock();
    const log = new AuditLog({ dir, host: 'h1', clock, log: silentLog, onHead: () => {} });
    log.append(entry('kept'));
    const login = { ...entry('login'), group: 'operator', via: 'https' as const, operator: null };
    for (let i = 0; i < 100_000; i++)
      log.append({ ...login, address: `10.0.${i % 200}.1`, outcome: 'LOGIN_REFUSED' });
    log.append({ ...login, address: '10.0.0.1', outcome: 'ok' });
    expect(log.newest(10).map(({ command, seq }) => [command, seq])).toEqual([
      ['login', 2],
      ['kept', 1],
    ]);
    const file = join(dir, 'strangers.jsonl');
    expect(existsSync(file)).toBe(false);
    await clock.advance(60_000);
    expect(readFileSync(file, 'utf8').trim().split('\n')).toHaveLength(65);
    const counted = log.unauthenticated.newest(100);
    expect(counted.reduce((sum, { count }) => sum + count, 0)).toBe(100_000);
    expect(counted.at(-1)).toMatchObject({
      asked: 'operator login',
      address: '10.0.0.1',
      count: 500,
    });
    log.close();
  });

  test('discards a partially written last line and continues the chain', async () => {
    const first = openLog();
    first.append(entry('a'));
    first.close();
    appendFileSync(join(dir, 'audit.jsonl'), '{"v":1,"seq":2,"pr');
    const second = openLog();
    second.append(entry('b'));
    second.close();
    const text = readFileSync(join(dir, 'audit.jsonl'), 'utf8');
    expect(await second.fault([])).toBeNull();
    expect(text.trim().split('\n')).toHaveLength(2);
  });

  test('rotates full files and deletes the oldest ones', async () => {
    const heads: AuditHead[] = [];
    const log = openLog(heads);
    for (let n = 1; n <= 8; n++) writeFileSync(join(dir, `audit.${n}.jsonl`), `old ${n}\n`);
    const bulk = { ...entry('bulk'), params: { x: 'y'.repeat(1 << 20) } };
    for (let i = 0; i < 10; i++) {
      log.append(bulk);
      await eventually(() => heads.at(-1)?.seq === i + 1, { withinMs: 5_000 });
    }
    expect(log.newest(20).map(({ seq }) => seq)).toEqual([10, 9, 8, 7, 6, 5, 4, 3, 2, 1]);
    log.close();
    expect(readdirSync(dir).filter((name) => name !== 'audit.8.jsonl')).toHaveLength(8);
    expect(openLog().head.seq).toBe(10);
  });
});

test.each([
  [false, ['operation.fault']],
  [true, []],
])(
  'logs an unexpected error as a bug only if the caller is still there (gone: %s)',
  async (isGone, expected) => {
    const [caller, logged] = [new AbortController(), [] as string[]];
    const run = async () => {
      if (isGone) caller.abort();
      throw new Error('The stream has been reset');
    };
    const log = { ...silentLog, error: (event: string) => void logged.push(event) };
    const { bus } = busOf([operation('public', { run })], { log });
    const call = { group: 'test', command: 'public', params: {} };
    await expect(
      bus.run(call, { via: 'socket', session: null }, { signal: caller.signal }),
    ).rejects.toMatchObject({ code: 'INTERNAL' });
    expect(logged).toEqual(expected);
  },
);
