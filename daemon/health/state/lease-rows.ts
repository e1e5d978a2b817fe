/**
 * Builds the API responses for leases: list rows, the hosts that could take over and why some cannot, and how many host
 * failures each lease tolerates.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { HostView } from '../../../crdt/model.ts';
import { storageFactOf } from '../../exclusive/storage-facts.ts';
import { withHostNames } from '../../member/host-names.ts';
import { profiles } from '../../lease/profiles.ts';
import type { ProfileName } from '../../lease/model.ts';
import { isoTime } from '../../base/format-time.ts';
import { hostFactOf } from './host-rows.ts';
import type {
  CandidateReason,
  CandidateRow,
  ExclusiveRow,
  LeaseDetails,
  LeaseHistoryRow,
  LeaseRow,
  LeaseTiming,
  MoveAnswer,
  QuorumAnswer,
} from '../../answers/lease.ts';
import {
  candidatesOfLease,
  holderOf,
  hostName,
  passedOverOf,
  statusOfLease,
  type Holder,
  type LeaseSubject,
  type LeaseWorld,
} from './lease-view.ts';
import { formatYield } from './yielded-hosts.ts';
import { quorumOf } from './quorum.ts';
import { standbyRemedy } from '../services/standby-remedies.ts';
import { whyNowhere } from '../services/service-slots.ts';
import { replicaLagMsMax } from '../../../plugins/storage-api.ts';
import { olderUnfitCode, noHolder } from '../../../crdt/older-reasons.ts';

export function leaseRows(world: LeaseWorld): LeaseRow[] {
  const quorum = quorumOf(world);
  return world.subjects.map((subject) => leaseRow(world, subject, quorum));
}

function leaseRow(world: LeaseWorld, subject: LeaseSubject, quorum = quorumOf(world)): LeaseRow {
  const own = statusOfLease(world, subject.name);
  const holder = holderOf(world, subject.name);
  return {
    name: subject.name,
    title: subject.title,
    services: subject.services,
    holder: holder === null ? null : hostName(world, holder.host),
    epoch: holder?.epoch ?? own?.epoch ?? 0,
    state: stateOf(holder, own?.state),
    voters: quorum.voters.map(({ host }) => host),
    expiresInMs:
      holder === null || holder.remainMs === null ? null : Math.max(0, Math.round(holder.remainMs)),
    candidates: candidatesOfLease(world, subject)
      .filter((id) => id === holder?.host || formatYield(world.node, world.hosts.get(id)) === null)
      .map((id) => hostName(world, id)),
    profile: own?.profile ?? subject.settings?.profile ?? null,
    onLoss: own?.onLoss ?? subject.settings?.onLoss ?? null,
    frozen: isFrozen(world, subject),
    trouble: leaseProblems(world, subject, quorum),
  };
}

/**
 * Builds the response for a completed or planned move. The holder is taken from `move`, because other hosts may not
 * have learned of it yet.
 */
export function moveAnswer(
  world: LeaseWorld,
  subject: LeaseSubject,
  move: Pick<MoveAnswer, 'from' | 'to' | 'epoch' | 'tookMs' | 'plan'>,
): MoveAnswer {
  const { name, title, holder: known, voters, expiresInMs } = leaseRow(world, subject);
  const holder = move.plan === undefined ? move.to : move.from;
  const isKnown = holder !== null && holder === known;
  return { name, title, holder, voters, expiresInMs: isKnown ? expiresInMs : null, ...move };
}

function stateOf(holder: Holder | null, own: string | undefined): string {
  if (holder !== null) return holder.state;
  return own === 'acquiring' || own === 'waiting' ? own : 'free';
}

export function isFrozen(world: LeaseWorld, subject: LeaseSubject): boolean {
  return world.view.isFrozen || subject.settings?.isFrozen === true;
}

/**
 * Whether an operator stopped all of the lease's services, so that no host should hold it. A storage lease is held even
 * if nothing runs under it.
 */
function isStopped({ view }: LeaseWorld, { storage, services }: LeaseSubject): boolean {
  if (storage !== null || services.length === 0) return false;
  return services.every((name) => view.services.get(name)?.isEnabled === false);
}

