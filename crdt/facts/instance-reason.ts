/**
 * Converts between a `Reason` and the fields in which an instance reports it. A failure has an error code, such as
 * IMAGE_UNAVAILABLE. A wait has a lowercase code that names what is awaited, such as 'dependency'.
 */
import { olderInstanceReason } from '../older-reasons.ts';
import type { Reason, StartProblem } from '../reason.ts';

export type WaitCode = 'dependency' | 'secret' | 'rollout' | 'lease' | 'host';

export interface ReasonFields {
  /** An error code, or what the instance is waiting for, such as 'dependency'. Omitted by older releases. */
  readonly reasonCode?: string;
  /** The details of `reasonCode`, such as the `service` that is awaited. */
  readonly reasonDetails?: Readonly<Record<string, string>>;
}

export function reasonFields(
  reason: Reason | null | undefined,
): ReasonFields & { readonly reason?: string } {
  if (reason == null) return {};
  const { code, text, details = {} } = reason;
  return {
    ...(text !== '' && { reason: `${prefixOf(code)}${text}` }),
    reasonCode: code,
    ...(Object.keys(details).length > 0 && { reasonDetails: details }),
  };
}

export function instanceReason(
  fields: ReasonFields & { readonly reason?: string | null },
): Reason | null {
  const { reason, reasonCode: code, reasonDetails: details } = fields;
  if (code === undefined) return reason == null ? null : olderInstanceReason(reason);
  const text = reason?.slice(prefixOf(code).length) ?? '';
  return { code, text, ...(details !== undefined && { details }) };
}

/** A later release may report a problem that is not listed here. */
export function problemOf(reason: Reason | null | undefined): StartProblem | undefined {
  return reason?.details?.['problem'] as StartProblem | undefined;
}

/** Older releases read an error code from the start of the text. */
function prefixOf(code: string): string {
  return code === code.toUpperCase() ? `${code}: ` : '';
}
