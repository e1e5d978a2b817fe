/** The end of a program's log, for an error message. Pure. */
const charsMax = 500;

/** Whole lines; a single one that is too long is cut at its end. */
export function lastLines(log: string): string {
  const [last = '', ...before] = log.trim().split('\n').toReversed();
  let text = last.length > charsMax ? `${last.slice(0, charsMax)}…` : last;
  for (const line of before) {
    if (text.length + line.length >= charsMax) break;
    text = `${line}\n${text}`;
  }
  return text === '' ? 'nothing' : text;
}
