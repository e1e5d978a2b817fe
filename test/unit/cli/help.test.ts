import { expect, test } from 'vitest';
import { everyField, fileReference } from '../../../crdt/kinds/reference.ts';
import { completionAtCursor } from '../../../daemon/cli/complete.ts';
import { allCommands, commandHelp, groupHelp, overview, usage } from '../../../daemon/cli/help.ts';
import { parseArgs } from '../../../daemon/cli/args.ts';
import { commands } from '../../../daemon/commands/table.ts';
import { editSecret } from '../../../daemon/cli/prompts.ts';
import { completionScript } from '../../../daemon/cli/handlers/completion.ts';
import { globalFlags } from '../../../daemon/commands/spec.ts';
import { makeStyle, isColored } from '../../../daemon/commands/terminal.ts';

const plain = makeStyle(false);

test('the overview fits on two screens, and leads to every command', () => {
  const text = overview(commands, plain);
  const lines = text.trimEnd().split('\n');
  expect(lines.length).toBeLessThanOrEqual(48);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  expect(text.split(/[\s,]+/)).toEqual(
    expect.arrayContaining(commands.map(({ words }) => words[0])),
  );
  const common = [...text.split('\n\n')[2]!.matchAll(/^ {2}(.+?) {2}/gm)].map(([, name]) => name);
  expect(common).toContain('apply');
  expect(commands.map(({ words }) => words.join(' '))).toEqual(expect.arrayContaining(common));
});

test('every command has help, a summary and examples that parse', () => {
  const list = allCommands(commands, plain);
  for (const command of commands) {
    const name = command.words.join(' ');
    expect(list, name).toContain(usage(command));
    expect(command.summary.length, name).toBeGreaterThan(10);
    expect(command.examples.length, name).toBeGreaterThan(0);
    const help = commandHelp(commands, command, plain);
    for (const flag of command.flags ?? []) expect(help, name).toContain(`--${flag.name}`);
    for (const example of command.examples) {
      expect(help, name).toContain(example);
      const line = /trellis (.*?)(?: >.*|\))?$/.exec(example)?.[1] ?? '';
      expect(parseArgs(commands, line.split(' ')).command.words, example).toEqual(command.words);
    }
  }
});

test('only the commands for bare metal, iSCSI volumes and providers are labeled experimental', () => {
  const experimental = /^(hw|system|mirror|pool|capacity) |^storage (grow|repair)$/;
  const label = /experimental/i;
  const sections = allCommands(commands, plain).split('\n\n');
  for (const command of commands) {
    const name = command.words.join(' ');
    const section = sections.find((text) => text.includes(`  ${command.summary}`))!;
    const listed = `${section.split('\n')[0]} ${command.summary}`;
    expect(label.test(listed), name).toBe(experimental.test(name));
    expect(label.test(commandHelp(commands, command, plain)), name).toBe(experimental.test(name));
  }
});

test('the overview and the help for a group label experimental commands', () => {
  expect(overview(commands, plain)).toMatch(/^Experimental .*\n {2}pool, hw, system, mirror$/m);
  const storage = groupHelp(commands, ['storage'], plain);
  expect(storage).toMatch(/storage grow .*\(experimental\)/);
  expect(storage).not.toMatch(/storage ls .*\(experimental\)/);
});

test('the help for the file labels the fields that turn on experimental features', () => {
  const isLabeled = ({ about }: { about: string }) => about.includes('(experimental)');
  const kinds = fileReference().filter(isLabeled);
  const fields = everyField().filter(isLabeled);
  expect(kinds.map(({ name }) => name)).toEqual(['netboot', 'systems']);
  expect(fields.map(({ path }) => path)).toEqual(['roles.provider', 'storage.driver']);
});

test('command and flag names are unique, and every command has a view or a handler', () => {
  const names = commands.map((command) => command.words.join(' '));
  expect(new Set(names).size).toBe(names.length);
  for (const command of commands) {
    const flags = [...(command.flags ?? []), ...globalFlags];
    const shorts = flags.flatMap((flag) => flag.short ?? []);
    expect(new Set(shorts).size, command.words.join(' ')).toBe(shorts.length);
    expect(new Set(flags.map((flag) => flag.name)).size).toBe(flags.length);
    expect(command.handler !== undefined || command.call !== undefined).toBe(true);
    if (command.handler === undefined) expect(command.view).toBeDefined();
  }
});

test.each([
  [[''], 'status', null],
  [['st'], 'status', null],
  [['host', ''], 'drain', null],
  [['invite', ''], 'revoke', null],
  [['apply', '--'], '--dry-run', null],
  [['host', 'drain', ''], null, 'host'],
  [['ps', ''], null, 'service'],
  [['role', 'add', 'web', ''], null, 'role'],
  [['role', 'add', '--host', ''], null, 'host'],
  [['role', 'add', '--host', '=', 'h'], null, 'host'],
  [['role', 'add', '--host=h'], null, 'host'],
  [['apply', '-f', ''], null, 'file'],
  [
    ['history', ''],
    'undo',
    [
      'service',
      'host',
      'role',
      'storage',
      'site',
      'value',
      'file',
      'secret',
      'account',
      'image',
      'setting',
    ],
  ],
  [['history', 'image', ''], null, 'image'],
  [['secret', 'put', ''], null, 'secret'],
  [['history', 'setting', ''], null, ['voters', 'frozen', 'autoApply', 'needs', 'window']],
  [['history', 'service', 'mail', ''], null, null],
  [['history', 'undo', ''], null, 'edit'],
  [['down', ''], null, 'project'],
  [['apply', '--project', ''], null, 'project'],
  [['project', 'restart', ''], null, 'project'],
  [['exec', 'site', '--instance', ''], null, 'instance'],
  [['env', 'show', ''], null, 'env'],
  [['display', 'rm', ''], null, 'display'],
  [['login', '--operator', ''], null, 'operator'],
  [['history', 'service', ''], null, 'service'],
  [['exec', 'site', '--', ''], null, 'file'],
  [['--json', 'host', 'show', ''], null, 'host'],
])('completes %j', (words, fixed, completer) => {
  const wanted = completionAtCursor(commands, words);
  expect(wanted.completer).toEqual(completer);
  if (fixed !== null) expect(wanted.fixed.map(({ word }) => word)).toContain(fixed);
});

test('provides completion scripts only for bash, zsh and fish', () => {
  for (const shell of ['bash', 'zsh', 'fish']) {
    expect(completionScript(shell)).toContain('trellis __complete');
  }
  expect(completionScript('constructor')).toBe(null);
});

test('uses colors only on terminals, unless NO_COLOR is set', () => {
  expect(isColored({}, true)).toBe(true);
  expect(isColored({}, false)).toBe(false);
  expect(isColored({ NO_COLOR: '1' }, true)).toBe(false);
  expect(makeStyle(true).bad('x')).toBe('\u001b[31mx\u001b[0m');
});

test('allows a passphrase to be edited while it is typed', () => {
  const type = (keys: string) => {
    let typed = '';
    for (const key of keys) {
      const step = editSecret(typed, key);
      if (typeof step === 'string') return `${typed} ${step}`;
      typed = step.typed;
    }
    return typed;
  };
  expect(type('abc\u007fd\r')).toBe('abd done');
  expect(type('abc\u0015x\u001b\r')).toBe('x done');
  expect(type('abc\u0003')).toBe('abc break');
});
