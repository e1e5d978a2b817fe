/**
 * Shows a service's rollout: the old and new versions, the status of each instance, why it is blocked, and a rollback
 * button.
 */
import type { ChangeAnswer } from '../../answers/rollout.ts';
import { ActionButton } from '../parts/buttons.tsx';
import { Badge, StatusIcon, MessageText, Reason } from '../parts/status.tsx';
import { sentence } from '../parts/format.ts';
import { at } from '../route.ts';
import {
  describeCompletedRollout,
  canSkipWait,
  nextStep,
  progressTitle,
  progressTone,
  slotDetails,
  slotLabel,
  slotTone,
} from './rollout-format.ts';
import { updateNow, keepPrevious, rollback } from './service-actions.ts';
import { Table } from '../parts/page.tsx';
import { ago } from '../parts/age.tsx';

const slotsShown = 50;

interface ProgressProps {
  readonly change: ChangeAnswer;
}

export function Progress({ change }: ProgressProps) {
  const { service, what, since, cause, slots, from, back } = change;
  const previous = change.state === 'back' ? keepPrevious : rollback;
  const todo = nextStep(change);
  const there = slots.filter(({ state }) => state === 'there').length;
  return (
    <section class="card about" aria-labelledby="progress">
      <h2 id="progress">
        <StatusIcon tone={progressTone(change)} /> {progressTitle(change)}
      </h2>
      {cause !== null && (
        <p>
          <MessageText text={sentence(cause)} /> {todo}
        </p>
      )}
      <p class="muted">
        Changes: {what} {ago('· started', since)}
      </p>
      <Table
        label="Rollout"
        class="slots"
        rows={slots.slice(0, slotsShown)}
        by={['instance', 'host']}
      >
        {(slot) => ({
          Instance: <b>{slot.instance}</b>,
          Status: <Badge tone={slotTone(slot)} label={slotLabel(slot, change)} />,
          Host: <a href={at(['hosts', slot.host])}>{slot.host}</a>,
          Version: slot.version ?? 'Not running',
          Details: <Reason text={slotDetails(slot, change)} />,
        })}
      </Table>
      {slots.length > slotsShown && (
        <p class="muted">
          {slots.length - slotsShown} more not shown; {there} of {slots.length} updated
        </p>
      )}
      <div class="buttons">
        {canSkipWait(change) && <ActionButton of={updateNow(service)} />}
        {back !== null && <ActionButton of={previous(service, from)} />}
      </div>
    </section>
  );
}

/** Shows a completed rollout as one line with a rollback button. */
export function CompletedRollout({
  change,
  image,
  isUp,
}: ProgressProps & { readonly image: string; readonly isUp: boolean }) {
  const { service, from, back } = change;
  return (
    <p class="changed">
      {isUp && (
        <span>
          <StatusIcon tone="ok" /> {describeCompletedRollout(change, image)}
        </span>
      )}
      {back !== null && <ActionButton of={rollback(service, from)} />}
    </p>
  );
}
