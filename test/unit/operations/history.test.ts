/** Tests history and undo on real nodes, with edits made by the `apply`, `service`, `role` and `host` commands. */
import { beforeEach, describe, expect, test } from 'vitest';
import { hex } from '../../../crdt/ids.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { knownLevel, levelPut } from '../../../crdt/levels.ts';
import { seal } from '../../../crdt/records.ts';
import { objectKinds, objectsOf } from '../../../crdt/kinds/kinds.ts';
import { objectToLeaves } from '../../../crdt/kinds/object.ts';
import { beginLeaf } from '../../../crdt/kinds/storage.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { ConflictRow, HistoryRow, UndoAnswer } from '../../../daemon/answers/history.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { removeOperations } from '../../../daemon/operations/desired/remove-objects.ts';
import { yieldToEventLoop } from '../../../daemon/operations/yielding.ts';
import { conflictsOperations } from '../../../daemon/operations/history/conflicts.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import { historyOperations } from '../../../daemon/operations/history/history.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import { roleOperations } from '../../../daemon/operations/hosts/role.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { siteOperations } from '../../../plugins/sites/operations/site.ts';
import { TrellisWorld } from '../../sim/trellis-world.ts';
import { runOperation } from './fake-node.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

const operations = [
  ...applyOperations,
  ...conflictsOperations,
  ...envOperations,
  ...historyOperations,
  ...hostOperations({} as HostTools),
  ...removeOperations,
  ...roleOperations,
  ...serviceOperations,
  ...siteOperations({} as HostTools),
];

let world: TrellisWorld;
beforeEach(() => {
  world = new TrellisWorld({ seed: 3, nodeCount: 2 });
  world.converge({ withinMs: 10_000 });
});

/** Runs an operation as the operator who is logged in on the host with index `on`. */
async function run<T = EditAnswer & { hash: string }>(
  name: string,
  params: object = {},
  on = 0,
): Promise<T> {
  const { node } = world.node(on);
  const session = world.node(on).session()?.session;
  if (session === undefined) throw new Error('nobody is logged in');
  const outcome: { value?: unknown; error?: unknown } = {};
  void runOperation(operations, name, params, { node, session }).then(
    (value) => (outcome.value = value ?? null),
    (error: unknown) => (outcome.error = error),
  );
  for (let turn = 0; turn < 2_000; turn++) {
    if (outcome.error !== undefined) throw outcome.error as Error;
    if (outcome.value !== undefined) return outcome.value as T;
    world.run({ forMs: 5 });
    await yieldToEventLoop();
  }
  throw new Error(`${name} did not respond`);
}

const file = (services: string): object => ({
  text: `apiVersion: trellis/v1\nroles: { web: {} }\nservices:\n${services}`,
  source: 'site.yaml',
});
const mail = (image = 'mail:3.1', more = ''): object =>
  file(`  mail: { role: web, image: ${image}${more} }`);

const history = (params: object = {}): Promise<readonly HistoryRow[]> =>
  run('history/ls', { values: true, ...params });
const undo = (hash: string, params: object = {}): Promise<UndoAnswer> =>
  run('history/undo', { hash, ...params });
const view = () => world.node(0).node.envView();

