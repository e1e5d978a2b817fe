/**
 * The table of all `trellis` commands. The parser, help and shell completion read it, and a test compares it with the
 * daemon's operations.
 *
 * Users and scripts depend on these names. When you rename a command or flag, keep the old name as its `alias`.
 */
import { pluginCommands } from '../../plugins/generated/commands.ts';
import { cliCommands, type AnswersOf } from './command.ts';
import { adviceCommands } from './commands/advice.ts';
import { clusterCommands } from './commands/cluster.ts';
import { containerCommands } from './commands/containers.ts';
import { contextCommands } from './commands/contexts.ts';
import { deploymentCommands } from './commands/deployments.ts';
import { desiredCommands } from './commands/desired.ts';
import { hostCommands } from './commands/hosts.ts';
import { jobCommands } from './commands/jobs.ts';
import { leaseCommands } from './commands/leases.ts';
import { monitoringCommands, toolCommands } from './commands/monitoring.ts';
import { operatorCommands } from './commands/operators.ts';
import { serviceCommands } from './commands/services.ts';
import { approvalCommands } from './commands/approval.ts';
import { environmentCommands } from './commands/environments.ts';
import { totpCommands } from './commands/totp.ts';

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

declare module '../operations/call.ts' {
  interface Answers extends AnswersOf<typeof sections> {}
}
