import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseArgs } from '../../daemon/cli/args.ts';
import { completionAtCursor } from '../../daemon/cli/complete.ts';
import { suggest } from '../../daemon/base/suggest.ts';
import { commands } from '../../daemon/commands/table.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { editDistance } from '../../crdt/text.ts';
import { globalFlags } from '../../daemon/commands/spec.ts';
import { camelCase } from '../../daemon/commands/lookup.ts';

const known = [
  ...commands.flatMap((command) => command.words),
  ...[...globalFlags, ...commands.flatMap((command) => command.flags ?? [])].flatMap((flag) => [
    `--${flag.name}`,
    `--${flag.name}=1`,
    ...(flag.short === undefined ? [] : [`-${flag.short}`, `-${flag.short}1`]),
  ]),
  '--',
  '-',
  '=',
];
const words = fc.array(fc.oneof(fc.constantFrom(...known), fc.string({ maxLength: 12 })), {
  maxLength: 8,
});

test('parses any command line or rejects it with USAGE, and always offers completions', async () => {
  await fc.assert(
    fc.property(words, (argv) => {
      try {
        parseArgs(commands, argv);
      } catch (error) {
        expect(error).toBeInstanceOf(ClusterError);
        expect((error as ClusterError).code).toBe('USAGE');
      }
      expect(completionAtCursor(commands, argv)).toHaveProperty('typed');
    }),
    { numRuns: 2_000 },
  );
});

test('passes option values to the command exactly as typed', async () => {
  const withText = commands.flatMap((command) =>
    (command.flags ?? [])
      .filter((flag) => flag.kind === 'string')
      .map((flag) => ({ command, flag })),
  );
  await fc.assert(
    fc.property(fc.constantFrom(...withText), fc.string(), ({ command, flag }, text) => {
      const argv = [...command.words, `--${flag.name}=${text}`, '--', ...positionals(command)];
      const { params } = parseArgs(commands, argv);
      expect(params[flag.param ?? camelCase(flag.name)]).toBe(text);
    }),
  );
});

function positionals(command: (typeof commands)[number]): string[] {
  return (command.positionals ?? []).map(({ name }) => name);
}

test('computes a symmetric edit distance, and only suggests one of the given choices', async () => {
  const word = fc.string({ maxLength: 8 });
  await fc.assert(
    fc.property(word, word, fc.array(word), (a, b, choices) => {
      expect(editDistance(a, b)).toBe(editDistance(b, a));
      expect(editDistance(a, b) === 0).toBe(a === b);
      const near = suggest(a, choices);
      if (near !== null) expect(choices).toContain(near);
    }),
  );
});
