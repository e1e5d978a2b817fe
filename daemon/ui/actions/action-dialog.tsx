/**
 * The confirmation dialog for an action, which shows its plan. After an error the dialog stays open so that the user
 * can retry.
 */
import { useSignal, type Signal } from '@preact/signals';
import { useEffect, useRef, useMemo } from 'preact/hooks';
import { ApiError } from '../data/api.ts';
import { Dialog } from '../parts/dialog.tsx';
import { Plan, formatStepCount } from '../parts/plan.tsx';
import { Paragraphs, Problem, Warnings } from '../parts/status.tsx';
import { capitalizeMessage } from '../parts/format.ts';
import { executeAction, currentLabels, callAction } from './execute.ts';
import {
  current,
  notifyFailure,
  actionNotice,
  planIn,
  type Action,
  type ActionAnswer,
  type ActionLabels,
  backToForm,
  waitingForm,
} from './action.ts';
import { cluster } from '../data/store.ts';
import { Field, submitting, Check } from '../parts/forms.tsx';
import { ActionButton, Button } from '../parts/buttons.tsx';
import { useAbortable, useLifetime } from '../data/requests.ts';
import { Diff } from '../parts/diff.tsx';

export function ActionDialog() {
  const action = current.value;
  // The key gives each action a fresh dialog, so that a previous action's plan is never shown.
  return action === null ? null : <Confirmation key={action.title} action={action} />;
}

type Failure = Pick<ApiError, 'message'> & Partial<Pick<ApiError, 'code'>>;

