/** Commands for the approval of plans by a second operator. */
import type { EditAnswer, PlanAnswer } from '../../answers/edit.ts';
import { command, section, typed } from '../command.ts';
import {
  editsConfiguration,
  confirmDryRun,
  dryRunFlag,
  mutation,
  serviceTimeoutFlag,
  waitFlag,
  watchFlag,
} from '../flags.ts';
import { planApproved } from '../views/desired.ts';
import { editView } from '../views/edits.ts';

const idArg = {
  name: 'ID',
  param: 'id',
  pattern: [/^[0-9a-f]{32}$/, 'must be the 32 characters that `trellis plan` prints'],
} as const;

export const approvalCommands = section('desired state', {
  'plan approve': command({
    summary: 'Approve the pending changes that `trellis plan` showed',
    about:
      'With `trellis env set approval plans`, a plan is deployed once two different operators have signed it. Operators sign their own changes by ' +
      'making them. Fails with STALE if the changes are no longer those that the ID stands for.',
    ...editsConfiguration,
    positionals: [idArg],
    flags: [
      { ...waitFlag, summary: 'Wait until the services are healthy or have failed' },
      watchFlag,
      serviceTimeoutFlag,
    ],
    examples: ['trellis plan approve 5d41402abc4b2a76b9719d911017c592 --wait'],
    audited: ['id'],
    answer: typed<PlanAnswer>(),
    view: planApproved,
  }),
  'plan withdraw': command({
    summary: 'Revert all changes that await approval',
    about: 'Any operator can withdraw them. Running services are not affected.',
    ...mutation('operator'),
    positionals: [idArg],
    flags: [dryRunFlag],
    examples: ['trellis plan withdraw 5d41402abc4b2a76b9719d911017c592'],
    audited: ['id'],
    answer: typed<EditAnswer>(),
    view: editView,
    confirm: confirmDryRun,
  }),
});
