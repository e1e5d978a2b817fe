/**
 * The actions that remove a service or a whole project. Data is never deleted, and the confirmation dialog lists what
 * is kept.
 */
import { confirmAction, actionNotice } from '../actions/action.ts';
import { ApiError, callApi } from '../data/api.ts';
import { at, go } from '../route.ts';
import type { Details } from './details.ts';
import { exportService, emptyFile } from './export-service.ts';
import { projectName } from './list-order.ts';
import { describeServiceRemoval, describeProjectRemoval } from './removal-notes.ts';

export async function askToRemove(details: Details): Promise<void> {
  const { name } = details;
  try {
    const [was, storage, volumes] = await Promise.all([
      exportService(name),
      callApi('storage/ls', {}),
      callApi('volume/ls', {}),
    ]);
    if (was === null) {
      actionNotice.value = { text: `${name} has already been removed`, hash: null };
      return;
    }
    confirmAction({
      title: `Remove ${name}`,
      call: 'desired/apply',
      params: { text: emptyFile, was, fileName: name, source: details.source || undefined },
      about: describeServiceRemoval(details, storage, volumes),
      word: `Remove ${name}`,
      typed: name,
      done: `Removed ${name}. Its instances are stopping.`,
      onDone: () => go(at(['services'])),
    });
  } catch (error) {
    reportFailure(name, error);
  }
}

/** Asks for confirmation to remove a whole project, like `trellis down`. */
export async function askToRemoveAll(source: string): Promise<void> {
  const name = projectName(source);
  // Skip the check for changes made since the file was last applied. This is safe because the confirmation dialog shows
  // the current state, including those changes.
  const params = { source, fileName: source, text: emptyFile, prune: true, overwrite: true };
  try {
    const [{ pruned }, storage, volumes] = await Promise.all([
      callApi('desired/apply', { ...params, dryRun: true }),
      callApi('storage/ls', {}),
      callApi('volume/ls', {}),
    ]);
    confirmAction({
      title: `Remove project ${name}`,
      call: 'desired/apply',
      params,
      about: describeProjectRemoval(source, pruned, storage, volumes),
      word: `Remove project ${name}`,
      typed: name,
      done: `Removed project ${name}. Its instances are stopping.`,
    });
  } catch (error) {
    reportFailure(name, error);
  }
}

function reportFailure(name: string, error: unknown): void {
  if (!(error instanceof ApiError)) throw error;
  const text = `Could not remove ${name}: ${error.message}`;
  actionNotice.value = { text, hash: null, isProblem: true };
}
