/** `trellis git inspect`, `add`, `webhook` and `rm`. */
import commands from '../commands.ts';
import { apiDomains } from '../../../crdt/addresses/api-site.ts';
import type { Edit } from '../../../crdt/document/leaves.ts';
import { newPrivileges } from '../../../crdt/privileges/objects.ts';
import { invalid, refuse, asClusterError } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';
import { type GitAdded, type GitInspection } from '../answers.ts';
import { waitForOutcome } from './deployments.ts';
import { inspect, type InspectParams } from './inspect.ts';
import { directoriesKey, readRepository, type GitDirectories } from '../read-repository.ts';
import { cleanCredentials, sourceOf } from '../source.ts';
import { isSshUrl, newDeployKey, Remote } from '../remote.ts';
import { recordKeys, recordPuts, sourcePut, type GitRecord } from '../schema.ts';
import { findGitProject, gitProjects, gitRow, operatorOf } from '../status.ts';
import { automationSecret, removeAutomation, setUpAutomation } from '../../tokens/service.ts';
import { randomToken } from '../../../daemon/trust/text-forms.ts';
import { assertRole } from '../../../daemon/operations/environments/edit-settings.ts';
import { editDocument, tryDocument } from '../../../daemon/operations/edit-document.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { reportStep } from '../../../daemon/operations/progress.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { hostFactOf } from '../../../daemon/health/state/host-rows.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { type NodeApi } from '../../../daemon/node-api.ts';
import { readSiteName } from '../../../crdt/addresses/site-name.ts';
import { clusterName } from '../../../crdt/compose/project-name.ts';
import { projectSettingsLevel } from '../../../crdt/file/project-settings.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { storesSettings } from '../../../daemon/operations/projects/project-settings.ts';
import { firstRole, firstRoleName } from '../../../daemon/operations/hosts/first-role.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';

type AddParams = ParamsOf<(typeof commands)['git add']>;

const projectsMax = 100;

/** The deploy keys that `git inspect` has shown, by URL. `git add` stores them. */
const shownKeys = memoized((_node: NodeApi) => new Map<string, [secret: string, shown: string]>());

export function setupOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['git add'], (context, given) =>
      add(context, tools.plugin(directoriesKey).runDir, given),
    ),
    handle(commands['git inspect'], (context, given) =>
      inspectWithKey(context, tools.plugin(directoriesKey), given),
    ),
    handle(commands['git webhook'], async (context, { project }) => {
      const node = nodeOf(context);
      findGitProject(node, project);
      const secret = randomToken(24);
      await setUpAutomation(context, operatorOf(node, project), project, {
        [automationSecret('webhook', project)]: secret,
      });
      const { advertise, apiPort } = hostFactOf(node, selfHost(node))!;
      const [origin = `${advertise}:${apiPort}`] = apiDomains(node.committedPlan()?.inputs);
      return { url: `https://${origin}/git/${project}`, secret };
    }),
    handle(commands['git rm'], async (context, { project }) => {
      const node = nodeOf(context);
      findGitProject(node, project);
      if (node.envView().previews?.has(project))
        await context.remote(node.self.host, callOf('git/previews', { project, off: true }));
      const puts = [
        sourcePut(project, null),
        ...recordPuts(project, Object.fromEntries(recordKeys.map((key) => [key, null]))),
      ];
      await editDocument(context, { message: `stop deploying ${project} from Git`, puts });
      await removeAutomation(context, operatorOf(node, project), [
        automationSecret('git', project),
        automationSecret('webhook', project),
      ]);
      return { project };
    }),
  ];
}

async function inspectWithKey(
  context: OperationContext,
  directories: GitDirectories,
  given: InspectParams,
): Promise<GitInspection> {
  const [node, { project }, url] = [nodeOf(context), given, given.url.trim()];
  const read = (credentials: string | undefined): Promise<GitInspection> =>
    readRepository(context, directories, { ...given, credentials }, (checkout) =>
      inspect(context, given, checkout),
    );
  if (given.credentials !== undefined || !isSshUrl(url)) return await read(given.credentials);
  const keys = shownKeys(node);
  if (!keys.has(url))
    keys.set(url, await newDeployKey(directories.runDir, operatorOf(node, project)));
  const [secret, deployKey] = keys.get(url)!;
  return await read(secret).catch((error: unknown) => {
    if (asClusterError(error).details['isKeyRefused'] !== true) throw error;
    const lists = { paths: [], variables: [], services: [], grants: [], problems: [] };
    return { ...lists, project, deployKey, branch: '', commit: '', message: '' };
  });
}

