/**
 * Decides which of this host's containers are health-checked, and at which address. Only running containers are
 * checked, and not those that may be frozen because their lease is not held.
 */
import type { DesiredInstance } from '../../api.ts';
import type { ContainerSpecs } from '../containers/container-specs.ts';
import { reasonOf } from '../engine/errors.ts';
import { Prober, type Target } from './health.ts';
import { KernelProblems } from './kernel-problems.ts';
import { label } from '../labels.ts';
import { Listeners, type Process, type Program, portsToServe } from './listeners.ts';
import { replacementRoleOf } from '../network/address-keys.ts';
import type { SeenContainers } from '../containers/seen-containers.ts';
import { inspectExisting } from '../engine/calls.ts';
import type { BaseParts } from '../parts.ts';

/** The address for checking a container that uses the host's network. */
const loopback = '127.0.0.1';

interface Parts extends Pick<BaseParts, 'engine' | 'context' | 'gates' | 'onChange'> {
  readonly seen: SeenContainers;
  readonly specs: Pick<ContainerSpecs, 'of'>;
}

export class HealthTargets {
  readonly #parts: Parts;
  readonly prober: Prober;
  readonly listeners: Listeners;
  readonly kernel: KernelProblems;

  constructor(parts: Parts) {
    this.#parts = parts;
    const { context, onChange } = parts;
    this.prober = new Prober(context, onChange);
    const processOf = (id: string) => this.#processOf(id);
    this.listeners = new Listeners({ ...context, onChange, processOf });
    this.kernel = new KernelProblems({ ...context, onChange });
  }

  /**
   * Updates the set of health-checked containers. `desired` returns an instance's configuration, or undefined if it is
   * no longer desired. Results are tracked by container, so a new container keeps its health status when it replaces
   * the old one.
   */
  watch(desired: (instance: string) => DesiredInstance | undefined): void {
    const targets = new Map<string, Target>();
    const programs = new Map<string, Program>();
    for (const seen of this.#parts.seen.all()) {
      const beside = replacementRoleOf(seen.name);
      // A draining container receives no new traffic.
      if (beside === 'old' || !seen.isRunning) continue;
      const instance = desired(seen.labels[label.instance] ?? '');
      const made = this.#parts.specs.of(seen.labels);
      const address = seen.isOnHostNetwork ? loopback : this.#parts.seen.addressOf(seen);
      if (instance === undefined || address === null || !this.#parts.gates.allows(instance))
        continue;
      const hasCheck = made?.health !== undefined || seen.engineHealth !== 'none';
      const ports = beside === null ? portsToServe({ ...instance, ports: made?.ports ?? [] }) : [];
      const { id: containerId, startedMs } = seen;
      if (ports.length > 0)
        programs.set(instance.instance, { containerId, startedMs, ports, hasCheck });
      const { siteRequests = {} } = instance;
      const target =
        made === null ? null : targetOf({ ...made, siteRequests }, { ...seen, address });
      if (target !== null) targets.set(seen.id, target);
    }
    this.prober.watch(targets);
    this.listeners.watch(programs);
    const running = this.#parts.seen
      .all()
      .filter(({ isRunning, labels }) => isRunning && !this.#parts.gates.mayBeFrozen(labels));
    this.kernel.watch(new Map(running.map(({ id, startedMs }) => [id, startedMs])));
  }

  /**
   * Returns a container's main process, or null if the container is gone or may be frozen because its lease is not
   * held.
   */
  async #processOf(id: string): Promise<Process | null> {
    const labels = this.#parts.seen.get(id)?.labels;
    if (labels === undefined || this.#parts.gates.mayBeFrozen(labels)) return null;
    try {
      const { State, HostConfig } = await inspectExisting(this.#parts.engine, id);
      const added: readonly string[] = HostConfig.CapAdd ?? [];
      const mayForward = added.some((name) => /^(CAP_)?(ALL|NET_ADMIN)$/i.test(name));
      return State.Pid > 0
        ? { pid: State.Pid, mayForward: mayForward || HostConfig.Privileged === true }
        : null;
    } catch (error) {
      this.#parts.context.log.debug('docker.inspect-failed', { id, reason: reasonOf(error) });
      return null;
    }
  }
}

/** Returns the probe target for a container, or null if the engine runs its health check or it has none. */
export function targetOf(
  instance: Pick<DesiredInstance, 'health' | 'ports' | 'siteRequests'>,
  { id, address, startedMs }: { id: string; address: string; startedMs: number },
): Target | null {
  const { health: check, ports, siteRequests } = instance;
  if (check === undefined || check.kind === 'exec') return null;
  const port = ports.find(({ name }) => name === check.port) ?? ports[0];
  if (port === undefined) return null;
  const site = siteRequests?.[port.container];
  return { containerId: id, address, port: port.container, check, site, startedMs };
}
