/** Tests that every field, setting and command declares whether it grants host privileges. */
import { expect, test } from 'vitest';
import type { Described } from '../../../crdt/kinds/field.ts';
import { objectKinds, tableOf } from '../../../crdt/kinds/kinds.ts';
import { isDeclaredSetting } from '../../../crdt/privileges/settings.ts';
import { settingPointer } from '../../../crdt/plugin-schema.ts';
import { siteSettingKeys } from '../../../plugins/sites/schema/site-settings.ts';
import { allOperations } from '../../../daemon/operations/all-operations.ts';
import type { OperationsDeps } from '../../../daemon/operations/all-operations.ts';

/** Lists fields without a valid declaration. A group cannot declare 'none', which would hide fields added to it later. */
function undeclared(parts: Described, at: string): string[] {
  return Object.entries(parts).flatMap(([key, { privilege, form }]) => {
    const path = `${at}.${key}`;
    if (form.parts !== undefined)
      return privilege === 'parts' ? undeclared(form.parts, path) : path;
    return privilege === 'none' || typeof privilege === 'function' ? [] : path;
  });
}

test('every field of every kind of object declares its privilege', () => {
  expect(objectKinds.flatMap((kind) => undeclared(tableOf(kind).fields, kind))).toEqual([]);
});

test('every setting of `env set` declares its privilege', () => {
  const plain = ['approval', 'autoApply', 'voters', 'frozen', 'needs', 'window', 'firewall'];
  const pointers = [...plain.map((key) => `/${key}`), ...siteSettingKeys.map(settingPointer)];
  expect(pointers.filter((pointer) => !isDeclaredSetting(pointer))).toEqual([]);
  expect(isDeclaredSetting('/acme/newHook')).toBe(false);
});

test('every command declares its privilege', () => {
  const operations = allOperations({
    clock: { monotonicMs: () => 0 },
  } as unknown as OperationsDeps);
  const silent = operations.filter(
    ({ privilege }) => privilege !== 'none' && typeof privilege?.of !== 'function',
  );
  expect(silent.map(({ group, command }) => `${group} ${command}`)).toEqual([]);
});
