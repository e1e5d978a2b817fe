/** A dialog that adds and removes a host's roles, which determine the services that it runs. */
import { useSignal } from '@preact/signals';
import type { LiveHost } from '../../live/topics.ts';
import { store } from '../data/store.ts';
import { consider } from '../deeds/deed.ts';
import type { Deed } from '../deeds/deed.ts';
import { giveRole, takeRole } from '../deeds/host-deeds.ts';
import { Dialog } from '../parts/dialog.tsx';

interface HostRolesProps {
  readonly host: LiveHost;
  readonly onClose: () => void;
}

export function HostRoles({ host, onClose }: HostRolesProps) {
  const added = useSignal('');
  const known = [
    ...new Set([
      ...host.roles,
      ...store.services.all().map(({ role }) => role),
      ...store.hosts.all().flatMap(({ roles }) => roles),
    ]),
  ].toSorted();
  const change = (deed: Deed): void => {
    onClose();
    consider(deed);
  };
  return (
    <Dialog title={`Roles of ${host.name}`} onClose={onClose}>
      <ul class="choices">
        {known.map((role) => {
          const has = host.roles.includes(role);
          return (
            <li key={role}>
              <span>{role}</span>
              <button
                type="button"
                onClick={() => change(has ? takeRole(host.name, role) : giveRole(host.name, role))}
              >
                {has ? 'Remove' : 'Add'}
              </button>
            </li>
          );
        })}
      </ul>
      <form
        class="inline"
        onSubmit={(event) => {
          event.preventDefault();
          change(giveRole(host.name, added.value.trim()));
        }}
      >
        <label>
          New role
          <input
            value={added}
            required
            pattern="[a-z0-9][a-z0-9\-]*"
            title="Lowercase letters, digits and hyphens"
            onInput={(event) => (added.value = event.currentTarget.value)}
          />
        </label>
        <button type="submit">Add</button>
      </form>
    </Dialog>
  );
}
