/** Finds the version that `trellis project rollback` returns to, and the deployment that followed it. */
import { appliedIn, type Deployment } from '../../../crdt/deployment-records.ts';
import { pointerOf } from '../../../crdt/document/leaves.ts';
import { invalid, refuse } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { findEdit } from '../history/past-edits.ts';
import type { ProjectHistory, Version } from '../history/project-history.ts';
import { notFound } from '../../base/only-match.ts';
import { deploymentsOf } from './deployments.ts';

interface Target {
  readonly version: Version;
  /** The first deployment after that version, if its record is still kept. */
  readonly undone: Deployment | undefined;
  /** The commit that the version comes from. */
  readonly commit: string | null;
}

export async function rollbackTarget(
  node: NodeApi,
  history: ProjectHistory,
  { to, before }: { readonly to?: string | undefined; readonly before?: number | undefined },
): Promise<Target> {
  if (to !== undefined && before !== undefined) throw invalid('specify either --to or --before');
  const { project } = history;
  const all = deploymentsOf(node, project);
  const commitPointer = pointerOf('deployments', project, 'commit');
  const hasCommits = node.envView().gitProjects?.has(project) === true;
  let [newer, found]: [Version | undefined, Omit<Target, 'commit'> | undefined] = [
    undefined,
    undefined,
  ];
  for await (const version of history.versions()) {
    const id = newer && appliedIn(newer.writes, project);
    const undone = all.find((one) => one.id === id);
    const isIt =
      to === undefined
        ? newer !== undefined && (before === undefined || undone?.number === before)
        : version.edit.hash.startsWith(to) && findEdit(node, to) === version.edit;
    if (isIt) found ??= { version, undone };
    const commit = version.writes.find(({ pointer }) => pointer === commitPointer)?.value;
    if (found !== undefined && typeof commit === 'string') return { ...found, commit };
    if (found !== undefined && !hasCommits) break;
    newer = version;
  }
  if (found !== undefined) return { ...found, commit: null };
  if (to !== undefined) throw notFound('version', to, `trellis project versions ${project}`);
  refuse(
    before === undefined
      ? `${project} has no earlier version`
      : `deployment ${before} of ${project} did not replace an earlier version`,
    `see \`trellis project deployments ${project}\``,
  );
}
