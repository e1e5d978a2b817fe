/** Backs storage up to restic repositories. */
import { definePlugin } from '../../daemon/plugin.ts';
import { agentKey, BackupAgent } from './tasks/agent.ts';
import { backupOperations } from './operations/backups.ts';
import { passwordOperations } from './operations/passwords.ts';
import { repositoryOperations } from './operations/repositories.ts';
import { restoreOperations } from './restore/operations.ts';
import { backupsKey } from './service.ts';
import { backupsTopic } from './tasks/status.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';

export default definePlugin({
  operations: (tools) => [
    ...repositoryOperations(tools),
    ...passwordOperations(tools),
    ...backupOperations(tools),
    ...restoreOperations(tools),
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
