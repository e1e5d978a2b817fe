/**
 * The table of all `trellis` commands. The parser, help and shell completion read it, and a test compares it with the
 * daemon's operations.
 *
 * Users and scripts depend on these names. When you rename a command or flag, keep the old name as its `alias`.
 */
import { pluginCommands } from '../../plugins/generated/commands.ts';
import { cliCommands, type AnswersOf } from './command.ts';
import { adviceCommands } from './core/advice.ts';
import { clusterCommands } from './core/cluster.ts';
import { containerCommands } from './core/containers.ts';
import { contextCommands } from './core/contexts.ts';
import { deploymentCommands } from './core/deployments.ts';
import { desiredCommands } from './core/desired.ts';
import { hostCommands } from './core/hosts.ts';
import { jobCommands } from './core/jobs.ts';
import { leaseCommands } from './core/leases.ts';
import { monitoringCommands, toolCommands } from './core/monitoring.ts';
import { operatorCommands } from './core/operators.ts';
import { serviceCommands } from './core/services.ts';
import { approvalCommands } from './core/approval.ts';
import { environmentCommands } from './core/environments.ts';
import { totpCommands } from './core/totp.ts';

const sections = [
  clusterCommands,
  contextCommands,
  operatorCommands,
  totpCommands,
  hostCommands,
  desiredCommands,
  approvalCommands,
  adviceCommands,
  serviceCommands,
  deploymentCommands,
  containerCommands,
  jobCommands,
  ...pluginCommands,
  leaseCommands,
  environmentCommands,
  monitoringCommands,
  toolCommands,
] as const;

export const commands = cliCommands(...sections);

declare module './call.ts' {
  interface Answers extends AnswersOf<typeof sections> {}
}
