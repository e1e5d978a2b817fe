/**
 * An image that reports what a container sees: which service answers each name and port, its files and its variables.
 * A project's report adds the start order and exit codes, which the engine records.
 */
import Docker from 'dockerode';
import type { LocalHost } from '../../../bootstrap/local-cluster/local-host.ts';
import { makeImage } from '../../testbed/image.ts';

export const probeImage = 'demo/probe:1';

/** A server listens on port 80, which its service may declare, and on 81, which it never does. A job takes a second. */
const main = `#!/bin/sh
trap exit TERM
rm -rf /tmp/*
[ ! -d /data ] || if [ -n "$EXIT" ]; then echo ran >>/data/job; else echo started >"/data/\${ID#*/}"; fi
[ -z "$EXIT" ] || { sleep 1; exit "$EXIT"; }
echo "$ID" >/www/id
httpd -p 80 -h /www
httpd -p 81 -h /www
sleep 1
touch /tmp/ready
while :; do sleep 86400 & wait $!; done
`;

/** Port 80 is asked at the address that the name had when it first answered, as a program that resolves it once does. */
const report = `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
ask() { timeout 4 wget -O- "http://$1/id" 2>"/tmp/log.$2" || echo none; }
for name in $NAMES; do
  (
    answer=$(ask "$name:81" "$name")
    [ "$answer" = none ] || [ -e "/tmp/address.$name" ] ||
      sed -n 's/^Connecting.*(\\(.*\\):81)$/\\1/p' "/tmp/log.$name" >"/tmp/address.$name"
    echo "name $name:81=$answer"
    [ ! -s "/tmp/address.$name" ] || echo "name $name:80=$(ask "$(cat "/tmp/address.$name")" "$name")"
  ) &
done
wait
echo "variable=$SHOWN"
echo "files=$(cd /data 2>/dev/null && grep . * | tr '\\n' ' ')"
`;

/** Connects to all targets in the query at once, and prints who answered. */
const reach = `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
for target in $(echo "$QUERY_STRING" | tr , ' '); do timeout 4 wget -qO- "http://$target/id" 2>/dev/null & done
wait
`;

export function makeProbeImage(host: LocalHost): Promise<string> {
  const files = { '/bin/probe': main, '/www/cgi-bin/report': report, '/www/cgi-bin/reach': reach };
  return makeImage(host, probeImage, { files, command: ['/bin/probe'] });
}

export interface ProbeContainer {
  readonly host: LocalHost;
  readonly project: string;
  readonly service: string;
  readonly version: string;
  readonly state: string;
  readonly exitCode: number;
  readonly startedMs: number;
  readonly finishedMs: number;
  /** Its address on each of its networks. */
  readonly addresses: readonly string[];
}

/** Lists the containers of these projects that have been started, on every host that is on. */
export async function probeContainers(
  hosts: readonly LocalHost[],
  projects: readonly string[],
): Promise<readonly ProbeContainer[]> {
  const onHost = async (host: LocalHost): Promise<ProbeContainer[]> => {
    const docker = new Docker({ socketPath: `${host.rootPath}/run/docker.sock` });
    const all = await docker.listContainers({ all: true });
    const started = all.filter(
      ({ State, Names: [name = ''] }) =>
        State !== 'created' && projects.some((one) => new RegExp(`[/-]${one}(-|$)`).test(name)),
    );
    const infos = await Promise.all(started.map(({ Id }) => docker.getContainer(Id).inspect()));
    return infos.map(({ Config, State, NetworkSettings }) => {
      const variable = (name: string): string =>
        Config.Env.find((one) => one.startsWith(`${name}=`))?.slice(name.length + 1) ?? '';
      const [project = '', service = ''] = variable('ID').split('/');
      return {
        host,
        project,
        service,
        version: variable('VERSION'),
        state: State.Status,
        exitCode: State.ExitCode,
        startedMs: Date.parse(State.StartedAt),
        finishedMs: Date.parse(State.FinishedAt),
        addresses: Object.values(NetworkSettings.Networks).map(({ IPAddress }) => IPAddress),
      };
    });
  };
  return (await Promise.all(hosts.filter(({ isOn }) => isOn).map(onHost))).flat();
}

/** Returns what the running containers see, as sorted lines such as 'web name db:81=shop/db'. */
export async function reportOf(containers: readonly ProbeContainer[]): Promise<string[]> {
  const running = containers.filter(({ state }) => state === 'running');
  const reports = await Promise.all(
    running.map(async ({ host, service, addresses: [address] }) => {
      const url = `http://${address}/cgi-bin/report`;
      const text = await host.mustExec(['busybox', 'wget', '-qO-', url], { timeoutMs: 20_000 });
      return text.split('\n').flatMap((line) => (line === '' ? [] : `${service} ${line}`));
    }),
  );
  return reports.flat().toSorted();
}

/**
 * Returns which containers can connect to which services, as sorted lines such as 'shop/web > shop/db'. Each tries every
 * address of the containers on its host, and all of `targets`.
 */
export async function connectedPairs(
  containers: readonly ProbeContainer[],
  targets: readonly string[] = [],
): Promise<string[]> {
  const running = containers.filter(({ state }) => state === 'running');
  const pairs = await Promise.all(
    running.map(async ({ host, project, service, addresses: [address] }) => {
      const local = running.flatMap((one) => (one.host === host ? one.addresses : []));
      const query = [...local.map((one) => `${one}:81`), ...targets].join();
      const url = `http://${address}/cgi-bin/reach?${query}`;
      const text = await host.mustExec(['busybox', 'wget', '-qO-', url], { timeoutMs: 30_000 });
      const answers = new Set(text.split('\n').filter((line) => line !== ''));
      return [...answers].map((answer) => `${project}/${service} > ${answer}`);
    }),
  );
  return pairs.flat().toSorted();
}
