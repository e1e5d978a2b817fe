import { describe, expect, test } from 'vitest';
import { parseArgs } from '../../../daemon/cli/args.ts';
import { completionAtCursor } from '../../../daemon/cli/complete.ts';
import { commandHelp, allCommands } from '../../../daemon/cli/help.ts';
import { commands } from '../../../daemon/commands/table.ts';
import { globalFlags } from '../../../daemon/commands/spec.ts';
import { makeStyle } from '../../../daemon/commands/terminal.ts';
import { findCommand } from '../../../daemon/commands/lookup.ts';

const plain = makeStyle(false);
const parse = (line: string) => parseArgs(commands, line.split(' '));
const completions = (line: string) =>
  completionAtCursor(commands, line.split(' ')).fixed.map(({ word }) => word);

describe.each([
  ['firewall strike', 'firewall close', '111/udp --host h2', 'firewall/strike'],
  ['storage begin', 'storage init', 'pgdata --on h2', 'storage/begin'],
  ['service progress', 'service rollout', 'site', 'service/progress'],
])('`%s`, now `%s`', (alias, name, args, route) => {
  test('runs the same command through the released API route', () => {
    expect(parse(`${alias} ${args}`)).toEqual(parse(`${name} ${args}`));
    expect(parse(`${name} ${args}`).command.call).toBe(route);
  });

  test('is listed and completed only under its new name', () => {
    expect(allCommands(commands, plain)).toContain(name);
    expect(allCommands(commands, plain)).not.toContain(alias);
    const [group, word] = alias.split(' ');
    expect(completions(`${group} `)).toContain(name.split(' ')[1]);
    expect(completions(`${group} `)).not.toContain(word);
  });

  test('has help under its old name', () => {
    expect(findCommand(commands, alias.split(' '))?.taken).toBe(2);
    const help = commandHelp(commands, parse(`${alias} --help`).command, plain);
    expect(help).toContain(`Usage: trellis ${name}`);
    expect(help).toContain(`Also accepted: trellis ${alias}`);
  });
});

describe.each([
  ['apply', '--begin-on', '--init-on', '=h2', { beginOn: 'h2' }],
  ['plan', '--begin-on', '--init-on', ' h2', { beginOn: 'h2' }],
  ['audit', '--strangers', '--unauthenticated', '', { strangers: true }],
  ['logs site', '--ends', '--exits', '', { ends: true }],
  ['operator add ben', '--right', '--permission', ' admin', { right: 'admin' }],
  ['operator grant ben', '--right', '--permission', ' admin', { right: 'admin' }],
])('`%s %s`, now `%s`', (line, alias, name, value, params) => {
  test('sends the released API parameter under both names', () => {
    expect(parse(`${line} ${alias}${value}`).params).toMatchObject(params);
    expect(parse(`${line} ${name}${value}`)).toEqual(parse(`${line} ${alias}${value}`));
  });

  test('is completed only under its new name, and help mentions the old one', () => {
    expect(completions(`${line} --`)).toContain(name);
    expect(completions(`${line} --`)).not.toContain(alias);
    expect(commandHelp(commands, parse(line).command, plain)).toContain(` ${alias} for ${name}`);
  });
});

test('completes arguments after an old name', () => {
  expect(completionAtCursor(commands, ['storage', 'begin', '']).completer).toBe('storage');
  expect(completionAtCursor(commands, ['apply', '--begin-on', '']).completer).toBe('host');
});

test('rejects a flag that is given under both of its names', () => {
  expect(() => parse('apply --begin-on h1 --init-on h2')).toThrow(/--init-on/);
});

test('no alias collides with another command or flag', () => {
  const names = commands.flatMap(({ words, alias }) => [
    words.join(' '),
    ...(alias === undefined ? [] : [alias.join(' ')]),
  ]);
  expect(new Set(names).size).toBe(names.length);
  for (const { words, flags = [] } of commands) {
    const all = [...flags, ...globalFlags].flatMap(({ name, alias }) =>
      alias === undefined ? [name] : [name, alias],
    );
    expect(new Set(all).size, words.join(' ')).toBe(all.length);
  }
});
