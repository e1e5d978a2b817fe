/** Formats a short summary of an instance's host ports, such as '8080, 25565-25575/udp and 4 more'. */
import { andMore } from '../../crdt/listed.ts';
import type { InstanceRow } from '../operations/services/service-answers.ts';

const rangesNamedMax = 3;

interface Range {
  readonly first: number;
  readonly last: number;
  readonly isUdp: boolean;
}

/**
 * Summarizes only the ports that are published on the host. Ports on the service's cluster-internal address are listed
 * by `trellis service show`.
 */
export function shortPorts(ports: InstanceRow['ports']): string {
  const ranges = [false, true]
    .flatMap((isUdp) => {
      const own = ports.filter(({ protocol }) => (protocol === 'udp') === isUdp);
      return rangesOf([...new Set(own.flatMap(({ host }) => host ?? []))], isUdp);
    })
    .toSorted((a, b) => a.first - b.first);
  const named = ranges.slice(0, rangesNamedMax).map(rangeText).join(', ');
  const left = ranges.slice(rangesNamedMax).reduce((sum, one) => sum + one.last - one.first + 1, 0);
  return `${named}${andMore(left)}`;
}

function rangesOf(numbers: readonly number[], isUdp: boolean): readonly Range[] {
  const ranges: Range[] = [];
  for (const number of numbers.toSorted((a, b) => a - b)) {
    const before = ranges.at(-1);
    if (before?.last === number - 1) ranges.splice(-1, 1, { ...before, last: number });
    else ranges.push({ first: number, last: number, isUdp });
  }
  return ranges;
}

function rangeText({ first, last, isUdp }: Range): string {
  return `${first === last ? first : `${first}-${last}`}${isUdp ? '/udp' : ''}`;
}
