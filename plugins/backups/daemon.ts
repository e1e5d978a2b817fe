/** Backs storage up to restic repositories. */
import { definePlugin } from '../../daemon/process/plugin.ts';
import { agentKey, BackupAgent, loadActions } from './tasks/agent.ts';
import { backupOperations } from './operations/backups.ts';
import { repositoryOperations } from './operations/repositories.ts';
import { backupsKey } from './service.ts';
import { lacks, unavailable } from './tasks/identity.ts';
import { backupsTopic, deployedRepository } from './tasks/status.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { restoreCommands } from './restore/commands.ts';
import { invalid } from '../../daemon/base/errors.ts';
import {
  nodeOf,
  type Operation,
  type OperationContext,
} from '../../daemon/operations/operation.ts';
import { secretSource } from '../api.ts';
import type { PasswordTest } from './answers.ts';
import commands from './commands.ts';
import { parsePassword } from './credentials.ts';
import { failure } from './restic/errors.ts';
import { optionsOf } from './operations/forward.ts';
import { handle, type ParamsOf } from '../../daemon/operations/handle.ts';
import { selfHost } from '../../daemon/member/self.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';

/** restic retries an unreachable server for many minutes. */
const testMsMax = 45_000;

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

/** Tests and adds passwords of a repository on this host, before the secrets plugin changes the password's secret. */
function passwordOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['repository test-password'], (context, given) => test(context, tools, given)),
    handle(commands['repository add-key'], async (context, { name, secretValue }) => {
      const parsed = parsePassword(secretValue);
      if ('fault' in parsed) throw invalid(`invalid password: ${parsed.fault}`);
      const restic = await tools.plugin(agentKey).open(name, optionsOf(context));
      await (await loadActions()).addKey(restic, secretValue, optionsOf(context));
      return null;
    }),
  ];
}

async function test(
  context: OperationContext,
  tools: HostTools,
  { name, secretValue, version = '' }: ParamsOf<(typeof commands)['repository test-password']>,
): Promise<PasswordTest> {
  const [node, agent] = [nodeOf(context), tools.plugin(agentKey)];
  const repository = deployedRepository(node, name);
  const identity = agent.probe.identity(repository);
  // The stored password may be the wrong one, so it cannot be used to identify the repository now.
  if (identity.holders.length > 0 && lacks(identity, node.self.host))
    throw unavailable(repository, identity, [selfHost(node)]);
  const restic = await agent.resticFor(repository);
  const stored = { name: restic.repository.passwordSecret, version };
  if (secretValue === undefined && tools.plugin(secretSource).missing([stored]).length > 0)
    throw failure('secret', 'no online host has that password', 'run `trellis secret vault`');
  const password = secretValue ?? tools.plugin(secretSource).textOf(stored);
  const timeout = context.timers.timeout(testMsMax);
  const options = { ...optionsOf(context), signal: AbortSignal.any([context.signal, timeout]) };
  try {
    return await (await loadActions()).testPassword(restic.withPassword(password), options);
  } catch (error) {
    if (!timeout.aborted) throw error;
    throw failure('unreachable', `repository ${name} does not respond`, 'check its server');
  }
}
