/** Shows the plan for a file, with the buttons that compute and apply it. */
import { useEffect, useRef } from 'preact/hooks';
import type { ApplyAnswer, FieldChange } from '../../operations/desired/desired-answers.ts';
import { missingPermission } from '../data/permissions.ts';
import { notifyFailure, notice } from '../actions/action.ts';
import { useIsShown } from '../parts/is-shown.ts';
import { Plan, formatStepCount } from '../parts/plan.tsx';
import { Problem } from '../parts/problem.tsx';
import { StatusIcon } from '../parts/status-icon.tsx';
import { formatValue } from '../parts/value.ts';
import { MessageText } from '../parts/message-text.tsx';
import { notesOf } from './apply-notes.ts';
import type { FilePlan, Preview, ApplyOptions } from './file-plan.ts';
import { replaceCliFlags } from './cli-flags.ts';

const changesShown = 200;
const valueCharsMax = 80;

interface PlanPartProps {
  readonly plan: FilePlan;
  /** A fingerprint of the current form input. A plan that was computed for different input is hidden. */
  readonly of: string;
  /** If set, the reason why the form cannot be submitted yet. */
  readonly not?: string | undefined;
  readonly look: (more?: ApplyOptions) => void;
  /** The name of the action, such as 'Apply site.yaml'. */
  readonly title: string;
  /** The message to show on success. */
  readonly done: string;
  /** Discards the saved form input after the file has been applied. */
  readonly forget: () => void;
  /** Navigates to the next page after the file has been applied. Not called if the user has already left the form. */
  readonly leave: (answer: ApplyAnswer) => void;
}

export function PlanPart({ plan, of, not, look, title, done, forget, leave }: PlanPartProps) {
  const looked = plan.looked.value;
  const isCurrent = looked?.of === of;
  const progress = plan.progress.value;
  const refusal = plan.refusal.value;
  const isShown = useIsShown();
  const apply = async (): Promise<void> => {
    const answer = await plan.apply();
    if (answer !== null) {
      notice.value = { text: done, hash: answer.hash };
      forget();
      if (isShown.current) leave(answer);
    } else if (!isShown.current)
      notifyFailure(
        title,
        replaceCliFlags(
          plan.refusal.peek()?.text ?? 'The cluster has changed since the plan was computed.',
        ),
      );
  };
  const isEmpty = looked !== null && hasNoChanges(looked.answer);
  const notNow = missingPermission('operator') ?? not;
  const place = useRef<HTMLElement>(null);
  // Scroll to the plan, which would otherwise appear off-screen below a long form.
  useEffect(() => {
    if (looked !== null) place.current?.scrollIntoView({ block: 'nearest' });
  }, [looked]);
  return (
    <section ref={place} class="plan-part" aria-label="Plan">
      {refusal !== null && refusal.errors.length === 0 && (
        <Problem text={replaceCliFlags(refusal.text)} />
      )}
      {refusal?.isStale === true && (
        <button type="button" class="own-line" onClick={() => look({ overwrite: true })}>
          Overwrite changes
        </button>
      )}
      {looked !== null && isCurrent && <PlanPreview looked={looked} look={look} />}
      <div class="buttons">
        <span role="status">
          {progress ?? notNow ?? (isCurrent && isEmpty ? 'No changes to apply.' : '')}
        </span>
        <button
          type="submit"
          class={isCurrent ? '' : 'main'}
          disabled={notNow !== undefined || progress !== null}
          title={notNow}
          onClick={(event) => {
            event.preventDefault();
            look();
          }}
        >
          Show plan
        </button>
        {looked !== null && isCurrent && !isEmpty && (
          <button
            type="button"
            class="main"
            disabled={progress !== null}
            onClick={() => void apply()}
          >
            {applyLabel(looked.answer)}
          </button>
        )}
      </div>
    </section>
  );
}

interface PlanPreviewProps {
  readonly looked: Preview;
  readonly look: (more: ApplyOptions) => void;
}

function PlanPreview({ looked: { answer, brought, isOther }, look }: PlanPreviewProps) {
  return (
    <div class="card plan">
      {isOther && (
        <p class="warning" role="alert">
          <StatusIcon tone="warn" word="Warning" />
          <span>The cluster has changed, so nothing was applied. Review the updated plan.</span>
        </p>
      )}
      <Notes notes={brought.notes} />
      {notesOf(answer).map((note) => (
        <p key={note}>{note}.</p>
      ))}
      <Absent answer={answer} params={brought.params} look={look} />
      {answer.plan !== null && <Plan plan={answer.plan} />}
      <Changes answer={answer} />
    </div>
  );
}

function hasNoChanges({ changes, more, pruned, plan, madeRole }: ApplyAnswer): boolean {
  const steps = plan?.steps.length ?? 0;
  return changes.length + more + pruned.length + steps === 0 && madeRole === undefined;
}

/** Returns the label of the Apply button. It counts changed fields if the plan has no steps. */
function applyLabel({ plan, changes, more }: ApplyAnswer): string {
  if (plan !== null && plan.steps.length > 0) return `Apply ${formatStepCount(plan)}`;
  const count = changes.length + more;
  return count === 1 ? 'Apply 1 change' : `Apply ${count} changes`;
}

/** Shows warnings about parts of the file that cannot be applied as written. */
export function Notes({ notes }: { readonly notes: readonly string[] }) {
  return (
    <>
      {notes.map((note) => (
        <p key={note} class="warning">
          <StatusIcon tone="warn" word="Note" />
          <span>
            <MessageText text={replaceCliFlags(note)} />
          </span>
        </p>
      ))}
    </>
  );
}

interface AbsentProps {
  readonly answer: ApplyAnswer;
  readonly params: Readonly<Record<string, unknown>>;
  readonly look: (more: ApplyOptions) => void;
}

/**
 * Warns about objects that the file no longer defines. Objects created by CLI commands belong to no file and are never
 * listed.
 */
function Absent({ answer: { absent, pruned }, params, look }: AbsentProps) {
  if (pruned.length > 0)
    return (
      <p class="warning">
        <StatusIcon tone="warn" word="Warning" />{' '}
        <span>Will be permanently removed: {pruned.join(', ')}.</span>
      </p>
    );
  if (absent.length === 0 || params['source'] === 'command') return null;
  return (
    <p class="warning">
      <StatusIcon tone="warn" word="Warning" />
      <span>
        {absent.join(', ')} {absent.length === 1 ? 'is' : 'are'} no longer in the file but will not
        be removed.
      </span>
      <button type="button" onClick={() => look({ prune: true })}>
        Remove missing objects
      </button>
    </p>
  );
}

function Changes({ answer: { changes, more } }: { readonly answer: ApplyAnswer }) {
  const count = changes.length + more;
  if (count === 0) return null;
  return (
    <details>
      <summary>{count === 1 ? '1 changed field' : `${count} changed fields`}</summary>
      <ul class="changes">
        {changes.slice(0, changesShown).map((change) => (
          <li key={change.path}>
            <code>{change.path}</code> <Value of={change} />
          </li>
        ))}
      </ul>
      {count > changesShown && <p class="muted">{count - changesShown} more</p>}
    </details>
  );
}

function Value({ of: { from, to } }: { readonly of: FieldChange }) {
  return (
    <span>
      {from !== null && <>{formatValue(from, valueCharsMax)} → </>}
      {to === null ? <span class="muted">not set</span> : formatValue(to, valueCharsMax)}
    </span>
  );
}
