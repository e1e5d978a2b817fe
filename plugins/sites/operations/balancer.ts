/**
 * `trellis lb …`: inspects the environment's load balancers, and adopts an administrator's existing haproxy
 * configuration.
 */
import { z } from 'zod';
import type { BalancerTrial } from '../schema/balancer-fact.ts';
import { siteKind } from '../schema/kind.ts';
import { includeError } from '../schema/include-lines.ts';
import { balancerRoles, listenPorts, resolveSites } from '../schema/resolve.ts';
import { isSiteName } from '../../../crdt/addresses/site-name.ts';
import { adoptedPointer, programPathPattern } from '../schema/site-settings.ts';
import { siteTimeoutMsDefault } from '../schema/site.ts';
import { defaultConfigFile } from '../host/adopted-haproxy.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { desiredSite } from '../plan/render-balancer.ts';
import commands from '../commands.ts';
import { queryFirewall } from '../../firewall/service.ts';
import { memberOf, nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import type { BalancerLook, BalancerRow } from './site-answers.ts';
import { balancerReports, type BalancerReport } from './site-rows.ts';
import { balancerKey } from '../host/plugin.ts';
import type { HostView } from '../../../crdt/model.ts';
import { contentLines } from '../../../crdt/text.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { commit, editAndPlan } from '../../../daemon/operations/planning/planning.ts';
import { propose } from '../../../daemon/health/plans/proposal.ts';

const path = z
  .string()
  .max(500)
  .regex(
    programPathPattern,
    'must be an absolute path that contains only letters, digits and . _ + @ -',
  );
const triedSite = z.strictObject({
  name: z.string().refine(isSiteName, 'must be a valid site name'),
  include: z
    .string()
    .max(200_000)
    .refine((text) => includeError(text) === null, 'must be valid haproxy backend lines'),
});
const lookParams = {
  ports: z.array(z.int().min(1).max(65_535)).max(8).optional(),
  site: z.string().max(500).optional(),
};
const tryParams = {
  sites: z.array(triedSite).max(siteKind.countMax).optional(),
  adopted: path.optional(),
};
const adoptParams = { file: path.default(defaultConfigFile) };

export function balancerOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['lb show'], (context, given) => {
      const node = memberOf(context, given);
      const name = given.host === undefined ? null : findHost(node, given.host).name;
      return balancerRows(node).filter((row) => name === null || row.host === name);
    }),
    handle(commands['lb look'], {
      params: lookParams,
      run: (context, given) => inspectLocalBalancer(nodeOf(context), tools, given),
    }),
    handle(commands['lb config'], async (context, given) => {
      const node = nodeOf(context, given);
      const asked = given.host === undefined ? selfHost(node) : findHost(node, given.host);
      if (asked.id !== node.self.host) return await runOn(context, asked, callOf('lb/config', {}));
      const found = await tools.plugin(balancerKey).configuration();
      if (found !== null) return { host: asked.name, ...found };
      refuse(
        `${asked.name} is not a load balancer`,
        'use --host to select one of the hosts listed by `trellis lb show`',
      );
    }),
    handle(commands['lb try'], {
      params: tryParams,
      privilege: ({ sites = [], adopted }) =>
        sites.length === 0 && adopted === undefined ? null : 'make haproxy read files as root',
      run: (context, given) => validateLocally(nodeOf(context), tools, given),
    }),
    handle(commands['lb adopt'], {
      params: adoptParams,
      privilege: ({ off }) => (off ? null : 'make haproxy run a configuration file as root'),
      run: adopt,
    }),
  ];
}

export async function inspectLocalBalancer(
  node: NodeApi,
  tools: HostTools,
  { ports = [], site }: Partial<ParamsOf<(typeof commands)['lb look'], typeof lookParams>>,
): Promise<BalancerLook> {
  const balancer = tools.plugin(balancerKey);
  const counts =
    site === undefined ? [] : (await balancer.counts()).filter((one) => one.site === site);
  const rejected = counts[0] && (await balancer.rejectedResponse(counts[0].site));
  const openings =
    ports.length === 0 ? [] : await queryFirewall(tools, (one) => one.openings(ports));
  return {
    host: selfHost(node).name,
    ...(await balancer.readiness(ports)),
    ...(openings.length === 0 ? {} : { openings }),
    counts,
    ...(rejected && { rejected }),
  };
}

