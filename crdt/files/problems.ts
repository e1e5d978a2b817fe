/** Detects configuration values and files that are valid individually but conflict with each other. */
import { combined, type Problem } from '../document/problem.ts';
import { effectiveValue, type ConfigValue } from './model.ts';
import { nameClashes } from './names.ts';
import type { ObjectMaps } from '../kinds/kinds.ts';

export function fileProblems({ values, configFiles }: ObjectMaps): readonly Problem[] {
  const problems: Problem[] = [];
  for (const [group, name] of nameClashes(values.keys()))
    problems.push(
      combined(values.get(name), `values ${group} and ${name} cannot both exist: rename ${group}`),
    );
  const places = new Map<string, string>();
  for (const { id, name, path, role } of configFiles.values()) {
    if (path === undefined) continue;
    const place = `${path} on hosts of role ${role}`;
    const other = places.get(place);
    if (other === undefined) places.set(place, name);
    else problems.push(combined({ id }, `files ${other} and ${name} are both written to ${place}`));
  }
  return problems;
}

/** Returns the error for a required value that is not set, or null if it is set or optional. */
export function missingValueMessage(value: ConfigValue): string | null {
  if (effectiveValue(value) !== undefined) return null;
  return `value ${value.name} is not set: \`trellis config set ${value.name} VALUE\``;
}
