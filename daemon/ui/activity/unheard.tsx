/** Warns about hosts that did not respond, so that missing entries are not mistaken for a lack of activity. */
import type { UnheardHost } from '../../operations/unreachable-host.ts';
import { Sign } from '../parts/sign.tsx';

export function Unheard({ hosts }: { readonly hosts: readonly UnheardHost[] }) {
  if (hosts.length === 0) return null;
  return (
    <p class="warning">
      <Sign tone="unknown" word="Missing" />
      <span>
        {hosts.map(({ host, reason }) => `${host} ${reason}`).join('; ')}. Only the most recent exit
        of each container on these hosts is shown.
      </span>
    </p>
  );
}
