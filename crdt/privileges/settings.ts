/** Determines the host privileges that an environment's settings grant. */
import type { LeafReader, LeafValue } from '../document/leaves.ts';
import { isAtOrBelow } from '../files/names.ts';
import { pluginSchemas } from '../../plugins/generated/schema.ts';
import { rulesIn } from './host-paths.ts';
import type { Rules, SettingPrivilege } from './privilege.ts';

/** The privilege of each environment setting, by path prefix. */
const settingPrivileges: Readonly<Record<string, SettingPrivilege>> = {
  '/acks': 'none',
  '/addresses': 'none',
  '/approval': 'none',
  '/approvals': 'none',
  '/autoApply': 'none',
  // The records of deployments, by project. That project's own operators may write them.
  '/deployments': 'none',
  '/failover': 'none',
  '/exposed': 'none',
  '/frozen': 'none',
  '/hosts': 'none',
  '/images': 'none',
  '/needs': 'none',
  '/numbers': 'none',
  '/picks': 'none',
  '/pushed': 'none',
  '/seenBy': 'none',
  '/voters': 'none',
  '/window': 'none',
  ...Object.assign({}, ...pluginSchemas.map(({ settings }) => settings?.privileges)),
};

function declarationOf(pointer: string): SettingPrivilege | undefined {
  if (pointer.startsWith('/acks/privilege:'))
    return {
      what: 'accepts a privilege that no admin granted',
      wasOpen: true,
      isRemovalHarmless: true,
    };
  return Object.entries(settingPrivileges).find(([start]) => isAtOrBelow(pointer, start))?.[1];
}

export function isDeclaredSetting(pointer: string): boolean {
  return declarationOf(pointer) !== undefined;
}

/**
 * Describes the host privilege that an environment setting grants, or returns null if there is none. Unknown settings
 * come from a later release and have no effect on this one, so they grant nothing.
 */
export function settingPrivilege(pointer: string, value: LeafValue, rules: Rules): string | null {
  const declared = declarationOf(pointer) ?? 'none';
  const { what, wasOpen, isRemovalHarmless }: Exclude<SettingPrivilege, string> =
    typeof declared === 'string' ? { what: declared } : declared;
  if (what === 'none' || (wasOpen && rules === null)) return null;
  if (value !== null) return value === true ? what : `${what}: ${String(value)}`;
  return rules === null || isRemovalHarmless ? null : `${what}, and this clears the setting`;
}

/** Describes the privileged settings, such as `logs.role`, that a host would come under with one of `roles`. */
export function settingsOfRoles(roles: readonly string[], document: LeafReader): readonly string[] {
  return [...document.leaves('settings')]
    .filter(
      ([pointer, value]) =>
        pointer.endsWith('/role') && roles.some((role) => [value].flat().includes(role)),
    )
    .flatMap(([pointer, value]) => settingPrivilege(pointer, value, rulesIn(document)) ?? []);
}
