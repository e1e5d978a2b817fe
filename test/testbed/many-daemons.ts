/**
 * Runs many daemons without container engines or separate root file systems, each with its own state directory and
 * ports. They all run inside one testbed host, so the real machine's hosts file and firewall rules are not touched.
 */
import type { ExecOptions, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { CommandResult } from '../../bootstrap/local-cluster/run-command.ts';
import { eventually } from '../await.ts';

export class LightDaemon {
  readonly name: string;
  readonly stateDir: string;
  readonly peerPort: number;
  readonly apiPort: number;
  readonly #host: LocalHost;
  readonly #env: Readonly<Record<string, string>>;

  constructor(host: LocalHost, index: number) {
    this.#host = host;
    this.name = `d${index + 1}`;
    this.stateDir = `/srv/${this.name}`;
    this.peerPort = 17_440 + index;
    this.apiPort = 18_443 + index;
    const run = `/run/${this.name}`;
    this.#env = {
      TRELLIS_STATE: this.stateDir,
      TRELLIS_RUN: run,
      TRELLIS_SOCKET: `${run}/trellis.sock`,
      DOCKER_HOST: 'unix:///run/no-engine.sock',
    };
  }

  /** Starts the daemon, and resolves when its socket responds. */
  async start(): Promise<void> {
    const listen = ['--listen', `/ip4/${this.#host.ip}/tcp/${this.peerPort}`];
    const api = ['--api', `${this.#host.ip}:${this.apiPort}`, '--advertise', this.#host.ip];
    await this.#host.spawn(
      ['trellis', 'daemon', ...listen, ...api, '--no-hosts-file', '--no-guard'],
      {
        env: this.#env,
        label: this.name,
      },
    );
    await eventually(async () => (await this.trellis(['info', '--json'])).code === 0, {
      withinMs: 120_000,
      everyMs: 100,
      what: `${this.name} answers`,
    });
  }

  trellis(args: readonly string[], options: ExecOptions = {}): Promise<CommandResult> {
    return this.#host.trellis(args, { ...options, env: { ...this.#env, ...options.env } });
  }

  async json<T>(args: readonly string[], options: ExecOptions = {}): Promise<T> {
    const { code, stdout, stderr } = await this.trellis([...args, '--json'], options);
    if (code !== 0) throw new Error(`${this.name}: trellis ${args.join(' ')}: ${stderr}${stdout}`);
    return JSON.parse(stdout) as T;
  }
}

/**
 * Starts `count` daemons on one host and joins them into a cluster that the first one creates. At most `atOnce` start
 * at a time.
 */
export async function startDaemons(
  host: LocalHost,
  { count, atOnce = 4 }: { readonly count: number; readonly atOnce?: number },
): Promise<LightDaemon[]> {
  const daemons = Array.from({ length: count }, (_, index) => new LightDaemon(host, index));
  const [first, ...others] = daemons as [LightDaemon, ...LightDaemon[]];
  await first.start();
  await first.json(['init', '--name', 'many', '--operator', 'admin', '--host-name', first.name], {
    timeoutMs: 180_000,
  });
  const invite = await first.json<unknown>([
    'invite',
    '--uses',
    String(Math.max(1, others.length)),
  ]);
  const waiting = [...others];
  const work = async () => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      await next.start();
      await next.json(['join', '--name', next.name], {
        input: JSON.stringify(invite),
        timeoutMs: 180_000,
      });
    }
  };
  await Promise.all(Array.from({ length: atOnce }, work));
  return daemons;
}
