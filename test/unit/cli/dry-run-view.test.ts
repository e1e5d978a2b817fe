import { expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

test('a dry run prints a consequence once if it is both an action and a warning', async () => {
  const answer = {
    plan: ['remove host h1', 'h1 may have writes'],
    warnings: ['h1 may have writes'],
  };
  const client = fakeClient({ 'host/remove': () => answer });
  const terminal = fakeTerminal({});
  expect(await runCli(['host', 'remove', 'h1', '--dry-run'], terminal, () => client)).toBe(0);
  expect(terminal.stdout()).toBe(
    'remove host h1\nwarning: h1 may have writes\ndry run: nothing was changed\n',
  );
});
