/** Registers the restore operations. Their code is loaded on first use. */
import { handle } from '../../../daemon/operations/handle.ts';
import type { Operation } from '../../../daemon/operations/operation.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { restoreCommands } from './commands.ts';

export function restoreOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(restoreCommands['backup restore'], async (context, given) =>
      (await import('./restore.ts')).restore(context, given),
    ),
    handle(restoreCommands['backup download'], async (context, given) =>
      (await import('./download.ts')).download(context, tools, given),
    ),
  ];
}
