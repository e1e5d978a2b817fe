/** Warns about hosts that did not respond, so that missing entries are not mistaken for a lack of activity. */
import type { UnheardHost } from '../../operations/unreachable-host.ts';
import { StatusIcon } from '../parts/status-icon.tsx';

export function UnreachableHosts({ hosts }: { readonly hosts: readonly UnheardHost[] }) {
  if (hosts.length === 0) return null;
  return (
    <p class="warning">
      <StatusIcon tone="unknown" word="Missing" />
      <span>
        {hosts.map(({ host, reason }) => `${host} ${reason}`).join('; ')}. Only the most recent exit
        of each container on these hosts is shown.
      </span>
    </p>
  );
}
