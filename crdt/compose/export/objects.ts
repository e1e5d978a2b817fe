/** Parses the services and storage of a desired-state file and fills in defaults, as applying the file would. */
import { withDefaults } from '../../file/desired-file.ts';
import { FileErrors, parseTree } from '../../file/file-tree.ts';
import { sectionInFile, type ObjectOf } from '../../kinds/kinds.ts';
import { readObject } from '../../kinds/object.ts';
import { compareText } from '../../codec.ts';
import type { Service, Storage } from '../../objects.ts';
import { entriesOf, nodeAt } from '../nodes.ts';

interface FileObjects {
  readonly services: readonly Service[];
  readonly storage: readonly Storage[];
  /** If there are any, the objects are incomplete. */
  readonly errors: readonly string[];
}

/** Reads each object on its own, because only the cluster can check what it refers to. */
export function objectsIn(text: string): FileObjects {
  const errors = new FileErrors('export');
  const tree = parseTree(text, errors);
  const read = <Kind extends 'service' | 'storage'>(kind: Kind): ObjectOf<Kind>[] => {
    const specs = entriesOf(nodeAt(tree ?? undefined, sectionInFile(kind)))
      .toSorted((a, b) => compareText(a.key, b.key))
      .map((entry) => readObject(kind, entry.key, entry, errors))
      .filter((spec) => spec !== null);
    return withDefaults(kind, specs);
  };
  const objects = { services: read('service'), storage: read('storage') };
  return { ...objects, errors: errors.sorted().map(({ message }) => message) };
}
