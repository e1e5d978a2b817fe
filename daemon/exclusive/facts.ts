/**
 * Builds, parses and compares the lease status that each host publishes (topic 'lease'). It only tells other hosts whom
 * to contact; the guarantee that a lease has one holder never depends on it.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { HostView } from '../../crdt/model.ts';
import { newestSets, type NamedCopySet } from '../lease/copy-set.ts';
import { chosenConfig, copySetList, unlessMalformed } from '../lease/wire/fields.ts';
import type { GuardStatus, LeaseStatus } from '../lease/guard-api.ts';
import { isServiceOrStorageLease, leaseLimits } from '../lease/model.ts';
import type { ChosenConfig, LeaseName } from '../lease/model.ts';
import { runsWithoutLease, isHeld } from '../plan/leases/holders.ts';
import { z } from 'zod';
import { listOf, optional, parsedBy, flagOrFalse, textOrNull } from '../../crdt/shapes.ts';
import { type FactOf, defineFact } from '../../crdt/facts/topic.ts';
import { compareRefs } from '../lease/chain/voter-config.ts';

const count = z.int().nonnegative();
const leaseName = z.string().max(leaseLimits.nameCharsMax);
const perLease = <Fields extends z.ZodRawShape>(fields: Fields) =>
  listOf(z.object({ name: leaseName, ...fields }), leaseLimits.leasesMax);

export const leaseTopic = defineFact(
  'lease',
  z.object({
    v: z.literal(1),
    /** The TCP port of the guard process, which manages this host's leases, or 0 if it is not running. */
    leasePort: count.max(65_535),
    /** The set of hosts that vote on leases, as known to this host's guard process, or null if it is unknown. */
    chosen: parsedBy(readChosen),
    hasQuorum: flagOrFalse,
    /** Set if this host lost its record of a vote. It has stopped voting, because it could contradict that vote. */
    hasForgotten: optional(z.boolean()),
    /** Why exclusive services cannot run on this host, or null if they can. */
    gateFault: textOrNull,
    /** `state` is a `LeaseState`: opening, active, frozen, handing-over or parked. */
    held: perLease({ epoch: count, state: z.string() }),
    /**
     * Leases that this host would normally be allowed to acquire but currently cannot. Older releases omit the code of
     * the reason, such as 'preparing' (it only takes time) or 'start-failed'.
     */
    unfit: perLease({ why: z.string(), code: optional(z.string()) }),
    /** If this host is a voter, the last grant that it made since booting for each service or storage lease. */
    granted: optional(z.custom(Array.isArray).pipe(perLease({ epoch: count, host: z.string() }))),
    /** The newest sets of current copies that this host knows as a voter or holder. Omitted if there are none. */
    copies: optional(z.custom(Array.isArray).transform(readCopySets)),
    /** Set while the guard process still runs a release that cannot store those sets. */
    hasOldGuard: optional(z.literal(true)),
    /** When this host's `lease yield` ends, by its wall clock. Omitted if none is in effect, and during a real shutdown. */
    yieldsUntilWallMs: optional(count.refine((ms) => !Number.isNaN(new Date(ms).getTime()))),
  }),
);

export type LeaseFact = FactOf<typeof leaseTopic>;

export interface HostLeaseFact {
  readonly host: HostId;
  readonly fact: LeaseFact;
}

/**
 * Builds the lease status that this host publishes. `leasePort` is the port of its guard process, or 0 if none is
 * running, and `known` is the latest lease status of all hosts.
 */
export function leaseFactOf(
  status: GuardStatus | null,
  leasePort: number,
  self: HostId,
  known: readonly HostLeaseFact[],
): LeaseFact {
  const leases = status?.leases ?? [];
  const isUnfit = (lease: LeaseStatus): boolean =>
    !lease.mayAcquire && lease.candidates.includes(self) && !isHeld(lease);
  return {
    v: 1,
    leasePort,
    chosen: configToPublish(status?.chosen ?? null, self, known),
    hasQuorum: status?.hasQuorum ?? false,
    ...(status?.hasForgotten === true && { hasForgotten: true }),
    gateFault: status === null ? 'the guard process is not running' : status.gateFault,
    held: leases
      .filter((lease) => isHeld(lease) || runsWithoutLease(lease))
      .map((lease) => ({
        name: lease.name,
        epoch: lease.epoch,
        state: isHeld(lease) ? lease.state : 'active',
      })),
    unfit: leases
      .filter(isUnfit)
      .slice(0, unfitMax)
      .map(({ name, why, whyCode: code }) => ({
        name,
        why: shortened(why),
        ...(code !== undefined && { code }),
      })),
    ...grantedBy(status, self),
    ...copySetsIn(status, self),
    ...(status?.chosen != null && status.storesCopySets !== true && { hasOldGuard: true }),
  };
}

/**
 * Lists the leases that this host granted as a voter, and to whom. These reports outweigh what a host claims about
 * itself; see `exclusive/grants.ts`.
 */