/** Returns the site to add after the first deployment. */
function siteOf(
  node: NodeApi,
  { project, domain, service, port, tls }: AddParams,
): GitRecord['site'] {
  if (domain === undefined && (service ?? port ?? tls) === undefined) return null;
  if (domain === undefined || service === undefined)
    throw invalid('specify both --domain and --service');
  const read = readSiteName(domain);
  if ('fault' in read) throw invalid(`the domain ${read.fault}`);
  if (!storesSettings(node.envView()))
    refuse(
      `--domain requires feature level ${projectSettingsLevel}`,
      'use `trellis site add` after the deployment',
    );
  if (node.envView().sites.has(read.name))
    refuse(`site ${read.name} already exists`, 'choose another domain');
  return [read.name, clusterName(project, service), String(port ?? ''), tls ?? 'acme'];
}

async function add(context: OperationContext, runDir: string, given: AddParams): Promise<GitAdded> {
  const [node, { project }] = [nodeOf(context), given];
  const known = node.envView().gitProjects?.get(project)?.source;
  if (known === undefined && gitProjects(node).length >= projectsMax)
    refuse(`the limit is ${projectsMax} repositories`, 'remove one with `trellis git rm`');
  if (given.role !== undefined) assertRole(node, given.role);
  let source = sourceOf(given, known);
  const site = siteOf(node, given);
  const editOf = (): Edit => ({
    message: `deploy ${project} from branch ${source.branch} of ${source.url}`.slice(0, 400),
    puts: [
      // The project's token may not create a role.
      ...(firstRole(node, firstRoleName, objectIds(context, node))?.puts ?? []),
      sourcePut(project, source),
      ...recordPuts(project, { request: randomToken(6), ...(site && { site }) }),
    ],
  });
  tryDocument(context, editOf());
  let credentials =
    given.credentials === undefined ? null : cleanCredentials(given.credentials, source.url);
  let deployKey = '';
  const isStored = credentials === null && source.hasCredentials;
  const isGenerated = credentials === null && !isStored && isSshUrl(source.url);
  const shown = shownKeys(node).get(source.url);
  let needsKey = false;
  if (isGenerated)
    [credentials, deployKey] = shown ?? (await newDeployKey(runDir, operatorOf(node, project)));
  if (credentials !== null) source = { ...source, hasCredentials: true, deployKey };
  // This host may not have stored credentials. The deployment then reports what is wrong.
  if (!isStored || given.newHostKey) {
    reportStep(context, `contacting ${source.url}`);
    const { timers, signal } = context;
    const remote = new Remote({ source, credentials, runDir, timers, signal });
    await remote.head().catch((error: unknown) => {
      if (!(isGenerated || isStored) || remote.learnedHostKey === '') throw error;
      needsKey = isGenerated;
    });
    needsKey ||= isGenerated && shown === undefined;
    if (remote.learnedHostKey !== '')
      context.progress(`trusting the host key ${remote.learnedHostKey}`);
    source = { ...source, hostKey: remote.learnedHostKey || source.hostKey };
  }
  const secrets = credentials === null ? {} : { [automationSecret('git', project)]: credentials };
  if (site !== null)
    await context.remote(node.self.host, callOf('project/grant', { project, domain: [site[0]] }));
  await setUpAutomation(context, operatorOf(node, project), project, secrets);
  await editDocument(context, editOf());
  shownKeys(node).delete(source.url);
  const { services } = projectOf(node.envView(), project);
  for (const privilege of newPrivileges({ services }, []))
    context.progress(
      `${warningMark}${privilege}, and anyone who can push to the repository now controls it`,
    );
  const row =
    needsKey || given.noWait ? gitRow(node, project) : await waitForOutcome(context, project);
  return { ...row, needsKey };
}
