/** Defines the kernel parameters of a role's hosts. */
import { reportInvalid, scalarText } from '../../crdt/file/field-reader.ts';
import { join } from '../../crdt/file/file-tree.ts';
import { longPairs } from '../../crdt/file/short-forms.ts';
import type { Form, ObjectSpec } from '../../crdt/kinds/field.ts';
import { textMap } from '../../crdt/kinds/forms.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface RoleFields {
    readonly sysctls?: Readonly<Record<string, string>>;
  }
}

const sysctlsMax = 100;

/** Valid names and values are safe in a path under /proc/sys and in a line of sysctl.conf. */
function isValid([name, value]: readonly [string, string]): boolean {
  return /^[a-z]+(\.[\w-]{1,64}){1,6}$/.test(name) && /^[ -~\t]{1,256}$/.test(value);
}

const map = textMap((node, path, errors) => {
  const pairs = longPairs(node);
  const mapRule = `must be a map of at most ${sysctlsMax} kernel parameters`;
  const entryRule = 'must be a parameter with a one-line value, such as vm.swappiness: 10';
  if (pairs.kind !== 'map' || pairs.entries.length > sysctlsMax)
    return reportInvalid(node, path, errors, mapRule);
  return Object.fromEntries(
    pairs.entries.flatMap(({ key, value }) => {
      const text = scalarText(value, join(path, key), errors)?.trim();
      if (text === undefined) return [];
      if (isValid([key.trim(), text])) return [[key.trim(), text]];
      return reportInvalid(value, join(path, key), errors, entryRule) ?? [];
    }),
  );
});

const sysctlsForm: Form<Readonly<Record<string, string>>> = {
  ...map,
  find: (leaves, at) => {
    const found = Object.entries(map.find(leaves, at) ?? {});
    if (!found.every(isValid)) leaves.refuse(`${at} has an invalid kernel parameter`);
    return found.length === 0 ? undefined : Object.fromEntries(found);
  },
  fits: (value) => map.fits(value) && Object.entries(value as object).every(isValid),
};

export default defineSchema({
  fields: {
    role: {
      sysctls: {
        title: 'kernel parameters',
        promotion: 'travels',
        about:
          "Kernel parameters (sysctls) for the role's hosts. A parameter that you remove returns to its previous value.",
        example: "{ vm.max_map_count: '262144' }",
        form: sysctlsForm,
        level: 7,
        before: 'signers',
        refersTo: 'none',
        privilege: (sysctls: Readonly<Record<string, string>>, { name }: ObjectSpec) =>
          Object.entries(sysctls).map(([item, detail]) => ({
            what: 'sets kernel parameters',
            item,
            detail,
            role: name,
          })),
      },
    },
  },
});
