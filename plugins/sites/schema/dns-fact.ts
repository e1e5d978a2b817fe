/** The status that a load balancer publishes while `dns.records` is on. */
import { z } from 'zod';
import { defineFact } from '../../../crdt/facts/topic.ts';
import { listOf, numberOrZero, textOrEmpty, type Parsed } from '../../../crdt/shapes.ts';

export const reportedNamesMax = 1_000;

const nameReport = z.object({
  name: z.string(),
  state: z.enum(['ok', 'waiting', 'foreign', 'failing']).catch('failing'),
  /** The records that the provider had at the last check, such as 'A 192.0.2.1'. */
  records: listOf(z.string()),
  reason: textOrEmpty,
});

export const dnsTopic = defineFact(
  'dns-records',
  z.object({
    /** The epoch of the lease, or 0 if this host does not hold it. */
    epoch: numberOrZero,
    /** Why this host cannot update records, or ''. */
    obstacle: textOrEmpty,
    names: listOf(nameReport, reportedNamesMax),
  }),
);

export type NameReport = Parsed<typeof nameReport>;
