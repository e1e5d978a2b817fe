/**
 * Redacts field values for the history. Every viewer of this host can read the history, so like the audit log it hides
 * anything that may contain passwords: variables, labels, commands, and metadata with a sensitive name. It also hides
 * fields from newer releases, whose content is unknown.
 */
import { isShownLeaf } from '../../../crdt/kinds/shown-leaves.ts';
import type { LeafPut, LeafValue } from '../../../crdt/document/leaves.ts';
import { segmentsOf } from '../../../crdt/document/pointer.ts';
import { auditedParams } from '../audit/audited-params.ts';

const shownCharsMax = 200;
const hidden = '(hidden)';

/** Matches metadata fields, whose names are chosen by users. */
const metadata = /^\/(hosts\/[^/]+\/meta|placement\/where)\//;
const setting =
  /^\/((hosts|images|exposed|numbers|addresses|acks)\/.*|autoApply|voters|frozen|needs|window)$/s;

export function isSecret({ object, pointer, value }: LeafPut): boolean {
  if (object === 'settings') return !setting.test(pointer) || hasSecretName(pointer);
  if (hasSecretName(pointer)) return true;
  // The query string of a health check URL may contain an API key.
  if (pointer === '/health/path') return String(value).includes('?');
  return !isShownLeaf(pointer);
}

function hasSecretName(pointer: string): boolean {
  if (!metadata.test(pointer)) return false;
  const name = segmentsOf(pointer).at(-1) ?? '';
  return auditedParams({ [name]: true })[name] !== true;
}

/** Hides or truncates a value for display. Null is returned unchanged, because an unset field is not a secret. */
export function shownValue(value: LeafValue, isHidden: boolean): LeafValue {
  if (value === null) return null;
  if (isHidden) return hidden;
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return text.length <= shownCharsMax ? value : `${text.slice(0, shownCharsMax)}…`;
}
