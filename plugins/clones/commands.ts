/** Commands for copied machines and disk images. */
import {
  booleanFlag,
  confirmDryRun,
  dryRunFlag,
  mutation,
  readOnlyAccess,
} from '../../daemon/commands/flags.ts';
import type { ReportAnswer } from './protocol.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';

export interface MachineAnswer {
  /** The actions that were taken, or that a dry run would take. */
  readonly plan: readonly string[];
  readonly next: string;
}

const onThisMachine = {
  ...mutation('local'),
  isSocketOnly: true,
  timeLimitMs: 300_000,
  answer: typed<MachineAnswer>(),
  view: ({ next }: MachineAnswer): string => next,
  confirm: confirmDryRun,
} as const;

export default section('hosts', {
  'host reid': command({
    summary: 'Give a copied machine a new identity, so that it can join as a new host',
    about:
      'Run this on a machine that is quarantined because its disk comes from another host. It stops the copied containers and deletes the copied keys, ' +
      'secrets and cluster state. The original host stays a member. Storage and volumes are kept.\n\n' +
      'If the machine is the same host with new hardware, run `trellis host ack HOST` on another host instead, or use --keep if no other host is running.',
    ...onThisMachine,
    flags: [
      booleanFlag('keep', 'Keep the identity and end the quarantine; the original must be off'),
      booleanFlag('force', 'Replace the identity even if this machine is not quarantined'),
      dryRunFlag,
    ],
    examples: ['trellis host reid', 'trellis host reid --keep'],
  }),
  'prepare-image': command({
    summary: 'Remove the identity of this machine before you copy its disk',
    about:
      "Deletes the host's keys, ID, audit log and random pool, and the system's machine ID, random seed and credential secret. " +
      'Power the machine off afterwards. Every machine that boots from the disk creates its own identity. A member must run `trellis leave` first.',
    ...onThisMachine,
    flags: [dryRunFlag],
    examples: ['trellis prepare-image', 'trellis prepare-image --dry-run'],
  }),
  'machine report': command({
    summary: 'Receive the signed report of a quarantined machine',
    ...readOnlyAccess,
    access: 'public',
    answer: typed<ReportAnswer>(),
  }),
});
