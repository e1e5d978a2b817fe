/**
 * What the storage plugin relies on in btrfs. The cases also run in the simulator's thread, so they use neither Vitest
 * nor `node:fs` directly.
 */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { diskSpaceAt } from '../../../daemon/system/disk-usage.ts';
import { Changes } from '../../../plugins/storage/host/btrfs/changes.ts';
import {
  deleteSubvolumes,
  isSubvolume,
  run,
  runScript,
  snapshot,
  snapshotsDiffer,
} from '../../../plugins/storage/host/btrfs/commands.ts';
import { receiveSnapshot, sendSnapshot } from '../../../plugins/storage/host/btrfs/transfer.ts';
import { mountAt } from '../../../plugins/shared/disks.ts';
import { Pipes } from '../../../plugins/storage/host/btrfs/pipes.ts';

/** The functions of `node:fs` that the cases use. */
export interface Files {
  appendFileSync(path: string, text: string): void;
  chmodSync(path: string, mode: number): void;
  mkdirSync(path: string): void;
  readFileSync(path: string, encoding: 'utf8'): unknown;
  readdirSync(path: string): unknown[];
  renameSync(from: string, to: string): void;
  rmSync(path: string, options?: { recursive: boolean }): void;
  utimesSync(path: string, accessed: number, modified: number): void;
}

const imageBytes = 256 << 20;

/** A btrfs file system in an image file. It begins with the subvolume `live`, in which the file `log` contains "1". */
class Pool {
  readonly #files: Files;
  readonly #directory: string;
  readonly image: string;
  readonly point: string;
  readonly live: string;

  private constructor(files: Files, directory: string, name: string) {
    this.#files = files;
    this.#directory = directory;
    this.point = `${directory}/${name}`;
    this.image = `${this.point}.img`;
    this.live = this.at('live');
  }

  static async create(files: Files, directory: string, name: string): Promise<Pool> {
    const pool = new Pool(files, directory, name);
    files.mkdirSync(pool.point);
    await runScript('fallocate -l "$2" "$1" && mkfs.btrfs -q "$1"', [pool.image, `${imageBytes}`]);
    await pool.mount();
    await createSubvolume(pool.live);
    pool.write('1');
    return pool;
  }

  at(name: string): string {
    return `${this.point}/${name}`;
  }

  async mount(): Promise<void> {
    await run(['mount', '-t', 'btrfs', '-o', 'loop,noatime', this.image, this.point]);
  }

  write(text: string, subvolume = 'live'): void {
    this.#files.appendFileSync(this.at(`${subvolume}/log`), text);
  }

  read(subvolume: string): unknown {
    return this.#files.readFileSync(this.at(`${subvolume}/log`), 'utf8');
  }

  /** Takes a read-only snapshot of `live`, and returns its path. */
  async take(name: string): Promise<string> {
    await snapshot(this.live, this.at(name), 'read-only');
    return this.at(name);
  }

  changesSince(name: string): ReturnType<Changes['since']> {
    return new Changes(() => 0).since(name, { pool: null, directory: this.point }, 0);
  }

