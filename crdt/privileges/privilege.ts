/** Privileges on hosts, which only admins grant: reading, writing or running something as root outside a container. */
import { firstOf } from '../listed.ts';

export interface Grant {
  /** Completes a sentence about the object: 'uses devices of its host'. */
  readonly what: string;
  /** A path, device or capability, shown after `what`. */
  readonly item?: string;
  /** Never shown. A change of it counts as a new grant, as for the content of a system file. */
  readonly detail?: string;
}

/**
 * Every field declares one. 'none': no value grants anything. 'parts': its own fields declare theirs. A function returns the grants of a
 * value; `owner` is the object or group that has the field.
 */
export type Privilege = 'none' | 'parts' | ((value: never, owner: never) => readonly Grant[]);

const namedMax = 5;

export function grantKey({ what, item, detail }: Grant): string {
  return JSON.stringify([what, item, detail]);
}

export function newGrants(after: readonly Grant[], before: readonly Grant[]): readonly Grant[] {
  const known = new Set(before.map(grantKey));
  return after.filter((grant) => !known.has(grantKey(grant)));
}

/** One phrase for each kind of grant, with its first items. */
export function describeGrants(grants: readonly Grant[]): readonly string[] {
  return [...Map.groupBy(grants, ({ what }) => what)].map(([what, own]) => {
    const items = [...new Set(own.flatMap(({ item }) => item ?? []))];
    return items.length === 0 ? what : `${what}: ${firstOf(items, namedMax)}`;
  });
}

/** For a field that grants `what` with any of these values. */
export function grantFor(what: string, ...values: readonly unknown[]): Privilege {
  return (value: unknown) => (values.includes(value) ? [{ what }] : []);
}
