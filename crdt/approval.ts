/**
 * Approval of plans by a second operator. Requests and approvals are marks on signed edits, so they are verified,
 * replicated and kept like the rest of the history, and a later edit cannot erase them.
 */

export const approvalLevel = 7;

/** The setting that `trellis env set approval` writes. */
export const approvalPointer = '/approval';

/** An edit must change a field, so a marked edit increments a counter below this path. There is one per session. */
export const approvalCountersPointer = '/approvals';

/** The first of the two signatures that a plan needs. */
export interface ApprovalRequest {
  readonly action: 'request';
  /** The hash of the configuration to deploy; see `approvalHash`. */
  readonly decision: string;
  /** One more than the round of the latest approval. Earlier rounds are void, so a signature cannot be used twice. */
  readonly round: number;
  /** Whether that configuration keeps requiring approval. */
  readonly isOn: boolean;
}

export type ApprovalMark =
  | ApprovalRequest
  /** The second signature. `request` is the hash of the edit that carries the first. */
  | { readonly action: 'approve'; readonly request: string }
  | { readonly action: 'withdraw' };
