/** Describes the result of a verification for the CLI and the web UI. */
import type { ReplicaDifference, VerifiedReplica } from './operations/storage-answers.ts';

export function describeDifference({ files, count }: ReplicaDifference): string {
  return `${files.join(', ')}${count > files.length ? ` and ${count - files.length} more` : ''}`;
}

export function describeVerified(replica: VerifiedReplica): string {
  const { storage, host, result, skipped, difference, reason } = replica;
  const subject = host === null ? storage : `${storage} on ${host}`;
  if (result === 'unverified') return `${subject} cannot be verified: ${reason}`;
  const except =
    skipped === 0 ? '' : `, except for files that the primary has changed since (${skipped})`;
  if (difference === undefined) return `${subject} is identical to the primary${except}`;
  const found = `${subject} differed from the primary in ${describeDifference(difference)}, and was quarantined as ${difference.aside}`;
  const outcome =
    result === 'repaired'
      ? `the new replica is identical to the primary${except}`
      : `it is not repaired yet: ${reason}`;
  return `${found}; ${outcome}; the primary may be the damaged side, so see \`trellis findings\``;
}
