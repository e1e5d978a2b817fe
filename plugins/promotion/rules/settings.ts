/** The keys of `trellis env set` for direct edits and for approval of changes. */
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import { ClusterError } from '../../../daemon/errors.ts';
import { nodeOf } from '../../../daemon/operations/member-access.ts';
import type { EnvSetting } from '../../../daemon/operations/operation-hooks.ts';
import { editAndPlan } from '../../../daemon/operations/planning/planning.ts';
import { approvesChangesPointer, directPointer } from '../schema.ts';
import { approvalSetting } from '../../../daemon/operations/planning/approval-setting.ts';

function rule(
  key: string,
  pointer: string,
  leaves: Readonly<Record<string, LeafValue>>,
): EnvSetting['set'] {
  return (context, options, words) => {
    const word = words.join(' ');
    if (!Object.hasOwn(leaves, word))
      throw new ClusterError('INVALID', {
        reason: `${key} must be ${Object.keys(leaves).join(' or ')}, not ${JSON.stringify(word)}`,
      });
    const message = `environment ${nodeOf(context).env}: ${key} ${word}`;
    return editAndPlan(
      context,
      { ...options, noPlan: true },
      { message, puts: [{ object: 'settings', pointer, value: leaves[word]! }] },
    );
  };
}

const setApproval = rule('approval', approvesChangesPointer, { changes: true, off: null });

export const settings: Readonly<Record<string, EnvSetting>> = {
  direct: {
    set: rule('direct', directPointer, { yes: null, admin: 'admin', no: 'no' }),
    show: ({ direct }) => direct,
  },
  // Extends the core's setting of the same name, which handles `plans`.
  approval: {
    set: async (context, options, words) => {
      const { approvesChanges, approval } = nodeOf(context).envView();
      if (words[0] === 'changes' || (words[0] === 'off' && approvesChanges === true)) {
        const answer = await setApproval(context, options, words);
        if (words[0] === 'changes' || approval === undefined) return answer;
      }
      return await approvalSetting.set(context, options, words);
    },
    show: ({ approval, approvesChanges }) =>
      [approval ?? [], approvesChanges ? 'changes' : []].flat().join(', ') || undefined,
  },
};
