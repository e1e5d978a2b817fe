/** Implements the commands that back up the cluster, and runs the daily backup. */
import { isAbsolute } from 'node:path';
import { ClusterError, invalid } from '../../daemon/base/errors.ts';
import { memberOf } from '../../daemon/operations/operation.ts';
import { warningMark } from '../../daemon/answers/wire.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { vaultHosts } from '../secrets/service.ts';
import commands from './commands.ts';
import { ClusterBackups, clusterBackupsKey } from './daily.ts';
import { factSchema, factsOf, ownTargets } from './status.ts';
import { latestAttempt, ownCopies, statusOf, clusterBackupTopic } from './status.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { isOnline } from '../../crdt/model.ts';
import type { BackupFact } from './status.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { handle } from '../../daemon/operations/handle.ts';
import { runOn } from '../../daemon/operations/find-host.ts';
import { selfHost } from '../../daemon/member/self.ts';
import { isPlanStale } from '../../daemon/health/plans/waiting-steps.ts';

export default definePlugin({
  operations: (tools) => [
    handle(commands['backup create'], {
      privilege: ({ file }) => `write ${file}`,
      run: (context, given) => {
        const node = memberOf(context, given);
        if (!isAbsolute(given.file)) throw invalid('file must be an absolute path');
        if (isPlanStale(node))
          context.progress(
            `${warningMark}the backup includes saved changes that are not deployed; \`trellis plan\` shows them`,
          );
        context.progress('writing and verifying the backup');
        return tools.plugin(clusterBackupsKey).create(given, context.signal);
      },
    }),
    handle(commands['backup copies'], (context, given) =>
      statusOf(memberOf(context, given), context.clock.wallMs()),
    ),
    handle(commands['backup cluster'], async (context, given) => {
      const node = memberOf(context, given);
      const hosts = (vaultHosts(node, context.leases) ?? []).filter(isOnline);
      if (hosts.length === 0) {
        const reason = 'no vault host is known to be online';
        const todo = 'run `trellis secret vault`';
        throw new ClusterError('VAULT_UNAVAILABLE', { what: 'cannot back up', reason, todo });
      }
      // The responses replace the published facts, which may arrive later.
      const facts = new Map(factsOf(node));
      let deliver = true;
      for (const host of hosts) {
        context.progress(`backing up the cluster on ${host.name}`);
        const call = callOf('backup/write', { deliver });
        const fact = factSchema.parse(await runOn(context, host, call)) as BackupFact;
        facts.set(host.id, fact);
        if (latestAttempt([fact], ownCopies)?.failure === undefined) deliver = false;
      }
      return statusOf(node, context.clock.wallMs(), facts);
    }),
    handle(commands['backup write'], (context, given) => {
      const node = memberOf(context, given);
      const hosts = (vaultHosts(node, context.leases) ?? []).filter(isOnline);
      // The first host that could write its copy delivers. Later ones take only the repositories that it lacks.
      const deliverers = given.deliver ? [selfHost(node), ...hosts] : hosts;
      return tools.plugin(clusterBackupsKey).run(ownTargets(node, deliverers));
    }),
  ],
  host: (context) => {
    const backups = new ClusterBackups(context);
    return {
      services: { [clusterBackupsKey]: backups },
      background: backups,
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      plugin: backgroundPlugin(clusterBackupTopic),
    };
  },
});
