/** Implements `trellis status`. */
import { nodeOf, type Operation } from '../operation.ts';
import { monitoringCommands as commands } from '../../commands/core/monitoring.ts';
import { handle } from '../handle.ts';
import { statusOf } from '../../health/status.ts';

export const statusOperations: readonly Operation[] = [
  // `all` and `redundancy` affect only the CLI's text output. The response is always complete.
  handle(commands.status, (context, given) =>
    statusOf(nodeOf(context, given), context.clock.wallMs(), context.leases),
  ),
];
