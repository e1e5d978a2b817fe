/** Reads `environment` and `env_file`. Later files override earlier ones, and `environment` overrides all files. */
import { FileErrors, type FileNode } from '../file/file-tree.ts';
import { literal } from '../file/templates.ts';
import { firstOf } from '../listed.ts';
import { joined } from './paths.ts';
import { envWarnings, readEnvText } from './env-text.ts';
import { itemsOf, textIn, scalarText } from './nodes.ts';
import type { DesiredFields, ServiceReading } from './reading.ts';
import { templatesIn } from './swarm-templates.ts';
import type { Variables } from './variables.ts';

export function environmentOf(service: ServiceReading): DesiredFields {
  const { variables } = service;
  const own = new Map(
    (service.pairs('environment') ?? []).map(([name, value]) => [
      name,
      value ?? (Object.hasOwn(variables, name) ? variables[name] : undefined),
    ]),
  );
  const set = [...own].filter((pair): pair is [string, string] => pair[1] !== undefined);
  const found = fromFiles(service, 'env_file', { ...Object.fromEntries(set), ...variables });
  for (const [name, value] of own) {
    // A variable listed without a value and unset in the caller's environment is omitted, even if an env file sets it.
    if (value === undefined) {
      found.delete(name);
      service.project.unpassed.add(name);
    } else found.set(name, value);
  }
  if (found.size === 0) return {};
  return { env: Object.fromEntries([...found].map(([name, value]) => [name, literal(value)])) };
}

/** Reads `env_file` or `label_file`. A file may use `variables` and the values of earlier files; a later file wins. */
export function fromFiles(
  service: ServiceReading,
  field: string,
  variables: Variables = service.variables,
): Map<string, string> {
  // A file that is listed twice is read once, at its first position.
  const files = new Map(
    itemsOf(service.node(field)).map((item) => [scalarText(item) ?? textIn(item, 'path'), item]),
  );
  const found = new Map<string, string>();
  for (const item of files.values()) {
    const visible = { variables, earlier: Object.fromEntries(found) };
    for (const [name, value] of fromFile(service, field, item, visible)) found.set(name, value);
  }
  return found;
}

function fromFile(
  service: ServiceReading,
  field: string,
  node: FileNode,
  { variables, earlier }: { readonly variables: Variables; readonly earlier: Variables },
): [string, string][] {
  const { project } = service;
  if (node.kind !== 'scalar') service.fieldsIn(node, field, ['path', 'required', 'format']);
  const of = (key: string): string => textIn(node, key) ?? '';
  const path = node.kind === 'scalar' ? node.text : of('path');
  const text = path === '' ? null : project.files.text(path);
  const isEnv = field === 'env_file' && path !== '';
  const stored = isEnv ? storedVariables(service) : new Map<string, string>();
  if (text === null) {
    const kept = isEnv ? keepApplied(service, path, stored) : null;
    const todo = `; add it, or store its variables with \`trellis project set-variables ${project.name} --from-file FILE\``;
    if (of('required') === 'false') return [...stored];
    if (kept === null && stored.size === 0)
      service.error(node, field, `${path}: no such file${isEnv ? todo : ''}`);
    else if (kept !== null && kept.length > 0)
      service.warn(
        node,
        field,
        `${path} is missing, so the applied variables are kept: ${firstOf(kept)}`,
      );
    return [...stored];
  }
  const errors = new FileErrors(path);
  const options = { isRaw: of('format') === 'raw', earlier, mark: project.mark };
  const lines = readEnvText(text, variables, errors, options);
  for (const { line, message } of errors.sorted())
    service.error(node, field, `${path}, line ${line}: ${message}`);
  for (const { name, value, unset } of lines) {
    if (value === null) project.unpassed.add(name);
    for (const variable of unset) project.unset.add(variable);
  }
  // Several services can share an env file, so warn about each file only once.
  const isReported = project.warnings.some(({ file }) => file === path);
  if (!isReported)
    project.warnings.push(
      ...envWarnings(lines, path),
      ...(field === 'env_file' ? templatesIn(lines, path) : []),
    );
  const own = new Map(lines.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])));
  if (isEnv)
    noteOrigins(
      service,
      path,
      [...own.keys()].filter((name) => !stored.has(name)),
    );
  // Stored variables extend `.env`. In other files, they only replace values.
  const isDotEnv = joined('', path) === joined(project.base, '.env');
  return [...own, ...[...stored].filter(([name]) => isDotEnv || own.has(name))];
}

function storedVariables({ project, variables }: ServiceReading): Map<string, string> {
  const names = Object.keys(project.vault?.options.settings?.variables ?? {});
  return new Map(names.map((name) => [name, variables[name] ?? '']));
}

function noteOrigins(service: ServiceReading, path: string, names: readonly string[]): void {
  const { vault } = service.project;
  if (vault === null) return;
  vault.fromEnvFiles ??= new Set();
  for (const name of names)
    vault.fromEnvFiles.add(`${service.service} ${name} ${joined('', path)}`);
}

/** With `--keep-secrets`, keeps the applied variables that came from a missing file. Returns their names, or null if nothing is applied. */
function keepApplied(
  service: ServiceReading,
  path: string,
  stored: ReadonlyMap<string, string>,
): readonly string[] | null {
  const { vault } = service.project;
  noteOrigins(service, path, []);
  const applied = vault?.options.keepFrom?.[service.service];
  if (vault === null || applied === undefined) return null;
  const origins = vault.options.settings?.fromEnvFiles;
  const written = new Map(service.pairs('environment') ?? []);
  const isFromFile = (name: string): boolean =>
    [joined('', path), '*'].some(
      (one) => origins?.includes(`${service.service} ${name} ${one}`) ?? true,
    );
  const names = Object.keys(applied['env'] ?? {}).filter(
    (name) => isFromFile(name) && !stored.has(name) && !written.has(name),
  );
  for (const name of names) vault.kept.add(`${service.name} ${name}`);
  noteOrigins(service, path, names);
  return names;
}
