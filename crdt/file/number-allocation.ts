/** Allocates and frees the cluster-internal port numbers and IP addresses of services when a file is applied. */
import { chosenNumber, freeNumber, isServiceNumber } from '../addresses/numbers.ts';
import { addressIndexRange } from '../addresses/service-address.ts';
import { pointerOf, type LeafPut, type LeafReader } from '../document/leaves.ts';
import type { EnvView } from '../model.ts';
import type { ChangeSummary } from './apply-result.ts';
import type { DesiredFile } from './desired-file.ts';

interface Given {
  readonly file: DesiredFile;
  readonly current: { readonly view: EnvView; readonly reader: LeafReader };
}

/**
 * Allocates a cluster port (20000 to 29999) for each service port in a file. A port keeps its number across applies,
 * and gets a previously recorded number back if that is still free.
 */
export function numberPuts(
  { file: { services }, current }: Given,
  summary: readonly ChangeSummary[],
): readonly LeafPut[] {
  const { view, reader } = current;
  const chosen = services.flatMap(({ ports = [], publish = {} }) =>
    ports.flatMap((port) => chosenNumber(port, publish[port.name]) ?? []),
  );
  const taken = new Set([...view.numbers.values(), ...chosen]);
  const puts: LeafPut[] = [];
  for (const service of services) {
    for (const port of service.ports ?? []) {
      const key = `${service.name}/${port.name}`;
      if (chosenNumber(port, service.publish?.[port.name]) !== null) continue;
      const pointer = pointerOf('numbers', service.name, port.name);
      const recorded = reader.leaf('settings', pointer);
      const isFree = isServiceNumber(recorded) && !taken.has(recorded);
      const number = view.numbers.get(key) ?? (isFree ? recorded : freeNumber(key, taken));
      if (number === null) continue;
      taken.add(number);
      if (number !== recorded) puts.push({ object: 'settings', pointer, value: number });
    }
  }
  return [...puts, ...freedNumbers(current, summary)];
}

/** Frees the cluster port numbers of the service ports that an apply removes. */
function freedNumbers(
  { view, reader }: Given['current'],
  summary: readonly ChangeSummary[],
): readonly LeafPut[] {
  return summary.flatMap(({ object, kind, name, fields }) => {
    if (object !== 'service' || (kind !== 'update' && kind !== 'delete')) return [];
    const cleared = new Set(fields.flatMap(({ pointer, to }) => (to === null ? pointer : [])));
    return (view.services.get(name)?.ports ?? [])
      .filter(
        (port) => kind === 'delete' || cleared.has(pointerOf('ports', port.name, 'container')),
      )
      .map((port) => pointerOf('numbers', name, port.name))
      .filter((pointer) => reader.leaf('settings', pointer) !== null)
      .map((pointer): LeafPut => ({ object: 'settings', pointer, value: null }));
  });
}

/** Allocates addresses for a file's services. An address stays with the service name, even while no such service exists. */
export function addressPuts({ file, current }: Given): readonly LeafPut[] {
  const { addresses } = current.view;
  if (addresses === undefined) return [];
  const taken = new Set(addresses.values());
  const puts: LeafPut[] = [];
  for (const { name } of file.services) {
    const pointer = pointerOf('addresses', name);
    const place = addresses.get(name) ?? freeNumber(name, taken, addressIndexRange);
    if (place === null) continue;
    taken.add(place);
    if (place !== current.reader.leaf('settings', pointer))
      puts.push({ object: 'settings', pointer, value: place });
  }
  return puts;
}
