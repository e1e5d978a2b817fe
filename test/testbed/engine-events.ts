/** Tracks how many containers of a service are running over time, using the Docker events of all hosts. */
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';

export interface RunningCount {
  readonly fewest: number;
  readonly most: number;
  /** The number of container starts. */
  readonly started: number;
}

const format = '{{.TimeNano}} {{.Action}} {{.Actor.Attributes.name}}';

/** Streams Docker events from the time it is created, because Docker keeps only a few past events. */
export class RunningWatch {
  readonly #part: string;
  readonly #before: number;
  readonly #listeners: readonly HostProcess[];

  private constructor(part: string, before: number, listeners: readonly HostProcess[]) {
    this.#part = part;
    this.#before = before;
    this.#listeners = listeners;
  }

  /** Starts watching the containers whose name contains `part`. None of them may start or exit until this resolves. */
  static async on(hosts: readonly LocalHost[], part: string): Promise<RunningWatch> {
    const filters = ['type=container', 'event=start', 'event=die'].flatMap((filter) => [
      '--filter',
      filter,
    ]);
    const listeners = await Promise.all(
      hosts.map((host) =>
        host.spawn(['docker', 'events', ...filters, '--format', format], { label: 'events' }),
      ),
    );
    const list = `docker ps -q --filter name=${part}`;
    const running = await Promise.all(hosts.map((host) => host.mustExec(list)));
    const before = running
      .join('')
      .split('\n')
      .filter((id) => id !== '').length;
    return new RunningWatch(part, before, listeners);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#listeners.map((one) => one.signal('TERM').catch(() => {})));
    await eventually(() => Promise.all(this.#listeners.map(({ exited }) => exited)), {
      withinMs: 60_000,
    });
  }

  /**
   * Returns the counts so far. Containers on a host that has died still count as running, because its event stream died
   * with it.
   */
  peek(): RunningCount {
    const events = this.#listeners
      .flatMap((one) => one.log().split('\n'))
      .map((line) => line.split(' '))
      .filter(([, , name]) => name?.includes(this.#part) === true)
      .toSorted(([a], [b]) => Number(a) - Number(b));
    let running = this.#before;
    const counts = [running];
    for (const [, action] of events) counts.push((running += action === 'start' ? 1 : -1));
    return {
      fewest: Math.min(...counts),
      most: Math.max(...counts),
      started: events.filter(([, action]) => action === 'start').length,
    };
  }
}
