/** Splits and quotes command lines using shell rules for quotes and backslashes, without running a shell. */

/** Splits a command line into arguments. Returns null if a quote is not closed. */
export function splitWords(text: string): string[] | null {
  const words: string[] = [];
  let word: string | null = null;
  let quote = '';
  for (let at = 0; at < text.length; at++) {
    const letter = text[at] ?? '';
    if (letter === '\\' && quote !== "'" && at + 1 < text.length) {
      const next = text[++at] ?? '';
      // Inside double quotes, a backslash escapes only four characters and is otherwise kept.
      word = (word ?? '') + (quote === '"' && !'"\\$`'.includes(next) ? letter + next : next);
    } else if (quote !== '') {
      if (letter === quote) quote = '';
      else word += letter;
    } else if (letter === "'" || letter === '"') {
      quote = letter;
      word ??= '';
    } else if (/\s/.test(letter)) {
      if (word !== null) words.push(word);
      word = null;
    } else word = (word ?? '') + letter;
  }
  if (word !== null) words.push(word);
  return quote === '' ? words : null;
}
