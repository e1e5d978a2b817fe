/** Queries a host's Docker API in the same way for Trellis and for the products that it is compared with. */
import { eventually } from '../await.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { webImage } from '../testbed/image.ts';
import { ask } from './daemons.ts';

/** No registry listens at this address, so a pull fails immediately and the local image is used. */
export const image = 'localhost:1/bench:1';

export function engineSocket(host: LocalHost): string {
  return `${host.rootPath}/run/docker.sock`;
}

/** Builds a small web server image and copies it to every host. */
export async function spreadImage(hosts: readonly LocalHost[]): Promise<void> {
  await webImage(hosts[0] as LocalHost, image, 'bench');
  await copyImages(hosts, [image]);
}

/** Copies images from the first host to all others. */
export async function copyImages(
  hosts: readonly LocalHost[],
  references: readonly string[],
): Promise<void> {
  const [first, ...others] = hosts as [LocalHost, ...LocalHost[]];
  await first.mustExec(`docker save -o /run/bench.tar ${references.join(' ')}`);
  for (const host of others) {
    await mustRun('cp', [`${first.rootPath}/run/bench.tar`, `${host.rootPath}/run/bench.tar`]);
    await host.mustExec('docker load -q -i /run/bench.tar', { timeoutMs: 60_000 });
  }
}

/** Returns the names of all running containers on the host. */
export async function runningOn(host: LocalHost): Promise<readonly string[]> {
  const { status, text } = await ask(engineSocket(host), '/containers/json');
  if (status !== 200) throw new Error(`Docker on ${host.name}: ${status} ${text.slice(0, 200)}`);
  return (JSON.parse(text) as { Names: string[] }[]).map(({ Names }) => Names[0] ?? '');
}

/** Waits until all hosts have the same number of containers whose name contains `part`, whether running or not. */
export async function untilCreatedOnAll(
  hosts: readonly LocalHost[],
  part: string,
  withinMs: number,
): Promise<void> {
  const countOn = async (host: LocalHost): Promise<number> => {
    const { text } = await ask(engineSocket(host), '/containers/json?all=true');
    const all = JSON.parse(text) as { Names: string[] }[];
    return all.filter(({ Names }) => Names[0]?.includes(part) === true).length;
  };
  await eventually(async () => new Set(await Promise.all(hosts.map(countOn))).size === 1, {
    withinMs,
    everyMs: 100,
    what: `containers of ${part} on all hosts`,
  });
}

export async function runningOnAll(hosts: readonly LocalHost[]): Promise<readonly string[]> {
  return (await Promise.all(hosts.filter((host) => host.isOn).map(runningOn))).flat();
}

/** Waits until exactly `count` containers whose name contains `part` are running. */
export async function untilRunning(
  hosts: readonly LocalHost[],
  part: string,
  count: number,
  withinMs: number,
): Promise<void> {
  await eventually(
    async () => {
      const found = (await runningOnAll(hosts)).filter((name) => name.includes(part)).length;
      if (found !== count)
        throw new Error(`${found} of ${count} containers of ${part} are running`);
      return true;
    },
    { withinMs, everyMs: 50, what: `${count} containers of ${part}` },
  );
}

/** Returns the index of the host that runs a container whose name contains `part`. */
export async function hostRunning(hosts: readonly LocalHost[], part: string): Promise<number> {
  for (const host of hosts.filter((one) => one.isOn)) {
    if ((await runningOn(host)).some((name) => name.includes(part))) return host.index;
  }
  throw new Error(`${part} is not running on any host`);
}
