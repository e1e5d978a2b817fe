/**
 * The confirmation dialog for an action, which shows its plan. After an error the dialog stays open so that the user
 * can retry.
 */
import { useSignal } from '@preact/signals';
import type { Signal } from '@preact/signals';
import type { RefObject } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { ApiError, call } from '../data/api.ts';
import { Dialog } from '../parts/dialog.tsx';
import { useIsShown } from '../parts/is-shown.ts';
import { Plan, stepsOf } from '../parts/plan.tsx';
import { Problem } from '../parts/problem.tsx';
import { capitalizeMessage } from '../parts/sentence.ts';
import { Words } from '../parts/words.tsx';
import { carryOut, wordsNow } from './carry-out.ts';
import { current, notDone, notice, planIn } from './deed.ts';
import type { Deed, DeedAnswer, DeedWords } from './deed.ts';

export function DeedDialog() {
  const deed = current.value;
  // The key gives each action a fresh dialog, so that a previous action's plan is never shown.
  return deed === null ? null : <Considered key={deed.title} deed={deed} />;
}

function Considered({ deed }: { readonly deed: Deed }) {
  const problem = useSignal<string | null>(null);
  const words = useSignal<DeedWords>({});
  const look = useLook(deed, { problem, words });
  const said = { ...deed, ...words.value };
  const progress = useSignal<string | null>(null);
  const typed = useSignal('');
  const isShown = useIsShown();
  const make = async (event: Event): Promise<void> => {
    event.preventDefault();
    const seen = look.value;
    problem.value = null;
    progress.value = 'Applying…';
    await attempt(async () => {
      const outcome = await carryOut(deed, seen, (text) => (progress.value = text));
      if ('now' in outcome) {
        words.value = await wordsNow(deed);
        look.value = outcome.now;
        if (seen !== null) problem.value = 'The cluster has changed. Review the updated plan.';
        return;
      }
      notice.value = { text: said.done, hash: outcome.done.hash ?? null };
      if (isShown.current) deed.onDone?.(outcome.done);
      if (current.value === deed) current.value = null;
    }, problem);
    progress.value = null;
    if (!isShown.current && problem.value !== null) notDone(said.title, problem.value);
  };
  // If the dry run failed, the main button retries it.
  const isUnseen = look.value === null && problem.value !== null;
  const isReady = (look.value !== null || isUnseen) && progress.value === null;
  const next = useRef<HTMLButtonElement & HTMLInputElement>(null);
  // Focus the confirmation field, or the main button so that Enter confirms the action.
  useEffect(() => {
    if (isReady) next.current?.focus();
  }, [isReady]);
  const isTyped = deed.typed === undefined || typed.value.trim() === deed.typed;
  return (
    <Dialog title={said.title} isWide onClose={() => (current.value = null)}>
      <form onSubmit={(event) => void make(event)}>
        {deed.about?.map((line) => (
          <p key={line}>
            <Words text={line} />
          </p>
        ))}
        <Look
          answer={look.value}
          isInLines={deed.isToldInLines === true}
          effects={said.effects ?? []}
          isFailed={problem.value !== null}
        />
        <Problem text={problem.value} />
        {deed.typed !== undefined && <Typed name={deed.typed} typed={typed} field={next} />}
        <div class="buttons">
          <span role="status">{progress.value}</span>
          <button type="button" onClick={() => (current.value = null)}>
            {progress.value === null ? 'Cancel' : 'Continue in background'}
          </button>
          <button
            type="submit"
            class="main"
            disabled={!isReady || !(isTyped || isUnseen)}
            {...(deed.typed === undefined ? { ref: next } : {})}
          >
            {isUnseen ? 'Show plan' : wordOf(said, look.value)}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

/** Performs the action's dry run. The result is null until the host responds. */
function useLook(
  deed: Deed,
  {
    problem,
    words,
  }: { readonly problem: Signal<string | null>; readonly words: Signal<DeedWords> },
): Signal<DeedAnswer | null> {
  const look = useSignal<DeedAnswer | null>(deed.hasNoPlan === true ? {} : null);
  useEffect(() => {
    if (deed.hasNoPlan === true) return undefined;
    const ending = new AbortController();
    void attempt(async () => {
      const params = { ...deed.params, dryRun: true };
      const answer = await call<DeedAnswer>(deed.call, params, { signal: ending.signal });
      // Fetch the labels after the plan. If the rollout changes in between, the plan is out of date and the host
      // rejects it.
      words.value = await wordsNow(deed);
      look.value = answer;
    }, problem);
    return () => ending.abort();
  }, [deed]);
  return look;
}

interface TypedProps {
  readonly name: string;
  readonly typed: Signal<string>;
  readonly field: RefObject<(HTMLButtonElement & HTMLInputElement) | null>;
}

function Typed({ name, typed, field }: TypedProps) {
  return (
    <label>
      Type {name} to confirm
      <input
        ref={field}
        value={typed}
        autocomplete="off"
        onInput={(event) => (typed.value = event.currentTarget.value)}
      />
    </label>
  );
}

function Look({
  answer,
  effects,
  isFailed,
  isInLines,
}: {
  readonly effects: readonly string[];
  readonly answer: DeedAnswer | null;
  readonly isFailed: boolean;
  readonly isInLines: boolean;
}) {
  if (answer === null) return isFailed ? null : <p class="muted">Computing the plan…</p>;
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

function wordOf({ word }: Deed, answer: DeedAnswer | null): string {
  const plan = answer === null ? null : planIn(answer);
  return word ?? (plan === null ? 'Apply' : `Apply ${stepsOf(plan)}`);
}

/** Runs a request and stores the message of any API error in `problem`. */
async function attempt(
  work: () => Promise<void>,
  problem: { value: string | null },
): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (error instanceof ApiError) problem.value = error.message;
    else if (!(error instanceof DOMException && error.name === 'AbortError')) throw error;
  }
}
