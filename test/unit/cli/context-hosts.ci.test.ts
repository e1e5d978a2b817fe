import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { ContextClient } from '../../../daemon/cli/contexts/context-client.ts';
import { findContext, updateContexts } from '../../../daemon/cli/contexts/saved.ts';
import { fakeTerminal } from './terminal.ts';

test('a context skips a host that has just failed, until the other host fails too', async () => {
  const dir = mkdtempSync(`${tmpdir()}/context-`);
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const identity = { clusterId: 'c', env: 'prod' };
  await using daemon = createServer((_, response) =>
    response.end(JSON.stringify({ isMember: true, ...identity })),
  );
  await once(daemon.listen(`${dir}/socket`), 'listening');
  const relay = new URL('../../../daemon/cli/contexts/ssh.ts', import.meta.url).href;
  const ssh = `#!/bin/sh
while [ "$1" != -- ]; do shift; done
printf '%s ' "$2" >>${dir}/tried
[ "$2" != "$DOWN" ] && exec ${process.execPath} -e "import('${relay}').then(({ relay }) => relay('${dir}/socket'))"
`;
  writeFileSync(`${dir}/ssh`, ssh, { mode: 0o755 });
  const env = { XDG_CONFIG_HOME: dir, PATH: dir };
  const hosts = [{ url: 'ssh://h1' }, { url: 'ssh://h2' }];
  updateContexts(env, () => [{ name: 'shop', hosts, ...identity }]);
  const triedWhileDown = async (DOWN: string): Promise<string> => {
    writeFileSync(`${dir}/tried`, '');
    const terminal = fakeTerminal({ env: { ...env, DOWN } });
    const client = new ContextClient(findContext(env, 'shop'), terminal);
    await client.call('cluster/info', {}).finally(() => client.close());
    return readFileSync(`${dir}/tried`, 'utf8').trim();
  };
  expect(await triedWhileDown('h1')).toBe('h1 h2');
  expect(await triedWhileDown('h1')).toBe('h2');
  expect(await triedWhileDown('h2')).toBe('h2 h1');
});
