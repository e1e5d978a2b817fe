/** The status badge of a host. For an offline host, it also shows when the host was last seen. */
import type { LiveHost } from '../../answers/live.ts';
import { Badge } from './status.tsx';
import { statusLabel, toneOfHost } from './tone.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';
import { ago } from './age.tsx';

export function HostBadge({ host }: { readonly host: LiveHost }) {
  const { state, silentSince, engineFault } = host;
  // Warn only if the container engine hangs. A missing engine is not shown, because a new host may not have installed
  // it yet.
  const isHung = engineFault === 'hung' && silentSince === null;
  return (
    <>
      <Badge tone={isHung ? 'warn' : toneOfHost(state)} label={statusLabel(state)} />
      {host.notes?.map(({ label }) => (
        <Badge key={label} tone="warn" label={statusLabel(label)} />
      ))}
      {isWitness(host) && <small>Witness</small>}
      {isHung && <small>Container engine is not responding</small>}
      {silentSince !== null && <small>{ago('Last seen', silentSince)}</small>}
    </>
  );
}
