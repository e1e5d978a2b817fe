/** Name of a project: from the command line, a variable, the file, or its directory. */
import { labelPattern, labelWords } from '../file/field-reader.ts';
import type { FileErrors, MapEntry } from '../file/file-tree.ts';
import { hash32 } from '../hash32.ts';
import type { Service } from '../objects.ts';
import { textOf } from './nodes.ts';
import type { Variables } from './variables.ts';

/** Where the storage of all projects lies, on every host. */
export const projectsDir = '/srv/trellis';

/** Services of a Compose file follow the storage that has the name of their project. */
export function isOfCompose({ source, follows }: Pick<Service, 'source' | 'follows'>): boolean {
  return follows !== undefined && follows === source;
}

/** 'shop-db' for service `db` of project shop: two projects may both have one. */
export function clusterName(project: string, key: string): string {
  const name = `${project}-${key.toLowerCase().replaceAll(/[._]/g, '-')}`;
  if (name.length <= serviceCharsMax) return name;
  // A hash of the whole name keeps long names apart that begin alike.
  return `${name.slice(0, serviceCharsMax - 9).replace(/-+$/, '')}-${hash32(name).toString(16).padStart(8, '0')}`;
}

/** As of every name in DNS. */
const serviceCharsMax = 63;

/** Room is left for the names of services behind it. */
const charsMax = 40;

interface NameSources {
  readonly projectName?: string | undefined;
  readonly variables: Variables;
  readonly directory: string;
}

/** Undefined: nobody has said one, and it is that of the directory. */
export function saidName(from: NameSources, entry: MapEntry | undefined): string | undefined {
  return (
    from.projectName ??
    (from.variables['COMPOSE_PROJECT_NAME'] || undefined) ??
    (entry === undefined ? undefined : textOf(entry.value))
  );
}

export function projectName(
  from: NameSources,
  entry: MapEntry | undefined,
  errors: FileErrors,
): string {
  const said = saidName(from, entry);
  const at = entry?.at ?? { line: 1, column: 1 };
  if (said !== undefined) {
    // Compose takes capitals in the file for small letters, and refuses them in a name that somebody asks for.
    const isOfFile = saidName(from, undefined) === undefined;
    const name = (isOfFile ? said.toLowerCase() : said).replaceAll('_', '-');
    if (labelPattern.test(name) && name.length <= charsMax) return name;
    const words = labelPattern.test(name)
      ? `has more than ${charsMax} characters; choose a shorter one with --project NAME`
      : labelWords;
    errors.add(at, 'name', `the project's name ${JSON.stringify(said)} ${words}`);
    // Read on with a good name, so that services are not reported for the project's.
    return plainName(said) || 'project';
  }
  const name = plainName(from.directory);
  if (name !== '') return name;
  const why =
    from.directory === ''
      ? 'the project has no name'
      : `the project would be called like its directory ${JSON.stringify(from.directory)}, which has none of the letters a to z and no digit`;
  const todo = 'choose a name with --project NAME, or for good with `name: NAME` in the file';
  errors.add({ line: 0, column: 0 }, 'name', `${why}; ${todo}`);
  return 'project';
}

/** 'my-shop' for a directory `My_Shop`, and for the project that Docker Compose has made of it. */
export function plainName(text: string): string {
  return text
    .toLowerCase()
    .replaceAll('_', '-')
    .replaceAll(/[^a-z0-9-]/g, '')
    .slice(0, charsMax)
    .replaceAll(/^-+|-+$/g, '');
}
