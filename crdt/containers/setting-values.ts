/**
 * Validates the values of container settings, whether they come from a file, the replicated configuration or another
 * host.
 */
import type { Reason } from '../reason.ts';
import { containerSettings, type SettingName } from './container-settings.ts';
import type { Setting, SettingValues } from './settings/setting.ts';

const itemsMax = 256;
const textMax = 32_768;
const numberMax = 2 ** 50;

/**
 * If a setting's value is invalid, returns a description of what is expected, such as 'a list of strings'. Returns null
 * if the value is valid.
 */
export function settingExpectation(name: SettingName, value: unknown): string | null {
  const setting: Setting = containerSettings[name];
  return isGood(setting, value) ? null : describeSetting(name).join('');
}

/**
 * If a setting's value is invalid, returns an error such as 'has more than 256 entries', which the caller appends to
 * the field name. Returns null if the value is valid.
 */
export function settingError(name: SettingName, value: unknown): Reason<'limit' | 'form'> | null {
  const setting: Setting = containerSettings[name];
  if (isGood(setting, value)) return null;
  const words = `must be ${describeSetting(name).join('')}`;
  if (typeof value === 'number' && setting.max !== undefined)
    return { code: 'limit', text: `${words} from 0 to ${setting.max}` };
  const isCollection = typeof value === 'object' && value !== null;
  const entries = isCollection ? Object.entries(value) : [];
  if (entries.length > itemsMax)
    return { code: 'limit', text: `has more than ${itemsMax} entries` };
  const texts = isCollection ? Object.values(value) : [value];
  if (texts.some((one) => typeof one === 'string' && one.length > textMax))
    return { code: 'limit', text: `has a value that is longer than ${textMax} characters` };
  // Quote only keys, because values may contain passwords.
  const isMap = setting.as === 'pairs' && !Array.isArray(value);
  const [key] = entries.find(([one, item]) => isMap && !isGood(setting, { [one]: item })) ?? [];
  const text = key === undefined ? words : `${words}; check ${JSON.stringify(key.slice(0, 100))}`;
  return { code: 'form', text };
}

/**
 * Describes the valid values of a setting with a phrase, such as 'a list of strings', that completes the error 'must be
 * …'.
 */
export function describeSetting(name: SettingName): readonly [type: string, example: string] {
  const setting: Setting = containerSettings[name];
  const words = setting.words ?? typeDescriptions[setting.as];
  return typeof words === 'string' ? [words, ''] : words;
}

const typeDescriptions: Readonly<Record<keyof SettingValues, NonNullable<Setting['words']>>> = {
  text: 'a string',
  texts: 'a list of strings',
  flag: 'true or false',
  count: 'an integer',
  bytes: ['a size', " such as '64Mi'"],
  pairs: 'a map of strings',
  lists: 'a map of lists',
};

function isGood(setting: Setting, value: unknown): boolean {
  switch (setting.as) {
    case 'flag':
      return typeof value === 'boolean';
    case 'count':
    case 'bytes':
      return (
        Number.isSafeInteger(value) &&
        (value as number) >= 0 &&
        (value as number) <= (setting.max ?? numberMax)
      );
    case 'text':
      return isGoodText(setting, value);
    case 'texts':
      return isGoodList(setting, value);
    case 'pairs':
      return isGoodMap(setting, value, isGoodText);
    case 'lists':
      return isGoodMap(setting, value, isGoodList);
  }
}

function isGoodMap(
  setting: Setting,
  value: unknown,
  isGoodItem: (setting: Setting, item: unknown) => boolean,
): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false;
  const entries = Object.entries(value);
  const isGoodKey = (key: string): boolean =>
    key !== '' && isGoodText({}, key) && setting.isKey?.(key) !== false;
  return (
    entries.length <= itemsMax &&
    entries.every(([key, item]) => isGoodKey(key) && isGoodItem(setting, item))
  );
}

function isGoodList(setting: Setting, value: unknown): boolean {
  return (
    Array.isArray(value) &&
    value.length <= itemsMax &&
    value.every((item) => isGoodText(setting, item))
  );
}

function isGoodText({ isText }: Pick<Setting, 'isText'>, value: unknown): boolean {
  return (
    typeof value === 'string' &&
    value.length <= textMax &&
    !value.includes('\0') &&
    isText?.(value) !== false
  );
}
