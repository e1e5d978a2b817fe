/**
 * Types for host privileges, which only admins may grant: reading, writing or running anything as root outside a
 * container.
 */
import { firstOf } from '../listed.ts';

export interface Grant {
  /** A description of the privilege, such as 'uses host devices'. Messages put the object's name in front of it. */
  readonly what: string;
  /** The path, device or capability, shown after `what`. */
  readonly item?: string;
  /**
   * Data that the privilege covers but that is never shown, such as a system file's contents. Changing it requires
   * admin permission again.
   */
  readonly detail?: string;
  /** A role that only an admin may give to a host, because the host gets this privilege with it. */
  readonly role?: string | undefined;
  /** Set if any operator may give up the privilege. */
  readonly isRemovalHarmless?: true;
}

/**
 * The rules that feature level 8 added. A host always applies them to its own edits. They are null for edits that it
 * receives below that level, because it must accept what the previous release accepts.
 */
export type Rules = { readonly allowedPaths: readonly string[] } | null;

/** The privilege of a setting: 'none', or a description to which its value is appended. */
export type SettingPrivilege =
  | string
  | {
      readonly what: string;
      /** Set if any operator may clear the setting. */
      readonly isRemovalHarmless?: true;
      /** Set if any operator could change the setting below feature level 8. */
      readonly wasOpen?: true;
    };

/**
 * Declares the privileges that a field can grant: 'none', 'parts' if its nested fields declare their own, or a function
 * that returns the grants of a value. `owner` is the object or group that has the field.
 */
export type Privilege =
  | 'none'
  | 'parts'
  | ((value: never, owner: never, rules: Rules) => readonly Grant[]);

const namedMax = 5;

export function grantKey({ what, item, detail }: Grant): string {
  return JSON.stringify([what, item, detail]);
}

export function newGrants(after: readonly Grant[], before: readonly Grant[]): readonly Grant[] {
  const known = new Set(before.map(grantKey));
  return after.filter((grant) => !known.has(grantKey(grant)));
}

/** Describes host privileges with one phrase per type, each listing its first few paths, devices or capabilities. */
export function describeGrants(grants: readonly Grant[]): readonly string[] {
  return [...Map.groupBy(grants, ({ what }) => what)].map(([what, own]) => {
    const items = [...new Set(own.flatMap(({ item }) => item ?? []))];
    return items.length === 0 ? what : `${what}: ${firstOf(items, namedMax)}`;
  });
}

/** Declares that a field gives the host privilege described by `what` if it is set to any of `values`. */
export function grantFor(what: string, ...values: readonly unknown[]): Privilege {
  return (value: unknown) => (values.includes(value) ? [{ what }] : []);
}
