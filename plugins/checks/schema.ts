/** Adds checks, and the listings that admins have accepted, to the configuration. */
import { pointerOf, type LeafValue } from '../../crdt/document/leaves.ts';
import type { FileErrors, FileNode } from '../../crdt/file/file-tree.ts';
import { keysIn, reporterFor } from '../../crdt/file/locate.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';
import type { Quantity } from './schema/bounds.ts';
import { checkKind, checksLevel, combinationError, type CheckSpec } from './schema/kind.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** By `acceptPointer`: the hashes of a host's previous and its accepted listing, separated by a space. */
    readonly acceptedListings?: Readonly<Record<string, LeafValue>>;
  }
}

export function acceptPointer(checkId: string, host: string): string {
  return pointerOf('listings', checkId, host);
}

function checkFile(
  file: { readonly checks?: readonly CheckSpec[] },
  tree: FileNode,
  errors: FileErrors,
  existing?: { isTimeZone?(zone: string): boolean; hasRole?(name: string): boolean },
): void {
  // An invalid field is missing from its check, which would cause a second, misleading error.
  if (errors.count > 0) return;
  const report = reporterFor(tree, errors);
  for (const check of file.checks ?? []) {
    const { name, role, timeZone } = check;
    const reason = combinationError(check);
    if (reason !== null) report(['checks', name], `the check ${reason}`);
    for (const [key, min] of Object.entries(check.min ?? {}))
      if (min > (check.max?.[key as Quantity] ?? Infinity))
        report(
          ['checks', name, 'min', key],
          `the check can never pass, because max.${key} is lower`,
        );
    const isUnknown = role !== undefined && existing?.hasRole?.(role) === false;
    if (isUnknown && !keysIn(tree, 'roles').includes(role))
      report(['checks', name, 'role'], `there is no role ${role}`);
    if (timeZone !== undefined && existing?.isTimeZone?.(timeZone) === false)
      report(['checks', name, 'timeZone'], `there is no time zone ${timeZone}`);
  }
}

export default defineSchema({
  kinds: { check: checkKind },
  checkFile,
  settings: {
    level: checksLevel,
    privileges: { '/listings': 'accepts changes on a host' },
    read: (leaves) => {
      const own = [...leaves].filter(([pointer]) => pointer.startsWith('/listings/'));
      return own.length === 0 ? {} : { acceptedListings: Object.fromEntries(own) };
    },
  },
});
