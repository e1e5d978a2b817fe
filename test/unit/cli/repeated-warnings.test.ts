import { expect, test } from 'vitest';
import { progressHooks } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/commands/spec.ts';
import { fakeTerminal } from './terminal.ts';

test('prints each warning of a call once, and other progress every time', () => {
  const terminal = fakeTerminal({});
  const { onProgress } = progressHooks({ terminal, options: {} } as unknown as Run);
  for (const text of ['warning: a', 'step', 'warning: a', 'warning: b', 'step']) onProgress(text);
  expect(terminal.stderr()).toBe('warning: a\nstep\nwarning: b\nstep\n');
});
