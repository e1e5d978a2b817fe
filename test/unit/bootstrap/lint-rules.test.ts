import { spawnSync } from 'node:child_process';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';

const refused = [
  "text.includes('did not start');",
  '/is in use by/.test(text);',
  "reason.split('; ');",
  "text === 'no host holds it';",
];
const allowed = ["code === 'no-copy';", "path.startsWith('/srv');", "state === 'in sync';"];

test('the linter refuses code that matches a message, and nothing else', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'trellis-lint-'));
  const config = {
    jsPlugins: [resolve('bootstrap/lint-rules.mjs')],
    categories: { correctness: 'off' },
    rules: { 'trellis/no-message-matching': 'error' },
  };
  writeFileSync(join(folder.path, '.oxlintrc.json'), JSON.stringify(config));
  writeFileSync(join(folder.path, 'code.js'), [...refused, ...allowed].join('\n'));
  const command = [resolve('node_modules/.bin/oxlint'), '--format', 'unix', 'code.js'];
  const { stdout } = spawnSync(process.execPath, command, { cwd: folder.path, encoding: 'utf8' });
  const lines = [...stdout.matchAll(/^code\.js:(\d+)/gm)].map(([, line]) => Number(line));
  expect(lines, stdout).toEqual([1, 2, 3, 4]);
});
