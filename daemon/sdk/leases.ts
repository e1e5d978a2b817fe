/** Leases, their holders and their voters. */
export type { LeaseApi } from '../exclusive/api.ts';
export { leaseTopic } from '../exclusive/facts.ts';
export type { Hold, WithLease } from '../exclusive/hold.ts';
export { jobLeaseOf } from '../exclusive/periodic-tasks.ts';
export { isVoterMajority, reportedVoters } from '../exclusive/reported-leases.ts';
export { pauseEveryMs } from '../lease/holder/gate.ts';
export { majorityOf } from '../lease/model.ts';
export { resolveProfile } from '../lease/profiles.ts';
export { quorumOf } from '../health/state/quorum.ts';
export { leaseWorld } from '../operations/leases/lease-commands.ts';
export {
  holderOf,
  holderOfStorage,
  hostName,
  worldOf,
  type LeaseWorld,
} from '../health/state/lease-view.ts';
