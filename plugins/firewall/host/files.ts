/** The firewall plugin's files: the rules to load at boot, and the state that persists across daemon restarts. */
import { z } from 'zod';
import { keepDomainLine } from '../../../daemon/system/selinux.ts';
import { validEntries } from './allowlist.ts';
import { type OutgoingLimits, validLimits } from '../schema/outgoing.ts';
import { defineState } from '../../../daemon/system/state.ts';
import type { Parsed } from '../../../crdt/shapes.ts';

export const bootRulesName = 'kept.nft';
export const bootScriptName = 'restore.sh';

export const bootScript = `#!/bin/sh
# Written by the trellis daemon: loads the firewall rules that were kept, at boot and without it. Safe to run again.
here=$(dirname -- "$0")
${keepDomainLine}
exec nft -f "$here/${bootRulesName}"
`;

const port = z.int();
const protocol = z.enum(['tcp', 'udp']);
const texts = z.array(z.string());
const entry = z.object({ protocol, first: port, last: port, from: texts.nullable() });
const listener = z.object({ protocol, port, program: z.string() });
const limits = z.object({ deny: texts, allow: texts }).transform(validLimits);
/** `zone` is the firewalld zone, or '' for ufw. */
const opening = z.object({ tool: z.enum(['ufw', 'firewalld']), port, zone: z.string() });

const shape = z.object({
  /** The last allowlist that was confirmed not to lock anyone out. */
  kept: z.array(entry).transform(validEntries).nullable(),
  /** The confirmed restrictions on outgoing traffic. */
  outgoing: limits.optional(),
  /** The processes that were listening when the `closed` policy was applied, or null under any other policy. */
  taken: z.array(listener).nullable(),
  /** For each member, the addresses that it last reported and those that its connections came from, newest first. */
  members: z.record(z.string(), z.object({ said: texts, seen: texts })).default({}),
  sshPorts: z.array(port).default([]),
  /**
   * The bridges of shared container networks. They are saved because containers keep running while the engine is
   * unresponsive.
   */
  sharedBridges: texts.default([]),
  /** The ports that Trellis has opened in another firewall. */
  opened: z.array(opening).default([]),
});

export type Opening = Parsed<typeof opening>;
export type State = Omit<Parsed<typeof shape>, 'outgoing'> & {
  readonly outgoing?: OutgoingLimits | undefined;
};

export const firewallState = defineState({
  name: 'state.json',
  shape: shape.loose(),
  empty: { kept: null, taken: null, members: {}, sshPorts: [], sharedBridges: [], opened: [] },
  ifDamaged: {
    report:
      'the `closed` firewall policy now allows all ports that were in use, and ports that Trellis opened in ufw or firewalld stay open; check `trellis firewall show`',
  },
});
