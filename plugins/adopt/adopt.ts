/** `trellis adopt`. The project's storage waits for its data until one edit initializes it and adds the services. */
import { firstOf } from '../../crdt/listed.ts';
import { ClusterError, refuse, reasonOf } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type { Service, Storage } from '../../crdt/objects.ts';
import { isProxy } from './proxy.ts';
import { formatBytes } from '../../daemon/base/sizes.ts';
import { assertMayInitialize, awaitingStorage, storageDataKey } from '../storage/service.ts';
import type { Outcome } from './answers.ts';
import type commands from './commands.ts';
import { copyInUse, requireSpace } from './copy.ts';
import { isCommitted, journalKey, type Entry, type Journal } from './journal.ts';
import { containerIds, docker, inspectContainers, nameOf, stopOriginals } from './originals.ts';
import { readFiles, type ProjectFiles } from './project-files.ts';
import { assertUnshared, survey, type Survey } from './survey.ts';
import { plainName, projectsDir } from '../../crdt/compose/project-name.ts';
import type { Edit } from '../../crdt/document/leaves.ts';
import { beginLeaf } from '../../crdt/kinds/storage.ts';
import { shellQuote } from '../../crdt/text.ts';
import { projectOf, hasServices } from '../../crdt/projects/project.ts';
import { requireProgram } from '../shared/installation.ts';
import { detached } from './import-dir.ts';
import { directoriesOnHost, pinningPaths } from './mounts.ts';
import { assertDataIsHere, showsFailure } from './rollback-rules.ts';
import { restoreAbandoned, abandonData, storedPaths } from './earlier-data.ts';
import { applyDesiredState, deploy } from '../../daemon/operations/desired/run-apply.ts';
import { describeDifference } from '../../daemon/commands/views/project-report.ts';
import { parse } from '../../daemon/operations/desired/compare-file.ts';
import { selfHost } from '../../daemon/member/self.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';
import type { ParamsOf } from '../../daemon/operations/handle.ts';
import { formatReason } from '../../daemon/answers/protection.ts';
import { protectionOf } from '../../daemon/health/protection/protection.ts';
import { worldOf } from '../../daemon/health/state/lease-view.ts';
import { isApprovalOn } from '../../daemon/operations/planning/approval.ts';
import { viewAfter } from '../../daemon/operations/planning/plan-after.ts';
import { imageTagOf } from '../../crdt/projects/image-tags.ts';
import { storeImage } from '../../daemon/operations/images/image.ts';

type ApplyParams = Parameters<typeof applyDesiredState>[1];

const defaults = {
  fileName: 'file',
  prune: true,
  overwrite: true,
  dryRun: false,
  wait: false,
  timeoutMs: undefined,
};

