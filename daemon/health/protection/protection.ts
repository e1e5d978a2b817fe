/**
 * Decides for each project whether it runs again without an operator after the loss of any one host. Every command,
 * alert, metric and page shows this result, and none has rules of its own. It uses only local data. See ADR 52.
 */
import { compareText } from '../../../crdt/codec.ts';
import { listed } from '../../../crdt/listed.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Plan, PlanInputs } from '../../../crdt/plan.ts';
import { projectsOf, deployedProjects } from '../../../crdt/projects/project.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { holderOf, type LeaseWorld } from '../state/lease-view.ts';
import { leaseNameOfService, leaseSubjects, type LeaseSubject } from '../../plan/leases/leases.ts';
import { callHook } from '../checks.ts';
import { leaseRefusals, serviceReasons, tieOf, tooFewHosts } from './configuration.ts';
import { dependencyReason } from './dependencies.ts';
import { MemoryCheck } from './memory.ts';
import { regularServiceReason } from './regular-services.ts';
import { hostOfLease, nameOfLease, type Found, type Scope } from './scope.ts';
import { preparing, quorumReason, standbysOf, noRoom, type Standbys } from './standbys.ts';
import { reasonKinds, type Protection, type ProtectionReason } from '../../answers/protection.ts';
import { SiteLoss, type SiteReason } from './site-loss.ts';

export interface ProtectionOptions {
  readonly project?: string;
  /** Selects the projects that run on this host. */
  readonly isLocal?: true;
  /** A plan to judge instead of the committed one. */
  readonly proposal?: { readonly inputs: PlanInputs; readonly plan: Plan } & Pick<
    Scope,
    'forecast'
  >;
}

/** Returns the verdicts, sorted by project. */
export function protectionOf(
  world: LeaseWorld,
  { project, isLocal, proposal }: ProtectionOptions = {},
): readonly Protection[] {
  const planned = proposal ?? committed(world);
  if (planned === null) return [];
  const scope: Scope = {
    ...planned,
    world,
    placements: Map.groupBy(planned.plan.placements, ({ service }) => service),
    unplaceable: new Set(planned.plan.unplaceable.map(({ service }) => service)),
  };
  const judge = judgeOf(scope);
  const unplanned = proposal === undefined ? unplannedIn(scope) : null;
  return groupsIn(planned.inputs)
    .filter((group) => project === undefined || (group.name === project && !group.isStandalone))
    .filter((group) => isLocal !== true || runsHere(scope, group))
    .map((group) => verdictOf(group, judge(group), unplanned?.get(group.name)));
}

/** Finds the projects with services that the committed plan lacks. No host would start those. */
function unplannedIn({ world, inputs }: Scope): ReadonlyMap<string, Found> {
  const planned = new Set(inputs.services.map(({ id }) => id));
  const found = new Map<string, Found>();
  for (const { name, services } of projectsOf(world.view).values()) {
    const missing = services.filter(({ id, isEnabled }) => isEnabled && !planned.has(id));
    if (missing.length === 0) continue;
    const text = `is incomplete because the plan does not include ${listed(missing.map((one) => one.name))} yet`;
    found.set(name, { code: 'unplanned', kind: 'known', text, remedy: 'run `trellis plan`' });
  }
  return found;
}

function committed({ node }: LeaseWorld): NonNullable<ProtectionOptions['proposal']> | null {
  const [planned, now] = [node.committedPlan(), node.leaseInputs()];
  if (planned === null || now === null) return null;
  return { plan: planned.plan, inputs: withAllServices(now)(planned.inputs) };
}

/** The inputs of the leases omit the services that could not be placed. */
const withAllServices = memoized((now: PlanInputs) =>
  memoized(({ services }: PlanInputs): PlanInputs =>
    services.length === now.services.length ? now : { ...now, services },
  ),
);

