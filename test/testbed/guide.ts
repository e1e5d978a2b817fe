/**
 * Reads the commands and the expected output from a guide of the manual.
 *
 * In a `console` block, a line such as `h1$ trellis ps` is a command for that host, and the lines below it are its
 * output. In the output, `...` stands for any text, and a line with only `...` for any number of lines. Times,
 * durations, sizes, IDs, versions, IP addresses and column widths may differ, so a guide can show realistic values.
 *
 * A comment such as `<!-- test: wait, exit 1 -->` on the line before a block changes how the block is run:
 * - `wait`: repeat each command until its output matches. Use this only for commands that are safe to repeat.
 * - `exit N`: expect this exit code instead of 0.
 * - `any host`: the output may name other hosts, because Trellis chooses them.
 * - `join HOST...`: add these hosts to the cluster first, without the installer. `role NAME` gives them a role.
 * - `save PATH`: the block is a file, which is written to h1.
 * - `power off HOST`: cut the power of that host first.
 * - `covered by FILE`: do not run the block, because the testbed cannot, or would take too long. FILE covers it.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { repoDir } from '../../bootstrap/local-cluster/local-host.ts';

export interface GuideCommand {
  readonly host: string;
  readonly line: string;
  readonly output: string;
}

export interface GuideBlock {
  readonly language: string;
  readonly text: string;
  readonly commands: readonly GuideCommand[];
  /** The options from the comment before the block, with their arguments. An option without an argument has ''. */
  readonly options: ReadonlyMap<string, string>;
}

const blockPattern = /^(?: *<!-- test: (.*) -->\n)?( *)```(.*)\n([\s\S]*?)^ *```$/gm;
const optionPattern = /^(wait|exit|any host|join|role|save|power off|covered by)(?: (.+))?$/;

/** Returns the code blocks of a guide that shows its output. Throws if a block would be neither run nor marked. */
export function readGuide(name: string): GuideBlock[] {
  const blocks = readBlocks(name);
  for (const { text, commands, options } of blocks)
    if (commands.length === 0 && !options.has('save') && !options.has('covered by'))
      throw new Error(`${name}.md has a block without a command:\n${text}`);
  return blocks;
}

export function readBlocks(name: string): GuideBlock[] {
  const markdown = readFileSync(path.join(repoDir, 'daemon/docs/guides', `${name}.md`), 'utf8');
  return [...markdown.matchAll(blockPattern)].map(
    ([, comment, indent = '', language = '', body = '']) => {
      const text = body.replaceAll(new RegExp(`^${indent}`, 'gm'), '');
      const options = new Map(comment?.split(', ').map(parseOption));
      const commands = text.split(/^(?=h\d\$ )/m).flatMap((part) => {
        const [, host, line = '', output = ''] = /^(h\d)\$ (.*)\n([\s\S]*)/.exec(part) ?? [];
        return host === undefined ? [] : [{ host, line, output }];
      });
      return { language, text, commands, options };
    },
  );
}

function parseOption(text: string): [string, string] {
  const [, name, argument = ''] = optionPattern.exec(text) ?? [];
  if (name === undefined) throw new Error(`unknown test option in a guide: ${text}`);
  return [name, argument];
}

/** Whether the output of a command is what the guide shows. */
export function matchesOutput(expected: string, actual: string, isAnyHost: boolean): boolean {
  const varying = isAnyHost ? [...varyingValues, /\bh\d\b/g] : varyingValues;
  const pattern = normalizedLines(expected, varying).map((line) =>
    line === '...' ? '(?:.*\\n)*' : `${line.split('...').map(escapePattern).join('.*')}\\n`,
  );
  const text = normalizedLines(actual, varying).map((line) => `${line}\n`);
  return new RegExp(`^${pattern.join('')}$`).test(text.join(''));
}

const escapePattern = (text: string): string => text.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&');

const varyingValues = [
  /\b\d{4}-\d\d-\d\d\b/g,
  /\b\d\d:\d\d(?::\d\d(?:\.\d+)?)?/g,
  /\b\d+(?:\.\d+){2,3}\b/g,
  /\b\d+(?:\.\d+)? ?(?:ms|s|min|m|h|B|[kKMGT]i?B|times)\b/g,
  /\b[\da-f]{6,}\b/g,
];

function normalizedLines(output: string, varying: readonly RegExp[]): string[] {
  return varying
    .reduce((text, pattern) => text.replaceAll(pattern, '#'), output)
    .split('\n')
    .map((line) => line.trim().replaceAll(/\s+/g, ' '))
    .filter((line) => line !== '');
}
