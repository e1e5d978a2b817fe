/** Turns the settings in `container-settings.ts` into service fields. */
import { containerSettings, settingNames } from '../containers/container-settings.ts';
import type { ContainerSettings, SettingName } from '../containers/container-settings.ts';
import type { Setting } from '../containers/settings/setting.ts';
import { readSetting } from '../file/desired-settings.ts';
import { formatSize } from '../durations.ts';
import type { Reading } from '../document/leaf-reading.ts';
import type { LeafValue } from '../document/leaves.ts';
import { pointerOf } from '../document/pointer.ts';
import { settingExpectation, describeSetting } from '../containers/setting-values.ts';
import type { Field, Form, Schema } from './field.ts';

const text = { type: ['string', 'number', 'boolean'] };
const list = { type: ['array', ...text.type], items: text };

const schemas: Readonly<Record<Setting['as'], Schema>> = {
  text,
  texts: list,
  flag: { type: 'boolean' },
  count: { type: 'integer', minimum: 0 },
  bytes: { type: ['string', 'integer'] },
  pairs: { type: ['object', 'array'], additionalProperties: text, items: text },
  lists: { type: 'object', additionalProperties: list },
};

/**
 * Builds the field type for a container setting. Settings have no defaults. A map is stored as one value per key, and
 * any other setting as a single value.
 */
function settingForm(name: SettingName): Form {
  const { as }: Setting = containerSettings[name];
  const isMap = as === 'pairs' || as === 'lists';
  return {
    // The file format reference shows an example separately.
    type: describeSetting(name)[0],
    schema: schemas[as],
    leaves: isMap ? '/[^/]+' : '',
    read: (node, path, errors) => readSetting(name, node, path, errors),
    store: (leaves, at, spec) => {
      if (!isMap) return leaves.set(at, spec as LeafValue);
      for (const [key, value] of Object.entries(spec as object))
        leaves.set(at + pointerOf(key), value);
    },
    // An invalid value makes the service unusable, with an error that names the field. Docker would reject it on every
    // host anyway.
    find: (leaves, at) => {
      const value = find(leaves, at, as);
      const fault = value === undefined ? null : settingExpectation(name, value);
      if (fault === null) return value;
      leaves.refuse(`${at} must be ${fault}`);
      return undefined;
    },
    print: (value) => (as === 'bytes' ? formatSize(value as number) : value),
    fits: (value) => settingExpectation(name, value) === null,
  };
}

function find(leaves: Reading, at: string, as: Setting['as']): unknown {
  switch (as) {
    case 'text':
      return leaves.text(at);
    case 'texts':
      return leaves.texts(at);
    case 'flag':
      return leaves.flag(at);
    case 'count':
    case 'bytes':
      return leaves.number(at);
    case 'pairs':
      return leaves.named(at.slice(1)).length === 0
        ? undefined
        : unlessEmpty(leaves.textMap(at.slice(1)));
    case 'lists': {
      const keys = leaves.named(at.slice(1));
      const lists = keys.map((key) => [key, leaves.texts(at + pointerOf(key)) ?? []]);
      return unlessEmpty(Object.fromEntries(lists));
    }
  }
}

function unlessEmpty(map: object): object | undefined {
  return Object.keys(map).length === 0 ? undefined : map;
}

export const settingFields = Object.fromEntries(
  settingNames.map((name): [string, Field] => {
    const { title, about, example, level, change, isFreeText, privilege, promotion }: Setting =
      containerSettings[name];
    const more = { privilege, promotion, ...(isFreeText && { isFreeText }) };
    const form = settingForm(name);
    return [name, { title, about, example, level, change: change ?? 'restart', form, ...more }];
  }),
) as unknown as { readonly [Name in SettingName]: Field<NonNullable<ContainerSettings[Name]>> };
