import { hash, randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { knownLevel } from '../../../crdt/levels.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import type { RestoreRequest } from '../../../daemon/operations/operation-hooks.ts';
import { clusterIdOf } from '../../../daemon/trust/identity.ts';
import { sealSeed } from '../../../daemon/trust/operators.ts';
import { recoveryText } from '../../../daemon/trust/recovery.ts';
import { readArchive, writeArchive, type Backup } from '../../../plugins/cluster-backup/archive.ts';
import type { Contents } from '../../../plugins/cluster-backup/contents.ts';
import { openBackup } from '../../../plugins/cluster-backup/restore.ts';

const keyOf = (byte: number) => {
  const seed = new Uint8Array(32).fill(byte);
  return { seed, publicKey: systemCrypto.keyPair(seed).publicKey };
};
const [root, ada, stranger] = [keyOf(1), keyOf(2), keyOf(3)];
const passphrase = 'copper-lantern-7-willow-tide';
const sealed = await sealSeed(ada.seed, ada.publicKey, passphrase);
const operator = { name: 'ada', publicKey: ada.publicKey, sealed };
const { signal } = new AbortController();
/** The second blob ends in a later chunk of the age stream than it starts in. */
const blobs = new Map([0, 70_000, 5].map((n) => randomBytes(n)).map((b) => [hash('sha256', b), b]));
const value = new TextEncoder().encode('a$b "secret" value\n');
const contents: Contents = {
  cluster: 'shop',
  env: 'prod',
  level: knownLevel,
  createdMs: 1_000,
  fields: ['[{"object":"0000000000000001","pointer":"/kind","value":"role"}]'],
  operators: [{ ...operator, rights: [{ right: 'admin' }] }],
  hosts: [{ name: 'old', roles: ['db'], meta: { rack: 'a' } }],
  secrets: [{ id: 'a'.repeat(32), name: 'key', salt: value, value, isVolatile: true }],
  blobs: [...blobs].map(([name, bytes]) => ({ hash: name, sizeBytes: bytes.length })),
  omitted: [],
};
const backup: Backup = {
  header: { cluster: 'shop', clusterId: clusterIdOf(root.publicKey), operators: [operator] },
  recipients: [root.publicKey, ada.publicKey],
  contents,
  readBlob: (name) => ReadableStream.from([blobs.get(name)!]),
};

let dir: string;
let file: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-backup-'));
  file = join(dir, 'a.backup');
});
afterEach(() => rmSync(dir, { recursive: true }));

describe('a backup file', () => {
  test('returns its contents and blobs to each recipient, and to nobody else', async () => {
    expect(await writeArchive(file, backup, signal)).toEqual(contents);
    for (const key of [root, ada]) {
      const read: Buffer[] = [];
      const onBlob = async (bytes: AsyncIterable<Uint8Array>) => read.push(await buffer(bytes));
      expect(await readArchive(file, key, signal, onBlob)).toEqual(contents);
      expect(Buffer.concat(read).equals(Buffer.concat([...blobs.values()]))).toBe(true);
    }
    await expect(readArchive(file, stranger, signal)).rejects.toThrow('nothing was changed');
    expect(readFileSync(file).includes(Buffer.from(value))).toBe(false);
  });

  test('is rejected if it is cut off, extended or changed', async () => {
    await writeArchive(file, backup, signal);
    const good = readFileSync(file);
    const payload = good.indexOf('\n', good.indexOf('\n--- ') + 1) + 17;
    const lengths = [17, 19, 100, payload - 30, payload, payload + 65_552, good.length - 1];
    const flipped = Buffer.from(good);
    flipped[good.length - 100]! ^= 1;
    const extended = Buffer.concat([good, Buffer.from('x')]);
    for (const bytes of [...lengths.map((n) => good.subarray(0, n)), flipped, extended]) {
      writeFileSync(file, bytes);
      await expect(readArchive(file, ada, signal)).rejects.toThrow('is damaged or incomplete');
    }
  });

  test('does not get its name while it is written, or if it fails to verify', async () => {
    const seen: string[] = [];
    const readBlob: Backup['readBlob'] = async function* (name) {
      seen.push(...readdirSync(dir));
      yield Buffer.alloc(blobs.get(name)!.length);
    };
    await expect(writeArchive(file, { ...backup, readBlob }, signal)).rejects.toThrow(
      /does not match its hash; no backup was made/,
    );
    expect(seen.filter((name) => !name.endsWith('.partial'))).toEqual([]);
    expect(readdirSync(dir)).toEqual([]);
  });

  test('stays as it is if writing its replacement is canceled', async () => {
    await writeArchive(file, backup, signal);
    const before = readFileSync(file);
    await expect(writeArchive(file, backup, AbortSignal.abort())).rejects.toThrow('no backup');
    expect(readdirSync(dir)).toEqual(['a.backup']);
    expect(readFileSync(file).equals(before)).toBe(true);
  });

  test('replaces only backups', async () => {
    writeFileSync(file, 'notes');
    for (const path of [file, dir])
      await expect(writeArchive(path, backup, signal)).rejects.toThrow('is not a Trellis backup');
    await expect(writeArchive(join(dir, 'x/y'), backup, signal)).rejects.toThrow('does not exist');
    expect(existsSync(join(dir, 'x'))).toBe(false);
  });

  test('of format 1 stays readable', async () => {
    const fixture = join(import.meta.dirname, 'format-1.backup');
    const { secrets, hosts } = await readArchive(fixture, root, signal);
    expect([secrets, hosts]).toEqual([contents.secrets, contents.hosts]);
  });
});

describe('opening a backup', () => {
  const open = (more: Partial<RestoreRequest>) => {
    const none = { name: null, env: null, hostName: null, recoveryFile: null, recovery: null };
    const request = { ...none, file, operator: 'admin', passphrase, roles: [], meta: {}, ...more };
    return openBackup(request, { signal, progress: () => undefined });
  };

  test('finds the operator by the passphrase, and gives the only host its old identity', async () => {
    await writeArchive(file, backup, signal);
    const host = { hostName: 'old', roles: ['db'], meta: { rack: 'a' } };
    expect(await open({})).toMatchObject({ name: 'shop', env: 'prod', operator: 'ada', ...host });
    expect(await open({ hostName: 'new' })).toMatchObject({ roles: [], meta: {} });
  });

  test('with the recovery key replaces only an operator that has the given name', async () => {
    await writeArchive(file, backup, signal);
    const recovery = recoveryText(root.seed, 'shop');
    expect((await open({ recovery })).restore).toMatchObject({ seed: null, operators: [operator] });
    expect((await open({ recovery, operator: 'ada' })).restore?.operators).toEqual([]);
  });

  test('says why it cannot be used', async () => {
    await expect(open({})).rejects.toThrow(file);
    await expect(open({ file: dir })).rejects.toThrow('is not a Trellis backup');
    const newer = { ...contents, level: knownLevel + 1 };
    await writeArchive(file, { ...backup, contents: newer }, signal);
    await expect(open({})).rejects.toThrow(`newer release (feature level ${newer.level})`);
    await expect(open({ passphrase: 'wrong' })).rejects.toThrow('use the passphrase that ada had');
    const recovery = recoveryText(stranger.seed, 'shop');
    await expect(open({ recovery })).rejects.toThrow('this recovery key does not open');
    await expect(open({ recovery: `${recovery}x` })).rejects.toThrow('check it for typos');
  });
});