export async function adopt(
  context: OperationContext,
  tools: HostTools,
  given: ParamsOf<typeof commands.adopt>,
): Promise<Outcome> {
  const [node, journal, { name = '' }] = [nodeOf(context), tools.plugin(journalKey), given];
  const project = plainName(name);
  if (isApprovalOn(node))
    refuse('an adoption cannot wait for approval', 'turn approval off for its duration');
  if (given.undo) return await undo(context, journal, project, given.dryRun);
  if (!given.dryRun) await journal.settle(project);
  const phase = journal.find(project)?.phase;
  const isResumed = (phase === 'copying' || phase === 'switching') && !isCommitted(node, project);
  if (!isResumed && (node.envView().storage.has(project) || hasServices(node.envView(), project)))
    refuse(`${project} already exists in Trellis`, `see \`trellis ps --project ${project}\``);
  const found = await survey(context, { ...given, name, project });
  const { files, sources, originals, losses } = found;
  const bytes = await requireSpace(sources, projectsDir);
  const plan = await planOf(context, found, bytes);
  if (losses.length > 0 && !given.force)
    refuse(
      `${name} is left as it is, because:\n${losses.map((line) => `  ${line.replaceAll('\n', ' ')}`).join('\n')}`,
      `resolve each point, or add --force to accept them`,
    );
  if (given.dryRun) return { plan, result: [] };
  const entry: Entry = {
    project,
    name,
    phase: 'copying',
    services: files.services.map((one) => one.name),
    originals,
    hints: files.hints,
  };
  await journal.save(project, entry);
  try {
    await switchOver(context, tools, { ...found, entry, bytes });
  } catch (error) {
    context.timers.stopped.throwIfAborted();
    // Some errors, such as the end of the login, do not show that the project has failed.
    if (isCommitted(node, project) && !showsFailure(node, entry.services, error)) {
      await journal.settle(project);
      refuse(
        `${project} has moved to Trellis, but: ${reasonOf(error)}`,
        `check \`trellis status\`; \`trellis adopt ${name} --undo\` returns to the old data`,
      );
    }
    const result = await moveBack(context, journal, project).catch((cause: unknown) => [
      `the rollback failed too: ${reasonOf(cause)}; run \`trellis adopt ${name} --undo\``,
    ]);
    throw new ClusterError(
      'DEPLOYMENT_FAILED',
      { reason: `cannot adopt ${name}: ${reasonOf(error)}`, todo: result.join('; ') },
      error,
    );
  }
  await journal.settle(project);
  const result = [
    `${project} now runs under Trellis, with its data in ${projectsDir}/${project}`,
    `deploy changes with \`trellis apply ${files.applyArguments.map(shellQuote).join(' ')}\`, and no longer with Docker Compose`,
    `to go back: \`trellis adopt ${name} --undo\` with the old data, or \`trellis eject ${project} DIRECTORY\` with the new`,
    ...protectionLines(context, project),
  ];
  return { plan, result };
}

function paramsOf({ params, directory, project }: ProjectFiles): ApplyParams {
  return { ...defaults, text: '', ...params, directory, profiles: project?.profiles };
}

async function planOf(
  context: OperationContext,
  { request, files, sources, proxies, losses }: Survey,
  bytes: number,
): Promise<readonly string[]> {
  const preview = await applyDesiredState(context, { ...paramsOf(files), dryRun: true }).catch(
    (error: unknown) => {
      throw files.inFile?.(error) ?? error;
    },
  );
  const [unplaced] = preview.plan?.unplaceable ?? [];
  if (unplaced !== undefined)
    refuse(
      `no host can run ${unplaced.service}`,
      `see \`trellis plan -f ${shellQuote(files.directory)}\``,
    );
  const stopped = [...new Set([...request.containers, ...proxies])].filter(
    ({ State }) => State.Running,
  );
  const started = files.services.map(({ name }) => name);
  return [
    `read the project in ${files.directory}`,
    `copy ${formatBytes(bytes)} to ${projectsDir}/${request.project} while the project runs`,
    ...[...sources].map(([part, source]) => `  ${source} to ${part}`),
    ...(stopped.length === 0
      ? []
      : [`stop ${firstOf(stopped.map(nameOf), 10)}, and copy the last changes`]),
    `start ${firstOf(started, 10)} under Trellis`,
    ...Object.entries(files.sites).map(describeSite),
    ...(await storedPaths(request.project)).abandoned.map(
      (path) => `move ${path} to the quarantined data, which \`trellis storage ls\` lists`,
    ),
    ...(files.hints === null ? [] : [`write ${files.hints[0]}`]),
    ...pinNotes(files.services),
    ...[...files.notes, ...(files.report?.(preview).differences.map(describeDifference) ?? [])].map(
      (note) => `note: ${note}`,
    ),
    ...[...losses, ...(preview.plan?.powers ?? [])].map((line) => `warning: ${line}`),
  ];
}