describe('history of one object', () => {
  test('does not offer to undo a feature level change', async () => {
    await run('env/set', { key: 'level', value: String(knownLevel) });
    expect(await history()).toMatchObject([{ changes: [{ stands: true }], standing: 0 }]);
  });

  test('shows old and new values, pages by edit or time, and counts the omitted changes', async () => {
    const made = await run('desired/apply', mail());
    const changed = await run('desired/apply', mail('mail:3.2'));
    const scaled = await run('service/scale', { service: 'mail', count: 2 });
    await run('host/set', { host: 'h2', pairs: ['zone=b'] });
    const rows = await history({ object: 'service mail' });
    expect(rows.map(({ hash }) => hash)).toEqual([scaled.hash, changed.hash, made.hash]);
    expect(rows[1]).toMatchObject({
      operator: 'admin',
      changes: [
        { object: 'service mail', field: 'image', from: 'mail:3.1', to: 'mail:3.2', stands: true },
      ],
      more: 0,
      standing: 1,
    });
    expect(rows[2]?.changes?.map(({ field, from, to }) => [field, from, to])).toEqual([
      ['kind', null, 'service'],
      ['role', null, 'web'],
      ['image', null, 'mail:3.1'],
    ]);
    // The same edit also created the role.
    expect(rows[2]?.more).toBe(1);
    const next = { object: 'service mail', before: scaled.hash.slice(0, 10), max: 1 };
    expect((await history(next)).map(({ hash }) => hash)).toEqual([changed.hash]);
    expect(await history({ before: rows[2]?.at })).toEqual([]);
    const host = await history({ object: 'host h2' });
    expect(host.map(({ changes }) => changes)).toMatchObject([
      [{ object: 'host h2', field: 'meta/zone', from: null, to: 'b' }],
    ]);
  });

  test('shows the name of a removed host', async () => {
    const [, two] = world.kitHosts;
    if (two === undefined) throw new Error('no second host');
    await run('host/set', { host: 'h2', pairs: ['zone=b'] });
    await run('env/set', { key: 'voters', value: 'h2' });
    const id = hex(two.keys.publicKey);
    const { node } = world.node(0);
    const head = { kind: 'removal', v: 1, clusterId: node.clusterId, subject: 'member' } as const;
    const removal = seal({ ...head, id, by: 'self', reason: 'it burnt' }, (bytes) =>
      two.keys.sign(bytes),
    );
    node.addRecord(removal);
    expect(node.hosts().map(({ name }) => name)).toEqual(['h1']);
    expect(node.formerHosts()).toEqual([{ id: two.host, name: 'h2' }]);
    expect((await history({ max: 2 })).flatMap(({ changes }) => changes)).toMatchObject([
      { object: 'setting voters', to: ['h2'] },
      { object: 'host h2', field: 'meta/zone' },
    ]);
    expect(await history({ object: 'host h2' })).toHaveLength(1);
  });

  test('hides fields that may contain passwords, and truncates long values', async () => {
    const secrets = ', env: { KEY: hunter2 }, command: [serve, --password=hunter2]';
    await run('desired/apply', mail('mail:3.1', secrets));
    await run('host/set', { host: 'h1', pairs: ['api-token=hunter2', `note=${'n'.repeat(250)}`] });
    const rows = await history();
    expect(rows[0]?.message).toMatch(/^host h1: api-token=\(hidden\) note=n/);
    expect(JSON.stringify(rows)).not.toContain('hunter2');
    const changes = rows.flatMap((row) => row.changes ?? []);
    expect(changes).toContainEqual({
      object: 'service mail',
      field: 'env/KEY',
      from: null,
      to: '(hidden)',
      isHidden: true,
      stands: true,
    });
    expect(changes.find(({ field }) => field === 'meta/note')?.to).toBe(`${'n'.repeat(200)}…`);
  });

  test('shows values only for this environment, and lists edits of other documents without values', async () => {
    await run('desired/apply', mail());
    const { node } = world.node(0);
    const puts = [{ object: 'settings', pointer: '/numbers/mail/http', value: 20_001 }] as const;
    world.node(0).edit(puts, () => {}, { doc: 'cluster' });
    const [newest, ...others] = await history();
    expect([newest?.doc, newest?.changes, others.length]).toEqual(['cluster', undefined, 1]);
    const ofMail = await history({ object: 'service mail' });
    expect(ofMail.map(({ doc }) => doc)).toEqual([`env/${node.env}`]);
    await expect(undo(String(newest?.hash))).rejects.toMatchObject({ code: 'CONFLICT' });
  });

  test('rejects unknown objects, edits and times', async () => {
    await run('desired/apply', mail());
    const refused = async (params: object): Promise<unknown> =>
      history(params).then(
        () => null,
        (error: unknown) => (error instanceof ClusterError ? error.code : error),
      );
    expect(await refused({ object: 'mail' })).toBe('INVALID');
    expect(await refused({ object: 'service male' })).toBe('NOT_FOUND');
    expect(await refused({ object: 'host h9' })).toBe('NOT_FOUND');
    expect(await refused({ before: 'yesterday' })).toBe('INVALID');
    expect(await refused({ before: 'ffffffff' })).toBe('NOT_FOUND');
    expect(await refused({ max: 501 })).toBe('INVALID');
  });
});

