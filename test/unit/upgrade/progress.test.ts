import { expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { fakeTerminal } from '../cli/terminal.ts';
import { fakeClient } from '../cli/fake-client.ts';

test('a host that is done is not reported as preparing after the local daemon has restarted', async () => {
  const states = ['preparing', 'done', 'preparing', 'done'];
  const client = fakeClient({
    'upgrade/start': () => ({ id: 'u1', plan: ['h2: 1.0.0 -> 1.1.0'], warnings: [] }),
    'upgrade/status': () => ({
      id: 'u1',
      hosts: [{ name: 'h2', build: '1.1.0', target: '1.1.0', details: '', state: states.shift() }],
      state: states.length === 0 ? 'done' : 'running',
      summary: 'the upgrade is complete',
      todo: null,
    }),
  });
  const terminal = fakeTerminal({});
  const words = ['upgrade', '--all', '--release', '1.1.0', '--yes'];
  expect(await runCli(words, terminal, () => client)).toBe(0);
  expect(terminal.stderr().match(/^h2: (preparing|done)/gm)).toEqual(['h2: preparing', 'h2: done']);
});
