/**
 * Redacts parameters for the audit log. Every viewer of this host can read the log, so it must not contain free text
 * that could include passwords. A command is reduced to its program name and word count, and a file to its length.
 */
import { count } from '../../../crdt/listed.ts';

const secretName = /pass|secret|token|code|key|seed|recovery|credential/i;
/** Parameters that contain free text, which is redacted regardless of its length. */
const textNames: ReadonlySet<string> = new Set(['text', 'environment']);
const auditedTextMax = 64;
const auditedFieldsMax = 20;

/** Keeps short values of non-sensitive parameters and replaces all other values with a placeholder. Idempotent. */
export function auditedParams(params: unknown): Record<string, unknown> {
  if (typeof params !== 'object' || params === null) return {};
  const out: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(params).slice(0, auditedFieldsMax))
    out[name.slice(0, auditedTextMax)] = auditedParam(name, value);
  return out;
}

function auditedParam(name: string, value: unknown): unknown {
  if (secretName.test(name)) return '(hidden)';
  // A URL may have a password before its host.
  if (name === 'url' && typeof value === 'string' && value.includes('@')) return '(hidden)';
  if (name === 'cmd' && Array.isArray(value)) return auditedCommand(value);
  const isText = textNames.has(name) && typeof value === 'string' && !value.startsWith('(');
  return isText ? `(${value.length} characters)` : auditedValue(value);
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
  return name.length < text.length && secretName.test(name) ? `${name}=(hidden)` : text;
}

function auditedValue(value: unknown): unknown {
  if (typeof value === 'string')
    return value.length <= auditedTextMax ? withoutSecret(value) : `(${value.length} characters)`;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value) && value.length <= 10 && value.every((item) => typeof item === 'string'))
    return value.map(auditedValue);
  return Array.isArray(value) ? `(${value.length} items)` : `(${Object.keys(value).length} fields)`;
}
