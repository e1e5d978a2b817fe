import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { z } from 'zod';
import type { SecretRef } from '../../../crdt/files/secrets.ts';
import { sendRequest, serveRequests, type Streams } from '../../../daemon/net/requests.ts';
import { createEntry } from '../../../plugins/secrets/vault/entry.ts';
import { eventually } from '../../await.ts';
import { filesWithValue } from '../../testbed/find-value.ts';
import { SecretsCluster } from './cluster.ts';
import { VaultRig, newKey } from './vault-rig.ts';

const vault = ['h1', 'h2', 'h3'];
let rig: VaultRig;

beforeEach(async () => {
  rig = new VaultRig();
  await rig.start(...vault, 'h4');
});
afterEach(() => rig.destroy());

const until = (check: () => unknown) =>
  eventually(() => (check(), true), { withinMs: 60_000, everyMs: 20 });
const valueOn = (host: string, secret: SecretRef) => rig.stores.get(host)!.source.textOf(secret);
const arrives = (host: string, secret: SecretRef, value: string) =>
  until(() => expect(valueOn(host, secret)).toBe(value));
const areStored = (hosts: string[], stored: number, locked = 0) =>
  until(() =>
    expect(hosts.map((host) => rig.fact(host))).toMatchObject(
      hosts.map(() => ({ stored, locked })),
    ),
  );
const vaultFiles = (host: string) =>
  readdirSync(join(rig.dir, host, 'state', 'vault')).filter((name) => name.endsWith('.age'));

async function rebootVault(stored: number): Promise<void> {
  await rig.powerCut(...vault);
  await rig.start(...vault);
  await areStored(vault, stored, stored);
}

