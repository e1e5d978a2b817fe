/** Declares configuration values. A file declares them for all environments, and each environment can set its own. */
import { scalarText, textMax } from '../file/field-reader.ts';
import { filesLevel, type ConfigValue, effectiveValue } from '../files/model.ts';
import { valueNameError } from '../files/names.ts';
import type { Form, Kind, Named, ObjectSpec } from './field.ts';
import { flag, isText, mark, oneLeaf, checkedName } from './forms.ts';

export interface ValueSpec
  extends ObjectSpec, Omit<ConfigValue, keyof Named | 'isSecret' | 'isPerEnvironment'> {
  readonly isPerEnvironment?: boolean;
  readonly isSecret?: boolean;
}

/** The path of the stored field that contains the value set with `trellis config set`. */
export const ownPointer = '/own';

/**
 * Explains why a string cannot be used as a configuration value, as a phrase such as 'contains a NUL byte'. Returns
 * null if it is valid.
 */
export function valueError(text: string): string | null {
  if (text.length > textMax) return `is longer than ${textMax} characters`;
  return text.includes('\0') ? 'contains a NUL byte' : null;
}

const text: Form<string> = oneLeaf({
  type: 'a string',
  schema: { type: ['string', 'number', 'boolean'] },
  read: scalarText,
  isGood: isText,
  fault: valueError,
});

export const valueKind: Kind<ConfigValue, ValueSpec, 'values'> = {
  section: 'values',
  inFile: 'config',
  about:
    'Configuration values that templates use as `{{config.NAME}}`. A file declares them, and `trellis config set` sets them for an environment.',
  countMax: 1_000,
  level: filesLevel,
  readName: checkedName(valueNameError),
  otherNames: { value: 'default', about: 'description' },
  fields: {
    default: {
      title: 'default',
      promotion: 'travels',
      about: 'The value to use in environments that do not set one.',
      example: 'EUR',
      form: text,
      isFreeText: true,
      refersTo: 'none',
      privilege: 'none',
    },
    isRequired: {
      title: 'required flag',
      promotion: 'travels',
      inFile: 'required',
      about:
        'If `false`, a value without a default may stay unset and is treated as empty. By default, `apply` prompts for it.',
      example: 'false',
      form: flag,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    isPerEnvironment: {
      title: 'per-environment flag',
      promotion: 'travels',
      inFile: 'perEnvironment',
      about: 'Requires every environment to set its own value, and forbids a default.',
      example: 'true',
      form: mark,
      level: 7,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    description: {
      title: 'description',
      promotion: 'travels',
      about: 'A description that is shown when prompting for the value.',
      example: 'sender address for order emails',
      form: text,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    isSecret: {
      title: 'secret flag',
      promotion: 'travels',
      inFile: 'secret',
      about:
        'Makes the value a secret, which `trellis secret put` sets. Every host and every viewer can read other values.',
      example: 'false',
      form: mark,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    own: {
      title: 'value',
      promotion: 'stays',
      inFile: null,
      about: 'The value for this environment. Set by `trellis config set`.',
      form: text,
      isFreeText: true,
      refersTo: 'none',
      privilege: 'none',
    },
  },
  check: ({ isSecret, isPerEnvironment, ...value }, { fields, path, errors }) => {
    const flagged = isPerEnvironment === true ? fields.get('perEnvironment')?.at : undefined;
    if (flagged !== undefined && effectiveValue(value) !== undefined)
      errors.add(
        flagged,
        `${path}.perEnvironment`,
        `${path} has perEnvironment, so it cannot have a default or be optional`,
      );
    const at = isSecret === true ? fields.get('default')?.at : undefined;
    if (at !== undefined)
      errors.add(
        at,
        `${path}.default`,
        `${path} is secret and cannot have a default: use \`trellis secret put\``,
      );
  },
  judge: ({ isSecret }, leaves) => {
    if (isSecret === true)
      leaves.refuse('/isSecret is set, but a secret cannot be stored as a value');
  },
};