describe('undo', () => {
  test("previews and restores a field's previous value, and can itself be undone", async () => {
    await run('desired/apply', mail());
    const { hash } = await run('desired/apply', mail('mail:3.2'));
    world.run({ forMs: 20_000 });
    const dry = await undo(hash.slice(0, 8), { dryRun: true });
    expect(dry).toMatchObject({
      hash: null,
      changed: 1,
      of: { hash },
      changes: [{ object: 'service mail', field: 'image', from: 'mail:3.2', to: 'mail:3.1' }],
      kept: [],
      plan: [
        'service mail image: mail:3.2 -> mail:3.1',
        expect.stringMatching(/^recreate mail-0 on h\d: changed: image$/),
        '1 instance is recreated; no downtime',
      ],
      planned: { steps: [{ kind: 'update', service: 'mail' }] },
    });
    expect(view().services.get('mail')?.image).toBe('mail:3.2');
    const done = await undo(hash);
    expect(view().services.get('mail')?.image).toBe('mail:3.1');
    expect(done.planned?.steps).toMatchObject([{ kind: 'update', service: 'mail' }]);
    const [newest] = await history({ max: 1 });
    expect(newest).toMatchObject({ hash: done.hash, standing: 1 });
    expect(newest?.message).toMatch(/^revert [0-9a-f]{12} by admin: apply site.yaml/);
    expect((await history()).find((row) => row.hash === hash)?.standing).toBe(0);
    await undo(String(done.hash));
    expect(view().services.get('mail')?.image).toBe('mail:3.2');
  });

  test('reverts edits one by one until the service no longer exists', async () => {
    const made = await run('desired/apply', mail());
    const changed = await run('desired/apply', mail('mail:3.2'));
    const scaled = await run('service/scale', { service: 'mail', count: 2 });
    expect((await undo(made.hash, { dryRun: true })).changes).toEqual([]);
    for (const { hash } of [scaled, changed, made])
      expect(await undo(hash)).toMatchObject({ kept: [] });
    expect(view().services.size).toBe(0);
  });

  test('keeps a field that was changed later, and names the operator who changed it', async () => {
    await run('desired/apply', mail());
    const { hash } = await run('desired/apply', mail('mail:3.2', ', stopGrace: 5s'));
    const again = await run('desired/apply', mail('mail:3.3', ', stopGrace: 5s'));
    await run('service/scale', { service: 'mail', count: 2 });
    const done = await undo(hash);
    expect(done.kept).toMatchObject([
      {
        object: 'service mail',
        field: 'image',
        reason: 'was changed later',
        by: { hash: again.hash, operator: 'admin' },
      },
    ]);
    expect(view().services.get('mail')).toMatchObject({ image: 'mail:3.3', stopGraceMs: 10_000 });
    expect(view().services.get('mail')?.count.perRole).toEqual({ min: 2, max: 2 });
    await expect(undo(hash)).rejects.toMatchObject({
      code: 'CONFLICT',
      message: expect.stringContaining('service mail image was changed later by admin'),
    });
  });

  test('removes the objects that the edit created, and restores them when the undo is undone', async () => {
    const { hash } = await run('desired/apply', mail('mail:3.1', ', env: { A: b }'));
    const done = await undo(hash);
    expect(done.changes.map(({ object, field }) => `${object} ${field}`)).toEqual([
      'role web deleted',
      'service mail deleted',
    ]);
    expect([view().services.size, view().roles.size]).toEqual([0, 0]);
    expect((await history({ object: 'service mail' })).map((row) => row.hash)).toEqual([
      done.hash,
      hash,
    ]);
    await undo(String(done.hash));
    expect(view().services.get('mail')).toMatchObject({ image: 'mail:3.1', env: { A: 'b' } });
    expect(view().problems).toEqual([]);
  });

  test('keeps a service that another service depends on, and its role', async () => {
    const { hash } = await run('desired/apply', file('  db: { role: web, image: db }'));
    const other = {
      ...file('  site: { role: web, image: site, dependsOn: [{ service: db }] }'),
      source: 'b',
    };
    await run('desired/apply', other);
    const dry = await undo(hash, { dryRun: true });
    expect(dry.changes).toEqual([]);
    expect(dry.kept.map(({ object, field, reason }) => [object, field, reason])).toEqual([
      ['role web', '', 'is kept: it was changed later, or another object needs it'],
      ['service db', '', 'is kept: it was changed later, or another object needs it'],
    ]);
  });

  test('does not restore an object whose name has been reused', async () => {
    await run('desired/apply', mail());
    const gone = await run('desired/apply', { ...file('  {}'), prune: true });
    await run('desired/apply', mail('mail:4'));
    const dry = await undo(gone.hash, { dryRun: true });
    expect(dry.kept).toMatchObject([
      { object: 'service mail', reason: expect.stringMatching(/another object now has this name/) },
    ]);
    expect(view().services.get('mail')?.image).toBe('mail:4');
    expect(view().problems).toEqual([]);
  });

  test('skips a field that is in conflict, and suggests `conflicts pick`', async () => {
    await run('desired/apply', mail());
    world.converge({ withinMs: 10_000 });
    world.isolate(1);
    const one = await run('desired/apply', mail('mail:3.2'));
    const two = await run('desired/apply', mail('mail:3.3'), 1);
    world.heal();
    world.converge({ withinMs: 60_000 });
    const image = view().services.get('mail')?.image;
    for (const { hash } of [one, two])
      expect((await undo(hash, { dryRun: true })).kept).toMatchObject([
        { field: 'image', reason: expect.stringMatching(/conflicts pick/) },
      ]);
    expect(view().services.get('mail')?.image).toBe(image);
    const rows = await history({ object: 'service mail', max: 2 });
    expect(new Set(rows.map(({ changes }) => changes?.[0]?.stands))).toEqual(
      new Set([false, true]),
    );
  });

  test('removes an added role from a host, and skips the settings of a removed host', async () => {
    await run('desired/apply', file('  mail: { role: extra, image: mail }'));
    const added = await run('role/add', { roles: ['extra'], hosts: ['h2'] });
    const host = () =>
      world
        .node(0)
        .node.hosts()
        .find(({ name }) => name === 'h2');
    expect(host()?.roles).toContain('extra');
    const dry = await undo(added.hash, { dryRun: true });
    expect(dry.planned?.steps).toMatchObject([{ kind: 'stop', service: 'mail', host: 'h2' }]);
    await undo(added.hash);
    expect(host()?.roles).not.toContain('extra');
    const puts = [
      { object: 'settings', pointer: `/hosts/${'ab'.repeat(16)}/drained`, value: true },
    ];
    world.node(0).edit(puts as readonly LeafPut[], () => {});
    const [newest] = await history({ max: 1 });
    expect((await undo(String(newest?.hash), { dryRun: true })).kept).toMatchObject([
      { reason: expect.stringMatching(/no longer a member/) },
    ]);
  });

  test('does not restore a removed image, whose layers may be deleted', async () => {
    for (const value of [['ab'.repeat(32), 'sha256:1', 7], null]) {
      world.node(0).edit([{ object: 'settings', pointer: '/images/app:1', value }], () => {});
      world.run({ forMs: 100 });
    }
    const [newest] = await history({ max: 1 });
    expect((await undo(String(newest?.hash), { dryRun: true })).kept).toMatchObject([
      { reason: expect.stringContaining('trellis image push') },
    ]);
  });

  test('does not revert a role on a host that has service data, or the initial host of a storage', async () => {
    const added = await run('role/add', { roles: ['extra'], hosts: ['h2'] });
    const [data, db] = ['d'.repeat(16), 'e'.repeat(16)] as [ObjectId, ObjectId];
    const putsOf = (object: ObjectId, leaves: ReadonlyMap<string, LeafPut['value']>): LeafPut[] =>
      [...leaves].map(([pointer, value]) => ({ object, pointer, value }));
    const begin = (use: number): LeafPut => ({
      object: data,
      pointer: '/begin',
      value: beginLeaf({ host: world.kitHosts[1]?.host as HostId, use }),
    });
    const write = (puts: readonly LeafPut[]): void =>
      world.node(0).edit(puts, (result) => {
        if (result instanceof ClusterError) throw result;
      });
    write([levelPut(knownLevel)]);
    write([
      ...putsOf(
        data,
        objectToLeaves('storage', { name: 'data', role: 'extra', path: '/srv/data' }),
      ),
      begin(1),
      { object: 'names', pointer: '/storage/data', value: data },
      ...putsOf(
        db,
        objectToLeaves('service', { name: 'db', role: 'extra', image: 'db', follows: 'data' }),
      ),
      { object: 'names', pointer: '/service/db', value: db },
    ]);
    const [made] = await history({ max: 1 });
    write([begin(2)]);
    const [begun] = await history({ max: 1 });
    // Make an unrelated edit, so that a plan is committed.
    await run('host/set', { host: 'h1', pairs: ['zone=a'] });
    const reasonsOf = async (hash: string | undefined): Promise<readonly string[]> =>
      (await undo(String(hash), { dryRun: true })).plan ?? [];
    expect(await reasonsOf(added.hash)).toEqual([
      'host h2 roles/extra is kept: that host runs db and has the only copy of the files in /srv/data',
    ]);
    expect(await reasonsOf(begun?.hash)).toEqual([
      'storage data begin can only be changed with `trellis storage init`',
    ]);
    // Once the storage is back to its original settings, undo removes it together with its initial host.
    write([begin(1)]);
    const [storage, service] = await reasonsOf(made?.hash);
    expect([storage, service]).toEqual(['remove storage data', 'remove service db']);
  });

  test('reverts all parts of a change that was split into several edits, given the ID of any part', async () => {
    const services = Array.from({ length: 200 }, (_, i) => `  s${i}: { role: web, image: x }\n`);
    await run('desired/apply', { ...file(services.join('')), noPlan: true });
    const rows = await history();
    expect(rows.map(({ message }) => message.slice(-13))).toEqual([
      '(part 2 of 2)',
      '(part 1 of 2)',
    ]);
    const dry = await undo(String(rows[1]?.hash), { dryRun: true });
    expect([dry.changes.length + dry.more, dry.kept]).toEqual([201, []]);
    await undo(String(rows[1]?.hash));
    expect([view().services.size, view().problems]).toEqual([0, []]);
  });

  test('rejects an unknown or malformed edit ID', async () => {
    await expect(undo('0123456789')).rejects.toMatchObject({ code: 'NOT_FOUND' });
    await expect(undo('xyz!')).rejects.toThrow();
  });
});

