/** Commands about firewall. */
import type { Command } from './spec.ts';

export const firewallCommands: readonly Command[] = [];
