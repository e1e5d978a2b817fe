/**
 * Splits pasted commands into arguments as a shell would, and converts variables to Compose syntax. Nothing is
 * executed.
 */

/** The arguments of one command. Pasted text can contain several commands. */
export type Command = readonly string[];

/** Matches text in single or double quotes, or a character that a backslash escapes. */
const quoted = /'[^']*'|"(?:[^"\\]|\\.)*"|\\./gs;
/** Matches a comment, a command separator, a word, or a quote that is never closed. */
const tokens = new RegExp(
  String.raw`#[^\n]*|([\n;&|])|((?:${quoted.source}|[^\s;&|'"\\])+)|(['"])`,
  'gs',
);

/**
 * Parses shell text into commands, or returns null if a quote is not closed. `$NAME` is kept for Compose to substitute,
 * a quoted dollar sign becomes `$$`, and the working directory becomes '.'.
 */
export function commandsIn(given: string): readonly Command[] | null {
  const text = given
    .replaceAll(/[\\`]\r?\n/g, ' ')
    .replaceAll(/\$\(pwd\)|`pwd`|\$\{PWD\}|\$PWD\b|%cd%/gi, '.');
  const commands: string[][] = [[]];
  for (const [, separator, word, openQuote] of text.matchAll(tokens)) {
    if (openQuote !== undefined) return null;
    if (separator !== undefined) commands.push([]);
    if (word !== undefined) commands.at(-1)?.push(word.replaceAll(quoted, unquote));
  }
  return commands.map(withoutPrompt).filter((command) => command.length > 0);
}

function unquote(part: string): string {
  if (part.startsWith('"')) return part.slice(1, -1).replaceAll(/\\["\\$`]/g, unquote);
  const literal = part.startsWith("'") ? part.slice(1, -1) : part.slice(1);
  return literal.replaceAll('$', () => '$$');
}

/** Removes a leading prompt and `sudo`, because documentation often shows `$ sudo docker run`. */
function withoutPrompt(words: readonly string[]): Command {
  const first = words.findIndex((word) => !['$', '#', '>', 'sudo'].includes(word));
  return first < 0 ? [] : words.slice(first);
}

/** Splits 'NAME=value' at the first equals sign. The value is '' if there is none. */
export function splitPair(text: string): readonly [name: string, value: string] {
  const [name = '', ...rest] = text.split('=');
  return [name, rest.join('=')];
}
