/** Kinds of findings that are informational. They need no acknowledgement and do not affect the exit code. */

export const inProgressKind = 'under-way';
export const noteKind = 'note';

export function isInformational({ kind }: { readonly kind: unknown }): boolean {
  return kind === inProgressKind || kind === noteKind;
}

/** Whether a finding still needs an operator's attention. */
export function isOpen(finding: {
  readonly kind: string;
  readonly acknowledged: unknown;
}): boolean {
  return finding.acknowledged === null && !isInformational(finding);
}
