/**
 * Detects container exits that have not appeared in a host's status yet. A busy host can report several seconds late,
 * so `--wait` asks the hosts directly before it reports success.
 */
import type { InstanceRow } from '../../answers/service.ts';
import { askHosts } from '../ask-hosts.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { instanceRows } from '../../health/state/host-rows.ts';
import { callOf } from '../../commands/call.ts';
import { isOnline } from '../../../crdt/model.ts';

/** How long to wait for a busy host. If it does not respond or runs an older release, its last published status is used. */
const waitMsMax = 10_000;

interface KnownExit {
  /** The time of the exit, by the clock of the instance's host. */
  readonly atWallMs: number;
  /** The local monotonic time at which the exit was discovered. */
  readonly heardMs: number;
}

type Running = Pick<InstanceRow, 'host' | 'instance' | 'since'>;

export class UnreportedExits {
  readonly #context: OperationContext;
  readonly #watchMs: number;
  /** The latest discovered exit of each instance being waited for. */
  readonly #ends = new Map<string, KnownExit>();

  constructor(context: OperationContext, watchMs: number) {
    this.#context = context;
    this.#watchMs = watchMs;
  }

  /**
   * Whether none of the discovered container exits still needs to be waited for, because the instance has restarted or
   * the monitoring period has passed.
   */
  areOver(services: ReadonlySet<string>): boolean {
    if (this.#ends.size === 0) return true;
    const nowMs = this.#context.clock.monotonicMs();
    return this.#running(services).every((one) => {
      const end = this.#ends.get(keyOf(one));
      if (end === undefined) return true;
      return startOf(one) > end.atWallMs || nowMs - end.heardMs >= this.#watchMs;
    });
  }

  /**
   * Asks the hosts of these services for exits, and returns true if an instance reported as running has exited. Never
   * rejects.
   */
  async discoverExits(services: ReadonlySet<string>): Promise<boolean> {
    const running = this.#running(services);
    if (running.length === 0) return false;
    const node = nodeOf(this.#context);
    const names = new Set(running.map(({ host }) => host));
    const hosts = node.hosts().filter((host) => names.has(host.name) && isOnline(host));
    const sinceMs = new Map(running.map((one) => [keyOf(one), this.#knownUntil(one)]));
    const span = { fromMs: Math.min(...sinceMs.values()), untilMs: Number.MAX_SAFE_INTEGER };
    const call = callOf('instance/ends', span);
    const { answers } = await askHosts(this.#context, hosts, call, waitMsMax);
    const heardMs = this.#context.clock.monotonicMs();
    let isAny = false;
    for (const { at, host, instance = '' } of answers.flatMap((rows) => rows ?? [])) {
      const key = keyOf({ host: host ?? '', instance });
      const atWallMs = Date.parse(at);
      if (!(atWallMs > (sinceMs.get(key) ?? Number.POSITIVE_INFINITY))) continue;
      const known = this.#ends.get(key)?.atWallMs ?? 0;
      this.#ends.set(key, { atWallMs: Math.max(known, atWallMs), heardMs });
      isAny = true;
    }
    return isAny;
  }

  #running(services: ReadonlySet<string>): readonly Running[] {
    return instanceRows(nodeOf(this.#context), {}).filter(
      ({ service, state, since }) => services.has(service) && state === 'running' && since !== null,
    );
  }

  #knownUntil(one: Running): number {
    return Math.max(startOf(one), this.#ends.get(keyOf(one))?.atWallMs ?? 0);
  }
}

function keyOf({ host, instance }: Pick<Running, 'host' | 'instance'>): string {
  return `${host} ${instance}`;
}

function startOf({ since }: Running): number {
  return Date.parse(since ?? '');
}
