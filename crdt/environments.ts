/** The registry of environments and their order (the chain), which are settings of the `cluster` document. */
import { compareText } from './codec.ts';
import type { LeafPut, LeafReader, LeafValue } from './document/leaves.ts';
import { pointerOf, segmentsOf } from './document/leaves.ts';

export const clusterDoc = 'cluster';

/** The feature level that every host of a cluster with several environments must support. */
export const environmentsLevel = 7;

/** The most environments that a cluster can have, including removed ones, whose documents are kept. */
export const environmentsMax = 32;

const chainPointer = '/chain';

/** Maps the name of each environment that was ever registered to whether it still exists. */
export function registeredEnvironments(reader: LeafReader): ReadonlyMap<string, boolean> {
  return new Map(entriesOf(reader, 'environments').map(([name, value]) => [name, value === true]));
}

export function environmentPut(name: string, exists: boolean): LeafPut {
  return { object: 'settings', pointer: pointerOf('environments', name), value: exists };
}

/** Lists the links to other clusters, which the chain can name like environments. */
export function linkNames(reader: LeafReader): readonly string[] {
  return entriesOf(reader, 'links').map(([name]) => name);
}

/** Returns the stored chain, earliest first. A single name orders nothing, and only says where a chain may be set. */
export function storedChain(reader: LeafReader): readonly string[] {
  const names = reader.leaf('settings', chainPointer);
  return Array.isArray(names) ? names.filter((name) => typeof name === 'string') : [];
}

export function chainPut(names: readonly string[]): LeafPut {
  return { object: 'settings', pointer: chainPointer, value: names };
}

export function isBefore(chain: readonly string[], earlier: string, later: string): boolean {
  return chain.includes(earlier) && chain.indexOf(earlier) < chain.indexOf(later);
}

/** Returns the settings `/GROUP/NAME`, sorted by name. */
function entriesOf(reader: LeafReader, group: string): readonly (readonly [string, LeafValue])[] {
  return [...reader.leaves('settings')]
    .flatMap(([pointer, value]) => {
      const [first, name, ...rest] = segmentsOf(pointer);
      const isEntry = first === group && name !== undefined && rest.length === 0;
      return isEntry && value !== null ? [[name, value] as const] : [];
    })
    .toSorted(([a], [b]) => compareText(a, b));
}
