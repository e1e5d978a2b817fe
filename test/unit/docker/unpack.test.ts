import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { unpack } from '../../../plugins/shared/unpack.ts';

function unpacked(command: string): Promise<string> {
  const directory = mkdtempSync(`${tmpdir()}/trellis-unpack-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const script = `${command} content; tar -cf blob --remove-files content`;
  execFileSync('sh', ['-ec', script], { cwd: directory });
  const blobs = { fetch: async () => `${directory}/blob` };
  return unpack({ blobs } as never, { blob: 'a', directory });
}

test('an archive that is mounted must be a file or a directory', async () => {
  for (const command of ['touch', 'mkdir']) expect(await unpacked(command)).toMatch(/\/content$/);
  for (const command of ['ln -s /etc', 'mkfifo'])
    await expect(unpacked(command)).rejects.toThrow('neither a file nor a directory');
});
