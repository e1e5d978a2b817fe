/** Tests logins on two hosts with separate rosters. A login that has not signed anything is known only to its own host. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import type { ClusterId, HostId } from '../../../crdt/ids.ts';
import type { SignedBytes } from '../../../crdt/records.ts';
import { loggedOut } from '../../../daemon/commands/views/cluster.ts';
import { loginTable } from '../../../daemon/commands/views/operators.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { EditSession } from '../../../daemon/node-api.ts';
import type { LoginsAnswer } from '../../../daemon/answers/operator.ts';
import type { ClusterAccess, Lifecycle } from '../../../daemon/operations/cluster/lifecycle.ts';
import { loginsOperations } from '../../../daemon/operations/operators/logins.ts';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { randomHostId } from '../../../daemon/trust/identity.ts';
import { Logins } from '../../../daemon/trust/login.ts';
import { createOperatorCode } from '../../../daemon/trust/operator-codes.ts';
import type { RosterAccess } from '../../../daemon/trust/roster-access.ts';
import { assertDescribed } from '../api/openapi-assertions.ts';
import { newCluster, passphrase, rosterOf } from '../trust/cluster.ts';
import type { Call } from '../../../daemon/commands/call.ts';
import type { Caller } from '../../../daemon/trust/caller.ts';
import { makeStyle } from '../../../daemon/commands/terminal.ts';

const annas = 'copper-lantern-7-willow-tide';

interface Host {
  readonly id: HostId;
  readonly name: string;
  readonly roster: RosterAccess;
  readonly logins: Logins;
  /** The records of the sessions that were created on this host. */
  readonly met: readonly SignedBytes[];
  liveness: 'alive' | 'dead';
}

let h1: Host;
let h2: Host;
/** The error that remote calls fail with, or null if they succeed. */
let refusal: ClusterError | null;

beforeEach(async () => {
  refusal = null;
  const { founding, host, roster } = await newCluster();
  const { clusterId } = founding;
  h1 = hostOn(roster, { clusterId, id: host.hostId, name: 'h1' });
  const ada = await h1.logins.login({ operator: 'ada', passphrase, isKept: true });
  const { code, record } = createOperatorCode({
    clusterId,
    name: 'anna',
    rights: [{ right: 'viewer' }],
    expiresAtWallMs: Date.now() + 60_000,
    session: ada.id,
    sign: (bytes) => h1.logins.sessions.sign(ada.id, bytes),
  });
  roster.add(record);
  await h1.logins.enter({ code, passphrase: annas, isKept: true });
  const copy = rosterOf(clusterId, [...roster.records().values()]);
  h2 = hostOn(copy, { clusterId, id: randomHostId(), name: 'h2' });
});

function hostOn(
  roster: RosterAccess,
  { clusterId, id, name }: { clusterId: ClusterId; id: HostId; name: string },
): Host {
  const met: SignedBytes[] = [];
  const meet: RosterAccess['meet'] = (signed, options) => {
    met.push(signed);
    return roster.meet(signed, options);
  };
  const logins = new Logins({
    runDir: mkdtempSync(join(tmpdir(), 'trellis-logins-')),
    clusterId,
    host: id,
    roster: { ...roster, meet },
    wallMs: Date.now,
    log: silentLog,
  });
  return { id, name, roster, logins, met, liveness: 'alive' };
}

async function run(on: Host, call: Call, caller: Caller): Promise<unknown> {
  const node = { self: { host: on.id }, allHosts: () => [h1, h2], formerHosts: () => [] };
  const access = {
    node,
    roster: on.roster,
    sessions: on.logins.sessions,
    logout: async (operator: string | null) => on.logins.logout(operator),
    keep: async (record: SignedBytes) => void on.roster.add(record),
  } as unknown as ClusterAccess;
  const lifecycle = { cluster: () => access } as Partial<Lifecycle> as Lifecycle;
  const remote = async (id: HostId, asked: Call): Promise<unknown> => {
    if (refusal !== null) throw refusal;
    const target = id === h1.id ? h1 : h2;
    for (const record of on.met) target.roster.meet(record, { isGuest: true });
    return run(target, asked, { via: 'peer', session: caller.session });
  };
  const operation = loginsOperations(lifecycle, { issue: () => '', revoke: () => {} }).find(
    ({ command }) => command === call.command,
  );
  const context = { node, clock: systemClock, log: silentLog, caller, remote };
  const params = operation?.params.parse(call.params);
  const answer = await operation?.run(context as never as OperationContext, params);
  assertDescribed(`operator/${call.command}`, answer);
  return answer;
}

