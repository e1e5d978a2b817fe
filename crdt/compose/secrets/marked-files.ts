/** Loads a project's files a second time, with markers in place of its secret variables. */
import { FileErrors, join, type FileNode } from '../../file/file-tree.ts';
import { secretNameError } from '../../files/secrets.ts';
import { loadFiles } from '../load.ts';
import { entriesOf, nodeAt, scalarText, scalarsIn, entryOf } from '../nodes.ts';
import { extensionKey, treeOf, type ComposeText, type Loading, loadingOf } from '../parse-file.ts';
import type { Project } from '../reading.ts';
import { readDeclaredFiles } from '../top-files.ts';
import { warnAt } from '../warnings.ts';
import { ProjectSecrets, type SecretOptions } from './project-secrets.ts';
import { hasToken } from './tokens.ts';

export interface MarkedFiles {
  readonly tree: FileNode | undefined;
  /** Its errors and warnings are discarded, because reading with the real values reports them. */
  readonly loading: Loading;
  /** The configs whose contents include a secret variable, a key or a token. */
  readonly configs: ReadonlySet<string>;
}

/** Reads `x-trellis.secrets`, which must be known before interpolation. Returns null if secrets are not available. */
export function projectSecrets(
  texts: readonly ComposeText[],
  options: SecretOptions | undefined,
  errors: FileErrors,
): ProjectSecrets | null {
  const path = `${extensionKey}.secrets`;
  const bound = new Map<string, string>();
  for (const file of texts.filter(({ text }) => text.includes(extensionKey))) {
    const node = nodeAt(treeOf(file, new FileErrors('')) ?? undefined, extensionKey, 'secrets');
    if (node === undefined) continue;
    if (options === undefined)
      errors.add(node, path, `${path} requires feature level 7: run \`trellis env set level 7\``);
    else if (node.kind !== 'map')
      errors.add(node, path, `${path} must be a map of variables to the names of secrets`);
    for (const { key, at, value } of entriesOf(node)) {
      const name = scalarText(value) ?? '';
      const fault = secretNameError(name);
      if (fault === null) bound.set(key, name);
      else errors.add(at, path, `${join(path, key)} ${fault}`);
    }
  }
  return options === undefined ? null : new ProjectSecrets(options, bound);
}

export function loadMarked(
  texts: readonly ComposeText[],
  real: Loading,
  vault: ProjectSecrets,
): MarkedFiles {
  const loading: Loading = {
    ...loadingOf(real, new FileErrors(''), vault.variables.markWithDerived(real.variables)),
    mark: (variables) => vault.variables.mark(variables),
  };
  const tree = loadFiles(texts, loading) ?? undefined;
  const section = entryOf(tree, 'configs');
  const configs = [...readDeclaredFiles('configs', section, loading)].flatMap(([name, { from }]) =>
    'text' in from && (vault.markers.areIn(from.text) || hasToken(from.text)) ? name : [],
  );
  return { tree, loading, configs: new Set(configs) };
}

/** The fields in which a secret variable does not end up readable in the cluster. */
const protectedFields: ReadonlySet<string> = new Set([
  'annotations',
  'build',
  'command',
  'develop',
  'env_file',
  'environment',
  'healthcheck',
]);

/** Warns about secret variables in fields that cannot refer to a secret, and refuses those whose value is missing. */
export function checkOtherFields(project: Project, { tree }: MarkedFiles): void {
  const { markers, options } = project.vault!;
  const todo = (name: string): string =>
    options.protectsStored === true ? 'pass it in `environment` instead' : `set ${name} in .env`;
  const visit = (path: string, field: FileNode): void => {
    for (const node of scalarsIn(field))
      for (const marker of new Set(markers.in(node.text))) {
        const { name, text } = markers.get(marker)!;
        const words = `${path} uses ${name}, but only \`environment\`, \`command\` and \`healthcheck\` can refer to a secret`;
        if (markers.areIn(text)) project.errors.add(node, path, `${words}; ${todo(name)}`);
        else warnAt(project.warnings, node, path, `${words}: every host can read its value`);
      }
  };
  for (const { key, value } of entriesOf(nodeAt(tree, 'services')))
    for (const field of project.services.has(key) ? entriesOf(value) : [])
      if (!protectedFields.has(field.key)) visit(`services.${key}.${field.key}`, field.value);
  for (const section of ['volumes', 'networks'])
    for (const { key, value } of entriesOf(nodeAt(tree, section))) visit(join(section, key), value);
  for (const marker of new Set(markers.in(JSON.stringify(project.builds)))) {
    const { name } = markers.get(marker)!;
    const words = `a \`build\` section uses ${name}, but cannot read stored secrets; ${todo(name)}`;
    project.errors.add({ line: 0, column: 0 }, 'services', words);
  }
}