/** A project, or a lease that belongs to none. */
interface Group {
  readonly name: string;
  readonly isStandalone: boolean;
  readonly leases: LeaseSubject[];
  /** The enabled services, with and without a lease. */
  readonly services: Service[];
}

const groupsIn = memoized((inputs: PlanInputs): readonly Group[] => {
  const projects = new Map<string, Group>();
  for (const { name, services: all } of deployedProjects(inputs)) {
    const services = all.filter(({ isEnabled }) => isEnabled);
    projects.set(name, { name, isStandalone: false, leases: [], services });
  }
  const standalone: Group[] = [];
  for (const subject of leaseSubjects(inputs).values()) {
    const services = subject.services.filter(({ isEnabled }) => isEnabled);
    if (subject.storage === null && services.length === 0) continue;
    const owners = new Set(subject.services.flatMap(({ source }) => projects.get(source) ?? []));
    for (const owner of owners) owner.leases.push(subject);
    if (owners.size === 0 && services.length > 0)
      standalone.push({
        name: nameOfLease(subject),
        isStandalone: true,
        leases: [subject],
        services,
      });
  }
  return [...projects.values(), ...standalone].toSorted((a, b) => compareText(a.name, b.name));
});

function runsHere(scope: Scope, { leases, services }: Group): boolean {
  const self = scope.world.node.self.host;
  return leases.length > 0
    ? leases.some((subject) => hostOfLease(scope, subject) === self)
    : services.some(({ id }) => scope.placements.get(id)?.[0]?.host === self);
}

interface Judgment {
  readonly found: readonly (Found | null)[];
  readonly standbys: readonly string[];
  /** Finds what would keep the project from surviving the loss of a site. Omitted unless there are several sites. */
  readonly ofSites?: () => readonly SiteReason[];
  readonly limits?: readonly Found[];
}

function judgeOf(scope: Scope): (group: Group) => Judgment {
  const { world, inputs } = scope;
  if (inputs.hosts.length < 2) return () => ({ found: [singleHost], standbys: [] });
  const known = new Map(world.subjects.map((subject) => [subject.name, subject]));
  const standbys = memoized((subject: LeaseSubject): Standbys => {
    const refusal = leaseRefusals(scope, subject);
    const reason = tieOf(scope, subject) ?? tooFewHosts(inputs.hosts, refusal);
    if (reason !== null) return { ready: [], reason };
    const able = inputs.hosts.flatMap((host) => (refusal(host) === null ? host.name : []));
    const live = known.get(subject.lease);
    const now = live === undefined ? null : standbysOf(world, live, new Set(able));
    if (scope.forecast === undefined && now !== null) return now;
    // The containers of a new version have not been tried yet, but what suspends or stops a failover now will remain.
    const remains = ['suspended', 'known'].includes(now?.reason?.kind ?? '');
    return remains && holderOf(world, subject.lease) !== null
      ? now!
      : { ready: able, reason: preparing('gets its standbys after the deployment') };
  });
  const memory = new MemoryCheck(scope, (subject, { name }) =>
    standbys(subject).ready.includes(name),
  );
  const quorum = quorumReason(world);
  const asked = operationHooks.flatMap((hooks, index) => {
    const ask = () => hooks.protection?.(world.node, inputs);
    return hooks.protection ? callHook(world.node, index, 'checking protection', ask) : [];
  });
  const ofPlugins = asked.flatMap(({ value, hasFailed }) => (hasFailed ? [] : (value ?? [])));
  const about = (subject: string, found: Found | null): Found | null =>
    found === null ? null : { subject, ...found };
  const sites = new SiteLoss(scope);
  const isCommitted = scope.forecast === undefined;
  return ({ leases, services }) => ({
    found: [
      ...leases.flatMap((subject) =>
        [standbys(subject).reason, memory.reasonOf(subject)].map((found) =>
          about(nameOfLease(subject), found),
        ),
      ),
      ...services
        .filter(({ id }) => leaseNameOfService(id, inputs) === null)
        .map((one) =>
          about(
            one.name,
            regularServiceReason(scope, one) ??
              memory.reasonOf(one) ??
              dependencyReason(scope, one),
          ),
        ),
      ...serviceReasons(scope, services),
      ...ofPlugins.flatMap(({ service, ...found }) =>
        services.some(({ name }) => name === service) ? found : [],
      ),
      leases.length > 0 ? quorum : null,
      asked.some(({ hasFailed }) => hasFailed) ? unchecked : null,
    ],
    standbys: isCommitted ? leases.flatMap((subject) => standbys(subject).ready) : [],
    limits: leases.flatMap((subject) => missingCopies(scope, subject) ?? []),
    ...(sites.sites.length > 1 && {
      ofSites: () => [
        ...(leases.length > 0 ? sites.quorumReasons() : []),
        ...leases.flatMap((subject) => sites.leaseReasons(subject, standbys(subject).ready)),
        ...services.flatMap((one) =>
          leaseNameOfService(one.id, inputs) === null ? sites.serviceReasons(one) : [],
        ),
        ...services.flatMap((one) => sites.balancerReasons(one)),
      ],
    }),
  });
}