describe('the vault', { timeout: 120_000 }, () => {
  test('copies a value to all vault hosts and to the hosts of its role, and writes it to no disk unencrypted', async () => {
    await arrives('h4', await rig.put('db', 'a-long-password'), 'a-long-password');
    await areStored(vault, 1);
    for (const host of [...vault, 'h4']) {
      expect(filesWithValue(join(rig.dir, host, 'run'), 'a-long-password')).toHaveLength(1);
      expect(filesWithValue(join(rig.dir, host, 'state'), 'a-long-password')).toEqual([]);
    }
  });

  test("refuses a member's request for another role's value, and reports it", async () => {
    const { version } = await rig.put('db', 'a-long-password', 'db');
    const ask = (from: string) =>
      sendRequest(
        rig.streams(from) as unknown as Streams,
        {
          node: rig.host('h1').node as never,
          purpose: 'secrets',
          signal: AbortSignal.timeout(30_000),
        },
        { kind: 'values', ids: [version], proof: Buffer.from(from) },
        z.object({ entries: z.unknown().array() }),
      );
    expect((await ask('h2')).entries).toHaveLength(1);
    expect((await ask('h4')).entries).toEqual([]);
    await until(() =>
      expect(rig.events).toEqual([expect.stringMatching(/^host h4 requested .* refused: db$/)]),
    );
  });

  test('releases nothing to a host whose boot is not accepted, and the host says why', async () => {
    rig.refused.add('h4');
    const secret = await rig.put('db', 'one');
    await until(() =>
      expect(rig.fact('h4')).toMatchObject({ missing: ['db'], reason: 'its boot is not accepted' }),
    );
    rig.refused.clear();
    await arrives('h4', secret, 'one');
  });

  test('is not believed if it sends a value that does not match the version', async () => {
    const [real, forged] = ['real', 'forged'].map((text) =>
      createEntry('db', Buffer.from(text), randomBytes(32)),
    );
    let answers = 0;
    serveRequests(rig.streams('h2') as unknown as Streams, 'secrets', z.unknown(), () => {
      answers++;
      return Promise.resolve({ entries: [{ ...forged, id: real!.id }] });
    });
    const secret = rig.declare('db', real!.id);
    await until(() => expect(answers).toBeGreaterThan(8));
    expect(rig.stores.get('h4')!.source.missing([secret])).toEqual(['db']);
    await rig.stores.get('h1')!.add([real!], new Set());
    await arrives('h4', secret, 'real');
  });

  test('is closed after all its hosts reboot, still accepts values, and opens for an operator but not a viewer', async () => {
    const viewer = { ...newKey(), right: 'viewer' };
    rig.operators.push(viewer);
    const secret = await rig.put('db', 'one', 'db');
    await areStored(vault, 1);
    await rebootVault(1);
    await arrives('h4', await rig.put('new', 'two'), 'two');
    await rig.login('h4', viewer);
    await areStored(vault, 2, 1);
    await rig.login('h4', rig.operators[0]!);
    expect(vault.map((host) => valueOn(host, secret))).toEqual(['one', 'one', 'one']);
    expect(rig.stores.get('h4')!.source.missing([secret])).toEqual(['db']);
  });

  test.each([
    ['has an alarm', 7, true, false],
    ['cannot prove its boot', 8, false, false],
    ['may run the previous release', 7, false, true],
  ])('decides at login whether to open a host that %s', async (_, level, hasAlarm, isOpened) => {
    const { version } = await rig.put('db', 'one', 'db');
    await areStored(vault, 1);
    await rebootVault(1);
    rig.enforceBoots(level);
    rig.refused.add('h3');
    if (hasAlarm) rig.alarmed.add('h3');
    await rig.login('h4', rig.recovery);
    const isOpen = (host: string): boolean =>
      rig.stores.get(host)!.hasValue(version, Buffer.from('one')) === true;
    expect(vault.map(isOpen)).toEqual([true, true, isOpened]);
  });

  test('opens after a power failure if the votes arrive during the login', async () => {
    await rig.put('db', 'one', 'db');
    await areStored(vault, 1);
    await rebootVault(1);
    rig.enforceBoots(8);
    for (const host of vault) rig.refused.add(host);
    const login = rig.login('h4', rig.recovery);
    await until(() => expect(rig.proofsChecked).toBeGreaterThanOrEqual(3));
    rig.refused.clear();
    await login;
    await areStored(vault, 1);
  });

  test.each([
    { count: 1, bytes: Infinity },
    { count: Infinity, bytes: 1_000 },
  ])('limits the values that no secret uses to %o, and stores each value once', async (limit) => {
    const [first, second] = ['a', 'b'].map((name) =>
      createEntry(name, randomBytes(1_000), randomBytes(32)),
    );
    const store = rig.stores.get('h1')!;
    await store.add([first!], new Set(), limit);
    await expect(store.add([second!], new Set(), limit)).rejects.toThrow('the vault is full');
    rig.declare('a', first!.id);
    for (const entry of [first!, second!]) await store.add([entry], new Set(), limit);
    expect(vaultFiles('h1')).toHaveLength(2);
  });

  test('no longer opens for a removed operator, but does for a new one and for the recovery key', async () => {
    await rig.put('db', 'one');
    await areStored(vault, 1);
    const [removed, before] = [rig.operators[0]!, vault.flatMap(vaultFiles)];
    rig.operators = [{ ...newKey(), right: 'operator' }];
    await until(() =>
      expect(vault.flatMap(vaultFiles).filter((file) => before.includes(file))).toEqual([]),
    );
    for (const key of [rig.operators[0]!, rig.recovery]) {
      await rebootVault(1);
      await rig.login('h1', removed);
      await areStored(vault, 1, 1);
      await rig.login('h1', key);
      await areStored(vault, 1);
    }
  });

  test('keeps an unused value through a reboot, and deletes it after a day', async () => {
    const entry = createEntry('db', Buffer.from('one'), randomBytes(32));
    await rig.stores.get('h1')!.add([entry], new Set());
    await rig.put('other', 'two');
    await areStored(vault, 1);
    await rebootVault(1);
    await rig.login('h1', rig.recovery);
    expect(rig.stores.get('h1')!.hasValue(entry.id, entry.value)).toBe(true);
    await until(() => {
      rig.skippedMs += 3_600_000;
      expect(vaultFiles('h1')).toHaveLength(1);
    });
    expect(rig.skippedMs).toBeGreaterThanOrEqual(23 * 3_600_000);
    expect(rig.stores.get('h1')!.hasValue(entry.id, entry.value)).toBeNull();
  });

  test('moves to a new voter, and the former one then deletes its files', async () => {
    const secret = await rig.put('db', 'one', 'db');
    await areStored(vault, 1);
    rig.refused.add('h4');
    rig.voters = ['h2', 'h3', 'h4'];
    await until(() => expect(rig.fact('h4')?.lacking).toEqual(['db']));
    await until(() => expect(rig.fact('h1')).toMatchObject({ isVault: false, stored: 1 }));
    rig.refused.clear();
    await arrives('h4', secret, 'one');
    await until(() => expect(vaultFiles('h1')).toEqual([]));
  });

  test('is deleted from a former vault host that has missed a new value', async () => {
    await rig.put('db', 'one', 'db');
    await areStored(vault, 1);
    await rig.powerCut('h3');
    rig.voters = ['h1', 'h2', 'h4'];
    await rig.put('new', 'two', 'db');
    await areStored(rig.voters, 2);
    await rig.start('h3');
    await until(() => expect(vaultFiles('h3')).toEqual([]));
  });

  test('stays on a former vault host while a current one does not respond', async () => {
    await rig.put('db', 'one', 'db');
    await areStored(vault, 1);
    // Gossip still shows h2 as online, with the value.
    await rig.powerCut('h2');
    rig.host('h2').liveness = 'alive';
    rig.voters = ['h1', 'h2', 'h4'];
    await areStored(['h4'], 1);
    const rounds = rig.timers.fired + 30;
    await until(() => expect(rig.timers.fired).toBeGreaterThan(rounds));
    expect(vaultFiles('h3')).not.toEqual([]);
  });

  test('keeps 1,000 values in a few files, and opens them after a reboot', async () => {
    const entries = Array.from({ length: 1_000 }, (_, i) =>
      createEntry(`s${i}`, randomBytes(i % 10 === 0 ? 65_536 : 32), randomBytes(32)),
    );
    for (let at = 0; at < 1_000; at += 25)
      await rig.stores.get('h1')!.add(entries.slice(at, at + 25), new Set());
    for (const { name, id } of entries) rig.declare(name, id, 'db');
    await areStored(vault, 1_000);
    await until(() => expect(vaultFiles('h1').length).toBeLessThan(25));
    await rebootVault(1_000);
    await rig.login('h4', rig.recovery);
    await areStored(vault, 1_000);
    expect(
      entries.filter(({ id, value }) => rig.stores.get('h3')!.hasValue(id, value) !== true),
    ).toEqual([]);
  });
});

