/** Rents and releases the machines of one role. ADR 35 explains how it bounds the bill and protects data. */
import type { Provider } from '../../../crdt/objects.ts';
import type { Rental } from './rentals.ts';
import type { Needs } from './needs.ts';
import {
  type Machine,
  type MachineSize,
  type ProviderClient,
  RejectedRequest,
  formatPrice,
} from '../providers/provider.ts';
import type { RentedMachine, RentingStatus } from '../answers.ts';
import { cooldownMsDefault } from '../../../crdt/kinds/scale.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { backoff } from '../../timers.ts';

export const hourMs = 3_600_000;
const minuteMs = 60_000;
const failuresMax = 3;
const inviteLabel = 'trellis-invite';

const unauthorized = {
  text: 'renting has stopped, because the admin who authorized it was removed',
  todo: 'run `trellis capacity authorize`',
};

/** What a pool knows about the cluster, and what it can do there. */
export interface PoolCluster {
  readonly role: string;
  readonly provider: Provider;
  readonly client: ProviderClient;
  /** The labels of all of the role's machines. The first one selects them at the provider. */
  readonly labels: Readonly<Record<string, string>>;
  readonly namePrefix: string;
  /** Why nothing may be rented or released, or ''. */
  readonly pause: string;
  /** False if the admin who allowed renting has been removed. */
  readonly isAuthorized: boolean;
  /** Failures before this time no longer count. */
  readonly acknowledgedMs: number;
  nowMs(): number;
  rentals(): readonly Rental[];
  /** Returns the names that the role's machines may have. */
  names(): readonly string[];
  host(id: string): { readonly isDead: boolean; readonly blocker: string };
  needs(size: MachineSize | null, starting: number): Needs;
  /** Resolves to true at most once for each name and hour, on all hosts together. Needs a quorum. */
  claim(name: string, hour: number): Promise<boolean>;
  invite(name: string): Promise<{ readonly id: string; readonly userData: string }>;
  /** Whether a quorum confirms that the invitation was never used. */
  isUnused(invite: string): Promise<boolean>;
  /** Records that the machine of an invitation does not exist. */
  revoke(invite: string): Promise<void>;
  report(text: string): void;
}

type Verdict = Pick<RentedMachine, 'state' | 'reason'> & { readonly todo?: string };

export class Pool {
  #size: MachineSize | null = null;
  #machines: readonly Machine[] | null = null;
  #listDueMs = 0;
  #error = '';
  #rejection = '';
  /** For each rental whose machine has been seen, how many lists in a row have not had it. */
  readonly #absences = new Map<string, number>();
  /** For each name, the last hour in which it was claimed, and whether this host may still use that claim. */
  readonly #claims = new Map<string, { readonly hour: number; readonly isUnused: boolean }>();
  readonly #since = new Map<string, number>();
  #releasing = '';
  #advice = '';

  async step(cluster: PoolCluster): Promise<RentingStatus> {
    this.#advice = '';
    if (cluster.nowMs() >= this.#listDueMs) await this.#attempt(() => this.#refresh(cluster));
    const rentals = cluster.rentals();
    const starting = rentals.filter(({ state }) => state === 'starting').length;
    const needs = cluster.needs(this.#size, starting);
    const machines = this.#review(cluster, rentals, needs);
    const failures = failuresIn(rentals, cluster.acknowledgedMs);
    const { shortage } = needs;
    const isDue = this.#lasted(cluster, shortage !== null, 'shortage') >= (shortage?.waitMs ?? 0);
    // Machines that are still starting may fail too.
    const isReliable = failures.length + starting < failuresMax && this.#error === '';
    if (shortage !== null && isDue && isReliable && cluster.isAuthorized)
      await this.#attempt(() => this.#rent(cluster, shortage.reason, machines));
    const isStopped = failures.length >= failuresMax;
    const text = this.#error || (shortage === null ? '' : this.#rejection);
    const todo = "check the role's `provider`, its secret and the account; Trellis keeps trying";
    const temporary = text === '' ? null : { text, todo };
    const problem = isStopped ? stoppedProblem(cluster.role, failures) : temporary;
    return {
      price: this.#size ? formatPrice(this.#size) : '',
      machines,
      problem: cluster.isAuthorized ? problem : unauthorized,
      isStopped,
      advice: this.#advice,
    };
  }

  /** An error stops renting until the next list. */
  #attempt(work: () => Promise<void>): Promise<void> {
    return work().catch((error: unknown) => void (this.#error = reasonOf(error)));
  }

  /** Returns how long a condition has been true, or -1 if it is false. */
  #lasted(cluster: PoolCluster, isTrue: boolean, key: string): number {
    if (!isTrue) this.#since.delete(key);
    else if (!this.#since.has(key)) this.#since.set(key, cluster.nowMs());
    return isTrue ? cluster.nowMs() - this.#since.get(key)! : -1;
  }

  /** A copy of a machine has its labels, but not its name. */
  #machineOf({ namePrefix }: PoolCluster, { id, name }: Rental): Machine | undefined {
    return this.#machines?.find(
      (one) => one.labels[inviteLabel] === id && one.name === namePrefix + name,
    );
  }

  async #refresh(cluster: PoolCluster): Promise<void> {
    const { client, provider } = cluster;
    [this.#listDueMs, this.#error] = [cluster.nowMs() + minuteMs, ''];
    const wanted = Object.entries(cluster.labels);
    const all = await client.list(wanted[0]!.join('='));
    this.#machines = all.filter(({ labels }) =>
      wanted.every(([key, value]) => labels[key] === value),
    );
    for (const rental of cluster.rentals())
      await this.#attempt(() => this.#cleanUp(cluster, rental));
    this.#size ??= await client.size(provider.size);
  }

