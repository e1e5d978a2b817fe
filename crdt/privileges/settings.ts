/** Determines the host privileges that an environment's settings grant. */
import type { LeafValue } from '../document/leaves.ts';
import { isAtOrBelow } from '../files/names.ts';
import { pluginSchemas } from '../../plugins/generated/schema.ts';

/**
 * The host privilege that each environment setting grants, by path prefix: 'none', or a description to which the
 * setting's value is appended.
 */
const settingPrivileges: Readonly<Record<string, string>> = {
  '/acks': 'none',
  '/addresses': 'none',
  '/approval': 'none',
  '/approvals': 'none',
  '/autoApply': 'none',
  '/failover': 'none',
  '/exposed': 'none',
  '/frozen': 'none',
  '/hosts': 'none',
  '/images': 'none',
  '/needs': 'none',
  '/numbers': 'none',
  '/picks': 'none',
  '/seenBy': 'none',
  '/voters': 'none',
  '/window': 'none',
  ...Object.assign({}, ...pluginSchemas.map(({ settings }) => settings?.privileges)),
};

function declarationOf(pointer: string): string | undefined {
  return Object.entries(settingPrivileges).find(([start]) => isAtOrBelow(pointer, start))?.[1];
}

export function isDeclaredSetting(pointer: string): boolean {
  return declarationOf(pointer) !== undefined;
}

/**
 * Describes the host privilege that an environment setting grants, or returns null if there is none. Unknown settings
 * come from a later release and have no effect on this one, so they grant nothing.
 */
export function settingPrivilege(pointer: string, value: LeafValue): string | null {
  const declared = value === null ? 'none' : (declarationOf(pointer) ?? 'none');
  return declared === 'none' ? null : `${declared}: ${String(value)}`;
}
