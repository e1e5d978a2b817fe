/** Commands that show or apply the planner's recommendations. */
import type { Command } from './spec.ts';
import { dryRunFlag, seenPlanFlag } from './table-cluster.ts';

export const adviceCommands: readonly Command[] = [
  {
    words: ['plan', 'advise'],
    section: 'desired state',
    summary: 'hosts that are not needed, and what would give everything a place',
    about:
      'Plans slightly different clusters: without a host, with a role for a spare one, with one more, with instances elsewhere. ' +
      'Changes nothing; each recommendation names the command that carries it out.',
    examples: ['trellis plan advise'],
    call: 'plan/advise',
    view: 'planAdvice',
  },
  {
    words: ['plan', 'make-room'],
    section: 'desired state',
    summary: 'move instances with care, to give others a place or end an overbooking',
    about:
      'Services that are `relocatable: yes` are moved without it. Here others are moved, too, except for those that are `relocatable: no`: ' +
      '`trellis plan advise` says which.',
    flags: [{ ...dryRunFlag, view: 'planRoom' }, seenPlanFlag],
    examples: ['trellis plan make-room --dry-run', 'trellis plan make-room'],
    call: 'plan/make-room',
    view: 'planRoom',
  },
];
