import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

const before = process.cwd();
let dir: string;

beforeEach(() => {
  dir = mkdtempSync(path.join(tmpdir(), 'trellis-hint-'));
  mkdirSync(path.join(dir, 'My_Shop'));
  process.chdir(path.join(dir, 'My_Shop'));
});
afterEach(() => {
  process.chdir(before);
  rmSync(dir, { recursive: true });
});

const write = (text: string): void =>
  writeFileSync(path.join(dir, 'My_Shop', 'compose.yaml'), text);

async function output(line: string, env = {}): Promise<string> {
  const terminal = fakeTerminal({ env });
  expect(await runCli(line.split(' '), terminal, () => fakeClient({}))).toBe(2);
  return terminal.stderr();
}

test("suggests the command for the current directory's project when a Compose command is typed", async () => {
  write('services: { db: { image: x } }');
  expect(await output('restart')).toContain(
    'for project my-shop in this directory, use `trellis project restart my-shop`',
  );
  expect(await output('stop')).toContain('`trellis project stop my-shop`');
  expect(await output('start')).toContain('`trellis project start my-shop`');
  expect(await output('up -d')).toContain('`trellis apply --wait`');
  expect(await output('pull')).toContain('`trellis apply --pull`');
  expect(await output('logs -f')).toContain('`trellis logs --project my-shop`');
  // With an argument, the command refers to one service.
  expect(await output('restart db')).toContain('`trellis service restart SERVICE`');
  write('name: ${NAME:-blog}\nservices: { db: { image: x } }');
  expect(await output('restart')).toContain('`trellis project restart blog`');
  expect(await output('restart', { NAME: 'wiki' })).toContain('`trellis project restart wiki`');
});

test('outside a project, suggests both the project command and the service command', async () => {
  for (const word of ['restart', 'stop', 'start']) {
    const words = await output(word);
    expect(words).toContain(`\`trellis project ${word} PROJECT\``);
    expect(words).toContain(`\`trellis service ${word} SERVICE\``);
  }
  expect(await output('logs --attempt 1')).toContain('--attempt and --exits need a SERVICE');
});
