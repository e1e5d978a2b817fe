/** Implements `trellis project deployments` with its `--log` and `--confirm`. */
import { definedFields } from '../../base/defined.ts';
import { ClusterError } from '../../base/errors.ts';
import { warningMark } from '../../answers/wire.ts';
import type { DeploymentOutput } from '../../answers/deployment.ts';
import { askForConfirmation } from '../../commands/confirm.ts';
import { when } from '../../commands/layout.ts';
import { plainText } from '../../commands/plain-text.ts';
import { progressHooks, printAnswer } from '../show.ts';
import type { Run } from '../../commands/spec.ts';

export async function run(run: Run): Promise<void> {
  const { client, terminal, params } = run;
  const [isLog, isConfirm] = [params['log'] ?? params['follow'], params['confirm']];
  const named = {
    project: String(params['project']),
    ...definedFields({
      number: params['number'] as number | undefined,
      env: params['env'] as string | undefined,
    }),
  };
  if (isLog && isConfirm) {
    const reason = '--log and --confirm cannot be combined';
    throw new ClusterError('USAGE', { reason, command: 'project deployments' });
  }
  if (params['rehearse'] && !isConfirm)
    throw new ClusterError('USAGE', {
      reason: '--rehearse needs --confirm',
      command: 'project deployments',
    });
  if (isLog) {
    const onData = (data: unknown): void => {
      const lines = (data as DeploymentOutput).text.split('\n').map((line) => plainText(line));
      terminal.out(run.options.isJson ? `${JSON.stringify(data)}\n` : lines.join('\n'));
    };
    await client.call(
      'project/deployment-log',
      { ...named, follow: params['follow'] === true },
      { onData },
    );
  } else if (isConfirm) {
    const held = await client.call('project/confirm-deployment', { ...named, dryRun: true });
    const age = `the data was measured at ${when(held.at)}, when the deployment was held; if the project has run since you copied its data, the copy lacks those writes`;
    await askForConfirmation(run, [...held.dataChanges, age]);
    const confirmed = {
      ...named,
      number: held.number,
      noWait: params['noWait'] === true,
      ...(params['rehearse'] === true && { rehearse: true }),
    };
    const hooks = progressHooks(run);
    // The deployment may take long, or never begin.
    if (run.options.isConfirmed)
      for (const text of [...held.dataChanges, age]) hooks.onProgress?.(warningMark + text);
    const done = await client.call('project/confirm-deployment', confirmed, hooks);
    printAnswer(run, [run.options.isJson ? done : { ...done, dataChanges: [] }]);
  } else printAnswer(run, await client.call('project/deployments', named));
}
