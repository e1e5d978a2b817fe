/**
 * Implements `trellis help file [FIELD]`, the reference for the desired-state file. This module is imported on
 * demand, because the field definitions are part of the configuration replication (CRDT) code, which would slow down
 * the startup of other commands.
 */
import {
  composeReference,
  everyField,
  fileReference,
  fileSchema,
  type FieldReference,
  type KindReference,
} from '../../../crdt/kinds/reference.ts';
import { ClusterError } from '../../base/errors.ts';
import { columns, wrappedList } from '../help.ts';
import type { Run } from '../../commands/spec.ts';
import { suggest } from '../../base/suggest.ts';
import type { Style } from '../../commands/terminal.ts';

const closestMax = 3;
const plainColumns = 100;

export function helpFile({ params, options, terminal }: Run, asked: readonly string[]): void {
  const kinds = fileReference();
  if (params['schema'] === true) return terminal.out(`${JSON.stringify(fileSchema(), null, 2)}\n`);
  const name = asked.join('.').replaceAll(/\[\d*\]/g, '');
  const { style } = terminal;
  if (name === 'compose') {
    const compose = composeReference();
    return terminal.out(options.isJson ? asJson(compose) : composeText(compose, style));
  }
  const kind = kinds.find((one) => one.name === name);
  if (name === '' || kind !== undefined) {
    const shown = kind === undefined ? kinds : [kind];
    return terminal.out(options.isJson ? asJson(shown) : overview(shown, style));
  }
  const found = fieldsNamed(everyField(), name);
  // Group fields that have the same description, because services and storage share some fields.
  const groups = [...Map.groupBy(found, ({ about }) => about).values()];
  terminal.out(
    options.isJson ? asJson(found) : groups.map((own) => explain(own, style)).join('\n'),
  );
}

function composeText(
  { taken, refused }: ReturnType<typeof composeReference>,
  style: Style,
): string {
  return [
    'Service keys of a Compose file, for `trellis apply -f compose.yaml`',
    '',
    style.bold('Supported'),
    ...wrappedList(taken.toSorted(), style.columns ?? plainColumns),
    '',
    '`trellis plan -f compose.yaml` lists the keys in your file that have no effect in a cluster.',
    '',
    style.bold('Not supported'),
    ...columns(Object.entries(refused)),
    '',
  ].join('\n');
}

function asJson(value: unknown): string {
  return `${JSON.stringify(value)}\n`;
}

/**
 * Finds fields by their full path or by a suffix of it, such as 'ports' or 'ports.host'. Returns only the least deeply
 * nested matches.
 */
function fieldsNamed(all: readonly FieldReference[], name: string): readonly FieldReference[] {
  const found = all.filter(({ path }) => `.${path}`.endsWith(`.${name}`));
  const depth = Math.min(...found.map(({ path }) => path.split('.').length));
  if (found.length > 0) return found.filter(({ path }) => path.split('.').length === depth);
  const last = name.split('.').at(-1) ?? name;
  const near = suggest(last, [...new Set(all.map((field) => field.name))]);
  const close = all.filter((field) => field.name === near).slice(0, closestMax);
  const hint = close.map(({ path }) => `\`trellis help file ${path}\``).join(' or ');
  const reason = `the desired-state file has no field ${name}${hint === '' ? '' : `; did you mean ${hint}?`}`;
  throw new ClusterError('USAGE', { reason, command: 'file' });
}

function overview(kinds: readonly KindReference[], style: Style): string {
  const parts = kinds.flatMap(({ name, about, fields }) => [
    `${style.bold(name)}: ${about}`,
    ...columns(fields.map((field) => [field.name, firstSentence(field.about)] as const)),
    '',
  ]);
  return [
    'The desired-state file for `trellis apply -f` contains `apiVersion: trellis/v1` and these sections, each a map from name to object.',
    '',
    ...parts,
    'Run `trellis help file FIELD` for details on a field, such as `services.ports`, or `trellis help file compose` for Compose files.',
    '',
  ].join('\n');
}

/**
 * Returns the first sentence of a text. Punctuation inside backticks, as in `fence: command`, does not end the
 * sentence.
 */
function firstSentence(text: string): string {
  return /^(?:`[^`]*`|[^`])*?[.:](?= |$)/s.exec(text)?.[0].replace(/:$/, '.') ?? text;
}

const changes = { nothing: 'containers keep running', restart: 'containers are recreated' };

function explain(same: readonly FieldReference[], style: Style): string {
  const [field] = same as [FieldReference];
  const level = `${field.level}; \`trellis env show\` shows the active feature level`;
  const rows = Object.entries({
    type: field.type,
    default: field.isRequired ? 'none (required)' : field.default,
    'when changed': field.change === null ? null : changes[field.change],
    'feature level': field.level > 1 ? level : null,
    example: field.example,
  }).filter((row): row is [string, string] => row[1] !== null);
  const parts = field.fields.map((part) => [part.name, firstSentence(part.about)] as const);
  return [
    `${style.bold(same.map(({ path }) => path).join(', '))}: ${field.about}`,
    '',
    ...columns(rows),
    ...(parts.length === 0
      ? []
      : ['', style.bold(field.isList ? 'Fields of each item' : 'Fields')]),
    ...columns(parts),
    '',
  ].join('\n');
}