test('a host that boots alone has its persistent values and mounted files, but no volatile value', async () => {
  const secrets = [
    await rig.put('kept', 'one'),
    await rig.put('lost', 'two', 'web', { isVolatile: true }),
  ];
  await arrives('h4', secrets[1]!, 'two');
  await arrives('h4', secrets[0]!, 'one');
  const { source } = rig.stores.get('h4')!;
  const file = join(source.directoryOf('api-0.spec'), 'mount-0');
  mkdirSync(source.directoryOf('api-0.spec'), { recursive: true });
  writeFileSync(file, 'one', { mode: 0o440 });
  await source.saveForBoot('api-0.spec');
  await rig.powerCut('h4', ...vault);
  await rig.start('h4');
  expect(rig.stores.get('h4')!.source.missing(secrets)).toEqual(['lost']);
  expect([readFileSync(file, 'utf8'), statSync(file).mode & 0o777]).toEqual(['one', 0o440]);
  // Without this link, the file would be reported as replaced.
  expect(statSync(`${file}.inode`).ino).toBe(statSync(file).ino);
});

test('a host reports that it cannot save its values for the next boot, until it can', async () => {
  const obstacle = join(rig.dir, 'h4', 'state', 'values.age');
  mkdirSync(obstacle);
  await arrives('h4', await rig.put('db', 'one'), 'one');
  await until(() => expect(rig.fact('h4')?.unsaved).toContain('EISDIR'));
  rmSync(obstacle, { recursive: true });
  await until(() => expect(rig.fact('h4')).not.toHaveProperty('unsaved'));
});

test('a host whose guard is down says why it does not accept a per-host value', async () => {
  rig.withoutGuard.add('h4');
  await rig.put('token', 'one', 'web', { isPerHost: true, generate: 16 });
  await until(() => expect(rig.fact('h4')?.reason).toContain('guard is not responding'));
  rig.withoutGuard.clear();
  await until(() => expect(rig.fact('h4')?.missing).toEqual([]));
});

test('hosts set no timers while the environment has no secrets', async () => {
  await until(() => expect(rig.timers).toEqual({ set: 4, fired: 4 }));
});

test('a volatile value stays off the disk until the change that makes it persistent is deployed', async () => {
  const secret = await rig.put('key', 'one', 'web', { isVolatile: true });
  await arrives('h4', secret, 'one');
  rig.saveAsPersistent(secret);
  await rig.powerCut('h4');
  await rig.start('h4');
  await arrives('h4', secret, 'one');
  await rig.powerCut('h4');
  expect(readdirSync(join(rig.dir, 'h4', 'state'))).not.toContain('values.age');
});

test('one call stores a limited number of values, which is enough for the largest import', async () => {
  const cluster = new SecretsCluster();
  const entry = {
    name: 'a',
    salt: randomBytes(32).toString('base64'),
    value: '',
    isVolatile: false,
  };
  const secrets = Array.from({ length: 2_001 }, () => entry);
  await expect(cluster.run('secret/store', { secrets })).rejects.toThrow(/2,?000/);
  const values = Array.from({ length: 1_000 }, (_, index) => [`s${index}`, 'x']);
  await cluster.run('secret/import', { secrets: Object.fromEntries(values) });
  expect(cluster.vault.values.size).toBe(1_000);
}, 120_000);