function sitesOn(node: NodeApi, id: string): ReturnType<typeof resolveSites> {
  const inputs = node.committedPlan()?.inputs;
  const roles = balancerRoles(inputs?.hosts.find((one) => one.id === id));
  return inputs === undefined
    ? []
    : resolveSites(inputs).filter(({ role }) => roles.includes(role));
}

function balancerRows(node: NodeApi): readonly BalancerRow[] {
  const { adopted: paths = {} } = node.envView().siteSettings ?? {};
  const rows = [...balancerReports(node).values()].flatMap((report): BalancerRow | [] => {
    const { fact } = report;
    const { id, name, address } = report.host;
    const [sites, adopted] = [sitesOn(node, id), paths[id] ?? null];
    if (sites.length === 0 && adopted === null) return [];
    const problems = [
      ...(fact?.taken ?? []).map(({ port, by }) => `port ${port} is in use by ${by}`),
      ...(fact?.leftOut ?? []).map(({ site, reason }) =>
        site === adopted
          ? `${site} was rejected, so its last valid version is still active: ${reason}`
          : `${site} is not being served: ${reason}`,
      ),
      ...(fact?.down ?? []).map(
        (check) => `${check.pool} on ${check.host} is failing its health check: ${check.answer}`,
      ),
    ];
    const ports = [...new Set(sites.flatMap(listenPorts))].toSorted((a, b) => a - b);
    return {
      host: name,
      address,
      state: stateOf(report, adopted),
      reason: fact?.reason || null,
      version: fact?.version || null,
      sites: sites.map(({ site }) => site.name),
      ports,
      adopted,
      troubles: problems,
    };
  });
  return rows.toSorted((a, b) => a.host.localeCompare(b.host));
}

function stateOf(
  { host: { liveness }, fact, isOfNow }: BalancerReport,
  adopted: string | null,
): BalancerRow['state'] {
  if (liveness === 'dead') return 'unheard';
  if (fact?.state === 'installing') return 'installing';
  if (fact !== null && fact.reason !== '') return 'failed';
  return isOfNow && fact?.adopted === (adopted ?? '') ? 'running' : 'coming';
}

/**
 * Waits until every reachable load balancer has applied the desired configuration, or has stopped if it has nothing to
 * serve. Throws TIMED_OUT.
 */
export async function waitForBalancers(
  context: OperationContext,
  timeoutMs: number,
): Promise<void> {
  const node = nodeOf(context);
  const behind = (): readonly string[] => {
    const rows = new Map(balancerRows(node).map((row) => [row.host, row]));
    return [...balancerReports(node).values()].flatMap(({ host: { name, liveness }, fact }) => {
      const state =
        rows.get(name)?.state ?? (fact === null || fact.state === 'off' ? 'running' : 'coming');
      return liveness !== 'dead' && state !== 'running'
        ? [`${name}${fact?.reason ? ` (${fact.reason})` : ''}`]
        : [];
    });
  };
  const reported = new Set<string>();
  await pollUntil(context, {
    timeoutMs,
    check: () => {
      for (const { host: name, state, reason } of balancerRows(node)) {
        const line = `the load balancer on ${name} has failed and will be retried: ${reason}`;
        if (state !== 'failed' || reported.has(line)) continue;
        reported.add(line);
        context.progress(line);
      }
      return behind().length === 0 ? true : null;
    },
    timedOut: () => ({
      what: `waiting for the load balancer on ${behind().join(', ')}`,
      todo: 'the change was saved; run `trellis lb show` to check its progress',
    }),
  });
}

/**
 * Validates a configuration with this host's haproxy. If `sites` is omitted, the sites that the host currently serves
 * are used.
 */
