/** `trellis git add`, `webhook` and `rm`. */
import commands from '../commands.ts';
import { apiDomains } from '../../../crdt/addresses/api-site.ts';
import type { Edit } from '../../../crdt/document/leaves.ts';
import { newPrivileges } from '../../../crdt/privileges/objects.ts';
import { invalid, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';
import type { GitAdded } from '../answers.ts';
import { waitForOutcome } from './deployments.ts';
import { pollerKey } from '../poller.ts';
import { isSshUrl, newDeployKey, Remote } from '../remote.ts';
import { recordKeys, recordPuts, sourcePut, type GitSource } from '../schema.ts';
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

type AddParams = ParamsOf<(typeof commands)['git add']>;

const projectsMax = 100;

export function setupOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['git add'], (context, given) =>
      add(context, tools.plugin(pollerKey).runDir, given),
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

async function add(context: OperationContext, runDir: string, given: AddParams): Promise<GitAdded> {
  const [node, { project }] = [nodeOf(context), given];
  const known = node.envView().gitProjects?.get(project)?.source;
  if (known === undefined && gitProjects(node).length >= projectsMax)
    refuse(`the limit is ${projectsMax} repositories`, 'remove one with `trellis git rm`');
  if (given.role !== undefined) assertRole(node, given.role);
  let source = sourceOf(given, known);
  const editOf = (): Edit => ({
    message: `deploy ${project} from branch ${source.branch} of ${source.url}`.slice(0, 400),
    puts: [sourcePut(project, source), ...recordPuts(project, { request: randomToken(6) })],
  });
  tryDocument(context, editOf());
  let credentials =
    given.credentials === undefined ? null : cleanCredentials(given.credentials, source.url);
  let deployKey = '';
  const isStored = credentials === null && source.hasCredentials;
  const needsKey = credentials === null && !isStored && isSshUrl(source.url);
  if (needsKey) [credentials, deployKey] = await newDeployKey(runDir, operatorOf(node, project));
  if (credentials !== null) source = { ...source, hasCredentials: true, deployKey };
  // This host may not have stored credentials. The deployment then reports what is wrong.
  if (!isStored || given.newHostKey) {
    reportStep(context, `contacting ${source.url}`);
    const { timers, signal } = context;
    const remote = new Remote({ source, credentials, runDir, timers, signal });
    await remote.head().catch((error: unknown) => {
      if (!(needsKey || isStored) || remote.learnedHostKey === '') throw error;
    });
    if (remote.learnedHostKey !== '')
      context.progress(`trusting the host key ${remote.learnedHostKey}`);
    source = { ...source, hostKey: remote.learnedHostKey || source.hostKey };
  }
  const secrets = credentials === null ? {} : { [automationSecret('git', project)]: credentials };
  await setUpAutomation(context, operatorOf(node, project), project, secrets);
  await editDocument(context, editOf());
  const services = [...node.envView().services.values()].filter((one) => one.source === project);
  for (const privilege of newPrivileges({ services }, []))
    context.progress(
      `${warningMark}${privilege}, and anyone who can push to the repository now controls it`,
    );
  const row =
    needsKey || given.noWait ? gitRow(node, project) : await waitForOutcome(context, project);
  return { ...row, needsKey };
}

/** Flags that are not given keep their values. Credentials are kept only for the same URL. */
function sourceOf(given: AddParams, known: GitSource | undefined): GitSource {
  const url = given.url.trim();
  const parsed = /^https?:\/\/[^\s?#]+$/.test(url) ? URL.parse(url) : null;
  if (parsed?.username || parsed?.password)
    throw invalid(
      'the URL must not contain a user or password; put USER:TOKEN in a file, and pass --credentials-file',
    );
  if (parsed === null && !isSshUrl(url))
    throw invalid(
      'the URL must look like https://example.com/team/shop.git, git@example.com:team/shop.git or ssh://git@example.com:2222/shop.git',
    );
  const { hasCredentials = false, hostKey = '', deployKey = '' } = known?.url === url ? known : {};
  return {
    url,
    branch: given.branch?.replace(/^refs\/heads\//, '') ?? known?.branch ?? 'main',
    intervalMs: given.intervalMs ?? known?.intervalMs ?? 300_000,
    paths: given.paths ?? known?.paths ?? ['.'],
    envFiles: given.envFiles?.filter(Boolean) ?? known?.envFiles ?? [],
    profiles: given.profiles ?? known?.profiles ?? [],
    role: given.role ?? known?.role ?? null,
    localImages: given.localImages || known?.localImages === true,
    hasCredentials,
    hostKey: given.newHostKey ? '' : hostKey,
    deployKey,
  };
}

function cleanCredentials(typed: string, url: string): string {
  const text = typed.replaceAll(/[ \t]*(\r\n?|\n)/g, '\n').trim();
  if (isSshUrl(url)) {
    if (/^-----BEGIN [A-Z ]*PRIVATE KEY-----\n/.test(text)) return text;
    throw invalid(
      'an SSH URL needs a private key without a passphrase; leave the credentials out to generate one',
    );
  }
  if (!/^[^\n]+$/.test(text))
    throw invalid('the credentials for an HTTP URL must be one line: USER:TOKEN');
  return text.includes(':') ? text : `oauth2:${text}`;
}