function leaseProblems(world: LeaseWorld, subject: LeaseSubject, quorum: QuorumAnswer): string[] {
  const holder = holderOf(world, subject.name);
  const lines = unplaceableLines(world, subject);
  if (holder === null && subject.objects.length > 0 && !isStopped(world, subject)) {
    lines.push(noHolder);
    if (!orderedRows(world, subject).some((row) => row.mayTake))
      lines.push('no host is eligible to take over');
  }
  if (holder?.state === 'frozen')
    lines.push('the lease is about to expire, so the workload is frozen');
  if (holder !== null && statusOfLease(world, subject.name)?.gate === 'failed')
    lines.push('the workload could not be frozen or killed through its cgroup');
  if (
    quorum.mode !== 'none' &&
    !quorum.hasQuorum &&
    (subject.objects.length > 0 || holder !== null)
  )
    lines.push('no quorum');
  return lines;
}

/**
 * Lists the services under a lease that cannot be placed on any host. A host may still hold the lease, for its other
 * services or just for its storage.
 */
function unplaceableLines({ node, view }: LeaseWorld, { services }: LeaseSubject): string[] {
  const found = node.committedPlan()?.plan.unplaceable ?? [];
  return found.flatMap((one) => {
    const service = services.includes(one.service) ? view.services.get(one.service) : undefined;
    if (service === undefined) return [];
    return [`${one.service}-${one.slot} cannot be placed on any host: ${whyNowhere(service, one)}`];
  });
}

/**
 * Lists the hosts that may hold a lease in order of preference, followed by the other hosts with the required role and
 * why they are ineligible.
 */
export function candidateRows(world: LeaseWorld, subject: LeaseSubject): CandidateRow[] {
  const holder = holderOf(world, subject.name);
  const order = candidatesOfLease(world, subject);
  const others = passedOverOf(world, subject).filter(({ host }) => !order.includes(host));
  return [
    ...orderedRows(world, subject),
    ...others.map(({ host, name, reason }): CandidateRow => {
      const known = reasonsAgainst(world, subject, host);
      const text = `it ${reason}`;
      return {
        host: name,
        place: null,
        isHolder: holder?.host === host,
        mayTake: false,
        reasons: known.length > 0 ? known : [{ code: 'unfit', text }],
      };
    }),
  ];
}

function orderedRows(world: LeaseWorld, subject: LeaseSubject): CandidateRow[] {
  const holder = holderOf(world, subject.name);
  return candidatesOfLease(world, subject).map((id, i): CandidateRow => {
    const isHolder = holder?.host === id;
    const reasons = isHolder ? [] : reasonsAgainst(world, subject, id);
    const mayTake = !isHolder && reasons.length === 0;
    return { host: hostName(world, id), place: i + 1, isHolder, mayTake, reasons };
  });
}

