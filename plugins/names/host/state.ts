/** The names plugin's state across restarts. */
import { z } from 'zod';
import { defineState } from '../../../daemon/system/state.ts';
import type { Parsed } from '../../../crdt/shapes.ts';

const texts = z.array(z.string()).default([]);
/** Targets ('address:port'), keyed by port number, or by 'address:port' for a service address. */
const targets = z.record(z.string(), texts).default({});

const shape = z.object({
  v: z.literal(1),
  /** The virtual address that Trellis added to lo. */
  virtualAddress: z.string().nullable().default(null),
  /** The service addresses that Trellis added to this host. */
  ownAddresses: texts,
  rules: z.object({ desired: z.string(), printed: z.string() }).nullable().default(null),
  /** The targets that each UDP port had when its conntrack entries were last deleted. */
  udp: targets,
  /**
   * The last known targets of the TCP ports of exclusive services (those that run on one host at a time). An entry is
   * kept while its service has no running instance.
   */
  exclusive: targets,
  /** The last targets of undeclared ports, by service address. */
  otherPorts: targets,
  /** The published ports that are forwarded to services, such as 'tcp/8080'. */
  fixed: texts,
  /** The host's DNS servers, or null if they have never been read. */
  nameServers: z.object({ bootId: z.string(), now: texts, former: texts }).nullable().default(null),
  /** Whether the engine has been seen to have its own iptables rules. */
  hasEngineRules: z.boolean().default(false),
});

export type NamesState = Parsed<typeof shape>;

export const namesState = defineState({
  name: 'applied.json',
  shape: shape.loose(),
  empty: shape.parse({ v: 1 }),
  ifDamaged: { report: 'addresses and rules of removed services may remain until the next reboot' },
});
