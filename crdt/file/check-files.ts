/**
 * Validates the values and configuration files in a desired-state file against each other, its services and the
 * existing environment.
 */
import { hasBody, effectiveValue, type ConfigValue } from '../files/model.ts';
import {
  firstUses,
  resolveName,
  undeclaredValueMessage,
  knownNames,
  undeclaredSecretMessage,
} from '../files/references.ts';
import type { Known, TemplateNames } from '../files/references.ts';
import type { SpecLists } from '../kinds/kinds.ts';
import type { ServiceSpec } from '../kinds/service.ts';
import { errorsMax, nearest, type FileErrors, type FileNode } from './file-tree.ts';
import type { SentFile } from './from-files.ts';
import { keysIn, locate, reporterFor, type Where, type Report } from './locate.ts';
import { valuesIn, secretsInTexts } from './templates.ts';
import type { Secret } from '../files/secrets.ts';

/** The existing values and files to validate against. An `EnvView` can be used. */
export interface FileCheckContext {
  readonly values?: ReadonlyMap<string, Pick<ConfigValue, 'own'>>;
  readonly configFiles?: ReadonlyMap<string, unknown>;
  readonly secrets?: ReadonlyMap<string, Pick<Secret, 'name' | 'isConfig'>>;
  /** Values that are set along with the file. If omitted, missing values are not reported. */
  readonly set?: Readonly<Record<string, string>> | undefined;
  readonly sent?: readonly SentFile[] | undefined;
  /** Lists the names that a template uses. If omitted, file templates are not checked. */
  namesIn?(template: string): TemplateNames;
}

interface Checking {
  readonly tree: FileNode;
  readonly errors: FileErrors;
  readonly around: FileCheckContext;
  readonly known: Known;
  readonly report: Report;
}

/** Validates references to values and configuration files. `ports` covers both the file's services and existing ones. */
export function checkFiles(
  file: SpecLists,
  { tree, errors }: Pick<Checking, 'tree' | 'errors'>,
  around: FileCheckContext,
  ports: ReadonlyMap<string, ReadonlySet<string>>,
): void {
  // `file` omits objects that have errors. Take the names from the YAML tree instead, so that references to those
  // objects are not reported as further errors.
  const declared = new Map(file.secrets?.map((one) => [one.name, one]));
  const names = knownNames(
    [...(around.values?.keys() ?? []), ...keysIn(tree, 'config')],
    [
      ...(around.secrets?.values() ?? []),
      ...[...keysIn(tree, 'secrets'), ...declared.keys()].map((name) => ({
        name,
        ...(declared.get(name)?.isConfig === true && { isConfig: true as const }),
      })),
    ],
  );
  const files = new Set([...(around.configFiles?.keys() ?? []), ...keysIn(tree, 'files')]);
  const services = new Map([...ports].map(([name, own]) => [name, [...own]]));
  const report = reporterFor(tree, errors);
  const checking = { tree, errors, around, known: { ...names, services }, report };
  for (const service of file.services) checkService(service, files, checking);
  for (const one of file.configFiles ?? []) {
    const where = ['files', one.name];
    if (!hasBody(one) && one.variants === undefined && errors.count === 0)
      report(where, 'template or content is missing');
    checkText(one.template, [...where, 'template'], checking);
    for (const [index, { template }] of (one.variants ?? []).entries())
      checkText(template, [...where, 'variants', index, 'template'], checking);
  }
  checkMissing(file, checking);
}

function checkService(
  { name, env = {}, command = [], update, health, files: mounts = [], secrets = [] }: ServiceSpec,
  files: ReadonlySet<string>,
  { known, errors, report }: Checking,
): void {
  const similar = (names: Iterable<string>): Iterable<string> => (errors.count < 20 ? names : []);
  const texts: readonly (readonly [Where, readonly string[]])[] = [
    ...Object.entries(env).map(([key, text]) => [['env', key], [text]] as const),
    [['command'], command],
    [['update', 'before'], update?.before ?? []],
  ];
  for (const [where, own] of texts)
    for (const value of valuesIn(own))
      if (!known.values.includes(value))
        report(['services', name, ...where], undeclaredValueMessage(value, similar(known.values)));
  const secretUses = [
    ...[...texts, [['health'], health?.command ?? []] as const].flatMap(([where, own]) =>
      secretsInTexts(own).map((secret) => ({ where, secret })),
    ),
    ...secrets.map(({ secret }, index) => ({ where: ['secrets', index], secret })),
  ];
  for (const { where, secret } of secretUses)
    if (!known.secrets.includes(secret))
      report(['services', name, ...where], undeclaredSecretMessage(secret, similar(known.secrets)));
  for (const [index, { file }] of mounts.entries()) {
    if (files.has(file)) continue;
    const near = nearest(file, similar(files));
    const todo = near === null ? 'declare it under files' : `did you mean ${near}?`;
    report(['services', name, 'files', index], `there is no file named ${file}; ${todo}`);
  }
}

function checkText(template: string | undefined, where: Where, checking: Checking): void {
  const { tree, errors, around, known, report } = checking;
  const found = template === undefined ? undefined : around.namesIn?.(template);
  if (found === undefined) return;
  if ('fault' in found) return report(where, found.fault);
  const broken = keysIn(tree, 'services').filter((name) => !known.services.has(name));
  for (const { parts, line } of firstUses(found.names)) {
    // Stop early: searching for similar names is slow, and further errors would not be shown.
    if (errors.count > errorsMax) return;
    if (parts[0] === 'services' && broken.includes(parts[1] ?? '')) continue;
    const meant = resolveName(parts, known);
    if ('fault' in meant) report(where, `template line ${line}: ${meant.fault}`);
  }
}

function checkMissing(file: SpecLists, { tree, errors, around, known }: Checking): void {
  if (around.set === undefined) return;
  const set = new Map(Object.entries(around.set));
  for (const name of set.keys())
    if (!known.values.includes(name))
      errors.add(
        { line: 0, column: 0 },
        'config',
        `--set: ${undeclaredValueMessage(name, known.values)}`,
      );
  for (const value of file.values ?? []) {
    const { name, description } = value;
    const own = set.get(name) ?? around.values?.get(name)?.own;
    if (own !== undefined || effectiveValue(value) !== undefined) continue;
    const about = description === undefined ? '' : ` (${description.slice(0, 200)})`;
    errors.missingValue(
      locate(tree, ['config', name]),
      { name, ...(description === undefined ? {} : { description }) },
      `config.${name}${about} has no value in this environment: add \`--set ${name}=VALUE\`, or give it a default`,
    );
  }
}
