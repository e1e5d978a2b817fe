import { isSecretName, replacePasswords } from '../../../crdt/compose/secrets/guess.ts';

/**
 * The placeholder that replaces secrets in saved form input, which is stored in the browser and passed in URLs. A value
 * is replaced if its name suggests a secret. Text that still contains the placeholder cannot be applied.
 */
export const notKept = '<not-kept>';

/** Matches more names than `isSecretName`, because a wrong guess only means typing a value again. */
const secretName =
  /pass|pwd|secret|token|credential|private|cookie|salt|dsn|[a-z_.-]key$|(^|[_.-])(?:auth|jwt|psk|pw)([_.-]|$)/i;
/** Matches a reference to a value defined elsewhere, such as `${DB_PASSWORD}` or `{{…}}`. */
const reference = /^["']?(\$\$?\{?[\w:-]*\}?|\{\{.*\}\})["']?$/;

interface Span {
  readonly from: number;
  readonly to: number;
}

/** `named` lists more names whose values are secret. */
export function withoutSecrets(text: string, named: readonly string[] = []): string {
  // Remove PEM private keys first. Other secrets are found by their variable name, which the lines of a key do not
  // have.
  const plain = text.replaceAll(
    /(-----BEGIN [A-Z ]*PRIVATE KEY-----)[\s\S]*?(-----END [A-Z ]*PRIVATE KEY-----|$)/g,
    `$1${notKept}$2`,
  );
  const passwords = replacePasswords(plain, (value) => (reference.test(value) ? value : notKept));
  const addresses = passwords.replaceAll(
    /(:\/\/[^\s:/@]*:)([^\s/]+)(?=@)/g,
    (whole, head: string, value: string) => (reference.test(value) ? whole : head + notKept),
  );
  let kept = '';
  let at = 0;
  for (const { from, to } of secretsIn(addresses, named)) {
    if (from < at) continue;
    kept += addresses.slice(at, from) + notKept;
    at = to;
  }
  return kept + addresses.slice(at);
}

/** Returns the names of the secrets that were removed from a draft and that the user must enter again. */
export function missingIn(text: string): readonly string[] {
  return text.split('\n').flatMap((line) => {
    if (!line.includes(notKept)) return [];
    const before = line.slice(0, line.indexOf(notKept));
    return [/([A-Za-z_][\w.-]*)["']?\s*[=:,\s]\s*[-"'|>\s]*$/.exec(before)?.[1] ?? line.trim()];
  });
}

/** Puts the secrets from the original text back into a saved draft, on the lines that the user has not edited. */
export function restoreSecrets(draft: string, was: string): string {
  const whole = was.split('\n');
  const kept = withoutSecrets(was).split('\n');
  // Give up if removing a multi-line secret changed the line count, because the redacted lines can then no longer be
  // matched to the original ones.
  if (whole.length !== kept.length) return draft;
  const originals = Map.groupBy(whole, (_, i) => kept[i]);
  const restore = (line: string): string => {
    // If different secrets were on lines that now look the same, the user must enter them again.
    const [original = line, ...others] = new Set(originals.get(line));
    return line.includes(notKept) && others.length === 0 ? original : line;
  };
  return draft.split('\n').map(restore).join('\n');
}

/**
 * Matches `NAME=value` and `name: value`. The pattern must run in linear time, because it is evaluated on every
 * keystroke.
 */
const namedValue = /(?<![\w.-])[\d.-]*([A-Za-z_][\w.-]*)(=|["']?\s*:(?:[^\S\n]+|(?=["'])))/g;
/** Matches a flag with a value, such as `--requirepass secret`, including when both are items of a YAML list. */
const flagValue =
  /(?<![\w-])--?([A-Za-z][\w-]*)(?:["']?,)?["']?\s+(?:-\s+)?("(?!-)(?:[^"\\]|\\.)*"|'(?!-)[^']*'|[^\s"',-][^\s"',]*)/g;

/** Returns the positions of the secrets in the text, in order. */
function secretsIn(text: string, names: readonly string[]): readonly Span[] {
  // The `content` of an entry in a Compose file's top-level `secrets` section is a value, whatever the entry's name.
  const section = /^secrets:.*(?:\n(?:[ \t#].*|\r?))*/m.exec(text);
  const isContent = (name: string, at: number): boolean =>
    name === 'content' &&
    section !== null &&
    at > section.index &&
    at < section.index + section[0].length;
  const isSecret = (name: string): boolean =>
    secretName.test(name) ||
    (name !== 'key' && isSecretName(name)) ||
    names.some((one) => `.${one}`.endsWith(`.${name}`));
  const named = [...text.matchAll(namedValue)].flatMap(
    ({ 0: whole, 1: name = '', 2: sign = '', index }) => {
      if (!isSecret(name) && !isContent(name, index)) return [];
      const from = index + whole.length;
      const begin = index + whole.indexOf(name);
      return [{ from, to: endOfValue(text, { from, index: begin, isPair: sign === '=' }) }];
    },
  );
  const flags = [...text.matchAll(flagValue)].flatMap(
    ({ 0: whole, 1: name = '', 2: value = '', index }) => {
      if (!secretName.test(name)) return [];
      const quote = /^["']/.test(value) ? 1 : 0;
      const to = index + whole.length;
      return [{ from: to - value.length + quote, to: to - quote }];
    },
  );
  return [...named, ...flags]
    .filter(({ from, to }) => {
      const value = text.slice(from, to).trim();
      return value !== '' && value !== notKept && !reference.test(value);
    })
    .toSorted((a, b) => a.from - b.from);
}

function endOfValue(
  text: string,
  value: { readonly from: number; readonly index: number; readonly isPair: boolean },
): number {
  const { from, index, isPair } = value;
  const rest = text.slice(from);
  const own = /^(?:"(?:[^"\\]|\\[\s\S])*"|'[^']*')/.exec(rest)?.[0];
  if (own !== undefined) return from + own.length;
  const quote = text[index - 1] ?? '';
  // The whole pair is quoted, as in `"NAME=two words"`.
  if (isPair && /["']/.test(quote)) {
    const end = text.indexOf(quote, from);
    return end < 0 ? text.length : end;
  }
  const line = text.slice(text.lastIndexOf('\n', index) + 1, index);
  if (/^[|>][-+\d]*[^\S\n]*\n/.test(rest)) return endOfBlock(text, from, indentOf(line));
  const isFlow = lastOf(line, ['{', '[']) > lastOf(line, ['}', ']']);
  // In a command-line argument (`-e NAME=value`, `-eNAME=value`, `--name=value`), the value ends at the next space.
  const isWord = isPair && /(^|\s)-(?:[\w-]+[\s=]*)?$/.test(line);
  const end = isWord ? /\s|$/ : isFlow ? /[,}\]\n]|$/ : /\n|$/;
  return from + rest.search(end);
}

function lastOf(line: string, signs: readonly string[]): number {
  return Math.max(...signs.map((sign) => line.lastIndexOf(sign)));
}

function indentOf(line: string): number {
  return /^\s*/.exec(line)?.[0].length ?? 0;
}

/** Returns the end of a YAML block scalar, which includes all lines that are indented more than its key. */
function endOfBlock(text: string, from: number, indent: number): number {
  let at = text.indexOf('\n', from);
  while (at >= 0) {
    const next = text.indexOf('\n', at + 1);
    const line = text.slice(at + 1, next < 0 ? text.length : next);
    if (line.trim() !== '' && indentOf(line) <= indent) return at;
    at = next;
  }
  return text.length;
}
