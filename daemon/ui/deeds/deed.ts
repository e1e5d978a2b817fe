/** Changes that people ask for: looked at first, then made, then taken back if it was not what they meant. */
import { signal } from '@preact/signals';
import type { PlanAnswer } from '../../operations/edit-answers.ts';
import type { ChangeAnswer } from '../../operations/services/change-answers.ts';

export interface Deed {
  /** 'Scale mail to 3'. */
  readonly title: string;
  /** '<group>/<command>'; its `dryRun` tells what would happen. */
  readonly call: string;
  readonly params: Readonly<Record<string, unknown>>;
  /** Sentences that people should read, and no plan has. */
  readonly about?: readonly string[];
  /** Words for what happens although the plan has no step for it: work that was planned before, and has waited. */
  readonly effects?: readonly string[];
  /** Words that depend on the last change of a service, asked for again with every plan that is shown: the plan and its button must say the same. */
  readonly ofChange?: { readonly service: string; words(change: ChangeAnswer): DeedWords };
  /** Nothing is planned, so that there is nothing to look at first but `about`. */
  readonly hasNoPlan?: true;
  /** The lines of its answer say more than its plan, and are shown instead. */
  readonly isToldInLines?: true;
  /** On the button: the deed and its size, 'Scale to 3', 'Remove h4'. Null: 'Apply 4 steps'. */
  readonly word: string | null;
  /** The name of something that goes for good: people type it first. */
  readonly typed?: string;
  /** Said when it is done, 'mail has 3 instances'. */
  readonly done: string;
  /** Only while the dialog is open: nobody is led away from where he has gone meanwhile. */
  onDone?(answer: unknown): void;
}

export type DeedWords = Partial<Pick<Deed, 'title' | 'word' | 'done' | 'effects'>>;

/** The answer of the dry run and of the deed itself, as far as every edit has it. Some answer with the plan alone. */
export interface DeedAnswer extends Partial<Pick<PlanAnswer, 'steps'>> {
  readonly hash?: string | null;
  readonly planned?: PlanAnswer | null;
  readonly plan?: readonly string[] | PlanAnswer | null;
  readonly warnings?: readonly string[];
}

/** The one that is being looked at. */
export const current = signal<Deed | null>(null);

export function consider(deed: Deed): void {
  current.value = deed;
}

export interface Notice {
  readonly text: string;
  /** Of the edit, which can be taken back. */
  readonly hash: string | null;
  /** The deed was not done. */
  readonly isProblem?: true;
}

/** Tells of the last deed; see `notice-end.ts`. */
export const notice = signal<Notice | null>(null);

/** A deed that fails when nobody looks at its dialog any more tells so here. */
export function notDone(title: string, reason: string): void {
  notice.value = { text: `Not done: ${title}. ${reason}`, hash: null, isProblem: true };
}

export function planIn(answer: DeedAnswer): PlanAnswer | null {
  if (answer.steps !== undefined) return answer as PlanAnswer;
  const { planned, plan } = answer;
  if (planned !== undefined && planned !== null) return planned;
  return plan !== undefined && plan !== null && 'steps' in plan ? plan : null;
}