  async #cleanUp(cluster: PoolCluster, rental: Rental): Promise<void> {
    const { id, name, state, host } = rental;
    const machine = this.#machineOf(cluster, rental);
    if (state === 'member') {
      const absences = machine ? 0 : (this.#absences.get(id) ?? -Infinity) + 1;
      this.#absences.set(id, absences);
      if (absences < 2 || !cluster.host(host).isDead) return;
      await cluster.revoke(id);
      return cluster.report(`removed host ${name}, because its machine no longer exists`);
    }
    this.#absences.delete(id);
    if (machine === undefined || state === 'starting' || state === 'lost') return;
    if (host === '' && !(await cluster.isUnused(id))) return;
    await cluster.client.delete(machine.id);
    this.#machines = this.#machines!.filter((one) => one !== machine);
    cluster.report(
      `deleted the machine of ${name}, which ${host === '' ? 'never joined' : 'has left'}`,
    );
  }

  /** Describes every machine that exists or may exist, and chooses the one to release. */
  #review(
    cluster: PoolCluster,
    rentals: readonly Rental[],
    needs: Needs,
  ): readonly RentedMachine[] {
    const members = rentals.filter(({ state }) => state === 'member');
    if (this.#releasing !== '' && !members.some(({ id }) => id === this.#releasing))
      [this.#releasing, this.#listDueMs] = ['', 0];
    const unknown = new Set(this.#machines);
    const orphan = {
      state: 'stuck',
      reason: 'it belongs to no member, and may have data',
      todo: 'delete it at the provider',
    } as const;
    const verdictOf = (rental: Rental): Verdict | null => {
      const machine = this.#machineOf(cluster, rental);
      if (machine) unknown.delete(machine);
      if (rental.state === 'member') {
        const isSurplus = members.length - members.indexOf(rental) > cluster.provider.max;
        const use = needs.uses.get(rental.host) ?? 'it no longer has the role';
        const verdict = this.#reviewMember(cluster, rental, isSurplus ? null : use);
        if (verdict.state === 'releasing') this.#releasing = rental.id;
        else if (this.#releasing === rental.id) this.#releasing = '';
        return verdict;
      }
      if (rental.state === 'starting')
        return { state: 'starting', reason: 'it has not joined yet' };
      if (machine === undefined) return null;
      return rental.state === 'lost'
        ? orphan
        : { state: 'deleting', reason: rental.host === '' ? 'it never joined' : 'it has left' };
    };
    const known = rentals.flatMap((rental) => {
      const verdict = verdictOf(rental);
      return verdict === null ? [] : { name: rental.name, host: rental.host, todo: '', ...verdict };
    });
    const orphans = [...unknown].map(({ name }) => name.replace(cluster.namePrefix, ''));
    return [...known, ...orphans.map((name) => ({ name, host: '', ...orphan }))];
  }

  /** `use` says why the host is needed. It is '' if it is not, and null if the role has more machines than it may. */
  #reviewMember(cluster: PoolCluster, rental: Rental, use: string | null): Verdict {
    const { id, name, host, startedMs } = rental;
    const { isDead, blocker } = cluster.host(host);
    const machine = this.#machineOf(cluster, rental);
    const todo = `to delete it together with its data, run \`trellis host remove ${name} --force\``;
    const unusedMs = this.#lasted(cluster, !use, `unused ${id}`);
    const releasingMs = this.#lasted(cluster, this.#releasing === id, `releasing ${id}`);
    if (isDead) return { state: 'stuck', reason: 'its host is offline', todo };
    if (use) return { state: 'running', reason: use };
    if (blocker !== '') return { state: 'stuck', reason: blocker, todo };
    if (machine === undefined)
      return cluster.nowMs() - startedMs < 2 * minuteMs || this.#machines === null
        ? { state: 'running', reason: 'the provider has not listed it yet' }
        : {
            state: 'stuck',
            reason: 'the provider does not list it',
            todo: `run \`trellis host remove ${name} --drain\`, and delete it at the provider`,
          };
    if (releasingMs > 10 * minuteMs)
      return {
        state: 'releasing',
        reason: 'its instances or images have not moved to other hosts',
        todo,
      };
    const reason = use === null ? 'the role has more machines than its `max`' : 'it is not needed';
    const waitMs =
      use === null || releasingMs >= 0 ? 0 : this.#releaseWaitMs(cluster, machine, unusedMs);
    if (waitMs > 0)
      return {
        state: 'running',
        reason: `${reason}, and will be released in about ${Math.ceil(waitMs / minuteMs)} min`,
      };
    if (cluster.pause !== '') this.#advice = `${name} could be released, but ${cluster.pause}`;
    return {
      state: cluster.pause === '' && [id, ''].includes(this.#releasing) ? 'releasing' : 'running',
      reason,
    };
  }

  /** A started hour is paid in full, so a machine is kept until minutes 50 to 57 of it. */
  #releaseWaitMs(cluster: PoolCluster, { createdAt }: Machine, unusedMs: number): number {
    const waitMs = Math.max(0, (cluster.provider.cooldownMs ?? cooldownMsDefault) - unusedMs);
    const intoHourMs = (cluster.nowMs() + waitMs - Date.parse(createdAt) + 2 * minuteMs) % hourMs;
    return this.#size?.pricePerHour === 0
      ? waitMs
      : waitMs + Math.max(0, 52 * minuteMs - intoHourMs);
  }

  async #rent(
    cluster: PoolCluster,
    reason: string,
    machines: readonly RentedMachine[],
  ): Promise<void> {
    const { provider, client, labels, namePrefix } = cluster;
    const hour = Math.floor(cluster.nowMs() / hourMs);
    const claimOf = (name: string): boolean | undefined =>
      this.#claims.get(name)?.hour === hour ? this.#claims.get(name)!.isUnused : undefined;
    const name = cluster
      .names()
      .find((one) => claimOf(one) !== false && machines.every((other) => other.name !== one));
    const limit =
      machines.length >= provider.max
        ? `the role has reached its \`max\` of ${provider.max}`
        : cluster.pause;
    if (limit !== '' || name === undefined) {
      this.#advice = `another machine is needed ${reason}, but ${limit || 'each machine is created at most once an hour'}`;
      return;
    }
    if (cluster.nowMs() < retryTimeOf(cluster.rentals())) return;
    const isClaimed = claimOf(name) ?? (await cluster.claim(name, hour));
    this.#claims.set(name, { hour, isUnused: false });
    if (!isClaimed) return;
    const { id, userData } = await cluster.invite(name);
    this.#rejection = '';
    cluster.report(`renting ${name} ${reason}`);
    try {
      await client.create({
        name: namePrefix + name,
        labels: { ...labels, [inviteLabel]: id },
        size: provider.size,
        userData,
      });
    } catch (error) {
      cluster.report(`renting ${name} failed: ${reasonOf(error)}`);
      if (!(error instanceof RejectedRequest)) throw error;
      this.#rejection = error.message;
      this.#claims.set(name, { hour, isUnused: true });
      await cluster.revoke(id);
    }
  }
}

/** Returns the failures since the last machine that worked. */
function failuresIn(rentals: readonly Rental[], acknowledgedMs: number): readonly Rental[] {
  const ended = rentals.filter(
    ({ state, startedMs }) =>
      startedMs > acknowledgedMs && state !== 'starting' && state !== 'rejected',
  );
  const success = ended.findIndex(({ state }) => state === 'member' || state === 'left');
  return success < 0 ? ended : ended.slice(0, success);
}

/** The delay doubles with each rejection in a row. */
function retryTimeOf(rentals: readonly Rental[]): number {
  const other = rentals.findIndex(({ state }) => state !== 'rejected');
  const rejections = other < 0 ? rentals.length : other;
  return rejections === 0 ? 0 : rentals[0]!.startedMs + backoff(rejections, minuteMs, hourMs / 2);
}

function stoppedProblem(role: string, failures: readonly Rental[]): RentingStatus['problem'] {
  const [what, check] = failures.every(({ state }) => state === 'expired')
    ? ['joined the cluster', 'that new machines can reach this host on ports 8443, 7440 and 7441']
    : ['ran an instance and stayed', '`trellis events`, and that the instances fit this size'];
  return {
    text: `renting has stopped, because none of the last ${failures.length} machines ${what}`,
    todo: `check ${check}, and run \`trellis alert ack renting-stopped:${role}\``,
  };
}
