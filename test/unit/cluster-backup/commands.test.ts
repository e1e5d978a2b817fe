import { expect, test } from 'vitest';
import { parseArgs } from '../../../daemon/cli/args.ts';
import { commands } from '../../../daemon/commands/table.ts';

const parse = (line: string) => parseArgs(commands, line.split(' '));

test('`backup FILE` is short for `backup create FILE`', () => {
  for (const line of ['backup a.b --images', 'backup --json --images a.b'])
    expect(parse(line).params).toEqual({ file: 'a.b', images: true });
  expect(parse('backup ./ls').command.words).toEqual(['backup', 'create']);
});

test('a plain word after `backup` never becomes a file', () => {
  for (const line of ['backup status', 'backup shop', 'backup --socket /run/s ls', 'backup'])
    expect(() => parse(line)).toThrow('see `trellis help backup`');
  expect(() => parse('backup rnu shop')).toThrow('did you mean `trellis backup run`');
});
