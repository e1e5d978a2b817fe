import { execFileSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createGuardLog } from '../../../daemon/guard/log.ts';

test('the guard logs to the journal with priorities, and does not block if the journal stalls', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-journal-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const fifo = join(dir, 'stream');
  execFileSync('mkfifo', [fifo]);
  const reader = openSync(fifo, 'r+');
  onTestFinished(() => closeSync(reader));
  let nowMs = 0;
  const log = createGuardLog(() => (nowMs += 1_000));
  log.toJournal(openSync(fifo, 'w'));
  log.warn('lease.lost', { name: 'db', text: 'epoch 2 ran out' });
  // Write far more than the pipe's capacity.
  for (let line = 0; line < 3_000; line += 1) log.info('filler', { text: 'x'.repeat(1_000) });
  const head = Buffer.alloc(100);
  readSync(reader, head);
  expect(head.toString()).toMatch(/^<4>lease\.lost name=db text="epoch 2 ran out"\n<6>filler /);
});
