/**
 * Handles writable bind mounts of directories next to a Compose file. Their contents are copied once to initialize the
 * project's storage. Later changes to the local directories do not affect the cluster, so they must not show up in a
 * diff.
 */
import { parseStoragePart } from '../containers/mount-text.ts';

interface Desired {
  readonly services?: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
}

export interface InitialContents {
  /**
   * The project's desired state, in which already initialized directories keep the initial contents that were first
   * applied.
   */
  readonly text: string;
  /** Directories in the project's storage whose local source directory has changed since it was first copied. */
  readonly changed: readonly string[];
}

/**
 * Prevents later changes to a local directory from counting as a configuration change, by keeping the hash of the
 * initial contents from the last apply. `text` is the project's new desired state in JSON, and `applied` is the last
 * applied version.
 */
export function keepInitialContents(text: string, applied: Desired): InitialContents {
  const desired = JSON.parse(text) as Desired;
  const changed = new Set<string>();
  const mountsOf = (name: string, mounts: Readonly<Record<string, string>>) =>
    Object.fromEntries(
      Object.entries(mounts).map(([target, now]) => {
        const before = textIn(applied.services?.[name]?.['mounts'], target);
        const [part, initial] = [parseStoragePart(now), parseStoragePart(before ?? '')];
        const isSame = part?.part === initial?.part && part?.isReadOnly === initial?.isReadOnly;
        if (before === now || before === null || part === null || !isSame) return [target, now];
        if (typeof part.begin !== 'object' && typeof initial?.begin !== 'object')
          return [target, now];
        changed.add(part.part);
        return [target, before];
      }),
    );
  const services = Object.entries(desired.services ?? {}).map(([name, service]) => {
    const { mounts } = service;
    const kept = mounts === undefined ? {} : { mounts: mountsOf(name, mounts as never) };
    return [name, { ...service, ...kept }] as const;
  });
  const kept = { ...desired, services: Object.fromEntries(services) };
  return { text: JSON.stringify(kept, null, 1), changed: [...changed] };
}

function textIn(map: unknown, key: string): string | null {
  const found = (map as Readonly<Record<string, unknown>> | null | undefined)?.[key];
  return typeof found === 'string' ? found : null;
}
