/** Builds simple plans for minimal nodes. Instances are placed round-robin, whether or not the hosts are alive. */
import type { Hash, SessionId } from '../../../crdt/ids.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import type { CommittedPlan } from '../../../daemon/node-api.ts';

export function planOf(
  inputs: PlanInputs,
  { seq, author }: { readonly seq: number; readonly author: number },
): CommittedPlan {
  const pointerHash = `${seq}.${author}` as Hash;
  const placements = inputs.services.flatMap(({ id, name, count }, first): Placement[] => {
    const { perRole } = count;
    const instances = perRole === undefined ? inputs.hosts.length : perRole.min;
    return Array.from({ length: instances }, (_, index) => ({
      service: id,
      serviceName: name,
      slot: String(index),
      host: inputs.hosts[(perRole === undefined ? index : index + first) % inputs.hosts.length]!.id,
    }));
  });
  return {
    pointer: {
      env: inputs.env,
      planEpoch: 0,
      seq,
      inputHash: pointerHash,
      inputBlob: pointerHash,
      blob: pointerHash,
      author: { session: '' as SessionId },
      after: '',
      past: [],
      decided: null,
      heads: {},
    },
    pointerHash,
    inputs,
    plan: {
      v: 1,
      env: inputs.env,
      inputHash: pointerHash,
      placements,
      unplaceable: [],
      warnings: [],
    },
    isAccepted: true,
  };
}