test('history shows whether each edit can be undone, and a restart never can', async () => {
  await run('desired/apply', { ...mail(), source: 'command' });
  await run('service/scale', { service: 'mail', count: 2 });
  await run('service/scale', { service: 'mail', count: 3 });
  const restarted = await run('service/restart', { service: 'mail' });
  const rows = await history();
  expect(rows.map(({ message, isUndoable }) => [message, isUndoable])).toEqual([
    [expect.stringContaining('restart'), false],
    [expect.stringContaining('3'), true],
    [expect.stringContaining('2'), false],
    ['add role web, add service mail', false],
  ]);
  await expect(undo(restarted.hash)).rejects.toThrow('already happened and cannot be reverted');
});

test('every edit returns the ID that undo accepts', async () => {
  const answers = [
    await run('desired/apply', mail()),
    await run('service/scale', { service: 'mail', count: 2 }),
    await run('service/stop', { service: 'mail' }),
    await run('service/start', { service: 'mail' }),
    await run('service/restart', { service: 'mail' }),
    await run('host/set', { host: 'h1', pairs: ['zone=a'] }),
    await run('host/rename', { host: 'h2', name: 'h3' }),
    await run('host/drain', { host: 'h1' }),
    await run('role/create', { role: 'db' }),
    await run('role/add', { roles: ['db'] }),
    await run('role/rm', { roles: ['db'] }),
    await run('role/delete', { role: 'db' }),
    await run('env/set', { key: 'auto-apply', value: ['off'] }),
  ];
  const rows = await run<readonly HistoryRow[]>('history/ls');
  expect(answers.map(({ hash }) => hash)).toEqual(rows.map(({ hash }) => hash).toReversed());
});

