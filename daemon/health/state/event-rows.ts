/** Lists the events of all hosts, oldest first. */
import { hostNames } from '../../member/host-names.ts';
import type { NodeApi } from '../../node-api.ts';
import type { EventRow } from '../../answers/overview.ts';
import { isoTime } from '../../base/format-time.ts';

export function eventRows(node: NodeApi): EventRow[] {
  const names = hostNames(node);
  return node
    .events()
    .toSorted((a, b) => a.atWallMs - b.atWallMs || a.seq - b.seq)
    .map(({ atWallMs, host, seq, kind, severity, text, details }) => {
      const row = {
        at: isoTime(atWallMs),
        host: names.get(host) ?? host,
        seq,
        kind,
        severity,
        text,
      };
      return details === undefined ? row : { ...row, details };
    });
}
