/** Builds the rows that the commands and the web UI show. */
import { isoTime } from '../../daemon/base/format-time.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { sitesOfForks } from '../sites/service.ts';
import type { ForkRow, ForkSettingsRow } from './answers.ts';
import { forksTopic, type ForkReport } from './fact.ts';
import { previewSource } from './preview-names.ts';
import { copyName, forksOf, maySiteServe, relayKey, verificationRow } from './service.ts';
import { projectOf } from '../../crdt/projects/project.ts';

export function sitesOf(node: NodeApi, project: string): ReturnType<typeof sitesOfForks> {
  const inputs = node.committedPlan()?.inputs;
  if (inputs === undefined) return [];
  const { sites } = projectOf(inputs, project);
  return sitesOfForks(inputs).filter(({ site }) => sites.some(({ id }) => id === site.id));
}

export function forkRow(node: NodeApi, fork: ForkReport, host: string): ForkRow {
  const { name, project, purpose, state, reason, operator, data, branch, commit } = fork;
  const urls = sitesOf(node, project).flatMap(({ site, service, port }) =>
    maySiteServe(site, fork) && relayKey(service.name, port) in fork.relays
      ? `${site.tls === 'off' ? 'http' : 'https'}://${site.name.replace('*', fork.subdomain)}`
      : [],
  );
  return {
    name,
    project,
    purpose,
    state,
    reason,
    host,
    operator,
    data,
    branch,
    commit,
    urls,
    services: fork.instances.map(({ service }) => copyName(fork, service)),
    backup: fork.backup,
    allowsOutgoing: fork.allowsOutgoing,
    expiresAt: fork.expiresMs === null ? null : isoTime(fork.expiresMs),
  };
}

/** A preview whose latest commit could not be built keeps running the previous one. */
export function forkRows(node: NodeApi): readonly ForkRow[] {
  const rows = forksOf(node).map((fork) => forkRow(node, fork, fork.host.name));
  for (const host of node.hosts().filter(({ liveness }) => liveness === 'alive'))
    for (const { error, ...preview } of node.fact(forksTopic, host.node)?.value.failedPreviews ??
      []) {
      const index = rows.findIndex(({ name }) => name === preview.name);
      if (index >= 0) rows[index] = { ...rows[index]!, reason: error };
      else rows.push({ ...unstarted, ...preview, host: host.name, reason: error });
    }
  return rows;
}

const unstarted = {
  purpose: 'preview',
  state: 'failed',
  operator: '',
  data: '',
  backup: null,
  commit: null,
  expiresAt: null,
  allowsOutgoing: false,
  services: [],
  urls: [],
} as const;

export function settingsRow(node: NodeApi, project: string): ForkSettingsRow {
  const view = node.envView();
  const [settings, previews] = [view.forkSettings?.get(project), view.previews?.get(project)];
  const storage = view.storage.get(project);
  const sites = sitesOf(node, project).map(({ site }) => site.name);
  return {
    project,
    rehearses: settings?.rehearse === true,
    allowsOutgoing: settings?.outgoing === true,
    verification: storage?.backup === undefined ? null : verificationRow(node, storage),
    hasRepository: view.gitProjects?.has(project) === true,
    previews: previews ? { ...previews, source: previewSource(project, previews), sites } : null,
  };
}
