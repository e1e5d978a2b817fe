/** Measures what secrets add to a rollout and to a boot, each beside the same service without a secret. */
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';
import { workTreeCommand } from '../testbed/work-tree-build.ts';
import { measureWithRetry, type BenchGroup, type Measured } from './context.ts';
import { figureOf } from './row.ts';

const service = 'role: web, image: demo/app:1, count: { perHost: 1 }, update: { watch: 0s }';
const yaml = `apiVersion: trellis/v1
roles: { web: {} }
config: { word: { default: first } }
secrets: { word: { generate: 16, volatile: true } }
files: { word: { template: "{{ config.word }}" } }
services:
  plain: { ${service}, files: [{ file: word, mount: /word }] }
  secret: { ${service}, secrets: [word] }
`;

/** Selects the program that new testbed hosts run as `trellis`. */
const commandVariable = 'TRELLIS_LOCAL_COMMAND';

/** The host that runs the services. It is not a vault host, so all of its values come from other hosts. */
const worker = 3;

export const secretBenches: BenchGroup = {
  ids: ['secret-put', 'secret-boot'],
  run: async (context) => {
    // Users boot a build. Loading the source would add seconds to the boot.
    const before = process.env[commandVariable] ?? '';
    process.env[commandVariable] = await workTreeCommand();
    const cluster = await TestCluster.create({ hosts: 4, roles: [[], [], [], ['web']] }).finally(
      () => (process.env[commandVariable] = before),
    );
    try {
      await cluster.json(0, ['host', 'set', 'h4', 'voter=never']);
      await cluster.waitVoters(3);
      await makeImage(cluster.bed.host(0), 'demo/app:1');
      await cluster.mustApply(0, yaml, ['--watch', '0s']);
      if (context.wants('secret-put'))
        context.report(
          'secret-put',
          await measureWithRetry(() => put(cluster, context.pick(10, 4))),
        );
      if (context.wants('secret-boot'))
        context.report(
          'secret-boot',
          await measureWithRetry(() => boot(cluster, context.pick(5, 3))),
        );
    } finally {
      await cluster.destroy();
    }
  },
};

/** Returns the seconds from `sinceMs` until the engine started a container of the service. */
async function secondsUntilStarted(
  cluster: TestCluster,
  name: string,
  sinceMs: number,
): Promise<number> {
  const list = `docker ps -q --filter label=trellis.service=${name} | xargs -r docker inspect -f '{{.State.StartedAt}}'`;
  const startedMs = await eventually(
    async () =>
      (await cluster.bed.host(worker).mustExec(list))
        .split('\n')
        .map(Date.parse)
        .find((atMs) => atMs > sinceMs),
    { withinMs: 120_000, everyMs: 1_000, what: `${name} starts` },
  );
  return (startedMs - sinceMs) / 1_000;
}

function compared(ours: readonly number[], plain: readonly number[], extraMax: number): Measured {
  const [secret, without] = [figureOf(ours), figureOf(plain)];
  const ok = secret.median! - without.median! <= extraMax;
  return { ours: secret, peers: { 'without a secret': without }, ok };
}

async function put(cluster: TestCluster, rounds: number): Promise<Measured> {
  const times = { plain: [] as number[], secret: [] as number[] };
  for (let round = 0; round < rounds; round++)
    for (const name of ['plain', 'secret'] as const) {
      await cluster.waitAsDesired(0);
      const sinceMs = Date.now();
      const [text, wait] = [`value-${sinceMs}`, { watchMs: 0 }];
      if (name === 'plain') await cluster.ask(0, 'config/set', { name: 'word', text, ...wait });
      else await cluster.ask(0, 'secret/put', { name: 'word', secretValue: text, ...wait });
      times[name].push(await secondsUntilStarted(cluster, name, sinceMs));
    }
  return compared(times.secret, times.plain, 1);
}

async function boot(cluster: TestCluster, rounds: number): Promise<Measured> {
  const times = { plain: [] as number[], secret: [] as number[] };
  const host = cluster.bed.host(worker);
  for (let round = 0; round < rounds; round++) {
    await cluster.waitAsDesired(0);
    await host.powerCut();
    const sinceMs = Date.now();
    await host.boot();
    await host.startEngine();
    await cluster.startDaemon(worker);
    for (const name of ['secret', 'plain'] as const)
      times[name].push(await secondsUntilStarted(cluster, name, sinceMs));
    await cluster.json(0, ['host', 'ack', host.name]);
  }
  return compared(times.secret, times.plain, 2);
}
