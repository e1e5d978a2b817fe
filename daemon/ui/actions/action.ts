/**
 * Types and state for user actions that change the cluster. An action is previewed, then executed, and can often be
 * undone.
 */
import { signal } from '@preact/signals';
import type { PlanAnswer } from '../../answers/edit.ts';
import type { ChangeAnswer } from '../../answers/rollout.ts';
import type { HistoryRow } from '../../answers/history.ts';
import type { Operation, Answer } from '../data/api.ts';
import type { Params } from '../client/api.ts';
import type { ObjectDiff } from '../../../crdt/compose/export/definition.ts';

/** An action that calls one of the given operations. An operation without a dry run requires `hasNoPlan`. */
export type Action<Name extends Operation = Operation> = {
  [One in Name]: ActionOn<One> &
    ('dryRun' extends keyof Params<One> ? unknown : { readonly hasNoPlan: true });
}[Name];

/** The operation and the parameters of an action. */
export type ActionCall<Name extends Operation = Operation> = {
  [One in Name]: Pick<ActionOn<One>, 'call' | 'params'>;
}[Name];

interface ActionOn<Name extends Operation> {
  /** The dialog title, such as 'Scale mail to 3'. */
  readonly title: string;
  /** The API operation, as '<group>/<command>'. It is first called with `dryRun` to get the plan. */
  readonly call: Name;
  readonly params: Params<Name>;
  /** Explanations to show in the dialog in addition to the plan. */
  readonly about?: readonly string[];
  /** What the action does to data. They are shown first. */
  readonly warnings?: readonly string[];
  /** Checkboxes for Boolean parameters. The plan is computed again when one changes. */
  readonly options?: { readonly [Param in keyof Params<Name>]?: string };
  /** Warnings about side effects that the plan does not list, such as postponed service moves that will now start. */
  readonly effects?: readonly string[];
  /**
   * Computes the dialog's title and button text from a service's latest rollout. They are recomputed with every plan,
   * so that the button always matches the plan.
   */
  readonly ofChange?: { readonly service: string; words(change: ChangeAnswer): ActionLabels };
  /** Set if the operation has no dry run. The dialog then shows only `about`. */
  readonly hasNoPlan?: true;
  /**
   * Set to show the dry run's plain-text description instead of its structured plan, for operations whose description
   * is more informative.
   */
  readonly isToldInLines?: true;
  /**
   * The label of the confirm button, such as 'Scale to 3' or 'Remove h4'. If null, the label counts the steps, as in
   * 'Apply 4 steps'.
   */
  readonly word: string | null;
  /** For a permanent deletion, the name that the user must type to confirm. */
  readonly typed?: string;
  /** Offered as a button if the host refuses the action because it has the only copy of some data. */
  readonly withDataLoss?: Action;
  /** The message to show on success, such as 'Scaling mail to 3'. */
  readonly done: string;
  /**
   * Called on success, but only if the dialog is still open, so that a user who has closed it is not unexpectedly taken
   * to another page.
   */
  onDone?(answer: Answer<Name>): void;
}

export type ActionLabels = Partial<Pick<Action, 'title' | 'word' | 'done' | 'effects'>>;

/** The response fields that all actions and their dry runs have in common. Some operations return only the plan. */
export interface ActionAnswer extends Partial<Pick<PlanAnswer, 'steps'>> {
  readonly hash?: string | null;
  readonly planned?: PlanAnswer | null;
  readonly plan?: readonly string[] | PlanAnswer | null;
  readonly warnings?: readonly string[];
  readonly diff?: readonly ObjectDiff[];
}

/** The action whose confirmation dialog is open, or null. */
export const current = signal<Action | null>(null);

export function confirmAction(action: Action): void {
  current.value = action;
}

/** Whether the current action comes from a form, which closes together with the confirmation. */
export const waitingForm = signal(false);

/** Closes the confirmation, and shows its form again if there is one. */
export function backToForm(): void {
  waitingForm.value = false;
  current.value = null;
}

export interface Notice {
  readonly text: string;
  /** The hash of the configuration change, which is needed to undo it. */
  readonly hash: string | null;
  readonly isProblem?: true;
}

/** The notification about the most recent action. `scheduleDismissal` dismisses it. */
export const actionNotice = signal<Notice | null>(null);

/** Shows a notification for an action that failed after its dialog was closed. */
export function notifyFailure(title: string, reason: string): void {
  actionNotice.value = { text: `${title} failed: ${reason}`, hash: null, isProblem: true };
}

export function planIn(answer: ActionAnswer): PlanAnswer | null {
  if (answer.steps !== undefined) return answer as PlanAnswer;
  const { planned, plan } = answer;
  return planned ?? (plan && 'steps' in plan ? plan : null);
}

/**
 * Whether a configuration change can be undone. Older hosts omit `isUndoable`, so fall back to checking whether any
 * field still has the value that the change set.
 */
export function isUndoable(edit: Pick<HistoryRow, 'isUndoable' | 'standing'>): boolean {
  return edit.isUndoable ?? (edit.standing ?? 0) > 0;
}

const shownMs = 20_000;
/** How often to check whether the user is still interacting with the notification. */
const heldMs = 5_000;

/** Schedules a callback and returns a function that cancels it. */
export type Later = (ms: number, act: () => void) => () => void;

const later: Later = (ms, act) => {
  const timer = setTimeout(act, ms);
  return () => clearTimeout(timer);
};

/**
 * Dismisses a success notification after the user has had time to undo the action, and returns a function that cancels
 * this. Errors stay until they are closed. The dismissal is postponed while `isHeld` is true, for example on hover.
 */
export function scheduleDismissal(shown: Notice, isHeld: () => boolean, wait = later): () => void {
  if (shown.isProblem === true) return () => undefined;
  let end = wait(shownMs, check);
  function check(): void {
    if (isHeld()) end = wait(heldMs, check);
    else if (actionNotice.peek() === shown) actionNotice.value = null;
  }
  return () => end();
}
