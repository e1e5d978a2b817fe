/**
 * Exports an environment as a desired-state file: a plain object that the caller prints as YAML or JSON. Parsing it
 * yields the same objects. Default values, hosts, automatically assigned cluster ports and fields set by commands are
 * omitted.
 */
import { objectKinds, objectsOf, sectionInFile } from '../kinds/kinds.ts';
import { objectInFile } from '../kinds/object.ts';
import type { EnvView } from '../model.ts';

export function exportFile(view: EnvView): Record<string, unknown> {
  const sections = objectKinds.flatMap((kind) => {
    const objects = [...objectsOf(view, kind).values()];
    const shown = objects.map((object) => [object.name, objectInFile(kind, object)] as const);
    return shown.length === 0 ? [] : [[sectionInFile(kind), Object.fromEntries(shown)] as const];
  });
  return { apiVersion: 'trellis/v1', ...Object.fromEntries(sections) };
}
