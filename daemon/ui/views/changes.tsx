/**
 * The Changes view. It shows pending plan steps and conflicting values that need a decision, followed by recent changes
 * that can be undone.
 */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { ConflictRow } from '../../operations/history/history-answers.ts';
import type { PlanAnswer } from '../../operations/edit-answers.ts';
import { ApiError, call } from '../data/api.ts';
import { cluster, store } from '../data/store.ts';
import { confirmAction } from '../actions/action.ts';
import { Clock } from '../parts/age.tsx';
import { Badge } from '../parts/badge.tsx';
import { DataTable, Row } from '../parts/data-table.tsx';
import { Edits } from '../parts/edits.tsx';
import { Plan, formatStepCount } from '../parts/plan.tsx';
import { Problem } from '../parts/problem.tsx';
import { OperatorButton } from '../parts/operator-button.tsx';
import { formatValue } from '../parts/value.ts';
import { Recommendations } from './recommendations.tsx';

/** A conflicting value that is longer than this is not repeated in the label of the button that selects it. */
const wordCharsMax = 24;
const conflictColumns = ['Value', 'Status', 'Operator', 'Time', 'Actions'];

export function Changes() {
  const steps = cluster()?.stepsWaiting ?? 0;
  const conflicts = store.conflicts.all();
  return (
    <>
      <h1>Changes</h1>
      {steps > 0 && <PendingPlan steps={steps} />}
      {conflicts.map((row) => (
        <Conflict key={row.id} row={row} />
      ))}
      {steps === 0 && conflicts.length === 0 && (
        <p class="muted">No pending changes or conflicts.</p>
      )}
      <Recommendations />
      <section class="card" aria-labelledby="edits">
        <h2 id="edits">Recent changes</h2>
        <Edits />
      </section>
    </>
  );
}

/**
 * Shows the pending plan. It is reloaded whenever the number of steps changes, so that the user reviews the current
 * plan.
 */
function PendingPlan({ steps }: { readonly steps: number }) {
  const plan = useSignal<PlanAnswer | null>(null);
  const problem = useSignal<string | null>(null);
  const isBusy = useSignal(false);
  const loadPlan = async (): Promise<void> => {
    plan.value = await call<PlanAnswer>('plan/show');
  };
  const attempt = async (work: () => Promise<void>): Promise<void> => {
    isBusy.value = true;
    try {
      await work();
      problem.value = null;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      problem.value = error.message;
    } finally {
      isBusy.value = false;
    }
  };
  useEffect(() => void attempt(loadPlan), [steps]);
  const apply = (): Promise<void> =>
    attempt(async () => {
      try {
        await call('plan/apply', { id: plan.value?.id });
      } finally {
        // Reload the plan even on failure. If the cluster has changed, the user must review and confirm the new plan.
        await loadPlan();
      }
    });
  return (
    <section class="card form-wide" aria-labelledby="waiting">
      <h2 id="waiting">Pending changes</h2>
      {plan.value === null && problem.value === null && <p class="muted">Loading the plan…</p>}
      {plan.value !== null && <Plan plan={plan.value} />}
      <Problem text={problem.value} />
      <div class="buttons">
        <OperatorButton
          class="main"
          disabled={isBusy.value || (plan.value?.steps ?? []).length === 0}
          onClick={() => void apply()}
        >
          {plan.value === null ? 'Apply' : `Apply ${formatStepCount(plan.value)}`}
        </OperatorButton>
      </div>
    </section>
  );
}

function Conflict({ row }: { readonly row: ConflictRow }) {
  const { id, subject, pointer, values } = row;
  const field = pointer.slice(1);
  const pick = (n: number, value: string, word: string): void =>
    confirmAction({
      title: `${subject}, ${field}: ${value}`,
      call: 'conflicts/pick',
      params: { id, choice: n },
      word,
      done: `Set ${field} of ${subject} to ${value}`,
    });
  return (
    <section class="card" aria-labelledby={`conflict-${id}`}>
      <h2 id={`conflict-${id}`}>
        Conflict: {subject}, {field}
      </h2>
      <p class="muted">
        This field was set to {values.length} different values at the same time. Choose one to see
        its plan.
      </p>
      <DataTable label="Conflicting values" columns={conflictColumns}>
        {values.map(({ n, value, operator, at, inForce: active }) => {
          const text = formatValue(value);
          const word = `${active ? 'Keep' : 'Use'} ${text.length > wordCharsMax ? 'this value' : text}`;
          return (
            <Row
              key={n}
              cells={[
                <code>{text}</code>,
                <Badge tone={active ? 'ok' : 'idle'} label={active ? 'Active' : 'Inactive'} />,
                operator,
                <Clock of={at} />,
                <OperatorButton onClick={() => pick(n, text, word)}>{word}</OperatorButton>,
              ]}
            />
          );
        })}
      </DataTable>
    </section>
  );
}