function grantedBy(status: GuardStatus | null, self: HostId): Pick<LeaseFact, 'granted'> {
  const isVoter = status?.chosen?.config.voters.includes(self) === true && !status.hasForgotten;
  if (!isVoter) return {};
  const granted = status.leases.flatMap(({ name, granted: last }) =>
    last !== undefined && isServiceOrStorageLease(name) ? [{ name, ...last }] : [],
  );
  return { granted: granted.slice(0, grantedMax) };
}

function copySetsIn(status: GuardStatus | null, self: HostId): Pick<LeaseFact, 'copies'> {
  const isVoter = status?.chosen?.config.voters.includes(self) === true;
  const known = (status?.leases ?? []).filter((lease) => isVoter || isHeld(lease));
  const copies = newestSets(
    known.flatMap(({ name, copies: set }) => (set ? [{ name, ...set }] : [])),
  );
  return copies.length === 0 ? {} : { copies };
}

/**
 * Decides whether to include the voter configuration in the status that this host publishes. The configuration is large
 * and changes for all hosts at once, so a non-voter publishes it only while no voter does (the host that proposed it
 * may learn of it first, or the voters may be down). A configuration with a single voter is always published: if that
 * voter lost its state, it could otherwise conclude that there are no voters yet and create a second initial
 * configuration.
 */
function configToPublish(
  own: ChosenConfig | null,
  self: HostId,
  known: readonly HostLeaseFact[],
): ChosenConfig | null {
  if (own === null || own.config.voters.includes(self) || own.config.voters.length === 1)
    return own;
  const isPublishedByVoter = known.some(({ host, fact }) => {
    const reported = host === self ? null : fact.chosen;
    return (
      reported?.config.env === own.config.env &&
      reported.config.voters.includes(host) &&
      !isNewer(own, reported)
    );
  });
  return isPublishedByVoter ? null : own;
}

const whyCharsMax = 120;

/** Ends a long reason with an ellipsis after its last whole word. Only a first word that is too long is cut. */
function shortened(why: string): string {
  if (why.length <= whyCharsMax) return why;
  const words = /^(.*\S)\s/s.exec(why.slice(0, whyCharsMax))?.[1];
  return `${words ?? why.slice(0, whyCharsMax - 1)}…`;
}

/**
 * The maximum number of leases that a host's published status lists as impossible for it to acquire. The status has a
 * size limit, and this list is mainly for display.
 */
const unfitMax = 512;
const grantedMax = 1024;

export function eligibilityFromFacts({
  hosts,
  leaseFacts,
}: {
  readonly hosts: readonly Pick<HostView, 'id' | 'liveness'>[];
  readonly leaseFacts: readonly HostLeaseFact[];
}): (host: HostId, lease: LeaseName) => boolean {
  const alive = new Set(hosts.flatMap(({ id, liveness }) => (liveness === 'alive' ? [id] : [])));
  const facts = new Map(leaseFacts.map(({ host, fact }) => [host, fact]));
  return (host, lease) => {
    const fact = facts.get(host);
    const isAble = alive.has(host) && fact?.gateFault === null;
    return isAble && !fact.unfit.some(({ name }) => name === lease);
  };
}

/**
 * Returns the newest voter configuration that any host reports; the guard process validates it before adopting it. If a
 * host reports different voters under the same configuration number as `own`, that conflicting configuration is
 * returned, so that the local guard raises an alarm. Such a conflict arises only if the voters were forcibly replaced
 * twice or initialized twice.
 */
export function newestChosen(
  own: ChosenConfig | null,
  reported: readonly (ChosenConfig | null)[],
  env: string,
): ChosenConfig | null {
  let newest = own?.config.env === env ? own : null;
  let fork: ChosenConfig | null = null;
  for (const chosen of reported) {
    if (chosen === null || chosen.config.env !== env) continue;
    if (newest === null || isNewer(chosen, newest)) newest = chosen;
    else if (newest === own && isFork(chosen, newest)) fork = chosen;
  }
  return newest === own && fork !== null ? fork : newest;
}

function isFork(a: ChosenConfig, b: ChosenConfig): boolean {
  return !isNewer(b, a) && a.config.voters.join() !== b.config.voters.join();
}

function isNewer(a: ChosenConfig, b: ChosenConfig): boolean {
  return compareRefs(a.config, b.config) > 0;
}

/**
 * Validates a voter configuration with the same checks as the guard process. An invalid one must be filtered out here,
 * or the guard would reject the entire desired state.
 */
function readChosen(value: unknown): ChosenConfig | null {
  // Most hosts report none, and an exception for each of them is expensive.
  if (value === null) return null;
  const voters = unlessMalformed(() => chosenConfig(value))?.config.voters ?? [];
  return voters.length === 0 ? null : (value as ChosenConfig);
}

function readCopySets(value: unknown): readonly NamedCopySet[] {
  return unlessMalformed(() => copySetList(value)) ?? [];
}
