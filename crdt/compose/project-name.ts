/** Determines a project's name from the command line, an environment variable, the Compose file or its directory. */
import { labelPattern, labelRule } from '../file/field-reader.ts';
import type { FileErrors, MapEntry } from '../file/file-tree.ts';
import { hash32 } from '../hash32.ts';
import { scalarText } from './nodes.ts';
import type { Variables } from './variables.ts';

/** The directory that contains the storage of all Compose projects on every host. */
export const projectsDir = '/srv/trellis';

/**
 * Returns a service's cluster-wide name, such as 'shop-db' for service `db` of project shop. The prefix keeps projects
 * apart.
 */
export function clusterName(project: string, key: string): string {
  const name = `${project}-${key.toLowerCase().replaceAll(/[._]/g, '-')}`;
  if (name.length <= serviceCharsMax) return name;
  // A hash of the full name distinguishes long names that have the same prefix.
  return `${name.slice(0, serviceCharsMax - 9).replace(/-+$/, '')}-${hash32(name).toString(16).padStart(8, '0')}`;
}

/** The maximum length of a DNS label. */
const serviceCharsMax = 63;

/** The maximum length of a project name, which leaves space for the service name that is appended. */
const charsMax = 40;

interface NameSources {
  readonly projectName?: string | undefined;
  readonly variables: Variables;
  readonly directory: string;
}

/** Returns the explicitly configured project name, or undefined if the directory name should be used. */
export function explicitName(from: NameSources, entry: MapEntry | undefined): string | undefined {
  return (
    from.projectName ??
    (from.variables['COMPOSE_PROJECT_NAME'] || undefined) ??
    scalarText(entry?.value)
  );
}

export function projectName(
  from: NameSources,
  entry: MapEntry | undefined,
  errors: FileErrors,
): string {
  const explicit = explicitName(from, entry);
  const at = entry?.at ?? { line: 1, column: 1 };
  if (explicit !== undefined) {
    // Docker Compose lowercases a name from the file, but rejects uppercase in a name from the command line or
    // environment.
    const isOfFile = explicitName(from, undefined) === undefined;
    const name = (isOfFile ? explicit.toLowerCase() : explicit).replaceAll('_', '-');
    if (labelPattern.test(name) && name.length <= charsMax) return name;
    const words = labelPattern.test(name)
      ? `has more than ${charsMax} characters; choose a shorter one with --project NAME`
      : labelRule;
    errors.add(at, 'name', `the project name ${JSON.stringify(explicit)} ${words}`);
    // Continue with a valid name so that the services do not each get an error for the project name.
    return plainName(explicit) || 'project';
  }
  const name = plainName(from.directory);
  if (name !== '') return name;
  const why =
    from.directory === ''
      ? 'the project has no name'
      : `cannot derive a project name from the directory ${JSON.stringify(from.directory)}, which contains no letters a to z and no digits`;
  const todo = 'choose a name with --project NAME, or set `name: NAME` in the file';
  errors.add({ line: 0, column: 0 }, 'name', `${why}; ${todo}`);
  return 'project';
}

/** Normalizes a directory name or Docker Compose project name: `My_Shop` becomes 'my-shop'. */
export function plainName(text: string): string {
  return text
    .toLowerCase()
    .replaceAll('_', '-')
    .replaceAll(/[^a-z0-9-]/g, '')
    .slice(0, charsMax)
    .replaceAll(/^-+|-+$/g, '');
}
