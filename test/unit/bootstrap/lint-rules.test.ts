import { spawnSync } from 'node:child_process';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import boundaries from '../../../bootstrap/lint/boundary-rules.mjs';

const refused = [
  "text.includes('did not start');",
  '/is in use by/.test(text);',
  "reason.split('; ');",
  "text === 'no host holds it';",
];
const allowed = ["code === 'no-copy';", "path.startsWith('/srv');", "state === 'in sync';"];

/** Returns the numbers of the lines that the rules report. */
function lint(plugin: string, rules: readonly string[], lines: readonly string[]): number[] {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'trellis-lint-'));
  const config = {
    jsPlugins: [resolve('bootstrap/lint', plugin)],
    categories: { correctness: 'off' },
    rules: Object.fromEntries(rules.map((rule) => [rule, 'error'])),
  };
  writeFileSync(join(folder.path, '.oxlintrc.json'), JSON.stringify(config));
  writeFileSync(join(folder.path, 'code.js'), lines.join('\n'));
  const command = [resolve('node_modules/.bin/oxlint'), '--format', 'unix', 'code.js'];
  const { stdout } = spawnSync(process.execPath, command, { cwd: folder.path, encoding: 'utf8' });
  return [...stdout.matchAll(/^code\.js:(\d+)/gm)]
    .map(([, line]) => Number(line))
    .toSorted((a, b) => a - b);
}

test('the linter refuses code that matches a message, and nothing else', () => {
  expect(lint('lint-rules.mjs', ['trellis/no-message-matching'], [...refused, ...allowed])).toEqual(
    [1, 2, 3, 4],
  );
});

test('the linter refuses code that crosses a boundary, and nothing else', () => {
  const crossing = [
    "import '../../daemon/workload.ts';",
    "import('../../daemon/workload.ts');",
    "import '../sdk/plan.ts';",
    'setInterval(act, 1);',
    'AbortSignal.timeout(1);',
    "import { setTimeout as wait } from 'node:timers';",
    "import { spawn } from 'node:child_process';",
    "runTool('apt-get', []);",
    "import { rename } from 'node:fs/promises';",
  ];
  const others = [
    "import '../../daemon/errors.ts';",
    'socket.setTimeout(1);',
    'timers.timeout(1);',
  ];
  const rules = Object.keys(boundaries.rules).map((name) => `boundaries/${name}`);
  expect(lint('boundary-rules.mjs', rules, [...crossing, ...others])).toEqual(
    crossing.map((_, index) => index + 1),
  );
});
