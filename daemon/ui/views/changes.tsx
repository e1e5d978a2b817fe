/**
 * The Plan page. It shows pending plan steps and conflicting values that need a decision, followed by recent edits
 * that can be undone.
 */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { PlanAnswer, PendingApproval as Pending } from '../../answers/edit.ts';
import type { ConflictRow } from '../../answers/history.ts';
import { ActionButton, OperatorButton, Button } from '../parts/buttons.tsx';
import type { Action } from '../actions/action.ts';
import { remedyFor } from '../actions/recommended.ts';
import { callApi, ApiError, type Answer } from '../data/api.ts';
import { useRequest } from '../data/requests.ts';
import { cluster, store } from '../data/store.ts';
import { Clock } from '../parts/age.tsx';
import { Badge, Problem } from '../parts/status.tsx';
import { Card, Table } from '../parts/page.tsx';
import { Edits } from '../parts/edits.tsx';
import { Plan, formatStepCount } from '../parts/plan.tsx';
import { sentence, formatValue } from '../parts/format.ts';
import { at } from '../route.ts';
import { ButtonLink } from '../parts/links.tsx';
import { listed } from '../../../crdt/listed.ts';
import { formatUndoChange } from '../../commands/views/format-change.ts';
import { session } from '../data/session.ts';

/** A conflicting value that is longer than this is not repeated in the label of the button that selects it. */
const wordCharsMax = 24;

export default function Changes() {
  const steps = cluster()?.stepsWaiting ?? 0;
  const conflicts = store.conflicts.all();
  return (
    <>
      <h1>Plan</h1>
      {steps > 0 && <PendingPlan steps={steps} />}
      {conflicts.map((row) => (
        <Conflict key={row.id} row={row} />
      ))}
      {steps === 0 && conflicts.length === 0 && <p class="muted">No pending steps or conflicts.</p>}
      <Recommendations />
      <Card id="edits" title="Recent edits">
        <Edits />
      </Card>
    </>
  );
}

/**
 * Shows the pending plan. It is reloaded whenever the number of steps changes, so that the user reviews the current
 * plan.
 */
function PendingPlan({ steps }: { readonly steps: number }) {
  const plan = useSignal<PlanAnswer | null>(null);
  const { problem, isBusy, attempt } = useRequest();
  const loadPlan = async (): Promise<void> => {
    plan.value = await callApi('plan/show', {});
  };
  useEffect(() => void attempt(loadPlan), [steps]);
  const approval = plan.value?.approval;
  const apply = (): Promise<void> =>
    attempt(async () => {
      if (plan.value === null) return;
      try {
        if (approval === undefined) await callApi('plan/apply', { id: plan.value.id });
        else await callApi('plan/approve', { id: approval.id });
      } catch (error) {
        // The first of two approvals was recorded, which the reloaded plan shows.
        if (!(error instanceof ApiError && error.code === 'APPROVAL_NEEDED')) throw error;
      } finally {
        // Reload the plan even on failure. If the cluster has changed, the user must review and confirm the new plan.
        await loadPlan();
      }
    });
  return (
    <Card
      id="waiting"
      title={approval === undefined ? 'Pending steps' : 'Awaiting approval'}
      class="form-wide"
    >
      {plan.value === null && problem.value === null && <p class="muted">Loading the plan…</p>}
      {plan.value !== null && <Plan plan={plan.value} />}
      <Problem text={problem.value} />
      {approval !== undefined ? (
        <PendingApproval pending={approval} isBusy={isBusy.value} onApprove={() => void apply()} />
      ) : (
        <div class="buttons">
          <OperatorButton
            class="main"
            disabled={isBusy.value || (plan.value?.steps ?? []).length === 0}
            onClick={() => void apply()}
          >
            {plan.value === null ? 'Apply' : `Apply ${formatStepCount(plan.value)}`}
          </OperatorButton>
        </div>
      )}
    </Card>
  );
}

