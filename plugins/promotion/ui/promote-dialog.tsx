/** Previews a promotion or a revert, asks its questions, and runs exactly what it showed. */
import { useSignal } from '@preact/signals';
import { listed } from '../../../crdt/listed.ts';
import type { PromoteAnswer, Question } from '../answers.ts';
import { choicesFor, formatValueState, withAnswer } from '../format.ts';
import { closeDialog } from '../../../daemon/ui/parts/open-dialog.ts';
import { FormDialog } from '../../../daemon/ui/parts/forms.tsx';
import { isStale } from '../../../daemon/ui/actions/execute.ts';
import { actionNotice } from '../../../daemon/ui/actions/action.ts';
import { Diff } from '../../../daemon/ui/parts/diff.tsx';
import { Problem, Warnings } from '../../../daemon/ui/parts/status.tsx';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { useAbortable, useLifetime, useRequest } from '../../../daemon/ui/data/requests.ts';
import type { Params } from '../../../daemon/ui/client/api.ts';
import { Plan } from '../../../daemon/ui/parts/plan.tsx';

export type Request =
  | { readonly verb: 'Promote'; readonly params: Params<'cluster/promote'> }
  | { readonly verb: 'Revert'; readonly params: Params<'change/revert'> };

const verbs = {
  Promote: { operation: 'cluster/promote', done: 'Promoted', where: 'to' },
  Revert: { operation: 'change/revert', done: 'Reverted', where: 'in' },
} as const;
const choiceLabels = {
  take: 'Take the change set',
  keep: 'Keep it this time',
  stay: 'Keep it permanently',
};

export function PromoteDialog({ env, ...request }: Request & { readonly env: string }) {
  const lifetime = useLifetime();
  const { operation, done, where } = verbs[request.verb];
  const title = `${request.verb} ${where} ${env}`;
  const state = useSignal<{ params: Request['params']; answer: PromoteAnswer } | null>(null);
  const { problem, isBusy, attempt } = useRequest();
  const preview = async (params: Request['params']): Promise<void> => {
    state.value = { params, answer: await callApi(operation, { ...params, dryRun: true }) };
  };
  useAbortable((signal) => attempt(() => preview(request.params), signal), []);
  const { params = {}, answer } = state.value ?? {};
  const questions = answer?.questions ?? [];
  const run = async (): Promise<void> => {
    try {
      const { changes, hash } = await callApi(operation, { ...params, expect: answer?.digest });
      actionNotice.value = { text: `${done} ${listed(changes)} ${where} ${env}`, hash };
      if (!lifetime.aborted) closeDialog();
    } catch (error) {
      if (isStale(error)) await preview(params);
      throw error;
    }
  };
  const submit = (event: Event): void => {
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const answered = questions.reduce(
      (all, one) => withAnswer(all, one, form.get(`answer ${one.subject}`) as string),
      params,
    );
    void attempt(() => (questions.length === 0 ? run() : preview(answered)));
  };
  const isBlocked =
    isBusy.value ||
    answer === undefined ||
    (answer.changes.length === 0 && answer.plan === null) ||
    questions.some(({ kind }) => kind === 'blocker');
  const word = questions.length === 0 ? title : 'Show plan';
  return (
    <FormDialog title={title} word={word} isWide disabled={isBlocked} onSubmit={submit}>
      {questions.length > 0 && <p>Enter what {env} needs first:</p>}
      {questions.map((question) => (
        <QuestionField key={question.subject} question={question} />
      ))}
      {answer !== undefined && <Preview answer={answer} />}
      <Problem text={problem.value} />
    </FormDialog>
  );
}

function Preview({ answer }: { readonly answer: PromoteAnswer }) {
  const { changes, authors, stays, values, warnings, plan } = answer;
  return (
    <>
      <p>
        {changes.length === 0 ? 'Nothing to promote' : `${listed(changes)}, by ${listed(authors)}`}
      </p>
      <Diff of={answer.diff} />
      {stays.length > 0 && <p class="muted">Not promoted: {listed(stays)}</p>}
      {values.length > 0 && <p class="muted">Values: {values.map(formatValueState).join('; ')}</p>}
      <Warnings texts={warnings} />
      {plan !== null && <Plan plan={plan} />}
    </>
  );
}

function QuestionField({ question }: { readonly question: Question }) {
  const { kind, subject, text, todo } = question;
  if (kind === 'blocker') return <Problem text={`${text}; ${todo}`} />;
  const choices = choicesFor(question);
  const name = `answer ${subject}`;
  return (
    <div class="field">
      <label>
        {text}
        {choices.length === 0 ? (
          <input
            name={name}
            required
            autocomplete="off"
            {...(kind === 'secret' ? { type: 'password' } : { type: 'text' })}
          />
        ) : (
          <select name={name} required>
            <option value="">Choose…</option>
            {choices.map((choice) => (
              <option key={choice} value={choice}>
                {choiceLabels[choice]}
              </option>
            ))}
          </select>
        )}
      </label>
    </div>
  );
}
