/** Describes the plan of `trellis site add` for users: which host does what, and why. */
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { ServicePort } from '../../../crdt/objects.ts';
import { certificateId } from '../schema/certificate-id.ts';
import { domainsOf, listenPorts, type ResolvedSite } from '../schema/resolve.ts';
import { letsEncrypt } from '../schema/site-settings.ts';
import { certificateStatuses } from '../certificates/status.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { formatDnsStatus } from './format.ts';
import type { NewService } from './new-service.ts';
import type { BalancerLook, NameInDns, SiteAddAnswer } from './site-answers.ts';
import { describePortConflict } from '../schema/balancer-fact.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { askHosts } from '../../../daemon/operations/ask-hosts.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import type { PlanAnswer } from '../../../daemon/answers/edit.ts';

type Step = SiteAddAnswer['parts'][number];

interface Adding {
  readonly one: ResolvedSite;
  readonly balancers: readonly HostView[];
  readonly made: NewService | null;
  readonly plan: PlanAnswer | null;
  readonly names: readonly NameInDns[];
  /** The service's published ports that the site takes over. */
  readonly takeover: readonly ServicePort[];
}

const probeMsMax = 5_000;
const hostsNamedMax = 5;

/** Builds the steps for adding a site. Throws CONFLICT if no load balancer could serve it. */
export async function addSteps(
  context: OperationContext,
  adding: Adding,
): Promise<readonly Step[]> {
  const { one, balancers, made, plan, names } = adding;
  const { name, service } = one.site;
  if (balancers.length === 0)
    refuse(
      `no host has role ${one.role}, so no load balancer would serve ${name}`,
      `assign the role with \`trellis role add ${one.role} --host HOST\``,
    );
  const starting = (plan?.steps ?? [])
    .filter((planned) => planned.service === service && planned.effect === 'add')
    .map(({ host }) => host);
  const others = (plan?.services ?? []).filter(
    (line) => line.name !== `site ${name}` && (made === null || line.name !== service),
  );
  return [
    ...(made === null ? [] : [step(starting, `run ${service}`, made.placeWords)]),
    ...adding.takeover.map(({ host }) => ({
      who: who(balancers.map((balancer) => balancer.name)),
      what: `take over port ${host} from ${service}`,
      why: `the port will then serve only sites; ${one.service?.source} does not need to change`,
    })),
    ...(await balancerSteps(context, adding)),
    ...certificateSteps(nodeOf(context), adding),
    ...others.map((line) => ({ who: 'also', what: `${line.name}: ${line.what}`, why: line.how })),
    ...names.flatMap(dnsSteps),
  ];
}

function dnsSteps(dns: NameInDns): readonly Step[] {
  const { name, isRight, managed } = dns;
  if (managed?.state === 'waiting') {
    const why = 'records that it did not create are left alone';
    return [{ who: 'Trellis', what: `set the DNS records of ${name}`, why }];
  }
  const isDone = managed === undefined ? isRight : managed.state === 'ok';
  return isDone ? [] : [{ who: 'you', what: formatDnsStatus(dns), why: '' }];
}

async function balancerSteps(
  context: OperationContext,
  { one, balancers, plan, takeover }: Adding,
): Promise<readonly Step[]> {
  const ports = listenPorts(one);
  const call = callOf('lb/look', { ports });
  const { answers, unheard } = await askHosts(context, balancers, call, probeMsMax);
  const probes = answers.map((look) => ({
    ...look,
    taken: look.taken.filter(({ port }) => !takeover.some(({ host }) => host === port)),
  }));
  const taken = probes.flatMap((look) =>
    look.taken.map(({ port, by }) => ({
      host: look.host,
      ...describePortConflict(port, by, look.host),
    })),
  );
  const [first] = taken;
  if (first !== undefined && probes.every((look) => look.taken.length > 0) && unheard.length === 0)
    refuse(`${first.host}: ${first.reason}`, first.todo);
  const hosts = balancers.map(({ name }) => name);
  const lacking = probes.filter(({ isInstalled }) => !isInstalled).map(({ host }) => host);
  const line = plan?.services?.find(({ name }) => name === `site ${one.site.name}`);
  const planned = nodeOf(context).committedPlan()?.inputs.sites ?? [];
  const isNew = !planned.some(({ name }) => name === one.site.name);
  const what = isNew
    ? `serve the site on ${ports.length === 1 ? 'port' : 'ports'} ${ports.join(' and ')}`
    : `change: ${line?.what}`;
  return [
    ...(lacking.length === 0
      ? []
      : [step(lacking, 'install haproxy', "from the distribution's packages")]),
    ...(line === undefined ? [] : [step(hosts, what, isNew ? `role ${one.role}` : line.how)]),
    ...openingSteps(probes),
    ...taken.map(({ host, reason, todo }) => ({ who: host, what: reason, why: todo })),
    ...unheard.map(({ host, reason }) => ({
      who: host,
      what: reason,
      why: 'it will apply the change when it is back online',
    })),
  ];
}

function openingSteps(probes: readonly BalancerLook[]): readonly Step[] {
  const all = probes.flatMap(({ host, openings = [] }) => openings.map((what) => ({ host, what })));
  return [...Map.groupBy(all, ({ what }) => what)].map(([what, each]) => ({
    who: who(each.map(({ host }) => host)),
    what,
    why: 'that firewall is active on the host and blocks the port',
  }));
}

function certificateSteps(node: NodeApi, { one, balancers }: Adding): readonly Step[] {
  if (one.tls !== 'acme') return [];
  const statuses = certificateStatuses(node);
  const domains = domainsOf(one).filter((domain) => !statuses.has(certificateId('acme', domain)));
  if (domains.length === 0) return [];
  const { acmeDirectory = letsEncrypt } = node.envView().siteSettings ?? {};
  const authority =
    acmeDirectory === letsEncrypt
      ? "Let's Encrypt"
      : (URL.parse(acmeDirectory)?.host ?? acmeDirectory);
  const orderer = balancers.find(({ liveness }) => liveness === 'alive') ?? balancers[0];
  const what =
    domains.length === 1 ? 'order a certificate' : `order ${domains.length} certificates`;
  const why = `${authority}; by continuing, you accept its terms of service`;
  return [{ who: orderer?.name ?? '', what, why }];
}

function step(hosts: readonly string[], what: string, why: string): Step {
  return { who: who(hosts), what, why };
}

function who(hosts: readonly string[]): string {
  const names = [...new Set(hosts)].filter((name) => name !== '').toSorted();
  if (names.length === 0) return 'no host';
  return names.length > hostsNamedMax ? listed(names) : names.join(' ');
}