function call<T>(
  on: Host,
  command: string,
  params: object = {},
  session: EditSession | null = on.logins.current(),
): Promise<T> {
  const caller: Caller = { via: 'socket', session };
  return run(on, { group: 'operator', command, params }, caller) as Promise<T>;
}

const views = { logout: loggedOut, operatorLogins: loginTable };
const shown = (view: keyof typeof views, data: unknown): string =>
  views[view](data as never, { style: makeStyle(false), params: {} });

test("an admin can revoke another operator's login that is known only to a remote host", async () => {
  const anna = await h2.logins.login({ operator: 'anna', passphrase: annas, isKept: true });
  const { logins } = await call<LoginsAnswer>(h1, 'logins');
  const id = logins.find(({ host }) => host === 'h2')?.id;
  expect(id).toBe(anna.id.slice(0, 8));
  const ada = h1.logins.current('ada');
  const answer = await call(h1, 'logout', { login: id }, ada);
  expect(answer).toMatchObject({ operators: ['anna'], ended: [{ operator: 'anna' }] });
  expect([h2.logins.current(), h1.logins.current('ada')]).toEqual([null, ada]);
  await expect(call(h1, 'logout', { login: id }, ada)).rejects.toMatchObject({ code: 'NOT_FOUND' });
});

test("a viewer cannot revoke an admin's login, and --all revokes only their own logins", async () => {
  const ada = await h2.logins.login({ operator: 'ada', passphrase, isKept: true });
  const anna = h1.logins.current('anna');
  await expect(call(h1, 'logout', { login: ada.id }, anna)).rejects.toMatchObject({
    code: 'FORBIDDEN',
  });
  expect(await call(h1, 'logout', { all: true }, anna)).toMatchObject({ operators: ['anna'] });
  expect(h2.logins.current()).toEqual(ada);
});

test("--all revokes the caller's current login last, so that the revocations it signs are valid", async () => {
  const signed = (on: Host): void => {
    const { id } = on.logins.current('ada') as EditSession;
    for (const one of [h1, h2]) for (const record of on.met) one.roster.add(record);
    expect(h1.roster.sessions().map((session) => session.id)).toContain(id);
  };
  signed(h1);
  h1.logins.resume();
  const ada = await h2.logins.login({ operator: 'ada', passphrase, isKept: true });
  signed(h2);
  refusal = new ClusterError('HOST_UNREACHABLE', { host: 'h2', state: 'dead', ago: '1 h ago' });
  await call(h1, 'logout', { all: true }, h1.logins.current('ada'));
  expect(h1.roster.endOf(ada.id)).toMatchObject({ reason: 'revoked by ada' });
});

test('the list of logins shows which hosts did not respond, and why', async () => {
  await h2.logins.login({ operator: 'anna', passphrase: annas, isKept: true });
  refusal = new ClusterError('FORBIDDEN', { operator: 'anna', action: 'look' });
  const closed = await call<LoginsAnswer>(h1, 'logins');
  expect(closed.unheard).toEqual([
    { host: 'h2', reason: 'is in an environment that you cannot access' },
  ]);
  expect(shown('operatorLogins', closed)).not.toContain('is not responding');
  refusal = new ClusterError('CALL_REFUSED', { host: 'h2', reason: 'clocks', todo: 'set them' });
  expect(shown('operatorLogins', await call(h1, 'logins'))).toContain(
    'h2 refused the request with CALL_REF',
  );
  h2.liveness = 'dead';
  expect(shown('operatorLogins', await call(h1, 'logins'))).toContain('h2 is not responding');
  h1.logins.logout(null);
  const nobody = shown('operatorLogins', await call(h1, 'logins'));
  expect(nobody).toContain('no operators are logged in on this host');
  expect(nobody).toContain('Only this host was checked; run `trellis login`');
});

test('logout reports whose login is used next, and rejects an operator who is not logged in', async () => {
  const out = await call(h1, 'logout', { operator: 'anna' });
  expect(out).toEqual({ operators: ['anna'], next: 'ada' });
  expect(shown('logout', out)).toContain('commands on this host now run as operator ada');
  await expect(call(h1, 'logout', { operator: 'admni' })).rejects.toMatchObject({
    code: 'NOT_FOUND',
  });
  expect(await call(h1, 'logout')).toEqual({ operators: ['ada'], next: null });
});
