/**
 * `trellis site add`: creates one plan that covers the service, the load balancers and the certificate. It generates a
 * file and applies it through the normal apply path.
 */
import { stringify } from 'yaml';
import { z } from 'zod';
import type { HostView } from '../../../crdt/model.ts';
import { treeOf } from '../../../crdt/file/file-tree.ts';
import { objectInFile } from '../../../crdt/kinds/object.ts';
import { resolveSites, balancersOf, domainsOf, type ResolvedSite } from '../schema/resolve.ts';
import { ClusterError, asClusterError, refuse } from '../../../daemon/base/errors.ts';
import commands from '../commands.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { awaitsRecords, managesRecords } from '../dns/status.ts';
import { addSteps } from './add-steps.ts';
import { isSettled } from './certificate-rows.ts';
import { namesInDns } from './dns-records.ts';
import { newService, serviceNameFor, usage } from './new-service.ts';
import { portsToTake, unpublishPuts } from './port-takeover.ts';
import type { SiteAddAnswer, SiteRow } from './site-answers.ts';
import { siteStatuses, siteName } from './site-rows.ts';
import { waitForSites } from './wait-for-sites.ts';
import { definedFields } from '../../../daemon/base/defined.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { waitAtMost } from '../../../daemon/operations/until.ts';
import { deploy } from '../../../daemon/operations/desired/run-apply.ts';
import { compare, readWanted } from '../../../daemon/operations/desired/compare-file.ts';
import { wasApplied } from '../../../daemon/operations/projects/project-settings.ts';
import { firstRoleName } from '../../../daemon/operations/hosts/first-role.ts';
import { inputsAfter } from '../../../daemon/operations/planning/plan-after.ts';

const params = {
  port: z.union([z.string().min(1).max(500), z.int().transform(String)]).optional(),
  environment: z.record(z.string().max(256), z.string().max(32_768)).optional(),
};
type Given = ParamsOf<(typeof commands)['site add'], typeof params>;

/**
 * How long to wait for a certificate. A certificate authority needs a few seconds once the ACME challenge has been
 * answered.
 */
const certificateMsMax = 30_000;
const recordsMsMax = 15_000;

export const addOperation = handle(commands['site add'], { params, run: add });

async function add(context: OperationContext, given: Given): Promise<SiteAddAnswer> {
  const node = nodeOf(context, given);
  const typed = given.domain ?? given.site;
  if (typed === undefined)
    throw usage("specify the site's domain, for example --domain shop.example.com");
  const name = siteName(typed);
  const { file, was, service, made, notes } = await generateFile(context, name, given);
  const params = { fileName: 'site', firstRole: firstRoleName };
  const { dryRun, seenPlan, timeoutMs } = given;
  try {
    const wanted = await readWanted(context, { ...params, text: treeOf(file), was: treeOf(was) });
    const { edit } = compare(context, params, wanted.file, wanted.was).result;
    const inputs = inputsAfter(node, edit.puts);
    const one = resolveSites(inputs).find(({ site }) => site.name === name)!;
    const balancers = hostsByName(context, balancersOf(one, inputs.hosts));
    const takeover = one.service === null ? [] : portsToTake(one, one.service, inputs.hosts);
    const extraPuts = one.service === null ? [] : unpublishPuts(one.service, takeover);
    const options = { ...params, extraPuts, timeoutMs };
    const shown = await deploy(context, { ...options, dryRun: true, wait: false }, wanted);
    const names = await namesInDns(node, one, balancers);
    const adding = { one, balancers, made, plan: shown.plan, names, takeover };
    const steps = await addSteps(context, adding);
    const wait = given.noWait || takeover.length > 0 ? { wait: false } : { wait: true, watchMs: 0 };
    const done = dryRun
      ? shown
      : await deploy(context, { ...options, dryRun, seenPlan, ...wait }, wanted);
    if (!dryRun && !given.noWait && takeover.length > 0)
      await waitForSites(context, [{ name }], timeoutMs, { isPatient: true });
    const isManaged = !dryRun && managesRecords(node);
    if (isManaged && !given.noWait) await waitForRecords(context, one);
    return {
      hash: done.hash,
      changed: done.changed,
      planned: done.plan,
      warnings: [...notes, ...(done.plan?.warnings ?? [])],
      plan: steps.map(({ who, what, why }) => `${who}: ${what}${why === '' ? '' : `; ${why}`}`),
      ...(dryRun ? { dryRun } : {}),
      headline: `${name}: ${made === null ? `service ${service}` : `new service ${service}, ${made.portWords}`}`,
      parts: steps,
      names: isManaged ? await namesInDns(node, one, balancers) : names,
      text: stringify(file),
      site: dryRun ? null : await rowAfter(context, name, !given.noWait),
    };
  } catch (error) {
    throw toParamError(error);
  }
}

function hostsByName(
  context: OperationContext,
  planned: readonly Pick<HostView, 'id'>[],
): readonly HostView[] {
  return nodeOf(context)
    .hosts()
    .filter(({ id }) => planned.some((one) => one.id === id))
    .toSorted((a, b) => a.name.localeCompare(b.name));
}

async function waitForRecords(context: OperationContext, site: ResolvedSite): Promise<void> {
  const isWaiting = (name: string): boolean => awaitsRecords(nodeOf(context), name);
  await waitAtMost(context, recordsMsMax, () => !domainsOf(site).some(isWaiting) || null);
}

