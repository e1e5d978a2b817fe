/** Describes quarantined data for findings and listings. */
import { shellQuote } from '../../../crdt/text.ts';

/** The reasons for quarantining data, by the name that the data gets. The first match applies. */
const reasons: readonly (readonly [RegExp, string])[] = [
  [/^aside-\d/, 'data of a previous primary, with writes that were not replicated'],
  [/^aside-differing-/, 'replica that differed from its primary'],
  [/^aside-copy-[^-]{8}-\d+-\d+/, 'replica of a removed storage'],
  [/^aside-copy-/, 'replica with data that the primary may not have'],
  [/^aside-converted-/, 'replica from before a conversion'],
  [/^aside-before-convert/, 'files from before a conversion'],
  [/^aside-before-move/, 'files from before a move'],
  [/^aside-before-rollback/, 'data that a rollback replaced'],
  [/^aside-replaced/, 'data that a restore or an adoption replaced'],
  [/^aside-snapshot-/, 'manual snapshot'],
];

export function quarantineReason(aside: string): string {
  const [, reason] = reasons.find(([pattern]) => pattern.test(aside)) ?? [];
  return reason ?? "files that were at the storage's path";
}

export function isDifferingReplica(aside: string): boolean {
  return aside.startsWith('aside-differing-');
}

/** Returns the commands that read quarantined data. `name` is a storage, or the path of a removed one, which has no services to start. */
export function inspectAdvice(name: string, aside: string, host: string): string {
  const which = `${shellQuote(name)} ${aside} --host ${host}`;
  const list = `list the quarantined files with \`trellis storage files ${which}\``;
  if (name.startsWith('/')) return list;
  return `${list}, or start a scratch project on them with \`trellis storage clone ${which}\``;
}
