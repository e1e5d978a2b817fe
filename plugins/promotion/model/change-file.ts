/** Writes and reads changes as files. Each field is on a line of its own, which suits version control. */
import { z } from 'zod';
import { FileErrors, parseTree } from '../../../crdt/file/file-tree.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { changeFromJson, changeSchema, includesMax, type Change } from './change.ts';
import { toPlain } from '../../../crdt/compose/nodes.ts';
import { fileError } from '../../../daemon/operations/desired/file-errors.ts';

const apiVersion = 'trellis/v1';
const body = { ...changeSchema.shape, includes: changeSchema.shape.includes.default([]) };
const fileSchema = z.strictObject({
  apiVersion: z.literal(apiVersion),
  ...body,
  includes: z.array(z.strictObject(body)).max(includesMax).default([]),
});

export function formatChangeFile(
  change: Change,
  included: readonly Change[],
  format: 'yaml' | 'json',
): string {
  const nested = ({ includes }: Change): object => (includes.length === 0 ? {} : { includes });
  if (format === 'json') {
    const plain = (one: Change): object => ({
      change: one.name,
      fields: Object.fromEntries(one.fields),
    });
    const includes = included.map((one) => ({ ...plain(one), ...nested(one) }));
    return `${JSON.stringify({ apiVersion, ...plain(change), includes }, null, 2)}\n`;
  }
  const lines = [`apiVersion: ${apiVersion}`, ...yamlLines(change)];
  if (included.length > 0) lines.push('includes:');
  for (const one of included) {
    for (const [i, line] of yamlLines(one).entries())
      lines.push((i === 0 ? '  - ' : '    ') + line);
    if (one.includes.length > 0) lines.push(`    includes: ${quote(one.includes)}`);
  }
  return `${lines.join('\n')}\n`;
}

function yamlLines({ name, fields }: Change): readonly string[] {
  const lines = [...fields].map(
    ([path, [from, to]]) =>
      `  ${/^[\w./~-]+$/.test(path) ? path : quote(path)}: [${quote(from)}, ${quote(to)}]`,
  );
  return [
    `change: ${quote(name)}`,
    lines.length === 0 ? 'fields: {}' : 'fields: # old, new',
    ...lines,
  ];
}

/** Escapes all but printable ASCII, so that no editor's encoding can alter a value. */
function quote(value: unknown): string {
  const escape = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return JSON.stringify(value).replaceAll(/[^ -~]/g, escape);
}

/** Returns the changes in a file, with the included ones first. Throws FILE_INVALID. */
export function parseChangeFile(text: string, file: string): readonly Change[] {
  const errors = new FileErrors(file);
  const tree = parseTree(text, errors);
  if (tree === null || errors.count > 0) throw fileError(file, errors.sorted());
  if (tree.kind !== 'map' || !tree.entries.some(({ key }) => key === 'change')) {
    const reason =
      'it has no `change` field; write it with `trellis change show NAME --format yaml`, or use `trellis apply` for other files';
    throw new ClusterError('FILE_INVALID', { file, reason });
  }
  // The name 1.10 is not the number 1.1.
  const plain = toPlain(tree, ({ text, value }, key) => (key === 'change' ? text : value));
  const parsed = fileSchema.safeParse(plain);
  if (!parsed.success) {
    const issues = parsed.error.issues.slice(0, 5).map(({ path, message }) => {
      const isField = path.slice(0, -1).includes('fields');
      return `${path.join('.')} ${isField ? 'must be a list of the old and the new value' : message}`;
    });
    throw new ClusterError('FILE_INVALID', { file, reason: issues.join('; ').slice(0, 1_000) });
  }
  const included = parsed.data.includes.map(changeFromJson);
  return [...included, changeFromJson({ ...parsed.data, includes: included.map(({ id }) => id) })];
}
