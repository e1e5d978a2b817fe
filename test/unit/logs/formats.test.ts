import { expect, test } from 'vitest';
import { formatLine } from '../../../plugins/logs/cli/logs.ts';
import { parseJournalEntry } from '../../../plugins/logs/collect/journal.ts';
import { formatSyslog, Frames, parseSyslog } from '../../../plugins/logs/syslog/format.ts';
import type { Style } from '../../../daemon/commands/terminal.ts';

test.each([
  ['<34>Oct  1 22:14:15 switch su[12]: it failed\r\n', 'su', 'error', 'it failed'],
  ['<12>Oct 11 22:14:15 trellis/web/cron: no host', 'trellis/web/cron', 'warn', 'no host'],
  ['<13>Oct 11 22:14:15 link is down', 'untagged', 'info', 'link is down'],
  ['<15>port 3: down', 'untagged', 'debug', 'port 3: down'],
  ['<13>1 2026-01-01T00:00:00Z nas app 1 - - \uFEFFgrün', 'app', 'info', 'grün'],
  ['<13>1 - - - - - [a b="c"] data', 'untagged', 'info', '[a b="c"] data'],
  ['<999>x: y', 'untagged', 'info', '<999>x: y'],
])('the syslog message %j keeps its words', (message, tag, level, text) => {
  expect(parseSyslog(message)).toMatchObject({ tag, level, text });
});

test('TCP framing does not depend on how the stream is split', () => {
  const long = '<1>'.padEnd(30, 'x');
  const stream = Buffer.from(`7 <1>ü\nb30 ${long}${long}\n\n12 apples\0rest`);
  for (const size of [1, 2, 7, 100]) {
    const [frames, found] = [new Frames(20), [] as string[]];
    for (let at = 0; at < stream.length; at += size)
      found.push(...frames.push(stream.subarray(at, at + size)));
    expect([...found, ...frames.end()]).toEqual([
      '<1>ü\nb',
      long.slice(0, 20),
      long.slice(0, 20),
      '12 apples',
      'rest',
    ]);
  }
});

test('a line stays one message for the upstream, and cannot control the terminal', () => {
  const text = '\u001b[31mü\n<0>forged\u0008';
  const line = { atMs: 0, boot: 'a1b2c3', level: 'info', source: 'a b\n', text } as const;
  const messages = new Frames(1_000).push(Buffer.from(formatSyslog(line, 'h1', 'id')));
  expect(messages.map(parseSyslog)).toEqual([
    { tag: 'a_b_', level: 'info', text, messageId: 'id' },
  ]);
  const style = { dim: (plain: string) => plain } as Style;
  expect(formatLine({ ...line, id: '', at: 'now', host: 'h1' }, style)).toBe(
    'now h1 a1b2c3 a b?  ü\n    <0>forged?\n',
  );
});

test("the journal yields binary messages and crashes, but neither the daemon's lines nor those of tasks", () => {
  const lineOf = (SYSLOG_IDENTIFIER: string, MESSAGE: unknown) =>
    parseJournalEntry(
      JSON.stringify({ __CURSOR: 'c', _TRANSPORT: 'stdout', SYSLOG_IDENTIFIER, MESSAGE }),
    )?.line;
  expect(lineOf('task/1', [27, 65])).toMatchObject({ source: 'journal/task/1', text: '\u001bA' });
  expect(lineOf('trellis', 'daemon.ready version=1')).toBeNull();
  expect(lineOf('trellis', 'FATAL ERROR: out of memory')).toMatchObject({ source: 'trellis' });
});
