/** Defines the kernel parameters of a role's hosts. */
import { reportInvalid, scalarText } from '../file/field-reader.ts';
import { join } from '../file/file-tree.ts';
import { longPairs } from '../file/short-forms.ts';
import type { Form } from './field.ts';
import { textMap } from './forms.ts';

const sysctlsMax = 100;

/** Valid names and values are safe in a path under /proc/sys and in a line of sysctl.conf. */
function isValid([name, value]: readonly [string, string]): boolean {
  return /^[a-z]+(\.[\w-]{1,64}){1,6}$/.test(name) && /^[ -~\t]{1,256}$/.test(value);
}

const map = textMap((node, path, errors) => {
  const pairs = longPairs(node);
  if (pairs.kind !== 'map' || pairs.entries.length > sysctlsMax)
    return reportInvalid(
      node,
      path,
      errors,
      `must be a map of at most ${sysctlsMax} kernel parameters`,
    );
  return Object.fromEntries(
    pairs.entries.flatMap(({ key, value }) => {
      const text = scalarText(value, join(path, key), errors)?.trim();
      if (text === undefined) return [];
      if (isValid([key.trim(), text])) return [[key.trim(), text]];
      return (
        reportInvalid(
          value,
          join(path, key),
          errors,
          'must be a parameter with a one-line value, such as vm.swappiness: 10',
        ) ?? []
      );
    }),
  );
});

export const sysctlsForm: Form<Readonly<Record<string, string>>> = {
  ...map,
  find: (leaves, at) => {
    const found = Object.entries(map.find(leaves, at) ?? {});
    if (!found.every(isValid)) leaves.refuse(`${at} has an invalid kernel parameter`);
    return found.length === 0 ? undefined : Object.fromEntries(found);
  },
  fits: (value) => map.fits(value) && Object.entries(value as object).every(isValid),
};
