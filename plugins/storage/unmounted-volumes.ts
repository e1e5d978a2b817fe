/** Keeps services from starting empty on restored data that dates from before one of their volumes was renamed. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { parseStoragePart } from '../../crdt/containers/mount-text.ts';
import { listed } from '../../crdt/listed.ts';
import type { EnvView } from '../../crdt/model.ts';
import { shellQuote } from '../../crdt/text.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { orNull } from '../../daemon/base/system-calls.ts';
import { hasEntries } from './host/files.ts';

interface RestoredData {
  readonly directory: string;
  /** For example 'backup 4f2a91c7'. */
  readonly title: string;
}

/**
 * Throws CONFLICT if the data lacks a volume that a started service mounts, and has files in a volume that no service
 * mounts. Stopped services are exempt, so that an operator can restore the data and then copy it.
 */
export async function assertVolumesMatch(
  { services }: Pick<EnvView, 'services'>,
  storage: string,
  { directory, title }: RestoredData,
): Promise<void> {
  const users = [...services.values()].filter(({ follows }) => follows === storage);
  if (users.every(({ isEnabled }) => !isEnabled)) return;
  const mounted = new Set(
    users
      .flatMap(({ mounts = {} }) => Object.values(mounts))
      .flatMap((text) => /^volumes\/[^/]+/.exec(parseStoragePart(text)?.part ?? '') ?? []),
  );
  const names = (await orNull(readdir(join(directory, 'volumes')))) ?? [];
  const present = names.map((name) => `volumes/${name}`);
  const missing = [...mounted].filter((part) => !present.includes(part));
  if (missing.length === 0) return;
  const unused: string[] = [];
  for (const part of present.filter((one) => !mounted.has(one)))
    if (await hasEntries(join(directory, part))) unused.push(part);
  if (unused.length === 0) return;
  const [from, to] = missing.length + unused.length === 2 ? [...unused, ...missing] : [];
  const copy = [storage, from ?? 'FROM', to ?? 'TO'].map(shellQuote).join(' ');
  refuse(
    `${storage} would start with an empty ${listed(missing)}: ${title} does not have that, and has data in ${listed(unused)}, which is no longer mounted`,
    `run \`trellis project stop ${storage} --wait\`, restore the data, run \`trellis storage copy ${copy}\` if the volume was renamed, and then \`trellis project start ${storage}\``,
  );
}
