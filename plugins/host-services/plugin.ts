/** Adds systemd units and external servers to the docker plugin, so that the daemon sees one list of instances. */
import { isContainer } from '../../crdt/containers/host-services.ts';
import { type InstancesFact, instancesTopic } from '../../crdt/facts/instances-fact.ts';
import type { Plugin } from '../api.ts';
import type { RunningDocker } from '../docker/plugin.ts';
import { withJournal } from './journal.ts';
import { Supervisor } from './supervisor.ts';

export function withHostServices(plugin: Plugin<RunningDocker>): Plugin<RunningDocker> {
  return {
    name: plugin.name,
    async start(context) {
      let containers: InstancesFact | null = null;
      const publish = (): void => {
        if (containers === null || !supervisor.isSettled) return;
        const own = supervisor.facts();
        const others = containers.instances.filter(
          (one) => !own.some(({ instance }) => instance === one.instance),
        );
        context.publish(instancesTopic, { ...containers, instances: [...others, ...own] });
      };
      const supervisor = new Supervisor(context, () => {
        containers &&= { ...containers, atMs: context.clock.wallMs() };
        publish();
      });
      const docker = await plugin.start({
        ...context,
        publish: (_topic, fact) => {
          containers = fact as InstancesFact;
          publish();
        },
      });
      supervisor.start();
      return {
        ...docker,
        runtime: withJournal(docker.runtime),
        reconcile: (view, signal) => {
          supervisor.follow(view);
          return docker.reconcile(
            { ...view, instances: view.instances.filter(isContainer) },
            signal,
          );
        },
        stop: async () => {
          await Promise.all([supervisor.stop(), docker.stop()]);
        },
        purge: async (signal) => {
          await Promise.all([supervisor.purge(), docker.purge(signal)]);
        },
      };
    },
  };
}
