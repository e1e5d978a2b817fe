/**
 * Redacts parameters for the audit log. Every viewer of this host can read the log, so it contains only the text that a
 * command declares as public.
 */
import { count } from '../../../crdt/listed.ts';

const secretName = /pass|secret|token|code|key|seed|recovery|credential/i;
/** What an earlier redaction has left, which is kept when the log is read. */
const placeholder = /^([\w./+-]{1,64} |\(a program\) )?\(\d+ (characters|items|fields|words?)\)$/;
const auditedTextMax = 64;
const auditedFieldsMax = 20;

/** Keeps flags and short public values, and replaces all others with a placeholder. Idempotent. */
export function auditedParams(
  params: unknown,
  publicParams?: ReadonlySet<string>,
): Record<string, unknown> {
  if (typeof params !== 'object' || params === null) return {};
  const out: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(params).slice(0, auditedFieldsMax))
    out[name.slice(0, auditedTextMax)] = auditedParam(
      name,
      value,
      publicParams?.has(name) === true,
    );
  return out;
}

function auditedParam(name: string, value: unknown, isPublic: boolean): unknown {
  if (isPublic || typeof value === 'boolean' || value === null) return auditedValue(value);
  if (Array.isArray(value))
    return name === 'cmd' ? auditedCommand(value) : `(${value.length} items)`;
  if (typeof value === 'object') return auditedValue(value);
  if (typeof value !== 'string') return '(hidden)';
  // The length of a short text would help to guess it.
  return value.length > auditedTextMax || placeholder.test(value)
    ? auditedValue(value)
    : '(hidden)';
}

/** Summarizes a command as 'psql (2 words)'. A first word that contains `=` sets a variable, so it is hidden. */
function auditedCommand(words: readonly unknown[]): string {
  const [program] = words;
  const isName = typeof program === 'string' && /^[\w./+-]{1,64}$/.test(program);
  return `${isName ? program : '(a program)'} (${count(words.length, 'word')})`;
}

/**
 * Hides the value of a NAME=VALUE pair with a sensitive name: 'api-token=x' becomes 'api-token=(hidden)'. Other text is
 * unchanged.
 */
export function withoutSecret(text: string): string {
  const [name = ''] = text.split('=', 1);
  return name.length < text.length && isSecretName(name) ? `${name}=(hidden)` : text;
}

function auditedValue(value: unknown): unknown {
  // A URL may have a password before its host, or a token in its query.
  if (typeof value === 'string' && /:[^/]*@(?!sha256:)|:\/\/.*[@?]/.test(value)) return '(hidden)';
  if (typeof value === 'string')
    return value.length <= auditedTextMax ? withoutSecret(value) : `(${value.length} characters)`;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value) && value.length <= 10 && value.every((item) => typeof item === 'string'))
    return value.map(auditedValue);
  return Array.isArray(value) ? `(${value.length} items)` : `(${Object.keys(value).length} fields)`;
}

export function isSecretName(name: string): boolean {
  return secretName.test(name);
}
