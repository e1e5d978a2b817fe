/** Builds notes for the routes that a Compose file declares for another reverse proxy. */
import type { SiteHint } from '../../crdt/compose/proxies/site-hints.ts';
import type { SiteRow } from '../operations/sites/site-answers.ts';
import { warningNotes } from './file-messages.ts';

/** Returns a note for each route that does not have a site yet. */
export async function siteNotes(
  file: { readonly fileName: string },
  hints: readonly SiteHint[],
  listSites: () => Promise<unknown>,
): Promise<readonly string[]> {
  if (hints.length === 0) return [];
  const sites = (await listSites()) as readonly SiteRow[];
  const missing = hints.filter(({ path }) => !sites.some(({ name }) => name === path));
  return warningNotes(file, missing);
}