function Conflict({ row }: { readonly row: ConflictRow }) {
  const { id, subject, pointer, values } = row;
  const field = pointer.slice(1);
  const pick = (n: number, value: string, word: string): Action => ({
    title: `${subject}, ${field}: ${value}`,
    call: 'conflicts/pick',
    params: { id, choice: n },
    word,
    done: `Set ${field} of ${subject} to ${value}`,
  });
  return (
    <Card id={`conflict-${id}`} title={`Conflict: ${subject}, ${field}`}>
      <p class="muted">
        This field was set to {values.length} different values at the same time. Choose one to see
        its plan.
      </p>
      <Table label="Conflicting values" rows={values} by="n">
        {({ n, value, operator, at, inForce: active }) => {
          const text = formatValue(value);
          const word = `${active ? 'Keep' : 'Use'} ${text.length > wordCharsMax ? 'this value' : text}`;
          return {
            Value: <code>{text}</code>,
            Status: <Badge tone={active ? 'ok' : 'idle'} label={active ? 'Active' : 'Inactive'} />,
            Operator: operator,
            Time: <Clock of={at} />,
            Actions: <ActionButton of={pick(n, text, word)} />,
          };
        }}
      </Table>
    </Card>
  );
}

type Recommendation = Answer<'plan/advise'>['recommendations'][number];

/**
 * Lists recommendations, such as removing a host that is not needed. They are loaded only on request, because the host
 * evaluates up to 50 alternative plans, which is slow in a large cluster.
 */
function Recommendations() {
  const found = useSignal<readonly Recommendation[] | null>(null);
  const progress = useSignal<string | null>(null);
  const { problem, attempt } = useRequest();
  const load = async (): Promise<void> => {
    progress.value = 'Analyzing…';
    await attempt(async () => {
      const onProgress = (text: string): void => void (progress.value = text);
      found.value = (await callApi('plan/advise', {}, { onProgress })).recommendations;
    });
    progress.value = null;
  };
  // Reload all recommendations after one is applied, because they were computed for the previous cluster state.
  const renew = (): void => {
    found.value = null;
    void load();
  };
  return (
    <Card id="recommended" title="Recommendations" class="about">
      {found.value === null && (
        <p class="muted">
          Check for moves that would make room for unplaced instances, and for hosts that are not
          needed.
        </p>
      )}
      {found.value?.length === 0 && (
        <p>No recommendations. All instances are placed, and every host is needed.</p>
      )}
      <ul class="choices">
        {found.value?.map(({ text, command }) => (
          <li key={command}>
            <span>{sentence(text)}</span>
            <Remedy command={command} onDone={renew} />
          </li>
        ))}
      </ul>
      <Problem text={problem.value} />
      <div class="buttons">
        <span role="status">{progress.value}</span>
        <Button disabled={progress.value !== null} onClick={() => void load()}>
          {found.value === null ? 'Get recommendations' : 'Refresh'}
        </Button>
      </div>
    </Card>
  );
}

function Remedy({ command, onDone }: { readonly command: string; readonly onDone: () => void }) {
  const way = remedyFor(command);
  if (way === null) return <code>{command}</code>;
  if ('path' in way) return <ButtonLink href={at(way.path)}>Invite host</ButtonLink>;
  return (
    <ActionButton of={{ ...way, onDone }} aria-label={`Show plan: ${way.title}`}>
      Show plan
    </ActionButton>
  );
}

interface PendingApprovalProps {
  readonly pending: Pending;
  readonly isBusy: boolean;
  readonly onApprove: () => void;
}

/** The changes that await a second operator's approval, with the buttons that approve or withdraw them. */
function PendingApproval({ pending, isBusy, onApprove }: PendingApprovalProps) {
  const { id, signedBy, approvers, changes, more } = pending;
  const operator = session.value?.operator ?? '';
  const hasSigned = signedBy.includes(operator) && !approvers.includes(operator);
  const withdraw: Action = {
    title: 'Withdraw all pending edits',
    call: 'plan/withdraw',
    params: { id },
    word: 'Withdraw',
    done: 'Withdrew the pending edits',
  };
  return (
    <>
      <Table label="Edits that await approval" rows={changes} total={changes.length + more}>
        {(change) => ({
          Edit: formatUndoChange(change),
          Operator: change.operator,
          Time: <Clock of={change.at} />,
        })}
      </Table>
      <p>
        {signedBy.length === 0
          ? 'Two operators must each approve this plan.'
          : `Signed by ${listed(signedBy)}. A second operator must approve this plan.`}
      </p>
      <div class="buttons">
        <ActionButton of={withdraw} />
        <OperatorButton
          class="main"
          disabled={isBusy || hasSigned}
          not={session.value?.isSingleSignOn && 'Approvals need a login with a passphrase'}
          onClick={onApprove}
        >
          Approve
        </OperatorButton>
      </div>
    </>
  );
}