/** Returns the reasons why a host would not acquire the lease now. Empty if it would. */
function reasonsAgainst(world: LeaseWorld, subject: LeaseSubject, id: HostId): CandidateReason[] {
  const host = world.hosts.get(id);
  if (host === undefined || host.liveness === 'dead' || host.liveness === 'left')
    return [{ code: 'dead', text: `it is ${host?.liveness ?? 'no longer a member'}` }];
  const reasons: CandidateReason[] = [];
  const add = (code: CandidateReason['code'], text: string) => reasons.push({ code, text });
  const fact = world.facts.find((one) => one.host.id === id)?.fact;
  if (host.isDrained) add('drained', 'it is drained');
  if (world.view.hosts.get(id)?.isFrozen === true) add('host-frozen', 'the host is frozen');
  if (world.view.isFrozen) add('environment-frozen', 'the environment is frozen');
  if (subject.settings?.isFrozen === true) add('lease-frozen', 'the lease is frozen');
  if ((fact?.leasePort ?? 0) === 0) add('guard-down', 'its guard process is not responding');
  else if (fact?.gateFault !== null && fact?.gateFault !== undefined && hasGate(subject))
    add('gate-fault', fact.gateFault);
  const engine = hostFactOf(world.node, host)?.engine;
  const remedyOf = (code: string): Pick<CandidateReason, 'remedy'> => {
    const remedy = standbyRemedy(world.node, { host: host.name, services: subject.services }, code);
    return remedy === null ? {} : { remedy };
  };
  if (subject.services.length > 0 && engine !== undefined && engine !== 'ok')
    reasons.push({
      code: 'engine-down',
      text: `its container engine is ${engine}`,
      ...remedyOf('engine'),
    });
  const own = id === world.node.self.host ? statusOfLease(world, subject.name) : null;
  const local = own?.mayAcquire === false ? { why: own.why, code: own.whyCode } : undefined;
  const unfit = fact?.unfit.find((one) => one.name === subject.name) ?? local;
  const stale = subject.storage === null ? null : replicaProblem(world, subject.storage, host);
  if (stale !== null) {
    // A host that cannot use the storage's path reports no replica, but its guard knows the cause.
    const summary =
      unfit?.code === 'storage' || unfit?.code === 'passed-over'
        ? unfit.why
        : 'its replica is not in sync';
    const isComing = unfit?.code !== 'storage' && isCatchingUp(world, subject.storage!, host);
    reasons.push({
      code: 'not-in-sync',
      text: stale,
      summary,
      ...(isComing && { isPreparing: true }),
    });
  }
  const full = fullDiskOf(world, subject, host);
  if (full !== undefined) add('disk-full', `the disk of ${full} is full`);
  // A host that is trying to take over as the last resort reports what else keeps it from doing so.
  const yielded = (unfit?.code ?? 'yielded') === 'yielded' ? formatYield(world.node, host) : null;
  if (yielded !== null) add('yielded', yielded);
  if (unfit === undefined) return reasons;
  const code = unfit.code ?? olderUnfitCode(unfit.why);
  // For a host that was passed over, the caller knows a more specific reason.
  if (code !== 'not-candidate' || candidatesOfLease(world, subject).includes(id))
    addGuardReason(reasons, code, { text: unfit.why, ...remedyOf(code) });
  return reasons;
}

function fullDiskOf(
  { node }: LeaseWorld,
  { storage }: LeaseSubject,
  host: HostView,
): string | undefined {
  if (storage === null) return undefined;
  return storageFactOf(node, host)?.storage.find(({ name }) => name === storage)?.fullDisk;
}

function hasGate(subject: LeaseSubject): boolean {
  return subject.objects.length > 0 || subject.name.startsWith('lock/');
}

/** Returns why a host's replica is not in sync, or null if it is or if the storage is not replicated. */
function replicaProblem(world: LeaseWorld, storage: string, host: HostView): string | null {
  if (world.view.storage.get(storage)?.driver !== 'sync') return null;
  const copy = storageFactOf(world.node, host)?.storage.find(({ name }) => name === storage);
  if (copy?.isInSync === true) return null;
  const lag = copy?.lagMs ?? null;
  const missing =
    copy?.progress ??
    copy?.reason ??
    (copy?.state === 'replica' ? 'its lag is unknown' : 'it has no data yet');
  const detail = lag === null ? missing : `it is ${Math.round(lag / 1_000)} s behind`;
  if (lag === 0) return `the voters have not recorded that its replica of ${storage} has caught up`;
  return `its replica of ${storage} is not in sync: ${detail}`;
}

/** Whether a replica is receiving its first copy, or only waits to be confirmed after a restart or a move. */
function isCatchingUp({ node, view }: LeaseWorld, name: string, host: HostView): boolean {
  const copy = storageFactOf(node, host)?.storage.find((one) => one.name === name);
  if (copy === undefined || copy.progress !== undefined) return true;
  const lagMsMax = replicaLagMsMax(view.storage.get(name) ?? {});
  const isRecent = copy.isNew === true || (copy.lagMs ?? 0) < lagMsMax;
  return copy.state !== 'failed' && copy.reason === null && isRecent;
}

/**
 * Adds the reason that a host's guard process gave for not acquiring a lease, unless it would only repeat a reason that
 * was already found.
 */
