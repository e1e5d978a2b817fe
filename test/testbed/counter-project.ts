/** A Compose project that counts requests in a volume and stops slowly on demand, with a client that detects lost writes. */
import { eventually } from '../await.ts';
import { makeImage } from './image.ts';
import type { SystemdCluster } from './systemd-cluster.ts';

const port = 8090;

const compose = `
services:
  app:
    image: demo/counter:1
    ports: ['${port}:80']
    volumes: ['data:/data']
    stop_grace_period: 3m
volumes:
  data:
`;

const count = `#!/bin/sh
count=$(($(cat /data/count 2>/dev/null || echo 0) + 1))
echo $count >/data/count.new && mv /data/count.new /data/count
printf 'Content-Type: text/plain\\r\\n\\r\\n%s\\n' $count
`;

/** A server that keeps serving while it shuts down. It logs each start and each completed stop to /data/log. */
const serve = `#!/bin/sh
echo started >>/data/log
trap 'sleep $(cat /data/stop-seconds 2>/dev/null || echo 0); rm -f /data/stop-seconds; echo stopped >>/data/log; exit' TERM
httpd -f -p 80 -h /www &
wait
`;

export class CounterProject {
  readonly #cluster: SystemdCluster;

  private constructor(cluster: SystemdCluster) {
    this.#cluster = cluster;
  }

  /** `more` is appended to the Compose file. */
  static async apply(cluster: SystemdCluster, more = ''): Promise<CounterProject> {
    const files = { '/www/cgi-bin/count': count, '/www/index.html': 'ok\n', '/bin/serve': serve };
    await makeImage(cluster.host(0), 'demo/counter:1', { files, command: ['/bin/serve'] });
    cluster.host(0).writeFile('/root/counter/compose.yaml', compose + more);
    await cluster.json(0, ['apply', '-f', '/root/counter/compose.yaml', '--wait']);
    return new CounterProject(cluster);
  }

  /** Waits until the project is running and every other host could take it over. Returns the host that runs it. */
  async settledPrimary(): Promise<number> {
    const cluster = this.#cluster;
    const find = async (): Promise<{ index: number } | null> => {
      const leases = await Promise.all(
        cluster.bed.hosts.map(async ({ index }) =>
          (await cluster.leaseStatus(index)).leases.find(({ title }) => title.includes('counter')),
        ),
      );
      const index = leases.findIndex((lease) => lease?.state === 'active');
      const isReady = leases.every((lease, at) => at === index || lease?.mayAcquire === true);
      if (index < 0 || !isReady)
        throw new Error(JSON.stringify(leases.map((lease) => [lease?.state, lease?.why])));
      return (await this.increment(index)) === null ? null : { index };
    };
    return (await eventually(find, { withinMs: 120_000, everyMs: 250, what: 'counter' })).index;
  }

  /** Runs a shell command in the counter's container on this host. */
  inContainer(index: number, command: string): Promise<string> {
    const id = '$(docker ps -q --filter label=trellis.service=counter-app)';
    return this.#cluster.host(index).mustExec(`docker exec ${id} sh -c '${command}'`);
  }

  /** Sends one write through this host's published port. Returns the new count, or null if the request failed. */
  async increment(index: number): Promise<number | null> {
    const url = `http://${this.#cluster.host(index).ip}:${port}/cgi-bin/count`;
    const { code, stdout } = await this.#cluster.onLan(['curl', '-fsm2', '--noproxy', '*', url]);
    return code === 0 && /^\d+\n$/.test(stdout) ? Number(stdout) : null;
  }

  /**
   * Sends writes through these hosts in rotation while `action` runs, and until writes succeed again afterwards. `lost`
   * is the number of acknowledged writes that are missing from the counter.
   */
  async writeDuring(
    indexes: readonly number[],
    action: () => Promise<unknown>,
  ): Promise<{ readonly lost: number; readonly failed: number }> {
    const seen = { last: 0, written: 0, lost: 0, failed: 0, isDone: false };
    const write = async (): Promise<void> => {
      for (let turn = 0; !seen.isDone; turn += 1) {
        const count = await this.increment(indexes[turn % indexes.length] ?? 0);
        if (count === null) {
          seen.failed += 1;
          continue;
        }
        seen.lost += Math.max(0, seen.last + 1 - count);
        seen.last = count;
        seen.written += 1;
      }
    };
    const writesSucceed = (): Promise<unknown> => {
      const goal = seen.written + 10;
      return eventually(() => seen.written >= goal, { withinMs: 120_000, what: 'writes succeed' });
    };
    const writing = write();
    try {
      await writesSucceed();
      await action();
      await writesSucceed();
    } finally {
      seen.isDone = true;
      await writing;
    }
    return { lost: seen.lost, failed: seen.failed };
  }
}