test('scaling a service on both sides of a partition causes a single conflict', async () => {
  const count = (on: number) => world.node(on).node.envView().services.get('mail')?.count.perRole;
  await run('desired/apply', mail());
  world.converge({ withinMs: 10_000 });
  world.isolate(1);
  await run('service/scale', { service: 'mail', count: 3, noPlan: true });
  await run('service/scale', { service: 'mail', count: 2, noPlan: true }, 1);
  world.heal();
  world.converge({ withinMs: 60_000 });
  const conflicts = () => run<readonly ConflictRow[]>('conflicts/ls');
  const [conflict, ...others] = await conflicts();
  expect([conflict?.pointer, others]).toEqual(['/count/perRole', []]);
  const [active, other] = conflict?.values ?? [];
  expect(count(0)).toEqual({ min: active?.value, max: active?.value });
  await run('conflicts/pick', { id: conflict?.id, choice: 2 });
  world.converge({ withinMs: 60_000 });
  for (const on of [0, 1]) expect(count(on)).toEqual({ min: other?.value, max: other?.value });
  expect(await conflicts()).toEqual([]);
});

test.each([
  ['role/delete', { role: 'db' }, 'roles: { db: {} }'],
  ['service/rm', { service: 'ws' }, 'services: { ws: { role: web, image: "ws:1" } }'],
  ['site/rm', { site: 'a.test' }, 'sites: { a.test: { service: mail, tls: off } }'],
])('%s removes what both sides of a partition have created', async (removal, params, section) => {
  const objects = () => objectKinds.flatMap((kind) => [...objectsOf(view(), kind).keys()]);
  const was = 'apiVersion: trellis/v1\nsites: {}';
  await run('env/set', { key: 'level', value: [String(knownLevel)] });
  await run('desired/apply', mail('mail:3.1', ', ports: [80]'));
  world.converge({ withinMs: 10_000 });
  const before = objects();
  world.isolate(1);
  for (const on of [0, 1])
    await run('desired/apply', { text: `apiVersion: trellis/v1\n${section}`, was }, on);
  world.heal();
  world.converge({ withinMs: 60_000 });
  expect(view().problems).toMatchObject([{ kind: 'duplicate-name' }]);
  await run(removal, params);
  expect([objects(), view().problems]).toEqual([before, []]);
});

