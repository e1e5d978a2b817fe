/** Commands that show or apply recommendations for fitting all instances onto the hosts. */
import { dryRunFlag, expectedPlanFlag, readOnlyAccess, mutation } from '../flags.ts';
import { command, section, typed } from '../command.ts';
import { planAdvice, planRoom } from '../views/desired.ts';
import type { AdviceAnswer, PlanAnswer } from '../../answers/edit.ts';

export const adviceCommands = section('desired state', {
  'plan advise': command({
    summary: 'Recommend hosts to add or remove so that every instance fits',
    about:
      'Simulates small changes to the cluster: removing a host, giving a spare host a role, adding a host, or moving instances. ' +
      'Nothing is changed. Each recommendation includes the command that applies it.',
    ...readOnlyAccess,
    examples: ['trellis plan advise'],
    answer: typed<AdviceAnswer>(),
    view: planAdvice,
  }),
  'plan make-room': command({
    summary: 'Move instances to make room for unplaced ones or relieve overcommitted hosts',
    about:
      'Services with `relocatable: yes` are moved automatically. This command also moves other services, except those with `relocatable: no`. ' +
      'Run `trellis plan advise` to see which instances would move.',
    ...mutation('operator'),
    flags: [{ ...dryRunFlag, view: planRoom }, expectedPlanFlag],
    examples: ['trellis plan make-room --dry-run', 'trellis plan make-room'],
    answer: typed<PlanAnswer>(),
    view: planRoom,
  }),
});
