/** A dialog that asks for the new number of instances and then shows the plan. */
import { useSignal } from '@preact/signals';
import { confirmAction } from '../actions/action.ts';
import { Dialog } from '../parts/dialog.tsx';
import type { Details } from './details.ts';
import { scaleTo } from './service-actions.ts';

const countMax = 10_000;

interface ScaleDialogProps {
  readonly details: Details;
  readonly onClose: () => void;
}

export function ScaleDialog({ details: { name, spec, desired }, onClose }: ScaleDialogProps) {
  const { perRole, perHost } = spec.count;
  const isPerHost = perRole === undefined;
  const range = perRole ?? perHost;
  const now = range === undefined ? 1 : range.max;
  const count = useSignal(String(now));
  const isSame = count.value === String(now) && range?.min === range?.max;
  const go = (event: Event): void => {
    event.preventDefault();
    onClose();
    confirmAction(scaleTo(name, count.value, isPerHost));
  };
  return (
    <Dialog title={`Scale ${name}`} onClose={onClose}>
      <form onSubmit={go}>
        <label>
          {isPerHost ? `Instances per host with role ${spec.role}` : 'Instances'}
          <input
            type="number"
            min={0}
            max={countMax}
            required
            autofocus
            value={count}
            onInput={(event) => (count.value = event.currentTarget.value)}
          />
        </label>
        <p class="muted">
          {desired === 1
            ? 'Currently set to 1 instance.'
            : `Currently set to ${desired} instances.`}
        </p>
        <div class="buttons">
          <button type="submit" class="main" disabled={isSame}>
            Show plan
          </button>
        </div>
      </form>
    </Dialog>
  );
}
