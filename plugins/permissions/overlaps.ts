/** Finds the paths that root relies on although operators may use them. */
import { memoized } from '../../crdt/memoized.ts';
import type { EnvView } from '../../crdt/model.ts';
import { isAllowedPath, normalizePath } from '../../crdt/privileges/host-paths.ts';
import { isAtOrBelow } from '../../crdt/files/names.ts';
import { poolPaths } from '../block/service.ts';
import { dirname, resolve } from 'node:path/posix';

type RootPath = readonly [what: string, path: string | undefined];

const interpreter = /(^|\/)(env|(ba|da|z)?sh|node|perl|php|python[\d.]*|ruby)$/;

/** Returns the program of a command, and its script if the program is an interpreter. */
function programsOf(what: string, [program, ...args]: readonly string[] = []): readonly RootPath[] {
  if (program === undefined) return [];
  const script = interpreter.test(program) ? args.find((one) => one.startsWith('/')) : undefined;
  return [program, script?.split(/[\s;]/)[0]].map((path) => [what, path]);
}

function rootPaths(view: EnvView): readonly RootPath[] {
  const { acmeDnsHook, adopted = {} } = view.siteSettings ?? {};
  return [
    ['backup.command', view.backupCommand],
    ['acme.dnsHook', acmeDnsHook],
    ...Object.values(adopted).map((path): RootPath => ['the adopted haproxy file', path]),
    ...poolPaths(view).map((path): RootPath => ['a pool', path]),
    ...view.repositories.values().map(({ name, url }): RootPath => [`repository ${name}`, url]),
    ...view.accounts
      .keys()
      .map((name): RootPath => [`the home of account ${name}`, `/home/${name}`]),
    ...view.roles
      .values()
      .map(({ name, addressHook }): RootPath => [`the address hook of ${name}`, addressHook]),
    ...view.checks
      .values()
      .flatMap(({ name, command, onFailure }) =>
        [command, onFailure].flatMap((words) => programsOf(`the command of check ${name}`, words)),
      ),
    ...[...view.services.values(), ...view.storage.values()].flatMap(({ name, lease }) =>
      programsOf(`the fence command of ${name}`, lease?.fenceCommand),
    ),
    ...view.systems
      .values()
      .flatMap(({ name, source, script = [], packages = [] }) =>
        [script, ...packages.filter((one) => one.endsWith('.deb'))]
          .flat()
          .map((file): RootPath => [
            `a file of system ${name}`,
            resolve('/', dirname(source), file),
          ]),
      ),
  ];
}

/** Describes each overlap, by its path. */
export const overlapsIn = memoized((view: EnvView): ReadonlyMap<string, string> => {
  const allowed = view.allowedPaths ?? [];
  const isOpen = (path: string): boolean =>
    isAllowedPath(path, allowed) || allowed.some((one) => isAtOrBelow(one, normalizePath(path)));
  return new Map(
    rootPaths(view).flatMap(([what, path = '']) =>
      path.startsWith('/') && isOpen(path)
        ? [[path, `${what} (${path}) overlaps a directory that every operator may write to`]]
        : [],
    ),
  );
});
