/** Lists, stops and starts the containers that Trellis does not manage. */
import type { ContainerInspectInfo, ImageInspectInfo } from 'dockerode';
import { z } from 'zod';
import type { Parsed } from '../../crdt/shapes.ts';
import { mustRunTool, runTool } from '../../daemon/system/tools.ts';
import type { Timers } from '../timers.ts';

export type Container = ContainerInspectInfo;

/** All that is needed to start a container again. Lower ranks start first. */
export const originalShape = z.object({
  id: z.string(),
  restart: z.string(),
  rank: z.int(),
  wasRunning: z.boolean(),
});
export type Original = Parsed<typeof originalShape>;

const slow = { timeoutMs: 3_600_000 };

export function docker(...args: readonly string[]): Promise<string> {
  return mustRunTool('docker', args, slow);
}

export async function containerIds(...options: readonly string[]): Promise<readonly string[]> {
  return (await mustRunTool('docker', ['ps', '--quiet', '--no-trunc', ...options]))
    .split('\n')
    .filter(Boolean);
}

async function inspect<Info>(kind: string, ids: readonly string[]): Promise<Info[]> {
  if (ids.length === 0) return [];
  // If an object has been removed since, the command fails but still prints the others.
  const { stdout, stderr } = await runTool('docker', [kind, 'inspect', ...ids]);
  if (!stdout.includes(kind === 'image' ? '[' : '{')) throw new Error(stderr);
  return JSON.parse(stdout) as Info[];
}

export async function inspectContainers(): Promise<readonly Container[]> {
  const all = await inspect<Container>('container', await containerIds('--all'));
  const images = await inspect<ImageInspectInfo>('image', [
    ...new Set(all.map(({ Image }) => Image)),
  ]);
  return all.map((container) => {
    const inherited = images.find(({ Id }) => Id === container.Image)?.Config?.Labels ?? {};
    const Labels = withoutClaims(container.Config.Labels, inherited);
    return { ...container, Config: { ...container.Config, Labels } };
  });
}

type Labels = Readonly<Record<string, string>>;

/** A container inherits its image's labels, with which any image could join a project and name files for root to read. */
function withoutClaims(labels: Labels, ofImage: Labels): Record<string, string> {
  const hash = 'com.docker.compose.config-hash';
  const isFromCompose = hash in labels && labels[hash] !== ofImage[hash];
  const isClaim = (name: string, value: string): boolean =>
    name.startsWith('com.docker.compose.') &&
    (isFromCompose
      ? name.endsWith('.environment_file') && value === ofImage[name]
      : name in ofImage);
  return Object.fromEntries(
    Object.entries(labels).filter(([name, value]) => !isClaim(name, value)),
  );
}

export async function inspectImage(
  name: string,
  ...options: readonly string[]
): Promise<ImageInspectInfo | undefined> {
  const { code, stdout } = await runTool('docker', ['image', 'inspect', ...options, '--', name]);
  return code === 0 ? (JSON.parse(stdout) as ImageInspectInfo[])[0] : undefined;
}

export function envOf({ Config }: Container): ReadonlyMap<string, string> {
  return new Map(
    (Config.Env ?? []).flatMap((one) =>
      one.includes('=') ? [one.split(/=(.*)/s, 2) as [string, string]] : [],
    ),
  );
}

interface PortBinding {
  /** As in `80/tcp`. */
  readonly container: string;
  readonly host: string;
  readonly address: string;
  readonly isPublic: boolean;
}

export function portBindingsOf({ HostConfig }: Container): readonly PortBinding[] {
  const all = (HostConfig.PortBindings ?? {}) as Record<
    string,
    { HostIp: string; HostPort: string }[] | null
  >;
  return Object.entries(all).flatMap(([container, bindings]) =>
    (bindings ?? []).map(({ HostIp: address, HostPort: host }) => ({
      container,
      host,
      address,
      isPublic: ['', '0.0.0.0', '::'].includes(address),
    })),
  );
}

/** Returns the host's port for a container's port, if that is 80 or 443 on all addresses, or on the host's network. */
export function publicPortOf(container: Container, port: string): string | undefined {
  if (container.HostConfig.NetworkMode === 'host') return port;
  return portBindingsOf(container).find(
    (one) => one.container === `${port}/tcp` && one.isPublic && /^(80|443)$/.test(one.host),
  )?.host;
}

export function composeLabel({ Config }: Container, name: string): string {
  return Config.Labels[`com.docker.compose.${name}`] ?? '';
}

export function nameOf({ Name }: Container): string {
  return Name.slice(1);
}

/** Leaves out the containers of `docker compose run`. */
export function composeProjects(
  all: readonly Container[],
): ReadonlyMap<string, readonly Container[]> {
  const own = all.filter((one) => composeLabel(one, 'oneoff') === 'False' && !isManaged(one));
  return Map.groupBy(own, (one) => composeLabel(one, 'project'));
}

export function isManaged({ Config }: Container): boolean {
  return 'trellis.service' in Config.Labels;
}

export function originalOf({ Id, HostConfig, State }: Container, rank: number): Original {
  const { Name = '', MaximumRetryCount = 0 } = HostConfig.RestartPolicy ?? {};
  const restart = MaximumRetryCount > 0 ? `${Name}:${MaximumRetryCount}` : Name || 'no';
  return { id: Id, restart, rank, wasRunning: State.Running };
}

function byRank(all: readonly Original[]): readonly (readonly string[])[] {
  const ranks = Map.groupBy(
    all.toSorted((a, b) => a.rank - b.rank),
    ({ rank }) => rank,
  );
  return [...ranks.values()].map((group) => group.map(({ id }) => id));
}

export async function stopOriginals(all: readonly Original[]): Promise<void> {
  if (all.length === 0) return;
  // With `restart: always`, a stopped container would start again at the next boot.
  await docker('update', '--restart=no', ...all.map(({ id }) => id));
  for (const ids of byRank(all).toReversed()) await docker('stop', ...ids);
}

export async function startOriginals(all: readonly Original[], timers: Timers): Promise<void> {
  const existing = await containerIds('--all');
  const left = all.filter(({ id }) => existing.includes(id));
  // The engine may still be carrying out the request of a daemon that was killed.
  await stopOriginals(left);
  for (const { id, restart } of left) await docker('update', `--restart=${restart}`, id);
  const started: string[] = [];
  for (const ids of byRank(left.filter(({ wasRunning }) => wasRunning))) {
    const isReady = async (): Promise<boolean> =>
      !(await containerIds('--filter=health=starting')).some((id) => started.includes(id));
    await timers.poll({ everyMs: 250, timeoutMs: 35_000, signal: timers.stopped }, isReady);
    await docker('start', ...ids);
    started.push(...ids);
  }
}