/**
 * Generates the file to apply. `was` describes the current site, so that only the fields given in the command are
 * written.
 */
async function generateFile(context: OperationContext, name: string, given: Given) {
  const view = nodeOf(context).envView();
  const present = view.sites.get(name);
  const { image } = given;
  const service =
    given.service ??
    present?.service ??
    (image === undefined ? undefined : serviceNameFor(name, (one) => view.services.has(one)));
  if (service === undefined)
    throw usage(
      "specify the site's backend: --image IMAGE for a new service, or --service NAME for an existing one",
    );
  const known = view.services.get(service);
  if (known !== undefined && image !== undefined && known.image !== image)
    refuse(
      `service ${service} already exists with image ${known.image}`,
      `change its image with \`trellis service update ${service} --image ${image}\`, or name a new service with --service`,
    );
  const made =
    known === undefined && image !== undefined
      ? await newService(context, { ...given, image })
      : null;
  const ofService = (['role', 'health', 'count', 'environment'] as const).find(
    (key) => given[key] !== undefined,
  );
  const flag = ofService === 'environment' ? 'set-env' : ofService;
  const unused =
    known === undefined || flag === undefined
      ? null
      : `--${flag} applies only to a new service, but ${service} already exists`;
  // If the image matches, this may be a rerun of the command that created the service, so only warn.
  if (unused !== null && image === undefined) throw usage(unused);
  const before = present === undefined ? {} : objectInFile('site', present);
  const other = present?.service === service ? {} : { port: undefined };
  const site = { ...before, service, ...other, ...siteFields(given, made === null) };
  const isChanged = stringify(site) !== stringify(before);
  if (present !== undefined && isChanged && wasApplied(nodeOf(context), present, '/name'))
    refuse(
      `the Compose file of ${present.source} defines site ${name}`,
      'change the site in that file, or remove it there to manage it here',
    );
  const top = { apiVersion: 'trellis/v1' };
  const services = made === null ? {} : { services: { [service]: made.fields } };
  return {
    file: { ...top, ...services, sites: { [name]: site } },
    was: { ...top, sites: present === undefined ? {} : { [name]: before } },
    service,
    made,
    notes:
      unused === null
        ? []
        : [`${unused}: the service is not changed; see \`trellis help service update\``],
  };
}

/** Converts the command's flags to site fields. The value 'none' clears a list. */
function siteFields(given: Given, hasPort: boolean): object {
  const list = (words: readonly string[]): readonly string[] | undefined =>
    words.join() === 'none' ? undefined : words.flatMap((one) => one.split(','));
  const { port, lb, tls, aliases, allow, sticky, requestTimeoutMs } = given;
  const { protocol, credentials, stripPrefix, forwardAuth, authHeaders, ignoreDomainRules } = given;
  return {
    ...definedFields({ port: hasPort ? port : undefined, lb, tls }),
    ...(aliases === undefined ? {} : { aliases: list(aliases) }),
    ...(allow === undefined ? {} : { allow: list(allow) }),
    ...(given.forks === undefined ? {} : { forks: given.forks || undefined }),
    ...(sticky === undefined ? {} : { sticky: sticky || undefined }),
    ...(requestTimeoutMs === undefined ? {} : { timeout: `${requestTimeoutMs}ms` }),
    ...(protocol === undefined ? {} : { protocol: protocol === 'http' ? undefined : protocol }),
    ...(credentials === undefined ? {} : { basicAuth: list(credentials) }),
    ...(forwardAuth === undefined
      ? {}
      : { forwardAuth: forwardAuth === 'none' ? undefined : forwardAuth }),
    ...(authHeaders === undefined ? {} : { authHeaders: list(authHeaders) }),
    ...(ignoreDomainRules === undefined
      ? {}
      : { ignoreDomainRules: ignoreDomainRules || undefined }),
    ...(stripPrefix === undefined ? {} : { stripPrefix: stripPrefix || undefined }),
  };
}

/**
 * Returns the site's status after it was added. With `isPatient`, first waits until its certificate is active or is
 * known to be delayed.
 */
async function rowAfter(
  context: OperationContext,
  name: string,
  isPatient: boolean,
): Promise<SiteRow | null> {
  const node = nodeOf(context);
  const { clock } = context;
  const row = (): SiteRow | null =>
    siteStatuses(node, clock.wallMs()).find((one) => one.row.name === name)?.row ?? null;
  const isDone = (): boolean => isSettled(node, row()?.certificate ?? null);
  if (!isPatient || isDone()) return row();
  context.progress(`the site is set up on ${row()?.balancers.join(', ')}; ordering a certificate`);
  await waitAtMost(context, certificateMsMax, () => isDone() || null);
  return row();
}

/**
 * Converts a file error to a parameter error without line numbers, because the file was generated and the user never
 * saw it.
 */
function toParamError(error: unknown): unknown {
  const { code, details } = asClusterError(error);
  if (code !== 'FILE_INVALID') return error;
  const errors = Array.isArray(details['errors'])
    ? (details['errors'] as readonly { message: string }[])
    : null;
  const reason = errors?.map(({ message }) => message).join('; ') ?? String(details['reason']);
  return new ClusterError('INVALID', { reason }, error);
}
