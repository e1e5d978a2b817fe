/**
 * Resolves the numeric user and group that a container runs as, so that its writable directories can be given the right
 * owner. User names are defined by the image, so its /etc/passwd and /etc/group are read through the engine.
 */
import { helperName, createHelper } from '../containers/helper-containers.ts';
import { discardContainer, inspectImage } from '../engine/calls.ts';
import { unlessMissing } from '../engine/errors.ts';
import type { EngineParts } from '../engine/engine.ts';

export interface UserIds {
  readonly uid: number;
  readonly gid: number;
}

/** The maximum size of an image's /etc/passwd or /etc/group. */
const listBytesMax = 1 << 20;
const knownMax = 1_000;
const blockBytes = 512;

export class ImageUsers {
  readonly #parts: EngineParts;
  /** Cached results by image ID and user, which stay valid because images are immutable. */
  readonly #known = new Map<string, UserIds | null>();

  constructor(parts: EngineParts) {
    this.#parts = parts;
  }

  /**
   * Returns the UID and GID of `user`, which defaults to the image's user. Null for root or a name that the image does
   * not define.
   */
  async idsOf(imageId: string, user: string | undefined): Promise<UserIds | null> {
    const key = `${imageId} ${user ?? ''}`;
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    const name = user ?? (await inspectImage(this.#parts.engine, imageId)).Config.User;
    const lists = isPlain(name) ? noLists : await this.#listsOf(imageId);
    const ids = userIds(name, lists);
    if (this.#known.size >= knownMax) this.#known.clear();
    this.#known.set(key, ids);
    return ids;
  }

  /** Reads an image's users and groups from a temporary container that is never started. */
  async #listsOf(imageId: string): Promise<UserLists> {
    const { engine, context } = this.#parts;
    const name = helperName(context.self, 'users');
    await createHelper(engine, `create a helper container from ${imageId}`, { name, imageId });
    const read = async (path: string): Promise<string> => {
      const text = engine.call(`read ${path} from ${imageId}`, async () =>
        firstFileOf(await engine.docker.getContainer(name).getArchive({ path })),
      );
      return (await unlessMissing(text)) ?? '';
    };
    try {
      return { users: await read('/etc/passwd'), groups: await read('/etc/group') };
    } finally {
      await discardContainer(engine, name);
    }
  }
}

interface UserLists {
  /** The content of /etc/passwd. */
  readonly users: string;
  /** The content of /etc/group. */
  readonly groups: string;
}

const noLists: UserLists = { users: '', groups: '' };

/** Whether the user is root or fully numeric, and therefore needs no lookup. */
function isPlain(user: string): boolean {
  return /^(?:|root|0)(?::.*)?$|^\d+:\d+$/.test(user);
}

/** Resolves 'NAME' or 'UID', optionally followed by ':GROUP' or ':GID'. Returns null for root or an unknown name. */
export function userIds(user: string, { users, groups }: UserLists): UserIds | null {
  const [name = '', group] = user.split(':');
  const rowsOf = (list: string): string[][] => list.split('\n').map((line) => line.split(':'));
  const entry = rowsOf(users).find(([known, , uid]) => known === name || uid === name) ?? [];
  const uid = numberIn(entry[2]) ?? numberIn(name);
  const named = group ? rowsOf(groups).find(([known]) => known === group) : undefined;
  const gid = numberIn(group) ?? numberIn(named?.[2]) ?? numberIn(entry[3]) ?? 0;
  return uid === null || uid === 0 ? null : { uid, gid };
}

function numberIn(text: string | undefined): number | null {
  return text !== undefined && /^\d{1,10}$/.test(text) ? Number(text) : null;
}

/** Returns the content of a single-file tar archive, or '' for anything else. */
async function firstFileOf(archive: AsyncIterable<string | Uint8Array>): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of archive) {
    chunks.push(Buffer.from(chunk as Uint8Array));
    bytes += chunk.length;
    if (bytes > listBytesMax) return '';
  }
  const all = Buffer.concat(chunks);
  const sizeBytes = Number.parseInt(all.subarray(124, 136).toString('latin1'), 8) || 0;
  return all.subarray(blockBytes, blockBytes + sizeBytes).toString('utf8');
}
