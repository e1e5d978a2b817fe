/** Opens or creates a repository for `repository add` and `init`, without ever creating a second one under its name. */
import type { HostView } from '../../../crdt/model.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { InitResult, RepositoryPresence } from '../answers.ts';
import { resticCheck } from '../hooks.ts';
import { failure, problemOf } from '../restic/errors.ts';
import type { Repository, RepositorySpec } from '../schema/kind.ts';
import { isDirectory } from '../schema/location.ts';
import { agentKey, loadActions } from '../tasks/agent.ts';
import { hostNames } from '../tasks/identity.ts';
import { deployedRepository, identityOf, tasksOf } from '../tasks/status.ts';
import { callWithRepository, callWithSecrets, optionsOf } from './forward.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';

export interface InitRequest {
  readonly name: string;
  /** `repository add` passes settings that are not in the configuration yet. */
  readonly spec?: Readonly<Record<string, unknown>> | undefined;
  readonly replace?: boolean | undefined;
  readonly on?: string | undefined;
}

/** `deployed` is null until the committed plan has the repository. */
function resolve(
  node: NodeApi,
  { name, spec }: InitRequest,
): { repository: RepositorySpec; deployed: Repository | null } {
  const repository = spec ? ({ ...spec, name } as RepositorySpec) : deployedRepository(node, name);
  const known = tasksOf(node).find((one) => one.repository.name === name)?.repository;
  return {
    repository,
    deployed: known?.url === repository.url ? { ...known, ...repository } : null,
  };
}

export async function presenceHere(
  context: OperationContext,
  tools: HostTools,
  request: InitRequest,
): Promise<RepositoryPresence> {
  const { repository, deployed } = resolve(nodeOf(context), request);
  const [agent, options] = [tools.plugin(agentKey), optionsOf(context)];
  const isLocal = isDirectory(repository);
  if (isLocal && !(await agent.probe.hasFiles(repository))) return { isPresent: false, id: null };
  try {
    const id = await (deployed === null
      ? (await loadActions()).identify(await agent.resticFor(repository), options)
      : agent.probe.look(deployed, options));
    return { isPresent: id !== null, id };
  } catch (error) {
    if (isLocal && problemOf(error) !== undefined) return { isPresent: true, id: null };
    throw error;
  }
}

/** Asks the online hosts what they have at the location. Those on an earlier release do not answer. */
async function survey(
  context: OperationContext,
  { name, spec }: InitRequest,
): Promise<readonly (RepositoryPresence & { readonly host: HostView })[]> {
  const hosts = envMembers(nodeOf(context)).filter(({ liveness }) => liveness === 'alive');
  const ask = (host: HostView) =>
    runOn(context, host, callOf('repository/identify', { name, spec })).then(
      (presence) => [{ ...presence, host }],
      (error: unknown) => {
        context.log.debug('backup.not-identified', { host: host.name, reason: reasonOf(error) });
        return [];
      },
    );
  return (await Promise.all(hosts.map(ask))).flat();
}

/** Chooses the host: one that has the repository, and only otherwise one that could create it. */
export async function initialize(
  context: OperationContext,
  request: InitRequest,
): Promise<InitResult> {
  const node = nodeOf(context);
  const { name, spec, replace = false } = request;
  const { repository, deployed } = resolve(node, request);
  const { url } = repository;
  const named = request.on === undefined ? null : findHost(node, request.on);
  if (named !== null && named.liveness !== 'alive')
    throw failure('other', `${named.name} is offline`, 'start it, or choose another host');
  const isAsked = (host: HostView): boolean => named === null || host.id === named.id;
  const all = isDirectory(repository) || replace ? await survey(context, request) : [];
  const identity = deployed && identityOf(node, deployed);
  const wanted = identity?.chosen.repositoryId ?? '';
  const holders = all.filter(({ id }) => id === wanted);
  const present = (holders.length > 0 && !replace ? holders : all).filter(
    ({ isPresent, host }) => isPresent && isAsked(host),
  );
  if (new Set(present.flatMap(({ id }) => id ?? [])).size > 1)
    throw failure(
      'other',
      `${hostNames(present)} have different repositories at ${url}`,
      deployed === null
        ? 'move all but one of them to another path'
        : `choose one with \`trellis repository init ${name} --replace --on HOST\``,
    );
  if (present.length === 0 && holders.length > 0 && replace)
    throw failure(
      'other',
      `repository ${name} is not lost: it is on ${hostNames(holders)}`,
      `make that same repository available at ${url} on ${named?.name}, or add one with another name`,
    );
  const hosts = present.length > 0 ? present.map(({ host }) => host) : envMembers(node);
  const call = callOf('repository/init', { name, spec, ...(replace && { replace }) });
  const isAllowed = (host: HostView): boolean =>
    isAsked(host) && hosts.some(({ id }) => id === host.id);
  const opened = identity
    ? callWithRepository(context, call, identity, isAllowed)
    : callWithSecrets(context, call, isAllowed);
  return await opened.catch((error: unknown) => {
    if (problemOf(error) !== 'secret' || deployed !== null || present.length === 0) throw error;
    const host = present[0]!.host.name;
    const warning = `the password was not tested, because ${host} gets it only when its storage is backed up to the repository`;
    return { isNew: false, host, warnings: [warning] };
  });
}

export async function initializeHere(
  context: OperationContext,
  tools: HostTools,
  request: InitRequest,
): Promise<InitResult> {
  const node = nodeOf(context);
  const { repository, deployed } = resolve(node, request);
  const { name } = repository;
  const [agent, actions, options] = [
    tools.plugin(agentKey),
    await loadActions(),
    optionsOf(context),
  ];
  const { probe } = agent;
  const restic = await agent.resticFor(repository);
  const self = selfHost(node);
  context.progress(`opening repository ${name}`);
  if (deployed !== null && request.replace !== true && probe.identity(deployed).hasExisted)
    await probe.verify(deployed, options);
  const result = await actions.initialize(restic, options);
  const warnings = [...result.warnings];
  const id = deployed && (await probe.look(deployed, options));
  if (deployed && id && request.replace && id !== probe.identity(deployed).chosen.repositoryId) {
    await probe.replace(deployed, id);
    warnings.push(
      `${name} now refers to the repository with ID ${id.slice(0, 8)}, so the backups in the previous one are no longer used; make new ones with \`trellis backup run STORAGE\``,
    );
  }
  if (isDirectory(repository) && envMembers(node).length > 1)
    warnings.push(
      `backups and restores need a host that has both the data and this directory of ${self.name}; so that they continue without ${self.name}, mount it on the other hosts, for example through NFS`,
    );
  const version = await resticCheck();
  if (version.result !== 'ok') warnings.push(`${version.detail}; ${version.todo}`);
  return { ...result, host: self.name, warnings };
}