function pinNotes(services: readonly Service[]): readonly string[] {
  const [paths, directories] = [pinningPaths(services), directoriesOnHost(services)];
  if (paths.length === 0) return [];
  const offer = `; add --import-dirs to copy ${directories.join(' and ')} too, or run \`trellis project import-dir\` later`;
  return [
    `note: the project will be pinned to this host, and cannot fail over, because it uses ${paths.join(' and ')}${directories.length === 0 ? '' : offer}`,
  ];
}

function protectionLines(context: OperationContext, project: string): readonly string[] {
  return protectionOf(worldOf(nodeOf(context), context.leases), { project }).flatMap(
    ({ state, reasons }) =>
      reasons.length === 0
        ? `${project} is ${state}`
        : reasons.map((reason) => `${state}: ${formatReason(reason)}`),
  );
}

function describeSite([name, site]: readonly [string, Readonly<Record<string, unknown>>]): string {
  const rules = ['allow', 'basicAuth', 'forwardAuth'].filter((field) => field in site);
  const tls =
    site['tls'] === undefined
      ? "; this orders a certificate, and accepts its authority's terms"
      : '';
  return `serve ${name} from ${String(site['service'])}, ${rules.length === 0 ? 'open to everyone' : `protected by ${rules.join(' and ')}`}${tls}`;
}

/** Does all that can be done before the outage, and returns the storage. */
async function prepare(
  context: OperationContext,
  { request: { project }, files, images }: Survey,
): Promise<Storage> {
  const [node, options] = [nodeOf(context), { progress: (text: string) => context.progress(text) }];
  await requireProgram({ program: 'rsync', purpose: 'copy the data' }, options);
  if (Object.keys(files.sites).length > 0)
    await requireProgram(
      { program: 'haproxy', purpose: 'serve sites', units: ['haproxy.service'] },
      options,
    );
  const whole = paramsOf(files);
  const { apiVersion, storage } = JSON.parse(whole.text) as Record<string, unknown>;
  const params = {
    ...whole,
    text: JSON.stringify({ apiVersion, storage }),
    secrets: undefined,
    localVariables: undefined,
  };
  const file = await parse(context, node, params);
  if (file.storage?.[0]?.driver === 'iscsi')
    refuse('a project cannot be adopted into an iSCSI volume', 'remove `x-trellis.volume`');
  const value = beginLeaf(awaitingStorage(node, project, '').begin!);
  const beforeWrite = (edit: Edit): Edit => {
    const { id } = viewAfter(node, edit.puts).storage.get(project)!;
    const puts = [
      ...edit.puts.filter(({ pointer }) => pointer !== '/begin'),
      { object: id, pointer: '/begin', value },
    ];
    return { ...edit, message: `create storage ${project} for its adoption`, puts };
  };
  await deploy(context, params, { file, beforeWrite });
  const made = node.envView().storage.get(project)!;
  assertMayInitialize(node, made, selfHost(node));
  for (const [image, id] of images) {
    const tag = imageTagOf(node.envView(), { image, source: project });
    const isUsed = node
      .envView()
      .services.values()
      .some((one) => one.image === image);
    if (tag.project === undefined && isUsed) continue;
    // Docker Compose may have given a built image another name.
    if (!image.includes('@')) await docker('tag', id, image);
    await storeImage(context, tag);
  }
  return made;
}

