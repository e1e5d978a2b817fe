import type { HostId } from '../../../crdt/ids.ts';
import type { VoterHost } from '../../../daemon/lease/chain/voters.ts';

/** Builds a live, eligible host that has just started, with `changes` applied. */
export function voterHost(host: HostId, changes: Partial<VoterHost> = {}): VoterHost {
  return {
    host,
    deadForMs: null,
    location: '',
    isWitness: false,
    heldCount: 0,
    isNever: false,
    isMute: false,
    hasForgotten: false,
    isLeaving: false,
    ...changes,
  };
}
