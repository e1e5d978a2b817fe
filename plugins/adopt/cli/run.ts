/** Implements `trellis adopt` and `trellis eject`. */
import { resolve } from 'node:path';
import { recordTable } from '../../../daemon/commands/layout.ts';
import { askForConfirmation } from '../../../daemon/commands/confirm.ts';
import { callOperation, printAnswer } from '../../../daemon/cli/show.ts';
import { plainText } from '../../../daemon/commands/plain-text.ts';
import type { Run } from '../../../daemon/commands/spec.ts';

export async function run(run: Run): Promise<number> {
  const { name, directory } = run.params;
  const isEject = typeof directory === 'string';
  if (name === undefined && !isEject) return await list(run);
  const params = { ...run.params, ...(isEject && { directory: resolve(directory) }) };
  if (run.params['dryRun'] !== true) {
    const { plan } = await callOperation<'project/adopt'>(run, { ...params, dryRun: true });
    if (run.options.isConfirmed) for (const line of plan) run.terminal.note(`  ${plainText(line)}`);
    await askForConfirmation(run, plan);
    run.terminal.setInterruptMessage?.(
      isEject
        ? 'interrupted: the project continues under Trellis'
        : 'interrupted: the original continues, unless the project has already started under Trellis; `trellis adopt` shows which',
    );
  }
  printAnswer(run, await callOperation(run, params));
  return 0;
}

async function list({ client, options, terminal }: Run): Promise<number> {
  const all = await client.call('project/adoptable', {});
  const rows = all.map(({ name, directory, containers, running, isAdopted }) => ({
    PROJECT: plainText(name),
    STATE:
      isAdopted && running === 0 ? 'replaced by Trellis' : `${running} of ${containers} running`,
    DIRECTORY: plainText(directory),
  }));
  const text =
    all.length === 0
      ? 'Docker Compose has no containers on this host'
      : `${recordTable(rows, terminal.style)}\n\nrun \`trellis adopt PROJECT\` to see its plan`;
  terminal.out(`${options.isJson ? JSON.stringify(all) : text}\n`);
  return 0;
}