describe('undoing the removal of a storage', () => {
  const empty = { text: 'apiVersion: trellis/v1\n', source: 'db.yaml', prune: true };
  const idOf = (): string => view().storage.get('db')?.id ?? '';

  /** Creates and removes the storage. `epochs` records that a host became its primary in between. */
  async function createAndRemove(more: string, epochs?: Record<string, number>) {
    const storage = `{ role: db, path: /srv/db, driver: sync, exclusive: true${more} }`;
    const text = `${empty.text}roles: { db: {} }\nstorage: { db: ${storage} }`;
    await run('desired/apply', { ...empty, text });
    const id = idOf();
    if (epochs !== undefined)
      world.node(0).node.publishFact('storage-epochs' as Topic, {
        v: 1,
        epochs: Object.assign(epochs, { [id]: 1 }),
      });
    world.run({ forMs: 1_000 });
    const { hash } = await run('desired/apply', {
      ...empty,
      text: `${empty.text}roles: { db: {} }`,
    });
    return { id, hash };
  }

  test('continues with the data of a later storage at the same path, with the previous settings', async () => {
    const epochs = {};
    const first = await createAndRemove(', lease: { profile: wan }', epochs);
    const second = await createAndRemove(', placement: { where: { dc: east } }', epochs);
    await undo(first.hash);
    expect(second.id).not.toBe(first.id);
    expect(view().storage.get('db')).toMatchObject({ id: second.id, lease: { profile: 'wan' } });
    expect(JSON.stringify(view().storage.get('db'))).not.toContain('east');
  });

  test('keeps its ID if the other storage is older or was never active', async () => {
    const epochs = {};
    await createAndRemove('', epochs);
    const last = await createAndRemove('', epochs);
    await createAndRemove('');
    await undo(last.hash);
    expect(idOf()).toBe(last.id);
  });
});
