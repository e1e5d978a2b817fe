/** Turns the settings in `container-settings.ts` into service fields. */
import { containerSettings, settingNames } from '../containers/container-settings.ts';
import type { ContainerSettings, SettingName } from '../containers/container-settings.ts';
import type { Setting } from '../containers/settings/setting.ts';
import { formatSize, parseSize } from '../durations.ts';
import type { Reading } from '../document/leaf-reading.ts';
import { pointerOf, type LeafValue } from '../document/leaves.ts';
import { settingExpectation, describeSetting, settingError } from '../containers/setting-values.ts';
import type { Field, Form, Schema } from './field.ts';
import { countOf, flagOf, valueOf, reportInvalid, reportLimit } from '../file/field-reader.ts';
import type { FileNode } from '../file/file-tree.ts';
import { commandWords, longPairs } from '../file/short-forms.ts';
import { scalarAt } from '../compose/nodes.ts';

const scalar = { type: ['string', 'number', 'boolean'] };
const list = { type: ['array', ...scalar.type], items: scalar };
const schemas: Readonly<Record<Setting['as'], Schema>> = {
  text: scalar,
  texts: list,
  flag: { type: 'boolean' },
  count: { type: 'integer', minimum: 0 },
  bytes: { type: ['string', 'integer'] },
  pairs: { type: ['object', 'array'], additionalProperties: scalar, items: scalar },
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
    read: (node, path, errors) => {
      const value = plainValue(asWritten(name, node), as);
      const error = settingError(name, value);
      if (error === null) return value;
      return (error.code === 'limit' ? reportLimit : reportInvalid)(node, path, errors, error.text);
    },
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
    case 'lists': {
      const entries = leaves.named(at.slice(1)).flatMap((key) => {
        const own = at + pointerOf(key);
        const value = as === 'pairs' ? leaves.text(own) : (leaves.texts(own) ?? []);
        return value === undefined ? [] : [[key, value] as const];
      });
      return entries.length === 0 ? undefined : Object.fromEntries(entries);
    }
  }
}

export const settingFields = Object.fromEntries(
  settingNames.map((name): [string, Field] => {
    const {
      title,
      about,
      example,
      level,
      change,
      isFreeText,
      privilege,
      refersTo,
      promotion,
    }: Setting = containerSettings[name];
    const more = {
      privilege,
      refersTo,
      promotion: promotion ?? ('travels' as const),
      ...(isFreeText && { isFreeText }),
    };
    const form = settingForm(name);
    return [name, { title, about, example, level, change: change ?? 'restart', form, ...more }];
  }),
) as unknown as { readonly [Name in SettingName]: Field<NonNullable<ContainerSettings[Name]>> };

/** Normalizes the spellings that users know from `docker run` and Compose files. */
const sameAs: Readonly<Record<string, (text: string) => string>> = {
  capAdd: (text) => text.toUpperCase(),
  capDrop: (text) => text.toUpperCase(),
  stopSignal: (text) => text.toUpperCase(),
  restart: (text) =>
    text
      .replace(/^unless-stopped$/, 'always')
      .replace(/^on-failure/, 'on-error')
      .replace(/^(no|false)$/, 'never'),
};

/** Expands short forms: a single string becomes a list, and a list of `NAME=value` becomes a map. */
function asWritten(name: SettingName, node: FileNode): FileNode {
  const { as } = containerSettings[name];
  const same = sameAs[name];
  const written = (one: FileNode): FileNode =>
    one.kind === 'scalar' && same !== undefined ? scalarAt(one, same(one.text)) : one;
  if (as === 'pairs') return longPairs(node);
  if (node.kind === 'list') return { ...node, items: node.items.map(written) };
  if (node.kind === 'map' || as !== 'texts') return written(node);
  const words = name === 'entrypoint' ? commandWords(node.text) : [node.text];
  if (words === null) return node;
  return { ...node, kind: 'list', items: words.map((text) => written(scalarAt(node, text))) };
}

/** Converts a node to a plain value. Strings keep their source text, so `1000` and `08` are not turned into numbers. */
function plainValue(node: FileNode, as: string): unknown {
  if (node.kind === 'list') return node.items.map((item) => plainValue(item, 'text'));
  if (node.kind === 'map')
    return Object.fromEntries(
      node.entries.map(({ key, value }) => [
        key,
        plainValue(value, as === 'lists' && value.kind === 'scalar' ? 'texts' : 'text'),
      ]),
    );
  const value = valueOf(node);
  if (value === null) return value;
  switch (as) {
    case 'flag':
      return flagOf(value) ?? value;
    case 'count':
      return countOf(value);
    case 'bytes':
      return parseSize(value);
    case 'texts':
      return [node.text];
    default:
      return node.text;
  }
}
