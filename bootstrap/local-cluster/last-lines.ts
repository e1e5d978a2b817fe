/** Extracts the end of a log for use in an error message. */
const charsMax = 500;

/** Returns as many complete final lines as fit the size limit. If the last line alone is too long, it is truncated. */
export function lastLines(log: string): string {
  const [last = '', ...before] = log.trim().split('\n').toReversed();
  let text = last.length > charsMax ? `${last.slice(0, charsMax)}…` : last;
  for (const line of before) {
    if (text.length + line.length >= charsMax) break;
    text = `${line}\n${text}`;
  }
  return text === '' ? 'nothing' : text;
}
