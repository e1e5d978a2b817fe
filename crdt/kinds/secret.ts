/** Declares secrets, and the field with which a service mounts them. */
import { compareText } from '../codec.ts';
import { listOf, reportInvalid } from '../file/field-reader.ts';
import { join } from '../file/file-tree.ts';
import { mountError } from '../files/names.ts';
import { mountPathOf, secretNameError, secretsLevel, versionPattern } from '../files/secrets.ts';
import type { Secret, SecretMount } from '../files/secrets.ts';
import type { Field, Form, Kind, Named, ObjectSpec } from './field.ts';
import { fileKind } from './file.ts';
import { checkedText, isTexts, mark, oneOf, whole } from './forms.ts';
import { group } from './group.ts';
import { valueKind } from './value.ts';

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
  level: secretsLevel,
  readName: (name) => {
    const fault = secretNameError(name);
    return fault === null ? { name } : { fault };
  },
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
      privilege: 'none',
    },
    isPerHost: {
      title: 'value per host',
      promotion: 'travels',
      inFile: 'perHost',
      about: 'Generates a different value for each host.',
      example: 'false',
      form: mark,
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
      privilege: 'none',
    },
    previous: {
      title: 'previous value',
      promotion: 'stays',
      inFile: null,
      about: 'Identifies the value that `trellis secret rollback` restores.',
      form: version,
      change: 'nothing',
      privilege: 'none',
    },
  },
  check: ({ isPerHost, generate }, { fields, path, errors }) => {
    const at = fields.get('perHost')?.at;
    if (at !== undefined && isPerHost === true && generate === undefined)
      errors.add(at, join(path, 'perHost'), `${path}.perHost requires generate`);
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
      privilege: 'none',
    },
    file: {
      about: "A file name in /run/secrets, or an absolute path. Defaults to the secret's name.",
      example: 'password',
      form: checkedText('a file name or an absolute path', (file) =>
        mountError(mountPathOf({ secret: '', file }).replace(/\/$/, '//')),
      ),
      privilege: 'none',
    },
    owner: {
      about: "The file's numeric owner and optional group. Defaults to root.",
      example: "'1000'",
      form: checkedText('UID or UID:GID', (text) =>
        /^(\d{1,9}|root)(:(\d{1,9}|root))?$/.test(text) ? null : 'must be a numeric UID or UID:GID',
      ),
      privilege: 'none',
    },
    mode: {
      about: "The file's permissions. Defaults to 0444.",
      example: "'0400'",
      form: fileKind.fields.mode.form,
      privilege: 'none',
    },
    onChange: {
      about: 'How a new value reaches the instances, as for `files`. Defaults to `restart`.',
      example: 'reload',
      form: oneOf(['restart', 'reload', 'none']),
      privilege: 'none',
    },
  },
  { otherNames: { source: 'secret', name: 'secret', target: 'file', mount: 'file', uid: 'owner' } },
);

function repeatedPath(mounts: readonly SecretMount[]): string | undefined {
  return mounts.map(mountPathOf).find((path, index, all) => all.indexOf(path) !== index);
}

function areMounts(value: unknown): value is readonly SecretMount[] {
  return (
    Array.isArray(value) &&
    value.length <= mountsMax &&
    value.every((one) => mount.fits(one)) &&
    repeatedPath(value) === undefined
  );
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
const mountsForm: Form<readonly SecretMount[]> = {
  type: `a list of at most ${mountsMax} names or maps`,
  schema: {
    type: 'array',
    maxItems: mountsMax,
    items: { anyOf: [{ type: 'string' }, mount.schema] },
  },
  parts: mount.parts!,
  isList: true,
  leaves: '',
  read: (node, path, errors) => {
    const all = (listOf(node, path, errors, mountsMax)?.items ?? []).flatMap((item, i) => {
      const at = `${path}[${i}]`;
      if (item.kind !== 'scalar') return mount.read(item, at, errors) ?? [];
      const fault = secretNameError(item.text);
      return fault === null
        ? { secret: item.text }
        : (reportInvalid(item, at, errors, fault) ?? []);
    });
    const repeated = repeatedPath(all);
    if (repeated !== undefined)
      return reportInvalid(node, path, errors, `mounts two secrets at ${repeated}`);
    return all.length === 0 ? undefined : all;
  },
  store: (leaves, at, spec) => leaves.set(at, spec.map(formatMount).toSorted(compareText)),
  find: (leaves, at) => {
    const isGood = (value: unknown): boolean => isTexts(value) && areMounts(value.map(parseMount));
    return (leaves.value(at, isGood) as readonly string[] | undefined)?.map(parseMount);
  },
  print: (all) => all.map((one) => (Object.keys(one).length === 1 ? one.secret : mount.print(one))),
  fits: areMounts,
};

export const secretsField: Field<readonly SecretMount[]> = {
  title: 'secrets',
  promotion: 'travels',
  about:
    "Secrets to mount in the service's containers as read-only files, by default at /run/secrets/NAME.",
  example: '[db-password]',
  form: mountsForm,
  level: secretsLevel,
  change: 'restart',
  privilege: 'parts',
};
