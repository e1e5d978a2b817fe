/** Runs `promote` and `change revert`: shows a dry run, asks its questions, and asks for confirmation. */
import type { PromoteAnswer, Question } from '../answers.ts';
import { refusal } from '../refusal.ts';
import { outcomeLine, previewLines } from './views.ts';
import { choicesFor, withAnswer } from '../format.ts';
import { askForConfirmation } from '../../../daemon/commands/confirm.ts';
import { callOperation, printAnswer } from '../../../daemon/cli/show.ts';
import { makeStyle } from '../../../daemon/commands/terminal.ts';
import { plainData, plainText } from '../../../daemon/commands/plain-text.ts';
import type { Params } from '../../../daemon/commands/client.ts';
import { readFileText } from '../../../daemon/cli/desired-input.ts';
import type { Run } from '../../../daemon/commands/spec.ts';

export async function run(run: Run): Promise<number> {
  const { file, ...given } = run.params;
  const { text, fileName } = typeof file === 'string' ? await readFileText(run, file) : {};
  let params: Params = text === undefined ? given : { ...given, text, fileName };
  const call = (more: Params): Promise<PromoteAnswer> =>
    callOperation<'cluster/promote'>(run, { ...params, ...more });
  if (run.options.isConfirmed || params['dryRun'] === true) {
    const answer = await call({});
    printAnswer(run, answer);
    return answer.questions.length === 0 ? 0 : 1;
  }
  let preview = await call({ dryRun: true });
  while (preview.questions.length > 0) {
    const { to, questions } = preview;
    const canAsk = run.terminal.isInTty && !run.options.isJson;
    if (!canAsk || questions.some(({ kind }) => kind === 'blocker')) throw refusal(to, questions);
    for (const question of questions) {
      const answer = await ask(run, question);
      if (answer === '') throw refusal(to, questions);
      params = withAnswer(params, question, answer);
    }
    preview = await call({ dryRun: true });
  }
  const lines = previewLines(plainData(preview) as PromoteAnswer, {
    style: makeStyle(false),
    params,
  });
  if (preview.changes.length === 0 && preview.plan === null)
    printAnswer(run, await call({ expect: preview.digest }));
  else {
    await askForConfirmation(run, lines);
    printAnswer(run, await call({ expect: preview.digest }), outcomeLine);
  }
  return 0;
}

/** Returns the operator's answer, or '' if it is empty or not one of the choices. */
async function ask({ terminal }: Run, question: Question): Promise<string> {
  const text = plainText(question.text);
  const choices = choicesFor(question);
  if (question.kind === 'secret') return await terminal.askSecret(`${text}: `);
  if (choices.length === 0) return (await terminal.ask(`${text}: `)).trim();
  terminal.note(text);
  const take = choices.includes('take') ? '[t]ake the change set, ' : '';
  const typed = await terminal.ask(
    `${take}[k]eep it as it is this time, or let it [s]tay permanently? `,
  );
  const word = typed.trim().toLowerCase();
  return choices.find((one) => word !== '' && one.startsWith(word)) ?? '';
}
