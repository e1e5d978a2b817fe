/** One instance of a service without a container, with its part in rollouts. */
import type { FailedRevision, InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, PluginContext } from '../api.ts';
import { Trial, trialLimits } from '../docker/rollout/trial.ts';
import { targetOf } from '../docker/status/health-targets.ts';
import type { Prober, Target } from '../docker/status/health.ts';
import { driverFor, type Driver, type Observed } from './drivers.ts';
import { hostServiceOf } from '../../crdt/containers/host-services.ts';
import { reasonFields } from '../../crdt/facts/instance-reason.ts';

const startEveryMs = 10_000;

export class HostInstance {
  /** The configuration that was last started. */
  applied: DesiredInstance;
  driver: Driver;
  readonly #clock: PluginContext['clock'];
  readonly #prober: Prober;
  #observed: Observed = { state: 'created', address: null, run: '' };
  #sinceMs: number;
  #startDueMs = 0;
  #isDue = false;
  #trial: Trial | null = null;
  #refused: FailedRevision | null = null;

  constructor(applied: DesiredInstance, clock: PluginContext['clock'], prober: Prober) {
    this.applied = applied;
    this.driver = driverFor(applied.image, clock);
    this.#clock = clock;
    this.#prober = prober;
    this.#sinceMs = clock.wallMs();
  }

  async inspect(): Promise<void> {
    const observed = await this.driver.inspect(this.applied.isEnabled);
    if (observed.run !== this.#observed.run) this.#sinceMs = this.#clock.wallMs();
    this.#observed = observed;
  }

  /** Acts on the result of the last inspection. */
  async converge(desired: DesiredInstance): Promise<void> {
    const { isEnabled, replacement } = desired;
    const isRunning = this.#observed.state === 'running';
    const isOutdated = desired.spec !== this.applied.spec;
    const isServing = isRunning && isEnabled && this.#refused?.revision !== this.applied.revision;
    this.#isDue = isOutdated && isServing && replacement?.mayBegin === false;
    if (this.#isDue) return;
    if (isOutdated) return this.#replace(desired);
    this.applied = desired;
    this.#judge();
    if (!isEnabled) this.#startDueMs = 0;
    if (!isEnabled && isRunning) await this.#control('stop');
    if (isEnabled && !isRunning && this.#clock.monotonicMs() >= this.#startDueMs)
      await this.#control('start');
  }

  async #replace(desired: DesiredInstance): Promise<void> {
    const isTried = desired.replacement !== undefined && desired.isFormer !== true;
    if (desired.image !== this.applied.image) {
      const next = driverFor(desired.image, this.#clock);
      const { reason } = await next.inspect(true);
      // A mistyped name must not stop what works.
      if (
        reason?.code === 'TARGET_MISSING' &&
        isTried &&
        desired.isEnabled &&
        this.#observed.state === 'running'
      )
        return this.#refuse(desired, reason.text);
      await this.driver.release();
      this.driver = next;
    }
    this.applied = desired;
    this.#trial = isTried ? new Trial(trialLimits(desired, this.#clock.monotonicMs())) : null;
    if (isTried) this.#refused = null;
    await this.#control(desired.isEnabled ? 'restart' : 'stop');
  }

  async #control(verb: Parameters<Driver['control']>[0]): Promise<void> {
    if (verb !== 'stop') this.#startDueMs = this.#clock.monotonicMs() + startEveryMs;
    await this.driver.control(verb);
    await this.inspect();
  }

  /** Decides whether a new configuration has become ready or has failed. */
  #judge(): void {
    if (!this.applied.isEnabled) this.#trial = null;
    const { state, health, healthAnswer } = this.fact();
    const isReady = state === 'running' && (health === 'none' || health === 'healthy');
    const fault = isReady
      ? null
      : (this.#observed.reason?.text ?? healthAnswer ?? 'it is still starting');
    const check = {
      fault,
      isRunning: state !== 'failed',
      isDone: false,
      isOver: false,
      restarts: 0,
      startedAt: '',
    };
    const verdict = this.#trial?.judge(check, this.#clock.monotonicMs());
    if (verdict === 'starting' || verdict === 'watched') return;
    this.#trial = null;
    if (typeof verdict === 'object') this.#refuse(this.applied, verdict.refusal);
  }

  #refuse({ revision = '', replacement }: DesiredInstance, reason: string): void {
    const change = replacement?.change;
    this.#refused = { revision, reason, ...(change !== undefined && { change }) };
  }

  healthTarget(): Target | null {
    const { state, address, run } = this.#observed;
    if (state !== 'running') return null;
    const { kind, target: name } = hostServiceOf(this.applied.image)!;
    const target = targetOf(this.applied, {
      id: run,
      address: address ?? '127.0.0.1',
      startedMs: this.#sinceMs,
    });
    return target !== null && kind === 'external' ? { ...target, hostName: name } : target;
  }

  fact(): InstanceFact {
    const { service, serviceId, slot, instance, image, spec, revision, ports } = this.applied;
    const { run: _run, reason, ...observed } = this.#observed;
    const { health = 'starting', answer = null } = this.#prober.of(instance) ?? {};
    return {
      service,
      serviceId,
      slot,
      instance,
      image,
      spec,
      ...observed,
      ...reasonFields(reason),
      containerId: image,
      health: this.healthTarget() === null ? 'none' : health,
      ports: ports.map(({ name, container, host = null }) => ({
        name,
        container,
        host,
        number: null,
      })),
      lease: null,
      sinceMs: this.#sinceMs,
      restarts: 0,
      ...(answer !== null && { healthAnswer: answer }),
      ...(revision !== undefined && { revision }),
      ...(this.#isDue && { isDue: true }),
      ...(this.#refused !== null && { refused: this.#refused }),
    };
  }
}
