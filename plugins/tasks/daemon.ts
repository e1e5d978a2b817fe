/** Runs commands as root on selected hosts. */
import { join } from 'node:path';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { logsKey } from '../logs/service.ts';
import { isInContainer } from '../../daemon/system/container.ts';
import { taskOperations } from './operations/tasks.ts';
import { runnerKey, TaskRunner } from './runner.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';

const name = 'tasks';
const disabled = {
  reason: 'the daemon was started with --no-tasks',
  todo: 'restart it without that flag to allow commands',
};
const contained = {
  reason: 'the daemon runs in a container',
  todo: 'install it on the host to run commands there',
};

export default definePlugin({
  operations: taskOperations,
  host: (context) => {
    const runner = new TaskRunner({
      ...context.statePlace(name),
      runDir: join(context.runDir, name),
      log: context.log,
      timers: context.timers,
      hostName: () => context.member.ownFact.hostName(),
      logs: () => context.find(logsKey),
      refusal: () => (context.refusesTasks ? disabled : isInContainer() ? contained : null),
    });
    return {
      plugin: backgroundPlugin(name, { start: () => runner.load(), purge: () => runner.purge() }),
      services: { [runnerKey]: runner },
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
    };
  },
});