function missingCopies({ inputs }: Scope, { id }: LeaseSubject): Found | null {
  const isFull = inputs.replicaHosts?.[id]?.lacks === 'room';
  return isFull ? { ...noRoom('cannot get all of its standbys'), kind: 'known' } : null;
}

const singleHost: Found = {
  code: 'single-host',
  text: 'cannot fail over because the environment has only one host',
  remedy: 'add two more with `trellis invite`',
};

const unchecked: Found = {
  code: 'plugin-error',
  kind: 'known',
  text: 'cannot be checked for failover because a plugin has failed',
  remedy: 'run `trellis findings`, and follow the finding `plugin-error`',
};

function verdictOf(
  { name, isStandalone }: Group,
  judgment: Judgment,
  unplanned?: Found,
): Protection {
  const { found, standbys } = judgment;
  const all = [...found, unplanned ?? null].flatMap((one): readonly ProtectionReason[] =>
    one === null ? [] : [{ kind: 'configured', subject: name, ...one }],
  );
  const reasons = [
    ...new Map(all.map((one) => [`${one.subject} ${one.text}`, one])).values(),
  ].toSorted((a, b) => reasonKinds.indexOf(a.kind) - reasonKinds.indexOf(b.kind));
  const [first] = reasons;
  const state =
    first === undefined ? 'protected' : first.kind === 'preparing' ? 'preparing' : 'unprotected';
  return {
    project: name,
    ...(isStandalone && { isStandalone }),
    state,
    standbys: [...new Set(standbys)],
    reasons,
    ...limitsOf(name, state, judgment),
  };
}

/** What a project lacks beyond the loss of one host matters only once it survives that. */
function limitsOf(
  name: string,
  state: Protection['state'],
  { ofSites, limits = [] }: Judgment,
): Pick<Protection, 'survivesSite' | 'fatalSites' | 'limits'> {
  if (state === 'unprotected') return ofSites === undefined ? {} : { survivesSite: false };
  // A standby that is still being prepared says nothing about the sites.
  const ofLoss = (ofSites?.() ?? []).filter(
    ({ code }) => state === 'protected' || code !== 'site-standby',
  );
  const all = [...limits, ...ofLoss].map(
    ({ code, kind = 'configured', text, remedy }): ProtectionReason => ({
      code,
      kind,
      subject: name,
      text,
      remedy,
    }),
  );
  return {
    ...(ofSites !== undefined && { survivesSite: state === 'protected' && ofLoss.length === 0 }),
    ...(ofLoss.length > 0 && { fatalSites: [...new Set(ofLoss.map(({ site }) => site))] }),
    ...(all.length > 0 && { limits: [...new Map(all.map((one) => [one.text, one])).values()] }),
  };
}
