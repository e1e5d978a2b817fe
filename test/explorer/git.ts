/** The Git check: after the recovery, a project follows its repository again once the operator has done what `git ls` says. */
import type { GitRow } from '../../plugins/git/answers.ts';
import { suggestedCommands } from './advice.ts';
import { gitArgs } from './extras.ts';
import { runCommand } from './run-command.ts';
import type { Run } from './run.ts';
import { Violation } from './state.ts';
import { pushCommit } from './versions.ts';

const roundsMax = 15;

export async function checkGit(run: Run): Promise<void> {
  const host = run.state.usable('prod')[0]?.name;
  if (
    host === undefined ||
    !run.state.setup.extras.some((one) => one === 'git' || one === 'pushes')
  )
    return;
  const read = async () => (await run.operator.query<GitRow[]>(host, 'git ls'))?.[0];
  const first = await read();
  if (first === undefined) return;
  pushCommit(run, []);
  const { identity } = run.clients[0]!;
  for (let round = 0; round < roundsMax; round++) {
    const { state, commit, problem } = (await read())!;
    if (
      ['deployed', 'stopped'].includes(state) &&
      commit !== first.commit &&
      (state === 'stopped' || identity.edits.length === 0)
    )
      return await run.checkDisks();
    if (problem?.text.includes('`trellis git add`'))
      await run.operator.run(host, `git add ${gitArgs}`);
    if (state === 'stalled' && round > 2)
      for (const line of suggestedCommands(problem!.text, host))
        if (line.startsWith('secret rm ')) await runCommand(run, run.state.host(host)!, line);
    if (state === 'paused' || state === 'drifted')
      for (const line of suggestedCommands(problem!.todo, host))
        await runCommand(run, run.state.host(host)!, `${line} --no-wait`);
    await run.wait(7_000);
  }
  throw new Violation('Git', `no new commit is deployed: ${JSON.stringify(await read())}`);
}
