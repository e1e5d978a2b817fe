import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer, text } from 'node:stream/consumers';
import { afterAll, describe, expect, test } from 'vitest';
import {
  archiveIn,
  listFiles,
  readFileIn,
} from '../../../plugins/storage/host/quarantined-files.ts';

const dir = mkdtempSync(join(tmpdir(), 'trellis-quarantine-'));
const root = join(dir, 'aside-1');
const setup = `mkdir -p data/sub live; echo live >live/secret; ln -s data aside-1; cd data
echo lost >sub/orders; echo dash >--help; ln -s ../live out; ln -s "$PWD/../live/secret" secret; mkfifo pipe`;
execFileSync('sh', ['-ec', setup], { cwd: dir });
afterAll(() => rmSync(dir, { recursive: true }));

const members = async (path: string): Promise<string[]> =>
  execFileSync('tar', ['-t'], { input: await buffer(archiveIn(root, path)), encoding: 'utf8' })
    .trim()
    .split('\n')
    .toSorted();

describe('quarantined data', () => {
  test('is listed and read by paths relative to its directory', async () => {
    const { entries } = await listFiles(root, '.');
    expect(entries.map(({ name, type }) => `${name} ${type}`)).toEqual([
      '--help file',
      'out link',
      'pipe other',
      'secret link',
      'sub directory',
    ]);
    expect(await text(readFileIn(root, '/sub/orders'))).toBe('lost\n');
    expect(await members('sub')).toEqual(['./', './orders']);
    expect(await members('--help')).toEqual(['./--help']);
  });

  test.each(['../live/secret', 'sub/../../live/secret', 'out/secret', `${dir}/live/secret`])(
    'does not include %s',
    async (path) => {
      const refusal = /must not contain|not followed|no such file/;
      await expect(listFiles(root, path)).rejects.toThrow(refusal);
      await expect(text(readFileIn(root, path))).rejects.toThrow(refusal);
      await expect(members(path)).rejects.toThrow(refusal);
    },
  );

  test('has links and pipes that are archived but never opened', async () => {
    await expect(text(readFileIn(root, 'secret'))).rejects.toThrow('not followed');
    await expect(text(readFileIn(root, 'pipe'))).rejects.toThrow('not a regular file');
    expect(await members('out/')).toEqual(['./out']);
    expect(await members('.')).not.toContain('./out/secret');
  });
});
