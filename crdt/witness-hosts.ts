/** The first feature level at which no host gives a witness a role, a copy or a secret. */
export const witnessLevel = 8;

/** Whether the host only votes. One that has `witness=true` but also roles is merely barred from holding leases. */
export function isWitness(host: {
  readonly meta?: Readonly<Record<string, string>>;
  readonly roles?: readonly string[];
}): boolean {
  return host.meta?.['witness'] === 'true' && host.roles?.length === 0;
}
