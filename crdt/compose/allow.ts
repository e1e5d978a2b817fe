/**
 * Reads `x-trellis: { allow }`, the networks that may connect to a service's published ports. Compose has no equivalent
 * field.
 */
import { networkWords, readNetwork } from '../addresses/networks.ts';
import { entryOf, itemsOf, textOf } from './nodes.ts';
import { ours } from './one-file.ts';
import type { DesiredFields, ServiceReading } from './reading.ts';

export function allowOf(service: ServiceReading): DesiredFields {
  const said = entryOf(service.node(ours), 'allow')?.value;
  if (said === undefined) return {};
  const allow = itemsOf(said).flatMap((item) => {
    const network = readNetwork(textOf(item) ?? '');
    if (network === null) service.error(item, `${ours}.allow`, `must be ${networkWords}`);
    return network ?? [];
  });
  return { allow };
}
