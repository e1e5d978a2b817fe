/** Tests the drop-in files of a host's DNS and time clients, with a script in place of systemctl. */
import { mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { placeDropIn } from '../../../plugins/servers/host/clients.ts';

const systemctl = `#!/bin/sh
cd "$(dirname "$0")"
case $1 in *restart) [ ! -e broken ] && echo "$*" >>restarts ;; esac
`;

test('repeats a failed restart after writing and after removing a drop-in', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'trellis-clients-'));
  const file = (name: string): string => join(dir.path, name);
  const { PATH } = process.env;
  onTestFinished(() => void (process.env['PATH'] = PATH));
  writeFileSync(file('systemctl'), systemctl, { mode: 0o755 });
  process.env['PATH'] = `${dir.path}:${PATH}`;
  const dropIn = { path: file('trellis.conf'), unit: 'example' };
  for (const lines of [['DNS=192.0.2.53'], []]) {
    for (const name of ['broken', 'restarts']) writeFileSync(file(name), '');
    await expect(placeDropIn(dropIn, lines)).rejects.toThrow('systemctl failed');
    await expect(placeDropIn(dropIn, lines)).rejects.toThrow('systemctl failed');
    rmSync(file('broken'));
    await placeDropIn(dropIn, lines);
    await placeDropIn(dropIn, lines);
    expect(readFileSync(file('restarts'), 'utf8')).toBe('restart example\n');
  }
});
