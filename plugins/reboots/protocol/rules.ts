/** The rules for accepting a boot, withholding secrets and acknowledging. All functions in this module are pure. */
import { keysMax, networksMax, tagOf } from './records.ts';
import type { Ack, Alarm, Boot, Entry, Reboot } from './records.ts';

/** The number of unexpected, unacknowledged reboots that disables a host. */
const rebootsMax = 2;
const keptPerKindMax = 4;

export interface Policy {
  /** If false, every boot is accepted and nothing is withheld. */
  readonly isEnforced: boolean;
  readonly isAsking: boolean;
  readonly hasVolatileSecrets: boolean;
  /** The boot ID with which `host drain --until-boot` was run. */
  readonly drainedBoot: string | null;
  readonly ack: Ack;
}

/** A witness's entry for a host. */
export interface Report {
  /** Set for the host's entry about itself, which counts only where no other witness knows better. */
  readonly isOwn: boolean;
  readonly entry: Entry;
}

export interface Request {
  readonly boot: Boot;
  /** The networks from which the host is connected to the witness. */
  readonly from: readonly string[];
  readonly atMs: number;
  readonly isInWindow: boolean;
}

export interface ReleaseStatus {
  /** The unacknowledged, unexpected reboots, oldest first. */
  readonly reboots: readonly Reboot[];
  readonly alarm: Alarm | null;
  /** Why the host gets no secrets until an operator acts. */
  readonly withheld: 'alarm' | 'disabled' | 'held' | null;
}

/**
 * Returns a witness's entry after a request, and what is wrong with the request. `others` are the entries that other
 * witnesses have published. They let a new voter continue where the previous ones left off.
 */
export function judge(
  entry: Entry,
  others: readonly Report[],
  request: Request,
  policy: Policy,
): { readonly entry: Entry; readonly problem: Alarm['reason'] | null } {
  const { boot, from, atMs } = request;
  const { ack, isEnforced } = policy;
  const own = unretired([entry.boot, ack.approved], ack);
  const published = acceptedByOthers(others, ack);
  const previous = newest(own) ?? newest(published);
  const isNew = previous !== undefined && previous.key !== boot.key;
  const known = [...own, ...published];
  const isHome = known.some(({ networks }) => from.some((one) => networks.includes(one)));
  const hasMoved = isNew && from.length > 0 && !isHome;
  const problem = conflictOf(boot, known, ack) ?? (hasMoved ? 'other-network' : null);
  if (problem !== null && isEnforced) {
    const isKnown = entry.alarm?.boot.key === boot.key && isOpen(entry.alarm, ack);
    const alarm = { reason: problem, boot, atMs, ackMs: ack.atMs };
    return { entry: isKnown ? entry : { ...entry, alarm }, problem };
  }
  if (entry.boot?.key === boot.key) {
    // A host may join more networks while it runs. Its next boot can then come from any of them.
    const before = entry.boot.networks;
    if (from.length === 0 || boot.networks.every((one) => before.includes(one)))
      return { entry, problem: null };
    const networks = [...new Set([...boot.networks, ...before])].slice(0, networksMax);
    return { entry: { ...entry, boot: { ...entry.boot, networks } }, problem: null };
  }
  // A witness that was offline adopts what the others recorded at the time, because the policy may have changed since.
  const witnessed = rebootsIn(others.filter(({ isOwn }) => !isOwn)).find(
    ({ tag }) => tag === tagOf(boot),
  );
  const observed = isNew && previous.id !== boot.id ? [rebootOf(previous, request, policy)] : [];
  // Any member can publish a record, so each witness decides by itself whether the boot is held.
  const added = observed.map((one) => ({ ...(witnessed ?? one), isHeld: one.isHeld }));
  const all = [...entry.reboots.filter(({ tag }) => !ack.seen.includes(tag)), ...added];
  // Each kind has its own limit, so that expected reboots cannot push out the others.
  const reboots = all.filter(
    ({ isExpected }, index) =>
      all.slice(index).filter((later) => later.isExpected === isExpected).length <= keptPerKindMax,
  );
  const alarm = entry.alarm !== null && isOpen(entry.alarm, ack) ? entry.alarm : null;
  return { entry: { boot, reboots, alarm }, problem };
}

export function acceptedByOthers(reports: readonly Report[], ack: Ack): readonly Boot[] {
  return unretired(
    reports.map(({ isOwn, entry }) => (isOwn ? null : entry.boot)),
    ack,
  );
}

export function conflictOf(
  boot: Pick<Boot, 'id' | 'number' | 'key'>,
  known: readonly Boot[],
  ack: Ack,
): Alarm['reason'] | null {
  if (ack.retired.includes(tagOf(boot))) return 'older-boot';
  const rivals = known.filter(({ key }) => key !== boot.key);
  if (rivals.some(({ id }) => id === boot.id)) return 'second-key';
  return rivals.some(({ number }) => number >= boot.number) ? 'older-boot' : null;
}

function unretired(boots: readonly (Boot | null)[], { retired }: Ack): readonly Boot[] {
  return boots.flatMap((boot) => (boot === null || retired.includes(tagOf(boot)) ? [] : boot));
}

