/**
 * Field types for mounting configuration files into a service, reloading them, and recording in a plan which contents
 * the service uses.
 */
import { compareText } from '../codec.ts';
import { texts, reportInvalid } from '../file/field-reader.ts';
import type { FileMount, ResolvedInputs } from '../files/model.ts';
import { fileNameError, isAtOrBelow, mountError } from '../files/names.ts';
import type { Form, Parts } from './field.ts';
import { fileKind } from './file.ts';
import { checkedText, isText, isTexts, isWhole, oneLeaf } from './forms.ts';
import { fitsParts, group } from './group.ts';
import { valueError } from './value.ts';
import { secretNameError, versionPattern, type SecretRef } from '../files/secrets.ts';
import { groupList } from './lists.ts';

const mountsMax = 32;

const mount = group<FileMount, FileMount>(
  {
    file: {
      about: 'The name of a file declared under `files`.',
      example: 'shop.ini',
      form: checkedText('name of a file', fileNameError),
      isRequired: true,
      refersTo: 'none',
      privilege: 'none',
    },
    mount: {
      about:
        'The path of the file in the container. With a trailing slash, it is a directory that contains only the mounted files, each under its own name.',
      example: '/etc/shop.ini',
      form: checkedText('an absolute path', mountError),
      isRequired: true,
      refersTo: 'none',
      privilege: 'none',
    },
  },
  { otherNames: { source: 'file', name: 'file', target: 'mount', path: 'mount' } },
);

/** Returns an error if two mounts overlap. Different files may only share a directory mount. */
function clashIn(mounts: readonly FileMount[]): string | null {
  const bare = ({ mount: path }: FileMount): string => path.replace(/\/$/, '');
  for (const [index, one] of mounts.entries())
    for (const other of mounts.slice(0, index)) {
      if (one.mount === other.mount && one.mount.endsWith('/') && one.file !== other.file) continue;
      if (isAtOrBelow(bare(one), bare(other)) || isAtOrBelow(bare(other), bare(one)))
        return `has overlapping mounts ${other.mount} and ${one.mount}`;
    }
  return null;
}

export function mountOf(text: string): FileMount {
  const [file = '', ...rest] = text.split(':');
  return { file, mount: rest.join(':') };
}

/** A service's `files` field, stored as one sorted list of 'FILE:MOUNT' strings. */
export const mountsForm: Form<readonly FileMount[]> = groupList(mount, {
  countMax: mountsMax,
  format: (all) => all.map((one) => `${one.file}:${one.mount}`).toSorted(compareText),
  parse: mountOf,
  conflict: clashIn,
});

const signals = ['HUP', 'USR1', 'USR2', 'WINCH'];
const reloadTypeName = `${signals.join(', ')}, or a command as a list of arguments`;

/** The `reload` field: a string is a signal, and a list is a command. */
export const reloadForm: Form<string | readonly string[]> = oneLeaf<string | readonly string[]>({
  type: reloadTypeName,
  schema: { type: ['string', 'array'], items: { type: ['string', 'number'] } },
  read: (node, path, errors) => {
    const word = node.kind === 'scalar' ? node.text.trim() : '';
    const signal = word.toUpperCase().replace(/^SIG/, '');
    if (signals.includes(signal)) return signal;
    const words = /^[A-Z\d]+$/.test(word) ? [] : texts(node, path, errors, { hasTemplates: false });
    return words?.length === 0
      ? reportInvalid(node, path, errors, `must be ${reloadTypeName}`)
      : words;
  },
  isGood: (value) => (isText(value) ? signals.includes(value) : isTexts(value) && value.length > 0),
});

const every = (list: unknown, isGood: (one: never) => boolean): boolean =>
  Array.isArray(list) && list.every((one) => one !== null && isGood(one as never));

const arePairs = (list: unknown, isGood: (value: unknown) => boolean): boolean =>
  every(list, (one: unknown) => Array.isArray(one) && isText(one[0]) && isGood(one[1]));

function isSecretRef({ name, version }: Partial<SecretRef>): boolean {
  const isVersion = version === '' || (isText(version) && versionPattern.test(version));
  return isVersion && isText(name) && secretNameError(name) === null;
}

function isGiven(value: unknown): boolean {
  const { values, services, files, secrets = [] } = (value ?? {}) as Partial<ResolvedInputs>;
  return (
    arePairs(values, (text) => text === null || (isText(text) && valueError(text) === null)) &&
    every(secrets, isSecretRef) &&
    every(services, ({ name, ports }) => isText(name) && arePairs(ports, isWhole)) &&
    every(
      files,
      (file: { readonly name: unknown }) =>
        isText(file.name) &&
        fileNameError(file.name) === null &&
        fitsParts(fileKind.fields as Parts, file),
    )
  );
}

/** Returns the type of a field that exists only in plans. It is never read from a file or stored in the configuration. */
export function plannedForm<T>(type: string, fits: (value: unknown) => boolean): Form<T> {
  const none = (): undefined => undefined;
  return { type, schema: {}, leaves: '', read: none, store: none, find: none, print: none, fits };
}

/** The field type for the snapshot of the configuration values and files that a service uses. */
export const givenForm = plannedForm<ResolvedInputs>('values and files', isGiven);
