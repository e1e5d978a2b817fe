/** `trellis env set approval plans|off`. */
import { approvalPointer } from '../../../crdt/approval.ts';
import { decidedOf, isSameDecision } from '../../../crdt/decided.ts';
import { count } from '../../../crdt/listed.ts';
import type { NodeApi } from '../../node-api.ts';
import { nodeOf } from '../operation.ts';
import type { EnvSetting } from '../operation-hooks.ts';
import { isApprovalOn } from './approval.ts';
import { editAndPlan } from './planning.ts';
import { invalid, refuse } from '../../base/errors.ts';
import { isPlanStale } from '../../health/plans/waiting-steps.ts';

export const approvalSetting: EnvSetting = {
  set: (context, options, words) => {
    const node = nodeOf(context, options);
    const value = words.join(' ');
    if (value !== 'plans' && value !== 'off')
      throw invalid(`approval must be plans, changes or off, not ${JSON.stringify(value)}`);
    const isNew = !isApprovalOn(node) && node.envView().approval === undefined;
    if (value === 'plans' && isNew) assertMayTurnOn(node);
    const message = `environment ${node.env}: approval ${value}`;
    const leaf = value === 'off' ? null : value;
    const puts = [{ object: 'settings', pointer: approvalPointer, value: leaf } as const];
    return editAndPlan(context, { ...options, changesPlan: true }, { message, puts });
  },
  show: ({ approval }) => approval,
};

function assertMayTurnOn(node: NodeApi): void {
  const { operators } = node.approvals();
  if (operators.length < 2)
    refuse(
      `approval takes two operators who may change environment ${node.env}, but it has ${count(operators.length, 'such operator')}`,
      'add one with `trellis operator add NAME`, and have them run `trellis operator enter`',
    );
  const active = node.committedPlan()?.inputs;
  const isApplied =
    active === undefined
      ? !isPlanStale(node)
      : isSameDecision(decidedOf(active), decidedOf(node.planInputs()));
  if (isApplied) return;
  refuse(
    'approval cannot be turned on while saved changes have not been applied',
    'review them with `trellis plan`, and apply or undo them first',
  );
}
