/** Views of firewall. */
import type { Views } from './view.ts';

export const firewallViews: Views = {};
