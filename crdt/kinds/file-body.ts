/** Field types for the contents of a configuration file and its variants. */
import { compareText } from '../codec.ts';
import { scalarText, reportInvalid, type FieldReader } from '../file/field-reader.ts';
import { join, type FileErrors, type FileNode } from '../file/file-tree.ts';
import { inlineBytesMax, type FileBody, type FileVariant } from '../files/model.ts';
import type { Hash } from '../ids.ts';
import type { Form, PartsOf } from './field.ts';
import { isText, oneLeaf, textMap } from './forms.ts';
import { group } from './group.ts';
import { jsonOrNull } from '../json.ts';
import { groupList } from './lists.ts';
import { named } from '../privileges/references.ts';

const variantsMax = 16;
const conditionsMax = 16;

/**
 * Explains why a string cannot be stored as inline file contents, as a phrase such as 'contains a NUL byte'. Returns
 * null if it can be stored.
 */
export function inlineError(text: string): string | null {
  if (text.includes('\0')) return 'contains a NUL byte';
  if (!text.isWellFormed()) return 'contains an incomplete Unicode character';
  const isSmall = new TextEncoder().encode(text).length <= inlineBytesMax;
  return isSmall
    ? null
    : `is larger than ${inlineBytesMax >> 10} kB; use \`content: { from: FILE }\` for larger files`;
}

const textTypeName = 'a string, or { from: FILE }';

function readText(node: FileNode, path: string, errors: FileErrors): string | undefined {
  if (node.kind !== 'scalar')
    return reportInvalid(
      node,
      path,
      errors,
      `must be ${textTypeName}; quote a string that starts with {`,
    );
  const fault = inlineError(node.text);
  return fault === null ? node.text : reportInvalid(node, path, errors, fault);
}

const text: Form<string> = oneLeaf({
  type: textTypeName,
  schema: { type: ['string', 'object'] },
  read: readText,
  isGood: isText,
  fault: inlineError,
});

export const isBlobName = (value: unknown): value is Hash =>
  isText(value) && /^[0-9a-f]{64}$/.test(value);

/** Returns the hash in `{ blob: HASH }`, which is how `export` refers to contents stored in the cluster. */
function blobIn(node: FileNode): FileNode | undefined {
  const [only, ...more] = node.kind === 'map' ? node.entries : [];
  return only?.key === 'blob' && more.length === 0 ? only.value : undefined;
}

const blob: Form<Hash> = oneLeaf<Hash>({
  type: '{ blob: HASH }',
  schema: { type: 'object' },
  read: (node, path, errors) => {
    const name = blobIn(node);
    if (name === undefined) return undefined;
    if (name.kind === 'scalar' && isBlobName(name.text)) return name.text;
    return reportInvalid(
      name,
      join(path, 'blob'),
      errors,
      'must be a SHA-256 hash, as written by `trellis export`',
    );
  },
  isGood: isBlobName,
  print: (hash) => ({ blob: hash }),
});

export const bodyParts = {
  template: {
    title: 'template',
    promotion: 'travels',
    about:
      'A Liquid template, rendered on each host with the variables `config`, `services` and `host`. At most 64 kB.',
    example: "'money = {{ config.shop.currency }}'",
    form: text,
    isFreeText: true,
    refersTo: 'none',
    privilege: 'none',
  },
  content: {
    title: 'content',
    promotion: 'travels',
    about:
      'The literal contents of the file. With `{ from: FILE }`, they can be any data up to 32 MB.',
    example: "'User-agent: *'",
    form: {
      ...text,
      read: (node, path, errors) =>
        blobIn(node) === undefined ? readText(node, path, errors) : undefined,
    } satisfies Form<string>,
    isFreeText: true,
    refersTo: 'none',
    privilege: 'none',
  },
  blob: {
    title: 'content',
    promotion: 'travels',
    inFile: 'content',
    about: 'Large or binary contents, referenced by hash.',
    form: blob,
    refersTo: named('uploaded file'),
    privilege: 'none',
  },
} as const;

export function bodiesIn({ template, content, blob: hash }: FileBody): number {
  return [template, content, hash].filter((one) => one !== undefined).length;
}

/** Checks that at most one of `template` and `content` is set. With `isNeeded`, one of them is required. */
export function checkBody(
  { fields, path, errors }: FieldReader,
  at: Parameters<FileErrors['add']>[0],
  isNeeded: boolean,
): void {
  const count = ['template', 'content'].filter((name) => fields.has(name)).length;
  if (count > 1) errors.add(at, path, `${path} has both template and content; keep one`);
  if (count === 0 && isNeeded) errors.add(at, path, `${path} requires template or content`);
}

function readWhen(
  node: FileNode,
  path: string,
  errors: FileErrors,
): Record<string, string> | undefined {
  if (node.kind !== 'map' || node.entries.length === 0 || node.entries.length > conditionsMax)
    return reportInvalid(
      node,
      path,
      errors,
      `must be a map with 1 to ${conditionsMax} KEY: value entries`,
    );
  const pairs = node.entries.map(
    ({ key, value }) => [key, scalarText(value, join(path, key), errors) ?? ''] as const,
  );
  return Object.fromEntries(pairs.toSorted(([a], [b]) => compareText(a, b)));
}

const variantParts: PartsOf<FileVariant> = {
  when: {
    about: 'The metadata that a host must have to get this variant. All entries must match.',
    example: '{ dc: west }',
    form: textMap(readWhen),
    isRequired: true,
    refersTo: 'none',
    privilege: 'none',
  },
  ...bodyParts,
};

const variant = group<FileVariant, FileVariant>(variantParts, {
  check: (_said, file, node) => checkBody(file, node, true),
});

const isVariant = (one: unknown): boolean => variant.fits(one) && bodiesIn(one as FileBody) === 1;

function formatVariant({ when, template, content, blob: hash }: FileVariant): string {
  const sorted = Object.entries(when).toSorted(([a], [b]) => compareText(a, b));
  return JSON.stringify({ when: Object.fromEntries(sorted), template, content, blob: hash });
}

/**
 * The `variants` field of a configuration file. Their order matters, so they are stored together as one list of JSON
 * strings.
 */
export const variantsForm: Form<readonly FileVariant[]> = groupList(
  { ...variant, fits: isVariant },
  { countMax: variantsMax, format: (all) => all.map(formatVariant), parse: jsonOrNull },
);
