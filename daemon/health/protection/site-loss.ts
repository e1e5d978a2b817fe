/** The rules for the loss of a whole site. A host whose metadata names no site may be in any, so it is lost with each. */
import { failureDomainOf, maySpreadVoters } from '../../../crdt/failure-domains.ts';
import { listed } from '../../../crdt/listed.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { shellQuote } from '../../../crdt/text.ts';
import { balancersOfService } from '../../../plugins/sites/operations/site-protection.ts';
import type { LeaseSubject } from '../../plan/leases/leases.ts';
import { quorumOf } from '../state/quorum.ts';
import { leaseRefusals } from './configuration.ts';
import { serviceRefusals } from './regular-services.ts';
import { hostOfLease, type Found, type Scope } from './scope.ts';
import { hostsWithoutDaemon } from './standbys.ts';

export interface SiteReason extends Found {
  readonly site: string;
}

type Cause = Omit<Found, 'text'> & { readonly because: string };

export class SiteLoss {
  /** The named sites, sorted. */
  readonly sites: readonly string[];
  readonly #scope: Scope;
  readonly #byName: ReadonlyMap<string, PlanHost>;
  #quorumReasons: readonly SiteReason[] | null = null;

  constructor(scope: Scope) {
    const { hosts } = scope.inputs;
    this.#scope = scope;
    this.#byName = new Map(hosts.map((host) => [host.name, host]));
    this.sites = [...new Set(hosts.map(failureDomainOf))].filter((site) => site !== '').toSorted();
  }

  /** Returns a reason for each site whose loss would leave none of the hosts. */
  #needingOneOf(
    hosts: readonly PlanHost[],
    cause: Cause,
    sites = this.sites,
  ): readonly SiteReason[] {
    return sites.flatMap((site) =>
      hosts.some((host) => outlives(host, site))
        ? []
        : reasonOf(site, unlabeledCause(hosts) ?? cause),
    );
  }

  quorumReasons(): readonly SiteReason[] {
    return (this.#quorumReasons ??= this.sites.flatMap((site) => {
      const cause = this.#quorumCause(site);
      return cause === null ? [] : reasonOf(site, cause);
    }));
  }

  #quorumCause(site: string): Cause | null {
    const { world, inputs } = this.#scope;
    const { voters, needed } = quorumOf(world);
    const hostsOf = (rows: typeof voters): PlanHost[] =>
      rows.flatMap(({ host }) => this.#byName.get(host) ?? []);
    const all = hostsOf(voters);
    const outside = all.filter((host) => outlives(host, site));
    const dead = hostsWithoutDaemon(world);
    const online = hostsOf(
      voters.filter(({ host, isReachable }) => isReachable && !dead.has(host)),
    );
    const offline = outside.filter((host) => !online.includes(host)).map(({ name }) => name);
    const code = 'site-quorum';
    if (outside.length - offline.length >= needed) return null;
    if (outside.length >= needed)
      return {
        code,
        kind: 'known',
        because: 'the other voters that are online are no quorum',
        remedy: `bring ${listed(offline)} back online`,
      };
    if (all.length < voters.length)
      return {
        code,
        kind: 'preparing',
        because: 'the voters are changing',
        remedy: 'see `trellis env show`',
      };
    const inside = all.filter((host) => failureDomainOf(host) === site).length;
    const unlabeled = voters.length - inside >= needed ? unlabeledCause(all) : null;
    if (unlabeled !== null) return unlabeled;
    const because = `that site has ${inside} of the ${voters.length} voters`;
    const willing = inputs.hosts.filter(
      ({ isAlive, meta }) => isAlive && meta['voter'] !== 'never',
    );
    if (new Set(willing.map(failureDomainOf)).size < 3)
      return {
        code,
        because,
        remedy: 'add a witness in a third site with `trellis invite --witness --meta dc=NAME`',
      };
    if (!maySpreadVoters(inputs.hosts))
      return { code, because, remedy: 'upgrade all hosts with `trellis upgrade`' };
    return world.view.voters === null
      ? {
          code,
          kind: 'preparing',
          because: `${because}, which Trellis is changing`,
          remedy: 'no action is needed',
        }
      : {
          code,
          because,
          remedy: 'let Trellis choose the voters with `trellis env set voters auto`',
        };
  }

  /** `ready` has the names of the standbys that could take over now. */
  leaseReasons(subject: LeaseSubject, ready: readonly string[]): readonly SiteReason[] {
    const { inputs } = this.#scope;
    const holder = inputs.hosts.find(({ id }) => id === hostOfLease(this.#scope, subject));
    const hosts = [
      ...(holder === undefined ? [] : [holder]),
      ...ready.flatMap((name) => this.#byName.get(name) ?? []),
    ];
    const exposed = this.sites.filter((site) => !hosts.some((host) => outlives(host, site)));
    if (exposed.length === 0) return [];
    const refusal = leaseRefusals(this.#scope, subject);
    const able = inputs.hosts.filter((host) => refusal(host) === null);
    const unable = this.#needingOneOf(able, noHostCause(subject.role), exposed);
    const waiting = exposed.filter((site) => !unable.some((one) => one.site === site));
    const cause: Cause = {
      code: 'site-standby',
      kind: 'known',
      because: 'no standby in another site is ready',
      remedy: 'see `trellis storage ls`',
    };
    return [...unable, ...this.#needingOneOf(hosts, cause, waiting)];
  }

  serviceReasons(service: Service): readonly SiteReason[] {
    const refusal = serviceRefusals(this.#scope, service);
    return this.#needingOneOf(
      this.#scope.inputs.hosts.filter((host) => refusal(host) === null),
      noHostCause(service.role),
    );
  }

  balancerReasons({ name }: Service): readonly SiteReason[] {
    return balancersOfService(this.#scope.world.node, this.#scope.inputs, name).flatMap(
      ({ domain, role, working }) =>
        this.#needingOneOf(working, {
          code: 'site-balancer',
          because: `no other site has a working load balancer for ${domain}`,
          remedy: `run \`trellis role add ${role} --host HOST\` for a host in another site, and check \`trellis lb show\``,
        }),
    );
  }
}

function outlives(host: PlanHost, site: string): boolean {
  return ![site, ''].includes(failureDomainOf(host));
}

function reasonOf(site: string, { because, ...cause }: Cause): SiteReason {
  return { ...cause, site, text: `would not survive the loss of site ${site}, because ${because}` };
}

function unlabeledCause(hosts: readonly PlanHost[]): Cause | null {
  const names = hosts.flatMap((host) => (failureDomainOf(host) === '' ? host.name : []));
  if (names[0] === undefined) return null;
  return {
    code: 'site-unknown',
    because: `${listed(names)} may be in that site`,
    remedy: `name the site of each host, as with \`trellis host set ${shellQuote(names[0])} dc=NAME\``,
  };
}

function noHostCause(role: string): Cause {
  return {
    code: 'site-hosts',
    because: 'no host in another site can run it',
    remedy: `check its placement, and run \`trellis role add ${role} --host HOST\` for a host in another site`,
  };
}