async function switchOver(
  context: OperationContext,
  tools: HostTools,
  found: Survey & { readonly entry: Entry; readonly bytes: number },
): Promise<void> {
  const node = nodeOf(context);
  const journal = tools.plugin(journalKey);
  const { entry, sources, bytes } = found;
  const storage = await prepare(context, found);
  const stop = async (): Promise<void> => {
    const existing = await containerIds('--all');
    if (!entry.originals.every(({ id }) => existing.includes(id)))
      refuse('its containers were recreated during the copy', 'try again');
    await journal.save(entry.project, { ...entry, phase: 'switching' });
    context.progress('stopping the original containers');
    await stopOriginals(entry.originals);
  };
  await tools.plugin(storageDataKey).replaceData(storage.id, {
    bytes,
    signal: context.signal,
    fill: async (target, signal) => {
      await copyInUse(context, { sources, target, signal }, stop);
      assertUnshared(await inspectContainers(), sources);
      await restoreAbandoned(entry.project);
    },
    beforeSwap: () => undefined,
  });
  // Single files are deployed with their service, so they must be read after their last write.
  const hasWrittenFiles = found.files.services.some(({ keeps }) => keeps !== undefined);
  const files = hasWrittenFiles ? await readFiles(context, found.request) : found.files;
  await files.send();
  context.signal.throwIfAborted();
  context.progress('starting the project under Trellis');
  const value = beginLeaf({ host: node.self.host, use: storage.begin!.use + 1 });
  const params = { ...paramsOf(files), wait: true };
  const beforeWrite = (edit: Edit): Edit => ({
    ...edit,
    message: `adopt ${entry.project}`,
    puts: [...edit.puts, { object: storage.id, pointer: '/begin', value }],
  });
  const file = await parse(context, node, params);
  await deploy(detached(context), params, { file, beforeWrite });
}

async function undo(
  context: OperationContext,
  journal: Journal,
  project: string,
  isDryRun: boolean,
): Promise<Outcome> {
  const node = nodeOf(context);
  const entry = journal.find(project);
  const existing = await containerIds('--all');
  const storage = node.envView().storage.get(project);
  const leave = `move it out with \`trellis eject ${project} DIRECTORY\``;
  const isSuperseded = entry?.phase === 'copying' && isCommitted(node, project);
  if (entry === undefined || entry.phase === 'ejected' || isSuperseded)
    refuse(`${project} was not adopted on this host`, 'list its projects with `trellis adopt`');
  if (entry.phase === 'adopted' && !entry.originals.every(({ id }) => existing.includes(id)))
    refuse(`the original containers of ${project} were removed`, leave);
  if (storage && isCommitted(node, project)) assertDataIsHere(node, storage);
  const hasProxy = (await inspectContainers()).some(
    (one) => isProxy(one) && !one.State.Running && entry.originals.some(({ id }) => id === one.Id),
  );
  const own = projectOf(node.envView(), project).declared.site;
  const site = node
    .envView()
    .sites.values()
    .find(({ id }) => own.every((one) => one.id !== id));
  if (hasProxy && site !== undefined)
    refuse(
      `the original reverse proxy needs the ports of site ${site.name}`,
      'undo later adoptions first',
    );
  const plan = [
    `remove ${project} from Trellis`,
    ...(!hasProxy && own.length > 0
      ? [
          'remove its sites; its reverse proxy stays stopped until you undo the adoption that replaced it',
        ]
      : []),
    ...(entry.phase === 'copying'
      ? []
      : [
          `start the original containers WITHOUT the writes since the adoption; to keep those, ${leave}`,
        ]),
  ];
  return { plan, result: isDryRun ? [] : await moveBack(context, journal, project) };
}

/** Removes the project from Trellis, starts the originals, and describes the result. */
async function moveBack(
  context: OperationContext,
  journal: Journal,
  project: string,
): Promise<readonly string[]> {
  const entry = journal.find(project)!;
  const hasRun = entry.phase === 'adopted' || isCommitted(nodeOf(context), project);
  context.progress('returning to the original');
  if (hasRun) await journal.save(project, { ...entry, phase: 'switching' });
  else await journal.settle(project);
  const removal = { ...defaults, source: project, ...(hasRun && { wait: true, watchMs: 0 }) };
  await deploy(detached(context), removal, { file: { fileName: 'file', services: [], roles: [] } });
  await journal.settle(project);
  const abandoned = await abandonData(project, context.clock.wallMs());
  await journal.save(project, null);
  return [
    `${entry.name} is with Docker Compose, and its volumes are unchanged`,
    ...(abandoned !== null ? [`anything that it wrote under Trellis is only in ${abandoned}`] : []),
  ];
}
