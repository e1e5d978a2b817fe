/**
 * Generates the import lists through which the core reaches the plugins. There is one list for each part of a plugin, so
 * that a layer loads only the part that it needs: the CLI starts quickly, and the web UI stays small.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { plugins } from '../../plugins/list.ts';

/** The files that a plugin may have, and the name of the generated list for each. */
const parts = {
  schema: 'pluginSchemas',
  plan: 'planHooks',
  hooks: 'operationHooks',
  daemon: 'daemonPlugins',
  commands: 'pluginCommands',
  ui: 'pluginPages',
};

/** The lists of plugin names, in the same order, for the parts whose errors are reported by plugin. */
const owners: Readonly<Record<string, string>> = {
  plan: 'planHookOwners',
  hooks: 'operationHookOwners',
  daemon: 'daemonPluginOwners',
};

/** Returns the text of each list, by its path in the repository. */
export function pluginLists(): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(parts).map(([part, list]) => {
      const folders = plugins.filter((name) =>
        existsSync(path.join(import.meta.dirname, '../../plugins', name, `${part}.ts`)),
      );
      const lines = [
        '/** Generated from `plugins/list.ts` by `npm run generate`. */',
        ...folders.map((name) => `import ${identifier(name)} from '../${name}/${part}.ts';`),
        '',
        `export const ${list} = [`,
        ...folders.map((name) => `  ${identifier(name)},`),
        '] as const;',
        ...(part in owners
          ? ['', `export const ${owners[part]} = [`, ...folders.map((name) => `  '${name}',`), '];']
          : []),
      ];
      return [`plugins/generated/${part}.ts`, `${lines.join('\n')}\n`];
    }),
  );
}

function identifier(folder: string): string {
  return folder.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase());
}
