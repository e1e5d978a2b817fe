/** Reads `environment` and `env_file`. Later files override earlier ones, and `environment` overrides all files. */
import { FileErrors, type FileNode } from '../file/file-tree.ts';
import { literal } from '../file/templates.ts';
import { EnvFiles } from './env-files.ts';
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
  const files = new EnvFiles(service, new Set(own.keys()));
  const found = fromFiles(service, 'env_file', { ...Object.fromEntries(set), ...variables }, files);
  for (const [name, value] of own) {
    // A variable listed without a value and unset in the caller's environment is omitted, even if an env file sets it.
    if (value === undefined) {
      found.delete(name);
      service.project.unpassed.add(name);
    } else found.set(name, value);
  }
  files.refuseUnclear(found);
  if (found.size === 0) return {};
  return { env: Object.fromEntries([...found].map(([name, value]) => [name, literal(value)])) };
}

/** Reads `env_file` or `label_file`. A file may use `variables` and the values of earlier files; a later file wins. */
export function fromFiles(
  service: ServiceReading,
  field: string,
  variables: Variables = service.variables,
  envFiles?: EnvFiles,
): Map<string, string> {
  // A file that is listed twice is read once, at its first position.
  const files = new Map(
    itemsOf(service.node(field)).map((item) => [scalarText(item) ?? textIn(item, 'path'), item]),
  );
  const found = new Map<string, string>();
  for (const item of files.values()) {
    const visible = { variables, earlier: Object.fromEntries(found) };
    for (const [name, value] of fromFile(service, field, item, visible, envFiles))
      found.set(name, value);
  }
  return found;
}

function fromFile(
  service: ServiceReading,
  field: string,
  node: FileNode,
  { variables, earlier }: { readonly variables: Variables; readonly earlier: Variables },
  envFiles: EnvFiles | undefined,
): readonly (readonly [string, string])[] {
  const { project } = service;
  if (node.kind !== 'scalar') service.fieldsIn(node, field, ['path', 'required', 'format']);
  const of = (key: string): string => textIn(node, key) ?? '';
  const path = node.kind === 'scalar' ? node.text : of('path');
  const text = path === '' ? null : project.files.text(path);
  if (text === null) {
    const isRequired = of('required') !== 'false';
    if (envFiles !== undefined && path !== '') return envFiles.missing(node, path, isRequired);
    if (isRequired) service.error(node, field, `${path}: no such file`);
    return [];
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
  return envFiles?.present(path, own) ?? [...own];
}
