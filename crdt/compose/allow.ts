/**
 * Reads `x-trellis: { allow }`, the networks that may connect to a service's published ports. Compose has no equivalent
 * field.
 */
import { networkHint, readNetwork } from '../addresses/networks.ts';
import { entryOf, itemsOf, scalarText } from './nodes.ts';
import { extensionKey } from './parse-file.ts';
import type { DesiredFields, ServiceReading } from './reading.ts';

export function allowOf(service: ServiceReading): DesiredFields {
  const declared = entryOf(service.node(extensionKey), 'allow')?.value;
  if (declared === undefined) return {};
  const allow = itemsOf(declared).flatMap((item) => {
    const network = readNetwork(scalarText(item) ?? '');
    if (network === null) service.error(item, `${extensionKey}.allow`, `must be ${networkHint}`);
    return network ?? [];
  });
  return { allow };
}