function Confirmation({ action: given }: { readonly action: Action }) {
  const chosen = useSignal({});
  const action = useMemo(
    () => ({ ...given, params: { ...given.params, ...chosen.value } }) as Action,
    [given, chosen.value],
  );
  const problem = useSignal<Failure | null>(null);
  const words = useSignal<ActionLabels>({});
  const preview = usePreview(action, problem, words);
  const labeled = { ...action, ...words.value };
  const progress = useSignal<string | null>(null);
  const typed = useSignal('');
  const lifetime = useLifetime();
  const make = async (): Promise<void> => {
    const seen = preview.value;
    problem.value = null;
    progress.value = 'Applying…';
    await attempt(async () => {
      const outcome = await executeAction(action, seen, (text) => (progress.value = text));
      if ('now' in outcome) {
        words.value = await currentLabels(action);
        preview.value = outcome.now;
        if (seen !== null)
          problem.value = { message: 'The cluster has changed. Review the updated plan.' };
        return;
      }
      actionNotice.value = { text: labeled.done, hash: outcome.done.hash ?? null };
      if (!lifetime.aborted) action.onDone?.(outcome.done as never);
      if (current.value === given) current.value = null;
    }, problem);
    progress.value = null;
    const failure = problem.peek();
    if (lifetime.aborted && failure !== null) notifyFailure(labeled.title, failure.message);
  };
  // If the dry run failed, the main button retries it.
  const isUnseen = preview.value === null && problem.value !== null;
  const isReady = (preview.value !== null || isUnseen) && progress.value === null;
  const form = useRef<HTMLFormElement>(null);
  // Focus the confirmation field, or the main button so that Enter confirms the action.
  useEffect(() => {
    if (isReady) form.current?.querySelector<HTMLElement>('[type=text], [type=submit]')?.focus();
  }, [isReady]);
  const isTyped = action.typed === undefined || typed.value.trim() === action.typed;
  const known = cluster();
  const place = known?.environments === undefined ? '' : ` (${known.env})`;
  return (
    <Dialog title={labeled.title + place} isWide onClose={problem.value ? backToForm : close}>
      <form ref={form} onSubmit={submitting(make)}>
        <Warnings texts={action.warnings} hasCode />
        <Paragraphs texts={action.about} hasCode />
        <Options action={action} chosen={chosen} />
        {preview.value !== null && <Preview action={labeled} answer={preview.value} />}
        <Diff of={preview.value?.diff} />
        {preview.value === null && !isUnseen && <p class="muted">Computing the plan…</p>}
        <Problem text={problem.value?.message ?? null} />
        {action.typed !== undefined && (
          <Field label={`Type ${action.typed} to confirm`} text={typed} />
        )}
        <div class="buttons">
          <span role="status">{progress.value}</span>
          <LeaveButtons isRunning={progress.value !== null} />
          {problem.value?.code === 'SOLE_COPY' && action.withDataLoss && (
            <ActionButton of={action.withDataLoss}>Review the data loss…</ActionButton>
          )}
          <button type="submit" class="main" disabled={!isReady || !(isTyped || isUnseen)}>
            {isUnseen ? 'Show plan' : confirmLabel(labeled, preview.value)}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

function Options({ action, chosen }: { readonly action: Action; readonly chosen: Signal<object> }) {
  return Object.entries<string>(action.options ?? {}).map(([param, word]) => (
    <Check
      key={param}
      word={word}
      isOn={(action.params as Readonly<Record<string, unknown>>)[param] === true}
      onChange={(isOn) => (chosen.value = { ...chosen.value, [param]: isOn })}
    />
  ));
}

function close(): void {
  current.value = null;
}

function LeaveButtons({ isRunning }: { readonly isRunning: boolean }) {
  return (
    <>
      {waitingForm.value && !isRunning && <Button onClick={backToForm}>Back</Button>}
      <Button onClick={close}>{isRunning ? 'Continue in background' : 'Cancel'}</Button>
    </>
  );
}

/** Performs the action's dry run. The result is null until the host responds. */
function usePreview(
  action: Action,
  problem: Signal<Failure | null>,
  words: Signal<ActionLabels>,
): Signal<ActionAnswer | null> {
  const preview = useSignal<ActionAnswer | null>(action.hasNoPlan === true ? {} : null);
  const load = async (signal: AbortSignal): Promise<void> => {
    if (action.hasNoPlan === true) return;
    [preview.value, problem.value] = [null, null];
    const answer = await callAction(action, { dryRun: true }, { signal });
    // Fetch the dialog's title and button text after the plan, so that they are never older than it. If the rollout
    // changes in between, the host rejects the outdated plan.
    words.value = await currentLabels(action);
    preview.value = answer;
  };
  useAbortable((signal) => attempt(() => load(signal), problem), [action]);
  return preview;
}

function Preview({ action, answer }: { readonly action: Action; readonly answer: ActionAnswer }) {
  const { effects = [], isToldInLines: isInLines = false } = action;
  const plan = planIn(answer);
  if (plan !== null && !isInLines) return <Plan plan={plan} effects={effects} />;
  const lines = Array.isArray(answer.plan) ? (answer.plan as readonly string[]) : [];
  return lines.length === 0 ? null : (
    <ul>
      {[...lines, ...(isInLines ? (answer.warnings ?? []) : [])].map((line) => (
        <li key={line}>{capitalizeMessage(line)}</li>
      ))}
    </ul>
  );
}

function confirmLabel({ word }: Action, answer: ActionAnswer | null): string {
  const plan = answer === null ? null : planIn(answer);
  return word ?? (plan === null ? 'Apply' : `Apply ${formatStepCount(plan)}`);
}

/** Runs a request and stores any API error in `problem`. A change that awaits approval closes the dialog. */
async function attempt(work: () => Promise<void>, problem: Signal<Failure | null>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (error instanceof ApiError && error.code === 'APPROVAL_NEEDED') {
      actionNotice.value = {
        text: "Saved. The change awaits a second operator's approval.",
        hash: null,
      };
      current.value = null;
    } else if (error instanceof ApiError) problem.value = failureOf(error);
    else if (!(error instanceof DOMException && error.name === 'AbortError')) throw error;
  }
}

/** A form may send a generated file, whose name and line numbers would mean nothing to the user. */
function failureOf(error: ApiError): Failure {
  const errors = error.details['errors'] as readonly Failure[] | undefined;
  if (error.code !== 'FILE_INVALID' || !errors?.length) return error;
  return { message: errors.map(({ message }) => message).join('; ') };
}
