/**
 * The table of all `trellis` commands. The parser, help and shell completion read it, and a test compares it with the
 * daemon's operations.
 *
 * Users and scripts depend on these names. When you rename a command or flag, keep the old name as its `alias`. Names
 * reserved for future releases are in `reserved-commands.ts`.
 */
import { adviceCommands } from './table-advice.ts';
import { clusterCommands } from './table-cluster.ts';
import { desiredCommands } from './table-desired.ts';
import { filesCommands } from './table-files.ts';
import { firewallCommands } from './table-firewall.ts';
import { hostCommands } from './table-hosts.ts';
import { jobCommands } from './table-jobs.ts';
import { leaseCommands } from './table-leases.ts';
import { monitoringCommands } from './table-monitoring.ts';
import { operatorCommands } from './table-operators.ts';
import { serviceCommands } from './table-services.ts';
import { siteCommands } from './table-sites.ts';
import { storageCommands } from './table-storage.ts';
import type { Command } from './spec.ts';

export const commands: readonly Command[] = [
  ...clusterCommands,
  ...operatorCommands,
  ...hostCommands,
  ...desiredCommands,
  ...adviceCommands,
  ...serviceCommands,
  ...jobCommands,
  ...siteCommands,
  ...filesCommands,
  ...firewallCommands,
  ...storageCommands,
  ...leaseCommands,
  ...monitoringCommands,
];