function addGuardReason(
  reasons: CandidateReason[],
  code: string,
  given: Pick<CandidateReason, 'text' | 'remedy'>,
): void {
  if (code === 'start-failed') reasons.push({ code: 'start-failed', ...given });
  else if (reasons.length === 0 || (given.remedy !== undefined && code !== 'engine'))
    reasons.push({
      ...given,
      code: 'unfit',
      text: given.text || 'it is not eligible',
      ...(code === 'preparing' && { isPreparing: true }),
    });
}

/**
 * Computes how many more hosts can fail, whichever they are, before a lease needs operator action, and what limits that
 * number.
 */
function faultToleranceOf(
  world: LeaseWorld,
  subject: LeaseSubject,
  quorum: QuorumAnswer,
): { survives: number; limit: string } {
  if (holderOf(world, subject.name) === null)
    return { survives: -1, limit: 'no host holds the lease' };
  if (quorum.mode === 'pair')
    return {
      survives: Math.min(0, quorum.survives),
      limit: 'with two voters, there is no automatic failover',
    };
  const others = orderedRows(world, subject).filter((row) => !row.isHolder);
  const targets = others.filter((row) => row.mayTake);
  if (quorum.survives <= targets.length) {
    const limit = `${quorum.needed} of ${quorum.voters.length} voters must be online`;
    return { survives: quorum.survives, limit };
  }
  if (targets.length > 0)
    return {
      survives: targets.length,
      limit: `can fail over to ${targets.map(({ host }) => host).join(', ')}`,
    };
  const why = others.map(
    ({ host, reasons }) => `${host}: ${reasons.map(({ text }) => text).join(', ')}`,
  );
  if (why.length === 0) return { survives: 0, limit: 'there is no other candidate' };
  return { survives: 0, limit: `no host can take over (${why.join('; ')})` };
}

export function leaseDetails(world: LeaseWorld, subject: LeaseSubject): LeaseDetails {
  const quorum = quorumOf(world);
  const { candidates: _, ...row } = leaseRow(world, subject, quorum);
  const own = statusOfLease(world, subject.name);
  const history = (own?.history ?? []).map((entry): LeaseHistoryRow => {
    const { epoch, what, atWallMs } = entry;
    const why = withHostNames(entry.why, world.names);
    return { epoch, host: hostName(world, entry.host), what, why, at: isoTime(atWallMs) };
  });
  const moving = own?.moving ?? null;
  const self = hostName(world, world.node.self.host);
  // Find when the lease was acquired, using only history entries about this host. Entries about other hosts record when
  // this host learned of the event, not when it happened.
  const taken = history.findLast(
    ({ epoch, what, host }) => host === self && epoch === row.epoch && starts.has(what),
  );
  return {
    ...row,
    env: world.node.env,
    since: row.holder === null ? null : (taken?.at ?? null),
    candidates: candidateRows(world, subject),
    moving: moving && {
      to: moving.to === null ? null : hostName(world, moving.to),
      step: moving.step,
    },
    gate:
      own === null || row.holder !== self
        ? null
        : { host: self, state: own.gate, fault: world.status?.gateFault ?? null },
    timing: timingOf(row.profile),
    history,
    quorum,
    survives: faultToleranceOf(world, subject, quorum).survives,
    seenFrom: self,
  };
}

const starts = new Set(['acquired', 'handed-over', 'forced']);

function timingOf(profile: string | null): LeaseTiming | null {
  if (profile === null || !Object.hasOwn(profiles, profile)) return null;
  const { exclusionMs, authorityMs, renewMs, freezeBeforeMs, killBeforeMs } =
    profiles[profile as ProfileName];
  return { exclusionMs, authorityMs, renewMs, freezeBeforeMs, killBeforeMs };
}

export function exclusiveRows(world: LeaseWorld): ExclusiveRow[] {
  const quorum = quorumOf(world);
  return world.subjects
    .filter(({ objects }) => objects.length > 0)
    .flatMap((subject) => {
      const { holder, epoch, state } = leaseRow(world, subject, quorum);
      const survival = faultToleranceOf(world, subject, quorum);
      return subject.services
        .filter((name) => world.view.services.get(name)?.isEnabled === true)
        .map((service) => ({ service, lease: subject.title, holder, epoch, state, ...survival }));
    });
}
