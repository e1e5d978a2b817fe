/**
 * Tests adding operators by code, granting permissions, changing passphrases and removal, with a real roster and real
 * keys.
 */
import { mkdtempSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import type { SignedBytes } from '../../../crdt/records.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { EditSession } from '../../../daemon/node-api.ts';
import type { ClusterAccess, Lifecycle } from '../../../daemon/operations/cluster/lifecycle.ts';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { operatorOperations } from '../../../daemon/operations/operators/operator.ts';
import { operatorsOperations } from '../../../daemon/operations/operators/operators.ts';
import { createRevocation, pendingRevocations } from '../../../daemon/trust/revocations.ts';
import { createOperatorCode } from '../../../daemon/trust/operator-codes.ts';
import { Logins } from '../../../daemon/trust/login.ts';
import type { Login } from '../../../daemon/trust/login-files.ts';
import { assertDescribed } from '../api/openapi-assertions.ts';
import { newCluster, passphrase } from '../trust/cluster.ts';
import type { TestCluster } from '../trust/cluster.ts';
import type { OperatorRow } from '../../../daemon/answers/operator.ts';

const bens = 'copper-lantern-7-willow-tide';
let cluster: TestCluster;
let logins: Logins;
let runDir: string;
let nowMs: number;

beforeEach(async () => {
  cluster = await newCluster();
  runDir = mkdtempSync(join(tmpdir(), 'trellis-operators-'));
  nowMs = Date.now();
  logins = new Logins({
    runDir,
    clusterId: cluster.founding.clusterId,
    host: cluster.host.hostId,
    roster: cluster.roster,
    wallMs: () => nowMs,
    log: silentLog,
  });
});

async function call<T>(
  command: string,
  params: object = {},
  session: EditSession | null = logins.current(),
): Promise<T> {
  const { roster, founding } = cluster;
  const node = {
    clusterId: founding.clusterId,
    clusterName: 'shop',
    env: 'prod',
    self: { host: cluster.host.hostId },
    exclusion: () => null,
    homeEnv: 'prod',
    environments: () => ['prod'],
    at: (): object => node,
    allHosts: () => [{ env: 'staging', id: 'f'.repeat(32), name: 's1' }],
    changesBy: () => [],
    fact: () => null,
    committedPlan: () => null,
    reader: () => ({ leaf: () => null, leaves: () => new Map(), objectIds: () => [] }),
    envView: () => ({
      services: new Map(),
      storage: new Map(),
      roles: new Map(),
      secrets: new Map(),
      accounts: new Map(),
    }),
  };
  const access = {
    node,
    roster,
    sessions: logins.sessions,
    login: logins.login.bind(logins),
    logout: async (operator: string | null) => logins.logout(operator),
    enter: logins.enter.bind(logins),
    unlocked: logins.unlocked.bind(logins),
    begin: (login: Login, isKept: boolean) => logins.begin(login, isKept),
    keep: async (record: SignedBytes) => {
      expect(roster.add(record)).toMatchObject({ kind: 'added' });
    },
  } as unknown as ClusterAccess;
  const lifecycle = { cluster: () => access } as Partial<Lifecycle> as Lifecycle;
  const clock = { ...systemClock, wallMs: () => nowMs };
  const tokens = { issue: () => 'token', revoke: () => {} };
  const operation = [
    ...operatorOperations({ lifecycle, clock, tokens }),
    ...operatorsOperations(lifecycle),
  ].find((one) => one.command === command);
  const context = { node, clock, caller: { via: 'socket', session } };
  const parsed = operation?.params.parse(params);
  const answer = await operation?.run(context as never as OperationContext, parsed);
  assertDescribed(`operator/${command}`, answer);
  return answer as T;
}

const names = (): readonly string[] =>
  cluster.roster
    .operators()
    .map(({ name }) => name)
    .toSorted();

async function addBen(rights: object = {}): Promise<string> {
  await logins.login({ operator: 'ada', passphrase, isKept: true });
  return (await call<{ code: string }>('add', { name: 'ben', ...rights })).code;
}

describe('a new operator', () => {
  test("chooses a passphrase with a single-use code, which an admin's daemon then revokes", async () => {
    const code = await addBen({ right: 'operator', env: 'prod' });
    expect(await call('ls')).toMatchObject([
      { name: 'ada', state: 'active', rights: [{ right: 'admin', env: null }] },
      { name: 'ben', state: 'invited', rights: [{ right: 'operator', env: 'prod' }] },
    ]);
    expect(await call('enter', { code, passphrase: bens })).toMatchObject({ operator: 'ben' });
    await expect(call('enter', { code, passphrase: bens })).rejects.toMatchObject({
      code: 'OPERATOR_CODE_REFUSED',
    });
    const ben = logins.current('ben') as EditSession;
    expect(cluster.roster.rightsOf(keyOf(ben))).toEqual([{ right: 'operator', env: 'prod' }]);
    expect(cluster.roster.operatorCodes()).toHaveLength(1);
    for (const record of ends(logins.current('ada') as EditSession)) cluster.roster.add(record);
    expect(cluster.roster.operatorCodes()).toEqual([]);
    expect(names()).toEqual(['ada', 'ben']);
    await expect(call('enter', { code })).rejects.toMatchObject({
      details: { refusal: 'revoked' },
    });
  });

  test('is no longer listed as invited once the code is used, even before it is revoked', async () => {
    await call('enter', { code: await addBen(), passphrase: bens });
    expect(cluster.roster.operatorCodes()).toHaveLength(1);
    const rows = await call<readonly OperatorRow[]>('ls');
    expect(rows.map(({ name, state }) => `${name} ${state}`).toSorted()).toEqual([
      'ada active',
      'ben active',
    ]);
  });

  test('takes over the local socket by enrolling, and hands it back by logging out', async () => {
    await call('enter', { code: await addBen(), passphrase: bens });
    expect(logins.current()?.operator).toBe('ben');
    expect(await call('logout', { operator: 'ben' })).toEqual({ operators: ['ben'], next: 'ada' });
  });

  test('is rejected with an expired, mistyped or malformed code, or with a weak passphrase', async () => {
    const code = await addBen({ ttlMs: 60_000 });
    const refusal = async (text: string, given = bens): Promise<unknown> =>
      call('enter', { code: text, passphrase: given }).catch((error: unknown) => error);
    expect(await refusal(code, 'password')).toMatchObject({ code: 'PASSPHRASE_WEAK' });
    expect(await refusal('x')).toMatchObject({ details: { refusal: 'malformed' } });
    const wrong = `${code.slice(0, -1)}${code.endsWith('0') ? '1' : '0'}`;
    expect(await refusal(wrong)).toMatchObject({ details: { refusal: 'mistyped' } });
    nowMs += 60_001;
    expect(await refusal(code)).toMatchObject({ details: { refusal: 'expired' } });
    expect(names()).toEqual(['ada']);
  });
});

describe('an operator name', () => {
  test('belongs to one person: a new code revokes the previous one, and no code works once the name is taken', async () => {
    const first = await addBen({ right: 'viewer' });
    expect(await call('add', { name: 'ben', right: 'admin' })).toMatchObject({ isReplaced: true });
    await expect(call('enter', { code: first, passphrase: bens })).rejects.toMatchObject({
      code: 'OPERATOR_CODE_REFUSED',
      details: { refusal: 'revoked' },
    });
    const ada = logins.current('ada') as EditSession;
    const late = codeFor('ben', ada);
    await call('enter', { code: codeFor('ben', ada), passphrase: bens });
    await expect(call('enter', { code: late, passphrase: bens })).rejects.toMatchObject({
      details: { refusal: 'name-taken' },
    });
    await expect(call('add', { name: 'ben' }, ada)).rejects.toMatchObject({ code: 'CONFLICT' });
  });

  test('that is duplicated after a partition is removed with both keys and all codes', async () => {
    await addBen();
    const ada = logins.current('ada') as EditSession;
    for (const _ of [1, 2]) await enterInPartition(codeFor('ben', ada));
    codeFor('ben', ada);
    expect(names()).toEqual(['ada', 'ben', 'ben']);
    await expect(call('grant', { name: 'ben' }, ada)).rejects.toMatchObject({ code: 'CONFLICT' });
    await call('rm', { name: 'ben' }, ada);
    expect([names(), cluster.roster.operatorCodes()]).toEqual([['ada'], []]);
  });
});

test('rm withdraws an unused code, and grant explains how to change its permission', async () => {
  const code = await addBen();
  await expect(call('grant', { name: 'ben', right: 'admin' })).rejects.toMatchObject({
    message: expect.stringContaining('trellis operator add ben --permission PERMISSION'),
  });
  expect(await call('rm', { name: 'ben' })).toMatchObject({
    wasInvited: true,
    plan: ['revoke the invitation code for ben'],
  });
  await expect(call('enter', { code, passphrase: bens })).rejects.toMatchObject({
    message: expect.stringContaining('trellis operator add'),
    details: { refusal: 'revoked' },
  });
  await expect(call('rm', { name: 'ben' })).rejects.toMatchObject({ code: 'NOT_FOUND' });
});

test('grant only adds permissions, and a broader permission replaces the ones it includes', async () => {
  const code = await addBen({ right: 'viewer', env: 'staging' });
  await call('enter', { code, passphrase: bens });
  const ada = logins.current('ada');
  await call('grant', { name: 'ben', right: 'operator', env: 'staging' }, ada);
  expect(await call('grant', { name: 'ben', right: 'viewer' }, ada)).toEqual({
    name: 'ben',
    rights: [
      { right: 'operator', env: 'staging' },
      { right: 'viewer', env: null },
    ],
  });
});

test('tells an operator who is not an admin how to get a new key', async () => {
  await call('enter', { code: await addBen(), passphrase: bens });
  const asked = call('passwd', { passphrase: bens, newKey: true }, logins.current('ben'));
  await expect(asked).rejects.toMatchObject({
    message:
      'only an admin can replace their own key; ask an admin to run `trellis operator rm ben` and then `trellis operator add ben`',
  });
});

test('removing an operator revokes their logins and codes, and the last admin cannot be removed', async () => {
  const code = await addBen({ right: 'admin' });
  await call('enter', { code, passphrase: bens });
  const [ada, ben] = [logins.current('ada'), logins.current('ben')];
  await call('add', { name: 'carl' }, ben);
  const { plan } = await call<{ plan: string[] }>('rm', { name: 'ben', dryRun: true }, ada);
  expect(plan).toContain('revoke the invitation code for carl');
  expect(names()).toEqual(['ada', 'ben']);
  await call('rm', { name: 'ben' }, ada);
  expect(names()).toEqual(['ada']);
  expect([cluster.roster.operatorCodes(), logins.current('ben')]).toEqual([[], null]);
  expect(readdirSync(runDir)).toEqual(['login-ada.json']);
  await expect(call('rm', { name: 'ada' }, ada)).rejects.toMatchObject({ code: 'CONFLICT' });
  await expect(call('rm', { name: 'ben' }, ada)).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await expect(call('login', { operator: 'ben', passphrase: bens })).rejects.toMatchObject({
    code: 'LOGIN_REFUSED',
  });
});

test('a new passphrase replaces the old one, and a new key revokes all logins made with the old key', async () => {
  await logins.login({ operator: 'ada', passphrase, isKept: true });
  const before = logins.current() as EditSession;
  await call('passwd', { passphrase, newPassphrase: bens });
  await expect(call('login', { passphrase })).rejects.toMatchObject({ code: 'LOGIN_REFUSED' });
  expect(await call('login', { passphrase: bens })).toMatchObject({ operator: 'ada' });
  expect(cluster.roster.endOf(before.id)).toBe(null);

  const { passphrase: made } = await call<{ passphrase: string }>('passwd', {
    passphrase: bens,
    newKey: true,
  });
  expect(cluster.roster.endOf(before.id)).toMatchObject({ reason: 'ada has a new key' });
  expect(names()).toEqual(['ada']);
  expect(await call('login', { passphrase: made })).toMatchObject({ operator: 'ada' });
  await expect(call('login', { passphrase: bens })).rejects.toMatchObject({
    code: 'LOGIN_REFUSED',
  });
});

test('the recovery key can be verified, create a new admin, and remove other operators', async () => {
  const { recovery } = cluster.founding;
  expect(await call('recover', { recovery, check: true }, null)).toMatchObject({ cluster: 'shop' });
  await expect(call('recover', { recovery: `${recovery}x` }, null)).rejects.toMatchObject({
    code: 'INVALID',
  });
  await expect(call('recover', { recovery, name: 'ada' }, null)).rejects.toMatchObject({
    code: 'CONFLICT',
  });
  const request = { recovery, name: 'ada', without: ['ada'], passphrase: bens };
  expect(await call('recover', request, null)).toMatchObject({ operator: 'ada', removed: ['ada'] });
  expect(names()).toEqual(['ada']);
  await expect(call('login', { passphrase })).rejects.toMatchObject({ code: 'LOGIN_REFUSED' });
  expect(await call('login', { passphrase: bens })).toMatchObject({ operator: 'ada' });
});

test('an operator cannot revert the changes of their current login', async () => {
  const { id } = await ada();
  const mine = { name: 'ada' };
  for (const meant of [
    mine,
    { ...mine, login: id.slice(0, 8) },
    { ...mine, host: cluster.host.hostId },
  ])
    await expect(call('revert', meant)).rejects.toMatchObject({ code: 'CONFLICT' });
  expect(await call('revert', { ...mine, dryRun: true })).toMatchObject({ changes: [] });
});

test('the owner of the recovery key decides who stays when two operators have removed each other', async () => {
  const { recovery } = cluster.founding;
  const { code } = await call<{ code: string }>(
    'add',
    { name: 'ben', right: 'admin' },
    await ada(),
  );
  await call('enter', { code, passphrase: bens });
  const both = [await ada(), logins.current('ben') as EditSession];
  const removals = both.map((by, index) =>
    createRevocation(
      cluster.roster,
      { subject: 'operator', id: keyOf(both[1 - index] as EditSession) },
      { by: by.id, reason: 'gone', sign: (bytes) => logins.sessions.sign(by.id, bytes) },
    ),
  );
  for (const record of removals) cluster.roster.add(record);
  expect(names()).toEqual([]);
  const request = { recovery, name: 'carl', passphrase: bens };
  await expect(call('recover', request, null)).rejects.toMatchObject({ code: 'CONFLICT' });
  expect(await call('recover', { ...request, without: ['ben'] }, null)).toMatchObject({
    removed: ['ben'],
  });
  expect(names()).toEqual(['ada', 'carl']);
});

describe('revoking a login', () => {
  test('happens at logout and at expiry, even if the daemon was not running at the time', async () => {
    const isOver = (session: EditSession): boolean => cluster.roster.endOf(session.id) !== null;
    await logins.login({ operator: 'ada', passphrase, isKept: true });
    const first = logins.current() as EditSession;
    await call('logout');
    expect(isOver(first)).toBe(true);

    await logins.login({ operator: 'ada', passphrase, isKept: true });
    const second = logins.current() as EditSession;
    nowMs += 13 * 3_600_000;
    expect([logins.current(), isOver(second)]).toEqual([null, true]);

    const third = await logins.login({ operator: 'ada', passphrase, isKept: true });
    const key = cluster.roster.session(third.id)?.loginKey ?? '';
    nowMs += 13 * 3_600_000;
    const again = new Logins({
      runDir,
      clusterId: cluster.founding.clusterId,
      host: cluster.host.hostId,
      roster: cluster.roster,
      wallMs: () => nowMs,
      log: silentLog,
    });
    expect(cluster.roster.isLoginOver(key)).toBe(false);
    expect(again.resume()).toBe(0);
    expect(cluster.roster.isLoginOver(key)).toBe(true);
    expect(readdirSync(runDir)).toEqual([]);
  });

  test('does not happen when an edit cannot be stored; only that session is retired, and a new one continues', async () => {
    const { id } = await ada();
    logins.retire(id);
    expect([logins.sessions.get(id), logins.isOver(id)]).toEqual([null, false]);
    const next = logins.current() as EditSession;
    expect(next.id).not.toBe(id);
    await call('logout');
    expect(logins.isOver(next.id)).toBe(true);
  });

  test('leaves no record for an HTTPS login that signed nothing', async () => {
    const records = cluster.roster.records().size;
    const session = await logins.login({ operator: 'ada', passphrase, isKept: false });
    logins.sessions.close(session.id);
    expect(cluster.roster.records().size).toBe(records);
  });
});

const ada = (): Promise<EditSession> => logins.login({ operator: 'ada', passphrase, isKept: true });

function keyOf(session: EditSession): string {
  return cluster.roster.session(session.id)?.operatorKey ?? '';
}

/** Creates an operator code as another host would, without checking for existing codes for that name. */
function codeFor(name: string, session: EditSession): string {
  const made = createOperatorCode({
    clusterId: cluster.founding.clusterId,
    name,
    rights: [{ right: 'operator' }],
    expiresAtWallMs: nowMs + 60_000,
    session: session.id,
    sign: (bytes) => logins.sessions.sign(session.id, bytes),
  });
  cluster.roster.add(made.record);
  return made.code;
}

/** Redeems a code on a host that does not know about any other operator with that name. */
async function enterInPartition(code: string): Promise<void> {
  const { roster, founding, host } = cluster;
  const apart = new Logins({
    runDir: mkdtempSync(join(tmpdir(), 'trellis-apart-')),
    clusterId: founding.clusterId,
    host: host.hostId,
    roster: { ...roster, operators: () => [] },
    wallMs: () => nowMs,
    log: silentLog,
  });
  await apart.enter({ code, passphrase: bens, isKept: true });
}

function ends(session: EditSession) {
  return pendingRevocations(cluster.roster, {
    session: session.id,
    sign: (bytes) => logins.sessions.sign(session.id, bytes),
    nowWallMs: nowMs,
    isHeard: () => true,
  });
}
