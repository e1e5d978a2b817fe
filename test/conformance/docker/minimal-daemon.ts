/**
 * A minimal daemon for testing container replacement under traffic. It keeps one desired view, routes traffic to the
 * containers that the Docker plugin reports as ready, and reconciles whenever either plugin requests it.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { InstancesFact } from '../../../crdt/facts/instances-fact.ts';
import type { DesiredView, PluginContext } from '../../../plugins/api.ts';
import type { RunningDocker } from '../../../plugins/docker/plugin.ts';
import { type RunningNames, namesPlugin } from '../../../plugins/names/host/names.ts';
import type { RoutePort } from '../../../plugins/routes-api.ts';

/** The port number assigned to the first port of the first service. The others count up from it. */
export const firstNumber = 20_000;

export class MinimalDaemon {
  readonly #docker: () => RunningDocker;
  readonly #context: PluginContext;
  #names: RunningNames | null = null;
  #view: DesiredView | null = null;
  #running: Promise<void> | null = null;
  #isDue = false;
  #hasHeard = false;

  constructor(context: PluginContext, docker: () => RunningDocker) {
    this.#context = context;
    this.#docker = docker;
  }

  get names(): RunningNames | null {
    return this.#names;
  }

  /** Sets the desired view, and resolves once both plugins have reconciled it. */
  async keep(view: DesiredView): Promise<void> {
    if (this.#names === null) {
      const stateDir = join(this.#context.stateDir, '../names');
      mkdirSync(stateDir, { recursive: true });
      const context = { ...this.#context, stateDir, publish: () => undefined };
      this.#names = await namesPlugin({ hostsFile: null }).start(context);
    }
    this.#view = view;
    this.look();
    while (this.#running !== null) await this.#running;
  }

  /** Called when the Docker plugin reports its containers. Traffic cannot be routed before the first report. */
  heard(): void {
    this.#hasHeard = true;
    this.look();
  }

  /** Schedules a reconciliation after a change. */
  look(): void {
    this.#isDue = true;
    if (this.#view === null) return;
    this.#running ??= this.#run().finally(() => {
      this.#running = null;
      if (this.#isDue) this.look();
    });
  }

  async #run(): Promise<void> {
    this.#isDue = false;
    const { signal } = new AbortController();
    const docker = this.#docker();
    const view = this.#view as DesiredView;
    const routes = routesOf(view, docker.facts());
    if (this.#hasHeard) await this.#names?.reconcile({ ...view, routes }, signal);
    await docker.reconcile({ ...view, routes }, signal);
  }
}

function routesOf(view: DesiredView, { instances }: InstancesFact): DesiredView['routes'] {
  const services = [...new Set(view.instances.map(({ service }) => service))].toSorted();
  return services.map((service, index) => {
    const facts = instances.filter((one) => one.service === service);
    const up = facts.filter(
      ({ state, health, isLeaving }) =>
        state === 'running' && (health === 'none' || health === 'healthy') && isLeaving !== true,
    );
    const local = up.flatMap(({ address }) => address ?? []).toSorted();
    const ports = (facts[0]?.ports ?? []).map(({ name, container }, at): RoutePort => {
      const number = firstNumber + index * 10 + at;
      return { name, protocol: 'tcp', number, container, local, remote: [] };
    });
    return { service, name: `${service}.default.internal`, ports };
  });
}
