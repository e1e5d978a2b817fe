/** Backs storage up to restic repositories. */
import { definePlugin } from '../../daemon/plugin.ts';
import { agentKey, BackupAgent } from './tasks/agent.ts';
import { backupOperations } from './operations/backups.ts';
import { passwordOperations } from './operations/passwords.ts';
import { repositoryOperations } from './operations/repositories.ts';
import { backupsKey } from './service.ts';
import { backupsTopic } from './tasks/status.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { handle } from '../../daemon/sdk/operations.ts';
import { restoreCommands } from './restore/commands.ts';

export default definePlugin({
  operations: (tools) => [
    ...repositoryOperations(tools),
    ...passwordOperations(tools),
    ...backupOperations(tools),
    // The code for restoring is loaded on first use.
    handle(restoreCommands['backup restore'], async (context, given) =>
      (await import('./restore/restore.ts')).restore(context, given),
    ),
    handle(restoreCommands['backup download'], async (context, given) =>
      (await import('./restore/download.ts')).download(context, tools, given),
    ),
  ],
  host: (context) => {
    const agent = new BackupAgent(context);
    return {
      plugin: backgroundPlugin(backupsTopic, agent),
      services: { [backupsKey]: agent, [agentKey]: agent },
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
    };
  },
});