  async send(name: string, parent?: string): Promise<Buffer> {
    const chunks: Uint8Array[] = [];
    const files = { files: this.at(name), parent: parent === undefined ? null : this.at(parent) };
    await sendSnapshot(
      { ...files, pipes: new Pipes(this.#directory) },
      {
        // The first byte is the type of the message.
        send: async (message) => void chunks.push(message.subarray(1)),
        messages: Readable.from([]),
        close: () => Promise.resolve(),
        abort: (reason) => assert.fail(reason),
        ended: new AbortController().signal,
      },
    );
    return Buffer.concat(chunks);
  }

  async receive(stream: Buffer): Promise<void> {
    const { signal } = new AbortController();
    const where = { into: this.point, pipes: new Pipes(this.#directory), signal };
    await receiveSnapshot(where, Readable.from([stream]));
  }
}

async function createSubvolume(path: string): Promise<void> {
  await run(['btrfs', 'subvolume', 'create', path]);
}

type Case = (a: Pool, files: Files, addPool: () => Promise<Pool>) => Promise<void>;

const cases: Readonly<Record<string, Case>> = {
  'keeps a snapshot apart from its source, also after the source is deleted': async (a) => {
    await a.take('one');
    await snapshot(a.live, a.at('copy'), 'writable');
    a.write('2');
    a.write('3', 'copy');
    assert.equal(a.read('live'), '12');
    await deleteSubvolumes([a.live]);
    assert.equal(await isSubvolume(a.live), false);
    assert.deepEqual([a.read('one'), a.read('copy')], ['1', '13']);
  },

  'refuses every change to a read-only snapshot': async (a, files) => {
    const one = await a.take('one');
    files.mkdirSync(a.at('other'));
    for (const change of [
      () => a.write('2', 'one'),
      () => files.mkdirSync(`${one}/new`),
      () => files.chmodSync(`${one}/log`, 0o600),
      () => files.renameSync(`${one}/log`, `${one}/new`),
      () => files.renameSync(one, a.at('other/one')),
      () => files.rmSync(`${one}/log`),
    ])
      assert.throws(change, /EROFS|Read-only/, change.toString());
    assert.equal(a.read('one'), '1');
  },

  'takes snapshots only of subvolumes, and only within one file system': async (a, files, add) => {
    files.mkdirSync(a.at('plain'));
    assert.equal(await isSubvolume(a.at('plain')), false);
    await assert.rejects(snapshot(a.at('plain'), a.at('one'), 'read-only'), /Not a Btrfs subvol/);
    await assert.rejects(snapshot(a.live, (await add()).at('one'), 'read-only'), /cross-device/);
    await assert.rejects(createSubvolume(a.at('plain')), /exists/);
    await snapshot(a.live, a.at('plain'), 'read-only');
    assert.equal(await isSubvolume(a.at('plain/live')), true);
  },

  'renames whole subvolumes, but no file between two of them': async (a, files) => {
    await createSubvolume(a.at('next'));
    assert.throws(() => files.renameSync(`${a.live}/log`, a.at('next/log')), /EXDEV/);
    files.renameSync(await a.take('one'), a.at('two'));
    files.renameSync(a.live, a.at('next/old'));
    assert.deepEqual([a.read('two'), a.read('next/old')], ['1', '1']);
  },

  'leaves a nested subvolume out of snapshots, and does not delete it': async (a, files) => {
    await createSubvolume(a.at('live/inner'));
    a.write('2', 'live/inner');
    await a.take('one');
    assert.deepEqual(files.readdirSync(a.at('one/inner')), []);
    assert.equal(await isSubvolume(a.at('one/inner')), false);
    assert.equal((await a.changesSince('one')).nested, 'inner');
    await assert.rejects(deleteSubvolumes([a.live]), /not empty/);
  },

  'lists whether a subvolume has changed since its snapshot': async (a) => {
    await snapshot(a.live, a.at('copy'), 'writable');
    await a.take('one');
    a.write('2', 'copy');
    assert.equal((await a.changesSince('one')).hasChanged, false);
    a.write('2');
    assert.equal((await a.changesSince('one')).hasChanged, true);
    await a.take('two');
    assert.equal((await a.changesSince('two')).hasChanged, false);
  },

  'finds every difference between snapshots but timestamps': async (a, files) => {
    const log = `${a.live}/log`;
    const changes: readonly (readonly [differs: boolean, () => void])[] = [
      [false, () => undefined],
      [false, () => files.utimesSync(log, 1_000, 1_000)],
      [true, () => a.write('2')],
      [true, () => files.chmodSync(log, 0o600)],
      [true, () => files.mkdirSync(a.at('live/new'))],
      [true, () => files.rmSync(log)],
    ];
    let older = await a.take('first');
    for (const [index, [differs, change]] of changes.entries()) {
      change();
      const newer = await a.take(`after-${index}`);
      assert.equal(await snapshotsDiffer(older, newer), differs, change.toString());
      older = newer;
    }
  },

  'sends a snapshot whole, and then only its difference': async (a, files, addPool) => {
    const b = await addPool();
    const large = 'x'.repeat(100_000);
    files.appendFileSync(a.at('live/large'), large);
    files.appendFileSync(a.at('live/removed'), '');
    await a.take('one');
    await b.receive(await a.send('one'));
    a.write('2');
    files.rmSync(a.at('live/removed'));
    await a.take('two');
    const difference = await a.send('two', 'one');
    assert.ok(difference.length < large.length / 10);
    await b.receive(difference);
    assert.deepEqual([b.read('one'), b.read('two')], ['1', '12']);
    assert.deepEqual(new Set(files.readdirSync(b.at('two'))), new Set(['large', 'log']));
    assert.equal(files.readFileSync(b.at('two/large'), 'utf8'), large);
    assert.throws(() => b.write('3', 'two'), /EROFS/);
  },

  'sends a difference back to the origin of its parent': async (a, _files, addPool) => {
    const b = await addPool();
    await a.take('one');
    await b.receive(await a.send('one'));
    await deleteSubvolumes([b.live]);
    await snapshot(b.at('one'), b.live, 'writable');
    b.write('2');
    await b.take('two');
    await a.receive(await b.send('two', 'one'));
    assert.equal(a.read('two'), '12');
  },

  'refuses to transfer a writable subvolume, a difference without its parent, or a name twice':
    async (a, _files, addPool) => {
      const b = await addPool();
      await assert.rejects(a.send('live'), /not read-only/);
      await a.take('one');
      await a.take('two');
      // The same name and content do not make it the parent.
      await b.take('one');
      await assert.rejects(b.receive(await a.send('two', 'one')), /cannot find parent subvolume/);
      await assert.rejects(b.receive(await a.send('one')), /File exists/);
    },

  'shows a subvolume at a bind mount, and keeps it while unmounted': async (a, files) => {
    const path = `${a.point}-path`;
    files.mkdirSync(path);
    await run(['mount', '--bind', a.live, path]);
    files.appendFileSync(`${path}/log`, '2');
    assert.equal((await mountAt(path))?.source, (await mountAt(a.point))?.source);
    assert.throws(() => files.renameSync(path, `${path}-new`), /EBUSY/);
    for (const point of [path, a.point]) {
      await run(['umount', point]);
      assert.deepEqual([await mountAt(point), files.readdirSync(point)], [null, []]);
    }
    await a.mount();
    assert.equal(a.read('live'), '12');
  },

  'has only the space of its image file, and grows with it': async (a) => {
    const allocate = (name: string) => run(['fallocate', '-l', `${imageBytes}`, a.at(name)]);
    assert.equal((await diskSpaceAt(a.point)).totalBytes, imageBytes);
    await assert.rejects(allocate('live/first'), /No space left/);
    await run(['fallocate', '-l', `${3 * imageBytes}`, a.image]);
    assert.equal((await diskSpaceAt(a.point)).totalBytes, imageBytes);
    const { source = '' } = (await mountAt(a.point)) ?? {};
    await runScript('losetup -c "$1" && btrfs filesystem resize max "$2"', [source, a.point]);
    assert.equal((await diskSpaceAt(a.point)).totalBytes, 3 * imageBytes);
    await allocate('live/second');
  },
};

export const btrfsCaseTitles: readonly string[] = Object.keys(cases);

/** Runs a case in an empty directory, in which it leaves its file systems mounted. */
export async function runBtrfsCase(title: string, files: Files, directory: string): Promise<void> {
  const create = (name: string): Promise<Pool> => Pool.create(files, directory, name);
  await cases[title]!(await create('a'), files, () => create('b'));
}
