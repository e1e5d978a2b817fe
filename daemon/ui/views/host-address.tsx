/** Asks for the new address of a host that is offline. */
import { useSignal } from '@preact/signals';
import { confirmAction } from '../actions/action.ts';
import { reconnect } from '../actions/host-actions.ts';
import { Dialog } from '../parts/dialog.tsx';

interface HostAddressProps {
  readonly name: string;
  readonly onClose: () => void;
}

export function HostAddress({ name, onClose }: HostAddressProps) {
  const address = useSignal('');
  return (
    <Dialog title={`Reconnect to ${name}`} onClose={onClose}>
      <form
        class="inline"
        onSubmit={(event) => {
          event.preventDefault();
          onClose();
          confirmAction(reconnect(name, address.value.trim()));
        }}
      >
        <label>
          New IP address
          <input
            value={address}
            required
            onInput={(event) => (address.value = event.currentTarget.value)}
          />
        </label>
        <button type="submit">Continue</button>
      </form>
    </Dialog>
  );
}
