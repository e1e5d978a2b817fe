import { once } from 'node:events';
import { expect, test } from 'vitest';
import { startGroup } from '../../../plugins/storage/host/programs.ts';

test('aborting a program also kills the children that keep its output open', async () => {
  const stop = new AbortController();
  const script = 'tail -f /dev/null & echo started; wait';
  const { child, ended, kill } = startGroup('sh', ['-c', script], 'pipe', stop.signal);
  await once(child.stdout, 'data');
  stop.abort();
  expect(await ended).toMatchObject({ code: null, signal: 'SIGKILL' });
  expect(kill).not.toThrow();
});
