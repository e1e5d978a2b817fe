/** Tests configuration files on disk for containers and hosts, including manual changes and conflicting files. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { DesiredInstance, DesiredView, PluginContext } from '../../../plugins/api.ts';
import { MountedFiles } from '../../../plugins/docker/volumes/mounted-files.ts';
import type { DesiredFile, HostFile, MountedFile } from '../../../plugins/files-api.ts';
import { filesPlugin } from '../../../plugins/files/host/plugin.ts';

let directory: string;
let context: PluginContext;

beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), 'trellis-placed-'));
  context = { stateDir: join(directory, 'state'), reportDamage() {} } as unknown as PluginContext;
});

afterEach(() => fs.rmSync(directory, { recursive: true }));

const read = (path: string): string => fs.readFileSync(path, 'utf8');

function fileOf(text: string, more: Partial<DesiredFile> = {}): DesiredFile {
  const usual = { name: 'one', mode: 0o640, owner: 'root', isKept: false };
  return { ...usual, content: { text }, hash: text, ...more };
}

describe('in containers', () => {
  function instanceOf(text: string, more: Partial<MountedFile> = {}): DesiredInstance {
    const file = { ...fileOf(text), mount: '/etc/one', onChange: 'reload', ...more } as const;
    const files = { files: [file], hash: text, reload: 'HUP' };
    return { instance: 'shop-0', spec: 's1', files } as Partial<DesiredInstance> as DesiredInstance;
  }

  test('updates an open single-file mount to shorter contents, even after an editor replaced the file', async () => {
    const given = new MountedFiles(context);
    const first = instanceOf('a long first text');
    await given.give(first);
    const { source } = given.mounts(first)[0]!;
    const mounted = fs.openSync(source, 'r');
    fs.writeFileSync(`${source}.new`, 'a long first text', { mode: 0o640 });
    fs.renameSync(`${source}.new`, source);
    expect(await given.restore(first)).toEqual(['restored file one of shop-0: it was replaced']);
    await given.give(instanceOf('short'));
    expect(fs.readFileSync(mounted, 'utf8')).toBe('short');
    fs.closeSync(mounted);
    expect(await given.restore(first)).toEqual([]);
  });

  test('does not follow a link that replaced the file', async () => {
    const given = new MountedFiles(context);
    const other = join(directory, 'other');
    fs.writeFileSync(other, 'theirs');
    for (const [spec, mount] of Object.entries({ s1: '/etc/one', s2: '/etc/parts/' })) {
      const instance = { ...instanceOf('ours', { mount }), spec };
      await given.give(instance);
      const { source } = given.mounts(instance)[0]!;
      const path = mount.endsWith('/') ? join(source, 'one') : source;
      fs.rmSync(path);
      fs.symlinkSync(other, path);
      expect(await given.restore(instance)).toHaveLength(1);
      expect([read(path), read(other)]).toEqual(['ours', 'theirs']);
    }
  });

  test('keeps manual changes with `drift: keep` until the contents change', async () => {
    const given = new MountedFiles(context);
    const kept = instanceOf('first', { isKept: true });
    await given.give(kept);
    const { source, isReadOnly } = given.mounts(kept)[0]!;
    fs.writeFileSync(source, 'own');
    await given.give(kept);
    expect([await given.restore(kept), read(source), isReadOnly]).toEqual([[], 'own', false]);
    await given.give(instanceOf('second', { isKept: true }));
    expect(read(source)).toBe('second');
  });

  test("remembers each container's contents across daemon restarts and removes unused files", async () => {
    const first = instanceOf('first');
    await new MountedFiles(context).give(first);
    const given = new MountedFiles(context);
    expect([given.isDue(first), given.isDue(instanceOf('second'))]).toEqual([false, true]);
    await given.note(first, { ...given.takenBy(first)!, isTrying: true });
    expect(new MountedFiles(context).isDue(first)).toBe(true);
    const { source } = given.mounts(first)[0]!;
    await given.keepOnly([first]);
    expect(fs.existsSync(source)).toBe(true);
    await given.keepOnly([]);
    expect(fs.existsSync(dirname(source))).toBe(false);
  });
});

describe('on hosts', () => {
  /** Reconciles the files once, as a newly started daemon. */
  async function reconcile(...hostFiles: HostFile[]) {
    const running = await filesPlugin().start(context);
    const view = { hostFiles } as Partial<DesiredView> as DesiredView;
    const { changes, failures } = await running.reconcile(view, new AbortController().signal);
    return [...changes, ...failures.map(({ message }) => message)];
  }

  test('writes a file, restores it, keeps it during an error, and removes it', async () => {
    const path = join(directory, 'etc/shop/motd');
    const file = { ...fileOf('hello'), path };
    expect(await reconcile(file)).toEqual([`wrote ${path}`]);
    expect(await reconcile(file)).toEqual([]);
    fs.writeFileSync(path, 'hallo');
    expect(await reconcile(file)).toEqual([
      `restored file one at ${path}: it had different content`,
    ]);
    expect(await reconcile({ name: 'one', path, fault: 'no value' })).toEqual([
      `${path} stays as it is: no value`,
    ]);
    expect([read(path), fs.statSync(path).mode & 0o777]).toEqual(['hello', 0o640]);
    expect(await reconcile()).toEqual([`removed ${path}`]);
    expect(fs.readdirSync(dirname(path))).toEqual([]);
  });

  test('waits for a secret without failing or confirming the plan, unless it has no value', async () => {
    const path = join(directory, 'motd');
    const [published, missing]: [unknown[], string[]] = [[], ['key']];
    const secrets = { missing: () => missing, contentOf: () => Buffer.from('value') };
    context = { ...context, secrets: secrets as never, publish: (_, fact) => published.push(fact) };
    const running = await filesPlugin().start(context);
    const follow = async (version: string) => {
      const file = fileOf(version, { content: { secrets: [{ name: 'key', version }] } });
      const view = { hostFiles: [{ ...file, path }], hostFilesPlan: version || 'first' };
      await running.reconcile(view as never, new AbortController().signal);
      return published.at(-1);
    };
    expect(await follow('')).toMatchObject({ faults: [{ todo: 'run `trellis secret put key`' }] });
    expect(await follow('v1')).toMatchObject({ plan: '', faults: [] });
    missing.pop();
    expect(await follow('v1')).toMatchObject({ plan: 'v1', faults: [] });
    expect(read(path)).toBe('value');
  });

  test('neither overwrites nor removes a file that Trellis does not manage', async () => {
    const path = join(directory, 'motd');
    fs.writeFileSync(path, 'theirs');
    expect(await reconcile({ ...fileOf('ours'), path })).toEqual([
      expect.stringContaining('already exists and is not managed by Trellis'),
    ]);
    await reconcile();
    expect(read(path)).toBe('theirs');
  });

  test('does not touch an unmanaged file after its directory is replaced with a link', async () => {
    const path = join(directory, 'shop/motd');
    const file = { ...fileOf('ours'), path };
    await reconcile(file);
    fs.rmSync(dirname(path), { recursive: true });
    fs.mkdirSync(join(directory, 'system'));
    fs.writeFileSync(join(directory, 'system/motd'), 'theirs');
    fs.symlinkSync(join(directory, 'system'), dirname(path));
    expect(await reconcile(file)).toEqual([
      expect.stringContaining('which is not managed by Trellis'),
    ]);
    await reconcile();
    expect(read(path)).toBe('theirs');
  });
});
