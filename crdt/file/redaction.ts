/** Redacts the fields that often contain passwords, for operators who only have view permission. */
import type { Described } from '../kinds/field.ts';
import { objectKinds, objectsOf, tableOf } from '../kinds/kinds.ts';
import type { ObjectKind, ObjectMaps, ObjectOf } from '../kinds/kinds.ts';
import { isFreeTextLeaf } from '../kinds/shown-leaves.ts';

const hiddenText = '(hidden)';

export function hideInObject<K extends ObjectKind>(kind: K, object: ObjectOf<K>): ObjectOf<K> {
  return hideIn(tableOf(kind).fields, object) as ObjectOf<K>;
}

export function hideInLeaf<Value>(pointer: string, value: Value): Value {
  return isFreeTextLeaf(pointer) ? (hide(value) as Value) : value;
}

export function withTextHidden<View extends ObjectMaps>(view: View): View {
  const sections = objectKinds.map((kind) => {
    const objects = [...objectsOf(view, kind).values()].map((one) => hideInObject(kind, one));
    return [tableOf(kind).section, new Map(objects.map((one) => [one.name, one]))] as const;
  });
  return { ...view, ...Object.fromEntries(sections) };
}

function hideIn(parts: Described, value: unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => hideIn(parts, item));
  return mapValues(value, (own, key) => {
    const part = Object.hasOwn(parts, key)
      ? parts[key]
      : Object.values(parts).find(({ leaf }) => leaf === key);
    if (part?.isFreeText === true) return hide(own);
    return part?.form.parts === undefined ? own : hideIn(part.form.parts, own);
  });
}

/** Redacts all strings in a value but keeps map keys, such as variable names. */
function hide(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(hide);
  return typeof value === 'string' ? hiddenText : mapValues(value, hide);
}

function mapValues(value: unknown, map: (own: unknown, key: string) => unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, own]) => [key, map(own, key)]));
}
