/** Declares secrets, and the field with which a service mounts them. */
import { compareText } from '../codec.ts';
import { reportInvalid } from '../file/field-reader.ts';
import { mountError } from '../files/names.ts';
import { mountPathOf, secretNameError, secretsLevel, versionPattern } from '../files/secrets.ts';
import type { Secret, SecretMount } from '../files/secrets.ts';
import type { Field, Form, Kind, Named, ObjectSpec } from './field.ts';
import { fileKind } from './file.ts';
import { checkedText, mark, oneOf, whole, checkedName } from './forms.ts';
import { group, type Group } from './group.ts';
import { valueKind } from './value.ts';
import { groupList } from './lists.ts';
import { named, references } from '../privileges/references.ts';

type Flag = 'isPerHost' | 'isVolatile' | 'isConfig';

export interface SecretSpec
  extends ObjectSpec, Omit<Secret, keyof Named | Flag>, Readonly<Partial<Record<Flag, boolean>>> {}

const version = checkedText('a version', (text) =>
  versionPattern.test(text) ? null : 'must be 32 hexadecimal digits',
);

export const secretKind: Kind<Secret, SecretSpec, 'secrets'> = {
  section: 'secrets',
  about:
    'Passwords and keys. A file only declares them, and `trellis secret put` stores their values. Templates use them as `{{secret.NAME}}`.',
  countMax: 5_000,
  nameRefersTo: named('secret name'),
  level: secretsLevel,
  readName: checkedName(secretNameError),
  otherNames: { length: 'generate', about: 'description' },
  fields: {
    generate: {
      title: 'generated length',
      promotion: 'travels',
      about:
        'If the secret has no value, `apply` generates one from this many random letters and digits. `trellis secret renew` generates another.',
      example: '32',
      form: whole({ min: 8, max: 1_024 }),
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    isPerHost: {
      title: 'value per host',
      promotion: 'travels',
      inFile: 'perHost',
      about: 'Generates a different value for each host.',
      example: 'false',
      form: mark,
      refersTo: 'none',
      privilege: 'none',
    },
    isVolatile: {
      title: 'volatility',
      promotion: 'travels',
      inFile: 'volatile',
      about:
        'Hosts keep the value only in memory, and must fetch it from the vault after a reboot. It can only be used in files that are mounted into containers.',
      example: 'true',
      form: mark,
      refersTo: 'none',
      privilege: 'none',
    },
    isConfig: {
      title: 'use as a configuration value',
      promotion: 'travels',
      inFile: 'config',
      about:
        'Templates may also use the secret as `{{config.NAME}}`. A value under `config` with `secret: true` is stored this way.',
      example: 'false',
      form: mark,
      refersTo: 'none',
      privilege: 'none',
    },
    description: {
      ...valueKind.fields.description,
      about: 'A description that `trellis secret ls` shows.',
      example: 'API key for payments',
    },
    version: {
      title: 'value',
      promotion: 'stays',
      inFile: null,
      about: 'Identifies the current value. Set by `trellis secret put`.',
      form: version,
      refersTo: 'none',
      privilege: 'none',
    },
    previous: {
      title: 'previous value',
      promotion: 'stays',
      inFile: null,
      about: 'Identifies the value that `trellis secret rollback` restores.',
      form: version,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
  },
  check: ({ isPerHost, generate }, file) => {
    if (isPerHost === true && generate === undefined) file.report('perHost', 'requires generate');
  },
};

const mountsMax = 128;

const mount = group<SecretMount, SecretMount>(
  {
    secret: {
      about: 'The name of the secret.',
      example: 'db-password',
      form: checkedText('name of a secret', secretNameError),
      isRequired: true,
      refersTo: 'none',
      privilege: 'none',
    },
    file: {
      about: "A file name in /run/secrets, or an absolute path. Defaults to the secret's name.",
      example: 'password',
      form: checkedText('a file name or an absolute path', (file) =>
        mountError(mountPathOf({ secret: '', file }).replace(/\/$/, '//')),
      ),
      refersTo: 'none',
      privilege: 'none',
    },
    owner: {
      about: "The file's numeric owner and optional group. Defaults to root.",
      example: "'1000'",
      form: checkedText('UID or UID:GID', (text) =>
        /^(\d{1,9}|root)(:(\d{1,9}|root))?$/.test(text) ? null : 'must be a numeric UID or UID:GID',
      ),
      refersTo: 'none',
      privilege: 'none',
    },
    mode: {
      about: "The file's permissions. Defaults to 0444.",
      example: "'0400'",
      form: fileKind.fields.mode.form,
      refersTo: 'none',
      privilege: 'none',
    },
    onChange: {
      about: 'How a new value reaches the instances, as for `files`. Defaults to `restart`.',
      example: 'reload',
      form: oneOf(['restart', 'reload', 'none']),
      refersTo: 'none',
      privilege: 'none',
    },
  },
  { otherNames: { source: 'secret', name: 'secret', target: 'file', mount: 'file', uid: 'owner' } },
);

const nameOrMount: Group<SecretMount, SecretMount> = {
  ...mount,
  schema: { anyOf: [{ type: 'string' }, mount.schema] },
  read: (node, path, errors) => {
    if (node.kind !== 'scalar') return mount.read(node, path, errors);
    const fault = secretNameError(node.text);
    return fault === null ? { secret: node.text } : reportInvalid(node, path, errors, fault);
  },
  print: (one) => (Object.keys(one).length === 1 ? one.secret : mount.print(one)),
};

function repeatedPathError(mounts: readonly SecretMount[]): string | null {
  const repeated = mounts.map(mountPathOf).find((path, index, all) => all.indexOf(path) !== index);
  return repeated === undefined ? null : `mounts two secrets at ${repeated}`;
}

function formatMount({ secret, ...options }: SecretMount): string {
  const pairs = Object.entries(options).map(([key, value]) => `${key}=${value}`);
  return [secret, ...pairs.toSorted(compareText)].join(' ');
}

function parseMount(text: string): SecretMount {
  const [secret = '', ...pairs] = text.split(' ');
  return { ...(Object.fromEntries(pairs.map((pair) => pair.split('='))) as object), secret };
}

/** A service's `secrets` field, stored as one sorted list of strings such as 'db-password file=pw mode=0400'. */
const mountsForm: Form<readonly SecretMount[]> = groupList(nameOrMount, {
  countMax: mountsMax,
  format: (all) => all.map(formatMount).toSorted(compareText),
  parse: parseMount,
  conflict: repeatedPathError,
});

export const secretsField: Field<readonly SecretMount[]> = {
  title: 'secrets',
  promotion: 'travels',
  about:
    "Secrets to mount in the service's containers as read-only files, by default at /run/secrets/NAME.",
  example: '[db-password]',
  form: { ...mountsForm, type: `a list of at most ${mountsMax} names or maps` },
  level: secretsLevel,
  change: 'restart',
  refersTo: (text) => references('secret', parseMount(text).secret),
  privilege: 'parts',
};
