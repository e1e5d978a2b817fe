/**
 * Shows a service's rollout: the old and new versions, the status of each instance, why it is blocked, and a rollback
 * button.
 */
import type { ChangeAnswer } from '../../operations/services/rollout-answers.ts';
import { consider } from '../deeds/deed.ts';
import { Age } from '../parts/age.tsx';
import { Badge } from '../parts/badge.tsx';
import { DataTable, Row } from '../parts/data-table.tsx';
import { Reason } from '../parts/reason.tsx';
import { RightButton } from '../parts/right-button.tsx';
import { sentence } from '../parts/sentence.ts';
import { Sign } from '../parts/sign.tsx';
import { Words } from '../parts/words.tsx';
import { at } from '../route.ts';
import {
  changedWords,
  mayHurry,
  nextStep,
  progressTitle,
  progressTone,
  slotDetails,
  slotLabel,
  slotTone,
} from './progress-words.ts';
import { changeNow, keepFormer, rollback } from './service-deeds.ts';

const slotsShown = 50;
const columns = ['Instance', 'Status', 'Host', 'Version', 'Details'];

interface ProgressProps {
  readonly change: ChangeAnswer;
}

export function Progress({ change }: ProgressProps) {
  const { what, since, cause, slots } = change;
  const todo = nextStep(change);
  const there = slots.filter(({ state }) => state === 'there').length;
  return (
    <section class="card about" aria-labelledby="progress">
      <h2 id="progress">
        <Sign tone={progressTone(change)} /> {progressTitle(change)}
      </h2>
      {cause !== null && (
        <p>
          <Words text={sentence(cause)} /> {todo}
        </p>
      )}
      <p class="muted">
        Changes: {what}
        {since !== null && (
          <>
            {' '}
            · started <Age of={since} /> ago
          </>
        )}
      </p>
      <DataTable label="Rollout" columns={columns} class="slots">
        {slots.slice(0, slotsShown).map((slot) => (
          <Row
            key={`${slot.instance} ${slot.host}`}
            cells={[
              <b>{slot.instance}</b>,
              <Badge tone={slotTone(slot)} label={slotLabel(slot, change)} />,
              <a href={at(['hosts', slot.host])}>{slot.host}</a>,
              slot.version ?? 'Not running',
              <Reason text={slotDetails(slot, change)} />,
            ]}
          />
        ))}
      </DataTable>
      {slots.length > slotsShown && (
        <p class="muted">
          {slots.length - slotsShown} more not shown; {there} of {slots.length} updated
        </p>
      )}
      <WaysOn change={change} />
    </section>
  );
}

function WaysOn({ change }: ProgressProps) {
  const { service, state, from, back } = change;
  const isBack = state === 'back';
  return (
    <div class="buttons">
      {mayHurry(change) && (
        <RightButton onClick={() => consider(changeNow(service))}>Update now</RightButton>
      )}
      {back !== null && (
        <RightButton
          onClick={() => consider(isBack ? keepFormer(service, from) : rollback(service, from))}
        >
          {isBack ? `Keep ${from}` : `Roll back to ${from}`}
        </RightButton>
      )}
    </div>
  );
}

/** Shows a completed rollout as one line with a rollback button. */
export function Changed({ change, image }: ProgressProps & { readonly image: string }) {
  const { service, from, back } = change;
  return (
    <p class="changed">
      <span>
        <Sign tone="ok" /> {changedWords(change, image)}
      </span>
      {back !== null && (
        <RightButton onClick={() => consider(rollback(service, from))}>
          Roll back to {from}
        </RightButton>
      )}
    </p>
  );
}
