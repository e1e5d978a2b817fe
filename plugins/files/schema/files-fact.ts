/** The status in which a host reports whether it could write the managed configuration files to its file system. */
import { z } from 'zod';
import { defineFact } from '../../../crdt/facts/topic.ts';
import { textOrEmpty, listOf } from '../../../crdt/shapes.ts';

export const fileFaultsMax = 100;

const fault = z.object({ path: textOrEmpty, reason: textOrEmpty, todo: textOrEmpty });

export const filesTopic = defineFact(
  'files',
  z.object({
    v: z.literal(1).catch(1),
    /** The hash of the plan from which the host last wrote its configuration files, or '' if it has no plan. */
    plan: textOrEmpty,
    faults: listOf(fault, fileFaultsMax),
  }),
);
