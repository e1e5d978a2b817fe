/** Keeps a command from taking a domain, path or port from a project that it does not name. */
import type { Edit } from '../../../crdt/document/leaves.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { inSameProject } from '../../../crdt/projects/ownership.ts';
import { ownerOf } from '../../../crdt/projects/project.ts';
import { shellQuote } from '../../../crdt/text.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { viewAfter } from '../../../daemon/operations/planning/plan-after.ts';
import { siteOwner, takenDomains, type Configuration } from '../plan/taken-domains.ts';
import type { Site } from '../schema/site.ts';

/** Checks any edit before it is written. Dry runs of files call `refuseTakenDomains` through `validateSites`. */
export function refuseEditThatTakesDomains(context: OperationContext, edit: Edit): void {
  const node = nodeOf(context);
  const mayMove = edit.puts.some(({ pointer }) => /^\/(service|aliases|site\/.*)$/.test(pointer));
  // With `conflicts pick`, an operator chooses between two projects that have claimed a domain at the same time.
  if (mayMove && context.editing?.call !== 'conflicts/pick')
    refuseTakenDomains(context, viewAfter(node, edit.puts));
}

/** Throws CONFLICT if `after` moves a domain away from a project other than the one in `--take-from`. */
export function refuseTakenDomains(context: OperationContext, after: Configuration): void {
  const view = nodeOf(context).envView();
  for (const { name, from, to, loser } of takenDomains(view, after)) {
    // A project that removes its site leaves the name to one that was created at the same time.
    const wasWaiting = view.problems.some(
      ({ kind, object }) => kind === 'duplicate-name' && object === to.id,
    );
    if (!wasWaiting && loser.name !== context.editing?.takeFrom)
      refuseMove(view, name, from, to.service);
  }
}

/**
 * Checks a file before it is compared with the last one that was applied. That comparison would report another
 * project's site as a changed field, and advise `--overwrite`.
 */
export function refuseFileThatTakesDomains(
  context: OperationContext,
  { sites = [], services }: DesiredFile,
  source: string,
): void {
  // A limited operator must not learn the names of other projects.
  if (context.scope !== undefined) return;
  const view = nodeOf(context).envView();
  const defined = new Set(services.map(({ name }) => name));
  for (const { name, service } of sites) {
    const from = view.sites.get(name);
    const old = from && view.services.get(from.service);
    if (!from || !old || !defined.has(service) || defined.has(old.name)) continue;
    if (!inSameProject(old, view.services.get(service) ?? { source }))
      refuseMove(view, name, from, service);
  }
}

function refuseMove(view: EnvView, name: string, from: Site, service: string): never {
  const [owner, site] = [siteOwner(view, from), shellQuote(from.name)];
  const move =
    ownerOf(view, from).storage === null && name === from.name
      ? `move it with \`trellis site add ${site} --service ${service} --take-from ${owner.name}\` once ${service} is deployed`
      : `first remove it from ${owner.title}, in its file or with \`trellis site rm ${site}\``;
  refuse(
    `${name} belongs to ${owner.title}, so it cannot lead to ${service}`,
    `choose another ${name.startsWith(':') ? 'port' : 'domain or path'}, or ${move}`,
  );
}