function validateLocally(
  node: NodeApi,
  tools: HostTools,
  given: ParamsOf<(typeof commands)['lb try'], typeof tryParams>,
): Promise<BalancerTrial> {
  const plain = {
    pool: null,
    tls: 'off',
    aliases: [],
    allow: null,
    isSticky: false,
    timeoutMs: siteTimeoutMsDefault,
  };
  const sites =
    given.sites?.map(({ name, include }) => ({
      ...plain,
      name,
      include: contentLines(include),
    })) ??
    sitesOn(node, node.self.host).map((one) => ({ ...desiredSite(one, new Set()), include: [] }));
  const { trust = [], adopted: paths = {} } = node.envView().siteSettings ?? {};
  // Validate together with the administrator's own haproxy file, if one is in use, because a site's custom lines may
  // refer to something that it declares, such as a userlist.
  return tools.plugin(balancerKey).tryOut({
    sites,
    trust,
    adopted: given.adopted ?? paths[node.self.host] ?? null,
  });
}

type AdoptGiven = ParamsOf<(typeof commands)['lb adopt'], typeof adoptParams>;

async function adopt(context: OperationContext, given: AdoptGiven): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const on = given.host === undefined ? selfHost(node) : findHost(node, given.host);
  const { actions, warnings } = given.off
    ? { actions: unadoptActions(node, on), warnings: [] }
    : await adoptActions(context, on, given.file);
  const value = given.off ? null : given.file;
  const puts = [{ object: 'settings' as const, pointer: adoptedPointer(on.id), value }];
  const message = given.off
    ? `lb adopt --off on ${on.name}`
    : `lb adopt ${given.file} on ${on.name}`;
  const edited = await editAndPlan(context, { ...given, actions, noPlan: true }, { message, puts });
  // When an administrator's haproxy configuration is no longer used, warn that its sites are no longer served, because
  // the user may not have seen a dry run.
  const needsWarning = given.off && given.dryRun !== true && edited.hash !== null;
  const all = [...(needsWarning ? [actions.join(': ')] : warnings), ...(edited.warnings ?? [])];
  const answer = all.length === 0 ? edited : { ...edited, warnings: all };
  if (given.dryRun === true) return answer;
  // Hosts do not start a load balancer until the environment has a plan, so commit a first one.
  if (node.committedPlan() === null) await commit(context, propose(node));
  await waitForBalancers(context, given.timeoutMs);
  return answer;
}

function unadoptActions(node: NodeApi, { id, name }: HostView): readonly string[] {
  const then =
    sitesOn(node, id).length > 0
      ? "Trellis's haproxy keeps its ports for the remaining sites"
      : "Trellis's haproxy stops; the distribution's haproxy.service is restarted if the adoption disabled it, and you must start any other haproxy yourself";
  return [`${name} no longer serves the adopted haproxy configuration`, then];
}

/**
 * Describes what happens when Trellis takes over serving an administrator's haproxy configuration file. Throws CONFLICT
 * if haproxy rejects the file combined with the lines that Trellis adds.
 */
async function adoptActions(
  context: OperationContext,
  on: HostView,
  file: string,
): Promise<{ readonly actions: readonly string[]; readonly warnings: readonly string[] }> {
  const trial = await runOn(context, on, callOf('lb/try', { adopted: file }));
  const reason =
    trial.refusals.map((one) => one.reason).join('; ') ||
    (trial.isTried ? '' : 'haproxy is not installed');
  if (reason !== '')
    refuse(
      `${file} on ${on.name} cannot be adopted: ${reason}`,
      'nothing was changed; fix the problem or specify another file',
    );
  const warnings = (trial.withoutIpv6 ?? []).map(
    (port) =>
      `${file} listens on port ${port} for IPv4 only, so the sites on ${on.name} will too; for IPv6, add a line such as \`bind :::${port} v6only\``,
  );
  const actions = [
    `${on.name} runs a copy of ${file}; the original is not modified and is watched for changes`,
    ...trial.insertions.flatMap(({ section, lines }) => [
      `in the copy, these lines are added to ${section}:`,
      ...lines.map((line) => `  ${line}`),
    ]),
    'files that it refers to, such as certificates, are also watched; a renewal hook must run `systemctl reload trellis-lb`, and must not reload or restart haproxy.service',
    "the haproxy that currently runs this file is stopped and disabled once Trellis's haproxy is ready; its open connections may be dropped",
  ];
  return { actions, warnings };
}
