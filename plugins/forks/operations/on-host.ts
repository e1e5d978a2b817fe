/** The operations that run on a fork's host. They check every permission themselves, whichever host has called. */
import { z } from 'zod';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { needsAdmin } from '../../../crdt/privileges/host-paths.ts';
import { invalid } from '../../../daemon/base/errors.ts';
import { findStorage } from '../../../daemon/health/state/replicas.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import { assertMayEdit } from '../../../daemon/operations/edit-document.ts';
import { forbidden } from '../../../daemon/operations/environments/access.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { nodeOf, sessionOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { forkDirectories } from '../../storage/service.ts';
import commands from '../commands.ts';
import { forksKey } from '../runner/forks.ts';
import { startFork, timeoutMsDefault, type StartRequest } from '../runner/start.ts';
import { verifyBackup } from '../runner/verifier.ts';
import { previewedBy, previewSource } from '../preview-names.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { callOf } from '../../../daemon/commands/call.ts';

const expiresMsDefault = 86_400_000;

const more = {
  puts: z
    .array(z.strictObject({ object: z.string(), pointer: z.string(), value: z.unknown() }))
    .max(50_000)
    .default([])
    .describe('An edit that only the fork gets.'),
  isLastHost: z.boolean().default(true).describe('False if another host may be tried next.'),
};

type Given = ParamsOf<(typeof commands)['project start-fork'], typeof more>;

export function hostOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['project start-fork'], {
      params: more,
      run: async (context, given) => {
        const [forks, request] = [tools.plugin(forksKey), requestOf(context, given)];
        if (given.purpose !== 'verification') return await startFork(forks, request);
        const storage = findStorage(nodeOf(context), given.project);
        return await verifyBackup(forks, storage, request, given.isLastHost);
      },
    }),
    handle(commands['project remove-fork'], async (context, { id, on }) => {
      if (on !== undefined)
        return await runOn(
          context,
          findHost(nodeOf(context), on),
          callOf('project/remove-fork', { id }),
        );
      const forks = tools.plugin(forksKey);
      const fork = forks.all.find(({ record }) => record.id === id);
      if (fork === undefined) return null;
      const { project, source, name } = fork.record;
      if (context.scope?.projects.some((one) => one === project || one === source) === false)
        throw forbidden(context, `remove fork ${name}`);
      await forks.remove(
        fork,
        `${sessionOf(context, 'removing a fork').operator} has removed the fork`,
      );
      return null;
    }),
  ];
}

function requestOf(context: OperationContext, given: Given): StartRequest {
  const [node, { project, name, purpose, atMs, backup, timeoutMs }] = [nodeOf(context), given];
  const { operator } = sessionOf(context, 'forking a project');
  const view = node.envView();
  const previews = purpose === 'preview' ? view.previews?.get(project) : undefined;
  if (purpose === 'preview' && (previews === undefined || previewedBy(node, operator) !== project))
    throw forbidden(context, `deploy previews of ${project}`);
  const source = previews === undefined ? project : previewSource(project, previews);
  if (context.scope?.projects.includes(source) === false)
    throw forbidden(context, `fork ${source}`);
  if (!name.startsWith(`${project}-`))
    throw invalid(`the name of a fork must start with ${project}-`);
  const isSystem = needsAdmin(view.storage.get(source)?.path ?? '/srv/trellis/new');
  const isRecorded = purpose === 'verification';
  if (
    isRecorded &&
    (given.puts.length > 0 ||
      backup === undefined ||
      given.services ||
      given.noWait ||
      given.dryRun)
  )
    throw invalid('a verification starts the deployed services on a backup');
  if (
    context.isAdmin !== true &&
    (given.allowOutgoing || given.isPublic || (isSystem && backup !== undefined))
  )
    throw forbidden(
      context,
      isSystem ? 'read the backup of a system directory' : 'open a fork to the internet',
    );
  const puts = given.puts as readonly LeafPut[];
  if (puts.length > 0) assertMayEdit(context, { message: `fork ${project}`, puts });
  const lifeMs = purpose === 'manual' ? (given.expiresMs ?? expiresMsDefault) : null;
  const trialMs = purpose === 'rehearsal' ? 2 * (timeoutMs ?? timeoutMsDefault) : null;
  const forMs = lifeMs ?? trialMs;
  return {
    info: {
      name,
      project,
      source,
      purpose,
      operator,
      branch: given.branch ?? null,
      commit: given.hash ?? null,
      subdomain: previews === undefined ? name : name.slice(project.length + 1),
      expiresMs: forMs && Math.round(context.clock.wallMs() + forMs),
      isPublic: previews === undefined ? given.isPublic : previews.isPublic || !previews.withData,
      allowsOutgoing:
        previews?.allowsOutgoing ??
        (given.allowOutgoing || view.forkSettings?.get(project)?.outgoing === true),
    },
    puts,
    atMs,
    backup,
    timeoutMs,
    only: given.services,
    noWait: given.noWait,
    dryRun: given.dryRun,
    quarantined: quarantinedDirectory(context, given),
    signal: context.signal,
    progress: (text) => context.progress(text),
  };
}

function quarantinedDirectory(
  context: OperationContext,
  { project, quarantined }: Given,
): string | undefined {
  if (!quarantined) return undefined;
  const host = selfHost(nodeOf(context)).id;
  return forkDirectories.findQuarantined(context, {
    name: project,
    aside: quarantined,
    host,
    here: true,
  }).directory;
}
