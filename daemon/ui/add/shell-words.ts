/**
 * Splits pasted commands into arguments as a shell would, and converts variables to Compose syntax. Nothing is
 * executed.
 */

/** The arguments of one command. Pasted text can contain several commands. */
export type Command = readonly string[];

/**
 * Parses shell text into commands, or returns null if a quote is not closed. `$NAME` is kept for Compose to substitute,
 * a quoted dollar sign becomes `$$`, and the working directory becomes '.'.
 */
export function commandsIn(given: string): readonly Command[] | null {
  const text = given
    .replaceAll(/[\\`]\r?\n/g, ' ')
    .replaceAll(/\$\(pwd\)|`pwd`|\$\{PWD\}|\$PWD\b|%cd%/gi, '.');
  const commands: string[][] = [[]];
  let word: string | null = null;
  const add = (part: string): void => void (word = (word ?? '') + part);
  const endWord = (): void => {
    if (word !== null) commands.at(-1)?.push(word);
    word = null;
  };
  for (let at = 0; at < text.length; at++) {
    const char = text[at] ?? '';
    if (char === "'" || char === '"') {
      const quoted = quotedFrom(text, at);
      if (quoted === null) return null;
      add(quoted.text);
      at = quoted.end;
    } else if (char === '\\') add(escaped(text[++at] ?? ''));
    else if (char === '#' && word === null) at = endOfLine(text, at) - 1;
    else if (/[\n;&|]/.test(char)) {
      endWord();
      commands.push([]);
    } else if (/\s/.test(char)) endWord();
    else add(char);
  }
  endWord();
  return commands.map(withoutPrompt).filter((command) => command.length > 0);
}

function quotedFrom(text: string, begin: number): { text: string; end: number } | null {
  const quote = text[begin];
  let found = '';
  for (let at = begin + 1; at < text.length; at++) {
    const char = text[at] ?? '';
    if (char === quote) return { text: found, end: at };
    if (quote === "'") found += escaped(char);
    else if (char === '\\' && /["\\$`]/.test(text[at + 1] ?? ''))
      found += escaped(text[++at] ?? '');
    else found += char;
  }
  return null;
}

function escaped(char: string): string {
  return char === '$' ? '$$' : char;
}

function endOfLine(text: string, from: number): number {
  const end = text.indexOf('\n', from);
  return end < 0 ? text.length : end;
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
