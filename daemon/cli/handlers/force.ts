/**
 * Implements `lease force-active` and `env force-voters`. Both explain the risk and require two confirmations: `y` or
 * `--yes`, and then typing the name or passing `--confirm`. A single mistake must not be able to start a second copy of
 * a database.
 */
import { ClusterError } from '../../base/errors.ts';
import { askForConfirmation, dryRun } from '../../commands/confirm.ts';
import { printAnswer, callOperation } from '../show.ts';
import type { Run } from '../../commands/spec.ts';

export async function run(run: Run): Promise<void> {
  const { command, params, terminal } = run;
  const preview = await dryRun(run);
  if (params['dryRun'] === true) return printAnswer(run, preview);
  const { plan = [], from } = preview;
  const { name, confirm } = params;
  const expected = Array.isArray(name) ? name.join(' ') : null;
  const argument = expected === null ? 'ENV' : JSON.stringify(expected);
  await askForConfirmation(run, plan, `--yes --confirm ${argument}`);
  const what = expected === null ? 'the environment name' : `"${expected}"`;
  const given =
    typeof confirm === 'string'
      ? confirm
      : terminal.isInTty
        ? (await terminal.ask(`Type ${what} to confirm: `)).trim()
        : undefined;
  if (given === undefined) {
    throw new ClusterError('CONFIRMATION_NEEDED', {
      action: `\`trellis ${command.words.join(' ')}\``,
      risk: plan[1] ?? 'two hosts may run the same workload at once',
      confirm: argument,
      plan,
    });
  }
  // Send the name of the lease holder that the prompt showed, so that only that host is declared dead, even if another
  // host has acquired the lease since.
  const of = from === undefined ? {} : { of: from ?? '' };
  printAnswer(run, await callOperation(run, { ...params, ...of, confirm: given }));
}
