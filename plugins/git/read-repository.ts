/** Checks a repository out for one command, with the same limits as for a deployment. */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { listed } from '../../crdt/listed.ts';
import { invalid, refuse } from '../../daemon/base/errors.ts';
import type { OperationContext } from '../../daemon/operations/operation.ts';
import { reportStep } from '../../daemon/operations/progress.ts';
import { randomToken } from '../../daemon/trust/text-forms.ts';
import type { PluginKey } from '../api.ts';
import { BadCommit, Remote } from './remote.ts';
import { cleanCredentials, sourceOf } from './source.ts';

export interface GitDirectories {
  /** The directory in memory for keys. */
  readonly runDir: string;
  readonly checkoutsDir: string;
}

export const directoriesKey: PluginKey<GitDirectories> = 'git-directories';

interface Repository {
  readonly url: string;
  /** By default main, master, or the only branch. */
  readonly branch?: string | undefined;
  readonly credentials?: string | undefined;
}

export interface Checkout {
  /** The directory with the commit's files. Its symbolic links have not been checked. */
  readonly tree: string;
  readonly url: string;
  readonly branch: string;
  readonly commit: string;
  readonly message: string;
}

export async function readRepository<T>(
  { timers, signal, progress }: OperationContext,
  { runDir, checkoutsDir }: GitDirectories,
  given: Repository,
  read: (checkout: Checkout) => Promise<T>,
): Promise<T> {
  const source = sourceOf({ url: given.url, branch: given.branch }, undefined);
  const { url } = source;
  const credentials = given.credentials ? cleanCredentials(given.credentials, url) : null;
  const options = { source, credentials, runDir, timers, signal };
  reportStep({ progress }, `reading ${url}`);
  const contact = new Remote(options);
  const heads = await contact.heads();
  const usual = ['main', 'master', ...(heads.size === 1 ? heads.keys() : [])];
  const branch = given.branch ? source.branch : usual.find((name) => heads.has(name));
  if (heads.size === 0) refuse(`${url} is empty`, 'push a commit');
  if (branch === undefined || !heads.has(branch))
    refuse(
      `${url} has no branch ${source.branch}`,
      `choose ${listed([...heads.keys()], 10)} with --branch`,
    );
  const remote = new Remote({
    ...options,
    source: { url, branch, hostKey: contact.learnedHostKey },
  });
  // A project's name has no dot.
  const directory = join(checkoutsDir, `.${randomToken(6)}`);
  try {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const commit = await remote.checkOut(directory, heads.get(branch)!);
    const { message } = remote.lastCommit;
    return await read({ tree: join(directory, 'tree'), url, branch, commit, message });
  } catch (error) {
    throw error instanceof BadCommit ? invalid(error.message) : error;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
