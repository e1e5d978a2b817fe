/** Tests the drop-in files of a host's DNS and time clients, with a script in place of systemctl. */
import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const systemctl = `#!/bin/sh
case $1 in *restart) [ ! -s broken ] && echo "$*" >>restarts ;; esac
`;

const clients = new URL('../../../plugins/servers/host/clients.ts', import.meta.url);
/** Runs in its own process, because the launcher's idle shells keep the PATH of earlier tests. */
const attempts = `
import { writeFileSync } from 'node:fs';
import { placeDropIn } from '${clients.href}';
for (const lines of [['DNS=192.0.2.53'], []])
  for (const broken of ['yes', 'yes', '', '']) {
    writeFileSync('broken', broken);
    const placed = placeDropIn({ path: 'trellis.conf', unit: 'example' }, lines);
    console.log(await placed.then(() => 'ok', ({ code }) => code));
  }`;

test('repeats a failed restart after writing and after removing a drop-in', () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'trellis-clients-'));
  writeFileSync(join(dir.path, 'systemctl'), systemctl, { mode: 0o755 });
  const options = { cwd: dir.path, env: { PATH: dir.path }, encoding: 'utf8' } as const;
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', attempts], options);
  expect(output).toBe('COMMAND_FAILED\nCOMMAND_FAILED\nok\nok\n'.repeat(2));
  expect(readFileSync(join(dir.path, 'restarts'), 'utf8')).toBe('restart example\n'.repeat(2));
});
