/** The status that a host publishes about the ports that it forwards to services. */
import { z } from 'zod';
import { listOf, numberOrZero, optional, recordOf, textOrEmpty } from '../shapes.ts';
import { defineFact } from './topic.ts';

export const namesTopic = defineFact(
  'names',
  z.object({
    virtualAddress: textOrEmpty,
    ports: numberOrZero,
    /**
     * An opaque token for each load-balanced '<service>/<port>'. It changes whenever the host's rules start routing that
     * port to different containers.
     */
    leads: optional(recordOf(z.string())),
    /** The cluster-wide port numbers that another program uses, such as 'tcp/20001'. */
    taken: listOf(z.string()),
    /** The TCP ports that the planner should avoid. */
    listening: listOf(z.number()),
    faults: listOf(
      z.object({
        item: z.string(),
        code: textOrEmpty,
        message: textOrEmpty,
        /** Another program holds the item's published port, so the firewall must leave it alone. Older releases omit it. */
        isDisputed: optional(z.boolean()),
      }),
    ),
    /** The published ports that are open. Omitted by older releases, without rules, and if there are too many. */
    open: optional(z.array(z.string())),
  }),
);
