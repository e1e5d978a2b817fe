/** Tests what the plugins that maintain a host do with their state files. */
import {
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parseAs } from '../../../crdt/shapes.ts';
import { accountsState } from '../../../plugins/accounts/host/plugin.ts';
import { resultsState } from '../../../plugins/checks/agent/agent.ts';
import { updateState } from '../../../plugins/metal/systems/updater.ts';
import { VaultFiles } from '../../../plugins/secrets/vault/vault-files.ts';
import { stepState } from '../../../plugins/upgrade/agent/agent.ts';
import { damages } from '../tasks/damages.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { fileKeyOf } from '../../../plugins/secrets/vault/age.ts';
import { ImageRecord } from '../../../plugins/storage/host/btrfs/images.ts';
import { workDirectory } from '../../../plugins/storage/host/files.ts';

function newPlace() {
  const dir = mkdtempDisposableSync(join(tmpdir(), 'trellis-state-'));
  onTestFinished(() => dir.remove());
  const reported: string[] = [];
  return { stateDir: dir.path, reported, reportDamage: (file: string) => void reported.push(file) };
}

test.each(damages)('a vault index that is %s is reported', (_, damage) => {
  const place = newPlace();
  writeFileSync(join(place.stateDir, 'a.age'), '');
  damage(join(place.stateDir, 'a.json'));
  expect(new VaultFiles(place, () => []).versions().size).toBe(0);
  expect(place.reported).toHaveLength(1);
});

test.each<(typeof damages)[number]>([
  ['cut in its header', (path) => truncateSync(path, 40)],
  [
    'altered',
    (path) =>
      writeFileSync(
        path,
        readFileSync(path).map((byte, at, all) => (at === all.length - 1 ? byte ^ 1 : byte)),
      ),
  ],
  ['cut in its content', (path) => truncateSync(path, statSync(path).size - 1)],
  [
    'unreadable',
    (path) => {
      rmSync(path);
      mkdirSync(path);
    },
  ],
])('a vault file that is %s is reported, and the others open', async (_, damage) => {
  const [place, seed] = [newPlace(), new Uint8Array(32)];
  const files = new VaultFiles(place, () => [systemCrypto.keyPair(seed).publicKey]);
  const [lost, kept] = ['a', 'b'].map((one) => ({
    id: one.repeat(32),
    name: one,
    salt: seed,
    value: seed,
  }));
  await files.add([lost!]);
  const path = join(place.stateDir, `${(await files.headers(() => true))[0]!.name}.age`);
  await files.add([kept!]);
  damage(path);
  const opened: string[] = [];
  for (const { name, header } of await files.headers(() => true)) {
    // A wrong key must not make an intact file count as damaged.
    await expect(files.open(name, new Uint8Array(16))).rejects.toBeInstanceOf(Error);
    opened.push(...(await files.open(name, await fileKeyOf(header, seed))).map(({ id }) => id));
  }
  expect([opened, [...files.versions()], place.reported]).toEqual([[kept!.id], [kept!.id], [path]]);
  expect([...new VaultFiles(place, () => []).versions()]).toEqual([kept!.id]);
});

test('the files of earlier releases are not taken for damaged', () => {
  const baseline = { aliveHosts: 2, faults: [], hasQuorum: true, canFence: true };
  const step = { request: 'r', atMs: 1, content: 'c', state: 'done', details: '' };
  const trial = { slot: 'b', fromBoot: 'x', baseline: { ...baseline, failedChecks: [] } };
  for (const [{ shape }, stored] of [
    [stepState, { step }],
    [stepState, { step: { ...step, state: 'switching' }, baseline }],
    [updateState, { step: { updateMs: 1, state: 'trial', details: '' }, trial }],
    [resultsState, { results: { a: { state: 'ok' }, b: { accepted: 'a'.repeat(64) } } }],
    [accountsState, { isUsed: true, loaded: [], enabled: ['a'], ownFiles: [['a', '/keys']] }],
  ] as const)
    expect(parseAs(shape, stored)).toMatchObject(stored);
});

test.each(['', 'plan:d', '\0\0\0'])('the image record %j does not hide an update', async (text) => {
  const path = join(newPlace().stateDir, 'data');
  const update = (image: string) =>
    new ImageRecord(path).update(path, [], { label: '', images: new Map([['db', image]]) });
  mkdirSync(workDirectory(path), { recursive: true });
  expect(await update('db:1')).toBe(false);
  writeFileSync(join(workDirectory(path), 'images'), text);
  expect(await update('db:2')).toBe(true);
});
