import { spawnSync } from 'node:child_process';
import { mkdtempDisposableSync, writeFileSync, mkdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve, dirname } from 'node:path';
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
function lint(
  plugin: string,
  rules: readonly string[],
  lines: readonly string[],
  file = 'plugins/teams/code.js',
): number[] {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'trellis-lint-'));
  const config = {
    jsPlugins: [resolve('bootstrap/lint', plugin)],
    categories: { correctness: 'off' },
    rules: Object.fromEntries(rules.map((rule) => [rule, 'error'])),
  };
  writeFileSync(join(folder.path, '.oxlintrc.json'), JSON.stringify(config));
  mkdirSync(dirname(join(folder.path, file)), { recursive: true });
  writeFileSync(join(folder.path, file), lines.join('\n'));
  const command = [resolve('node_modules/.bin/oxlint'), '--format', 'unix', file];
  const { stdout } = spawnSync(process.execPath, command, { cwd: folder.path, encoding: 'utf8' });
  return [...stdout.matchAll(/\bcode\.js:(\d+)/g)]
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
    "import '../../daemon/process/workload.ts';",
    "import('../../daemon/process/workload.ts');",
    "export { plan } from '../../daemon/plan/plan.ts';",
    "import '../../daemon/base/errors.ts';",
    "import '../../crdt/view.ts';",
    'setInterval(act, 1);',
    'AbortSignal.timeout(1);',
    "import { setTimeout as wait } from 'node:timers';",
    "import { spawn } from 'node:child_process';",
    "runTool('apt-get', []);",
    "import { rename } from 'node:fs/promises';",
  ];
  const others = [
    "import '../../daemon/sdk/basics.ts';",
    "import '../../crdt/ids.ts';",
    'socket.setTimeout(1);',
    'timers.timeout(1);',
  ];
  const rules = Object.keys(boundaries.rules)
    .filter((name) => name !== 'no-sdk')
    .map((name) => `boundaries/${name}`);
  expect(lint('boundary-rules.mjs', rules, [...crossing, ...others])).toEqual(
    crossing.map((_, index) => index + 1),
  );
});

test.each([
  ['plugins/storage/code.js', 'plugin-interface', []],
  ['plugins/shared/code.js', 'plugin-interface', [1, 3]],
  ['plugins/teams/code.js', 'plugin-interface', [1, 2]],
  ['daemon/plan/code.js', 'no-sdk', [3]],
])('what %s may import depends on its place', (file, rule, refusedLines) => {
  const lines = ['plan/plan', 'system/tools', 'sdk/plan'].map(
    (module) => `import '../../daemon/${module}.ts';`,
  );
  expect(lint('boundary-rules.mjs', [`boundaries/${rule}`], lines, file)).toEqual(refusedLines);
});
