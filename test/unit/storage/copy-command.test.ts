import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import type { Run } from '../../../daemon/commands/spec.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { run } from '../../../plugins/storage/cli/read.ts';
import { archiveIn } from '../../../plugins/storage/host/quarantined-files.ts';

const dir = mkdtempSync(join(tmpdir(), 'trellis-copy-'));
const setup = 'mkdir -p data/sub; seq 100000 >data/sub/table; chmod 4755 data/sub/table';
execFileSync('sh', ['-ec', setup], { cwd: dir });
afterAll(() => rmSync(dir, { recursive: true }));

function copy(path: string, directory: string): Promise<number> {
  async function* lines(): AsyncIterable<object> {
    if (path === 'missing')
      throw new ClusterError('CONFLICT', { reason: 'no such file', todo: '' });
    for await (const chunk of archiveIn(join(dir, 'data'), path))
      yield { type: 'data', data: { bytes: chunk.toString('base64') } };
  }
  return run({
    params: { path, directory: join(dir, directory) },
    options: { isJson: false },
    terminal: { out: () => undefined, note: () => undefined, style: { dim: String } },
    client: { open: () => Promise.resolve({ lines: lines(), close: () => undefined }) },
  } as unknown as Run);
}

describe('storage cp', () => {
  test.each(['sub', 'sub/table'])('copies %s without its setuid bit', async (path) => {
    const directory = `copy-${path.length}`;
    expect(await copy(path, directory)).toBe(0);
    const file = join(dir, directory, 'table');
    expect(readFileSync(file, 'utf8')).toBe(readFileSync(join(dir, 'data/sub/table'), 'utf8'));
    expect(statSync(file).mode & 0o4000).toBe(0);
  });

  test('leaves an existing directory alone, and removes a copy that failed', async () => {
    await expect(copy('sub', 'data')).rejects.toThrow('EEXIST');
    expect(existsSync(join(dir, 'data/sub/table'))).toBe(true);
    await expect(copy('missing', 'failed')).rejects.toThrow('no such file');
    expect(existsSync(join(dir, 'failed'))).toBe(false);
  });
});
