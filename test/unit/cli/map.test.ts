import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { layoutMap } from '../../../daemon/map/layout.ts';
import { clusterOf } from '../map/clusters.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

const directory = mkdtempSync(path.join(tmpdir(), 'trellis-map-'));
afterAll(() => rmSync(directory, { recursive: true }));

async function cli(argv: readonly string[], answer: unknown) {
  const terminal = fakeTerminal({});
  const client = fakeClient({ 'cluster/map': () => answer });
  const exit = await runCli(['map', ...argv], terminal, () => client);
  return { exit, stdout: terminal.stdout(), stderr: terminal.stderr(), asked: client.asked };
}

test('without -o, prints the hosts, their services and the dependencies as text', async () => {
  const { stdout, asked } = await cli([], layoutMap(clusterOf(12)));
  expect(asked[0]?.params).toEqual({ format: 'json' });
  expect(stdout).toContain('shop / prod as reported by h1 at 2026-12-20 14:02:03Z');
  expect(stdout).toMatch(/10\.0\.1\.0\/24 +database-1 +ready +10\.0\.1\.12 +database +db\n/);
  expect(stdout).toMatch(/\n +mail-2 +dead: last seen 14:01 UTC +10\.0\.1\.16 +mail\n/);
  expect(stdout).toMatch(
    /role database +db +1 of 1 running +database-1 +database-2 database-4 +dbdata\n/,
  );
  expect(stdout).toMatch(/role web +cache +1 of 1 running +web-1\n/);
});

test('prints one line for each collapsed lane', async () => {
  const { stdout } = await cli([], layoutMap(clusterOf(300)));
  expect(stdout).toMatch(/10\.0\.3\.0\/24 +100 hosts +86 ready, 8 dead, 6 drained +not ready: /);
});

test('with -o, writes a diagram in the format given by the file extension', async () => {
  const svg = path.join(directory, 'a.svg');
  const drawn = await cli(['-o', svg, '--theme', 'dark'], { format: 'svg', text: '<svg/>' });
  expect(drawn.asked[0]?.params).toEqual({ format: 'svg', theme: 'dark' });
  expect(drawn.stdout).toBe(`${svg}: 1 page\n`);
  expect(readFileSync(svg, 'utf8')).toBe('<svg/>');
  const pdf = path.join(directory, 'a.PDF');
  const printed = await cli(['-o', pdf, '--json'], { format: 'pdf', base64: 'JVBERg==', pages: 3 });
  expect(JSON.parse(printed.stdout)).toEqual({ file: pdf, bytes: 4, pages: 3 });
  expect(readFileSync(pdf, 'latin1')).toBe('%PDF');
});

test.each([
  [['-o', 'map.png'], 'must end in .svg or .pdf'],
  [['--theme', 'dark'], '--theme requires -o FILE.svg'],
  [['-o', 'map.svg', '--paper', 'a3'], '--paper requires -o FILE.pdf'],
  [['--select', 'db'], '--select requires -o FILE.svg or --json'],
])('rejects %j before contacting the daemon', async (argv, words) => {
  const { exit, stderr, asked } = await cli(argv, null);
  expect([exit, asked]).toEqual([2, []]);
  expect(stderr).toContain(words);
});

test('explains that an older daemon does not support maps', async () => {
  const terminal = fakeTerminal({});
  const details = { kind: 'operation', name: 'cluster map', list: 'trellis help' };
  const client = fakeClient({
    'cluster/map': () => {
      throw new ClusterError('NOT_FOUND', details);
    },
  });
  expect(await runCli(['map'], terminal, () => client)).toBe(4);
  expect(terminal.stderr()).toContain('runs an older release that does not support maps');
});

test('reports an output file that cannot be written', async () => {
  const { exit, stderr } = await cli(['-o', path.join(directory, 'no/a.svg')], {
    format: 'svg',
    text: '',
  });
  expect(exit).toBe(2);
  expect(stderr).toContain('cannot write');
});
