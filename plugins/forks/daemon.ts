/** Runs isolated copies of projects: forks, rehearsals, verified backups and previews. */
import { definePlugin } from '../../daemon/process/plugin.ts';
import { Forks, forksKey } from './runner/forks.ts';
import { verifyDue } from './runner/verifier.ts';
import { forkOperations } from './operations/fork.ts';
import { hostOperations } from './operations/on-host.ts';
import { settingOperations } from './operations/settings.ts';
import { PreviewPoller } from './previews.ts';

export default definePlugin({
  operations: (tools) => [...forkOperations, ...settingOperations, ...hostOperations(tools)],
  host: (context) => {
    const forks = new Forks(context);
    const previews = new PreviewPoller(forks);
    const { timers } = context;
    return {
      plugin: {
        name: 'forks',
        start: () =>
          Promise.resolve({
            reconcile: (view) => {
              forks.view = view;
              return Promise.resolve({ changes: [], failures: [] });
            },
            stop: () => forks.stop(),
            purge: () => forks.purge(),
          }),
      },
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      services: { [forksKey]: forks },
      background: {
        start: () => {
          forks.start();
          timers.loop(15_000, (signal) => verifyDue(forks, signal));
          timers.loop(2_000, (signal) => previews.round(signal));
        },
      },
    };
  },
});
