/** Reads the container settings of `container-settings.ts` from a desired-state file. */
import { containerSettings, type SettingName } from '../containers/container-settings.ts';
import { parseSize } from '../durations.ts';
import { countOf, flagOf, valueOf, reportInvalid, reportLimit } from './field-reader.ts';
import type { FileErrors, FileNode } from './file-tree.ts';
import { settingError } from '../containers/setting-values.ts';
import { commandWords, longPairs } from './short-forms.ts';

export function readSetting(
  name: SettingName,
  node: FileNode,
  path: string,
  errors: FileErrors,
): unknown {
  const value = plainValue(asWritten(name, node), containerSettings[name].as);
  const error = settingError(name, value);
  if (error === null) return value;
  return (error.code === 'limit' ? reportLimit : reportInvalid)(node, path, errors, error.text);
}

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
  const written = (one: FileNode): FileNode => {
    if (one.kind !== 'scalar' || same === undefined) return one;
    const text = same(one.text);
    return { ...one, value: text, text };
  };
  if (as === 'pairs') return longPairs(node);
  if (node.kind === 'list') return { ...node, items: node.items.map(written) };
  if (node.kind === 'map' || as !== 'texts') return written(node);
  const words = name === 'entrypoint' ? commandWords(node.text) : [node.text];
  if (words === null) return node;
  const items = words.map((text) => written({ ...node, value: text, text }));
  const { line, column } = node;
  return { kind: 'list', items, line, column };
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
