/** Finds the variables of a project whose values come from outside its Compose file. Promotion leaves those alone. */
import type { FileNode, MapEntry } from '../file/file-tree.ts';
import { entriesOf, nodeAt } from './nodes.ts';

const secretReference = /\{\{secret\.[^}]+\}\}/g;

/**
 * Returns their names for each service that has any variables. `names` maps the file's service names to those in
 * `converted`. A value that differs between environments only by its secrets is not listed.
 */
export function localVariablesOf(
  written: readonly MapEntry[],
  names: ReadonlyMap<string, string>,
  converted: readonly { readonly name: string; readonly env?: Readonly<Record<string, string>> }[],
): Readonly<Record<string, readonly string[]>> {
  const byName = new Map(written.map(({ key, value }) => [names.get(key), value]));
  const lists = converted.flatMap(({ name, env }) => {
    if (env === undefined) return [];
    // Replicas are named after their service, with a number.
    const counts = substitutionsIn(byName.get(name) ?? byName.get(name.replace(/-\d+$/, '')));
    const local = Object.entries(env).filter(([key, value]) => {
      const [count, secrets] = [counts.get(key), value.match(secretReference) ?? []];
      return count === undefined ? value !== secrets[0] : count > secrets.length;
    });
    return [[name, local.map(([key]) => key).toSorted()] as const];
  });
  return Object.fromEntries(lists);
}

function substitutionsIn(service: FileNode | undefined): ReadonlyMap<string, number> {
  const node = nodeAt(service, 'environment');
  const counts = new Map<string, number>();
  for (const { key, value } of entriesOf(node))
    if (value.kind === 'scalar' && value.value !== null) counts.set(key, value.substitutions ?? 0);
  for (const item of node?.kind === 'list' ? node.items : [])
    if (item.kind === 'scalar' && item.text.includes('='))
      counts.set(item.text.split('=', 1)[0]!, item.substitutions ?? 0);
  return counts;
}