function newest(boots: readonly Boot[]): Boot | undefined {
  return boots.toSorted((a, b) => b.number - a.number)[0];
}

function rebootOf(previous: Boot, { boot, atMs, isInWindow }: Request, policy: Policy): Reboot {
  return {
    tag: tagOf(boot),
    atMs,
    isClean: boot.isClean,
    isExpected: previous.id === policy.drainedBoot || (boot.isClean && isInWindow),
    isCounted: policy.isEnforced && policy.hasVolatileSecrets,
    isHeld: policy.isEnforced && policy.isAsking,
  };
}

/** An alarm that a witness raises after it has received an acknowledgment needs another one. */
function isOpen(alarm: Alarm, ack: Ack): boolean {
  return alarm.ackMs === ack.atMs || !ack.seen.includes(tagOf(alarm.boot));
}

/** Ranks an entry by how much other hosts need it: an open alarm first, then reboots that can withhold secrets. */
export function urgencyOf({ alarm, reboots }: Entry, ack: Ack): number {
  if (alarm !== null && isOpen(alarm, ack)) return rebootsMax + 1;
  const unseen = reboots.filter(({ tag }) => !ack.seen.includes(tag));
  if (unseen.some(({ isHeld }) => isHeld)) return rebootsMax;
  return Math.min(rebootsMax, unseen.filter((one) => one.isCounted && !one.isExpected).length);
}

/** Merges the reboots that all witnesses have recorded, oldest first. */
function rebootsIn(reports: readonly Report[]): readonly Reboot[] {
  const all = reports.flatMap(({ isOwn, entry }) => entry.reboots.map((one) => ({ isOwn, one })));
  return [...Map.groupBy(all, ({ one }) => one.tag).values()]
    .map((group): Reboot => {
      const isWitnessed = group.some(({ isOwn }) => !isOwn);
      const seen = group.flatMap(({ isOwn, one }) => (isOwn && isWitnessed ? [] : one));
      return {
        ...seen[0]!,
        atMs: Math.min(...seen.map(({ atMs }) => atMs)),
        // A witness that was offline may have missed the drain or the window.
        isExpected: seen.some(({ isExpected }) => isExpected),
        isCounted: seen.some(({ isCounted }) => isCounted),
        isHeld: seen.some(({ isHeld }) => isHeld),
      };
    })
    .toSorted((a, b) => a.atMs - b.atMs);
}

export function releaseStatusOf(reports: readonly Report[], policy: Policy): ReleaseStatus {
  const { ack, isEnforced } = policy;
  const unseen = rebootsIn(reports).filter(({ tag }) => !ack.seen.includes(tag));
  const reboots = unseen.filter(({ isExpected }) => !isExpected);
  if (!isEnforced) return { reboots, alarm: null, withheld: null };
  const [alarm] = reports
    .flatMap(({ entry }) => (entry.alarm !== null && isOpen(entry.alarm, ack) ? entry.alarm : []))
    .toSorted((a, b) => a.atMs - b.atMs);
  if (alarm !== undefined) return { reboots, alarm, withheld: 'alarm' };
  const counted = reboots.filter(({ isCounted }) => isCounted).length;
  const isDisabled = policy.hasVolatileSecrets && counted >= rebootsMax;
  const isHeld = policy.isAsking && unseen.some((one) => one.isHeld);
  return { reboots, alarm: null, withheld: isDisabled ? 'disabled' : isHeld ? 'held' : null };
}

/**
 * Builds the acknowledgment of everything in `reports`. After an alarm, it accepts the boot with `currentKey`, which
 * the host last published, in place of all other known boots.
 */
export function acknowledged(
  reports: readonly Report[],
  policy: Policy,
  by: Pick<Ack, 'atMs' | 'operator'> & { readonly currentKey: string | null },
): Ack {
  const { ack } = policy;
  const boots = reports
    .flatMap(({ entry }) => [entry.boot, entry.alarm?.boot ?? null])
    .concat(ack.approved)
    .filter((boot) => boot !== null);
  const refused = reports.flatMap(({ entry }) => (entry.alarm ? tagOf(entry.alarm.boot) : []));
  const latest = (tags: readonly string[]): string[] => [...new Set(tags)].slice(0, keysMax);
  const seen = latest([...refused, ...rebootsIn(reports).map(({ tag }) => tag), ...ack.seen]);
  const next = { ...ack, atMs: Math.max(by.atMs, ack.atMs + 1), operator: by.operator, seen };
  const current = boots.filter(({ key }) => key === by.currentKey);
  if (releaseStatusOf(reports, policy).alarm === null || current[0] === undefined) return next;
  const networks = [...new Set(current.flatMap((one) => one.networks))].slice(0, networksMax);
  const approved = { ...current[0], networks };
  const tag = tagOf(approved);
  const retired = latest([...boots.map(tagOf), ...ack.retired].filter((one) => one !== tag));
  return { ...next, seen: latest([tag, ...seen]), approved, retired };
}
