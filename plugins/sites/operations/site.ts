/** `trellis site ls | show | rm`: lists, inspects and removes sites. */
import { deletionPuts } from '../../../crdt/document/deletion.ts';
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import { commandSource } from '../../../crdt/kinds/object.ts';
import { userOf } from '../schema/basic-auth.ts';
import { certificateId } from '../schema/certificate-id.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { ownerName } from '../dns/changes.ts';
import { domainKey, domainsOf, timeoutMsOf } from '../schema/resolve.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { poolKey } from '../plan/render-balancer.ts';
import commands from '../commands.ts';
import { memberOf, nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { dnsOperations } from '../dns/operations.ts';
import { managedNames } from '../dns/status.ts';
import { addOperation } from './add.ts';
import { balancerOperations, inspectLocalBalancer, waitForBalancers } from './balancer.ts';
import { certificateRows } from './certificate-rows.ts';
import { certificateOperations } from './certificate.ts';
import { namesInDns } from './dns-records.ts';
import type { SiteDetails, ManagedName } from './site-answers.ts';
import { siteStatuses, findSite, siteName } from './site-rows.ts';
import { randomBytes } from 'node:crypto';
import { z } from 'zod';
import { askHosts } from '../../../daemon/operations/ask-hosts.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { wasApplied } from '../../../daemon/operations/projects/project-settings.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { editAndPlan, type EditOptions } from '../../../daemon/operations/planning/planning.ts';

/** The bcrypt cost is low because haproxy computes the hash for every request. This value takes about 4 ms. */
const costFactor = 6;
/** bcrypt ignores everything after the first 72 bytes of a password. */
const passwordBytesMax = 72;

const hashPasswordOperation = handle(commands['site hash-password'], {
  params: {
    password: z
      .string()
      .regex(/^\P{Cc}+$/u, 'must be one line of text')
      .refine(
        (text) => Buffer.byteLength(text) <= passwordBytesMax,
        `must be at most ${passwordBytesMax} bytes long`,
      ),
  },
  run: async (_context, { user, password }) => ({
    entry: `${user}:${await hashPassword(password)}`,
  }),
});

const countMsMax = 3_000;

export function siteOperations(tools: HostTools): readonly Operation[] {
  return [
    addOperation,
    hashPasswordOperation,
    handle(commands['site ls'], (context, given) =>
      siteStatuses(memberOf(context, given), context.clock.wallMs()).map(({ row }) => row),
    ),
    handle(commands['site show'], (context, given) => show(context, tools, given)),
    handle(commands['site rm'], remove),
    ...dnsOperations(tools),
    ...balancerOperations(tools),
    ...certificateOperations(tools),
  ];
}

async function show(
  context: OperationContext,
  tools: HostTools,
  given: { readonly env?: string | undefined; readonly site: string },
): Promise<SiteDetails> {
  const node = memberOf(context, given);
  const nowMs = context.clock.wallMs();
  const all = siteStatuses(node, nowMs);
  const { name } = findSite(
    all.map(({ one }) => one.site),
    given.site,
  );
  const { one, balancers, hosts, row } = all.find((status) => status.row.name === name)!;
  const members = balancers.map(({ host }) => host);
  const others = members.filter(({ id }) => id !== node.self.host);
  const [names, own, { answers, unheard }] = await Promise.all([
    namesInDns(node, one, members),
    others.length === balancers.length ? [] : inspectLocalBalancer(node, tools, { site: name }),
    askHosts(context, others, callOf('lb/look', { site: name }), countMsMax),
  ]);
  const looks = [own, ...answers].flat();
  const counts = new Map(looks.map((look) => [look.host, look.counts[0]]));
  const [rejected] = looks
    .flatMap((look) => look.rejected ?? [])
    .toSorted((a, b) => b.atMs - a.atMs);
  const failing = balancers.flatMap(
    ({ fact }) => fact?.down.filter(({ pool }) => pool === poolKey(one)) ?? [],
  );
  const certificates = certificateRows(node, nowMs);
  const ids =
    one.tls === 'off' ? [] : domainsOf(one).map((domain) => certificateId(one.tls, domain));
  return {
    ...row,
    source: one.site.source,
    aliases: one.site.aliases ?? [],
    allow: one.site.allow ?? null,
    sticky: one.site.isSticky === true,
    timeoutMs: timeoutMsOf(one),
    ...(one.site.near === undefined ? {} : { near: one.site.near }),
    protocol: one.site.protocol ?? 'http',
    ...(one.site.basicAuth === undefined ? {} : { users: one.site.basicAuth.map(userOf) }),
    ...(one.site.forwardAuth === undefined ? {} : { forwardAuth: one.site.forwardAuth }),
    ...(one.site.ignoreDomainRules && { ignoreDomainRules: true }),
    stripPrefix: one.site.isPrefixStripped === true,
    hosts: hosts.map(({ cause: _cause, ...host }) => {
      const { requests, errors = 0, open = 0 } = counts.get(host.host) ?? {};
      return { ...host, count: requests === undefined ? null : { requests, errors, open } };
    }),
    failing: [...new Map(failing.map(({ host, answer }) => [host, { host, answer }])).values()],
    ...(rejected && { rejected }),
    certificates: [...new Set(ids)].flatMap((id) => certificates.get(id) ?? []),
    names,
    unheard,
  };
}

async function remove(
  context: OperationContext,
  given: EditOptions & { readonly site: string },
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const { id, name, source, service } = findSite([...node.envView().sites.values()], given.site);
  if (name !== siteName(given.site))
    refuse(
      `${siteName(given.site)} is an alias of site ${name}`,
      `remove the aliases with \`trellis site add ${name} --alias none\`, or specify the site's main name`,
    );
  if (node.envView().gitProjects?.has(source) === true && wasApplied(node, { id, source }, '/name'))
    refuse(`the Git repository of ${source} defines site ${name}`, 'remove the site there');
  const puts: LeafPut[] = [
    ...deletionPuts(id, node.envView().problems),
    { object: 'names', pointer: pointerOf('site', name), value: null },
  ];
  const actions = [`remove site ${name}; service ${service} keeps running`];
  const edit = { message: `remove site ${name}`, puts };
  const managed = managedNames(node);
  const answer = await editAndPlan(context, { ...given, actions }, edit);
  if (given.wait && given.dryRun !== true) await waitForBalancers(context, given.timeoutMs);
  const warnings = [...(answer.warnings ?? []), ...recordsLeft(node, name, managed)];
  if (source !== commandSource)
    warnings.push(
      `the site is still defined in ${source} and will be recreated the next time you apply ${source}`,
    );
  return { ...answer, warnings };
}

/** Warns that the DNS records of a removed site stay, unless another site has the same domain. */
function recordsLeft(
  node: NodeApi,
  name: string,
  managed: readonly ManagedName[],
): readonly string[] {
  const domain = domainKey(name);
  const isShared = [...node.envView().sites.keys()].some(
    (other) => other !== name && domainKey(other) === domain,
  );
  if (isShared || !managed.some((one) => one.name === domain && one.state !== 'foreign')) return [];
  return [
    `the DNS records of ${domain} and its aliases stay, and are no longer updated: delete them at your DNS provider, with the TXT record ${ownerName(domain)}`,
  ];
}

/** `trellis site hash-password`: creates an entry for a site's `basicAuth`. Nothing is stored. */
export async function hashPassword(password: string): Promise<string> {
  const { bcrypt } = await import('hash-wasm');
  return await bcrypt({ password, salt: randomBytes(16), costFactor });
}
