/** Limits the CPU and memory of a build's steps. The legacy builder has flags for that, and BuildKit needs a cgroup. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseDockerSize } from '../../../crdt/compose/docker-size.ts';
import { ClusterError, invalid, reasonOf } from '../../base/errors.ts';
import type { Run } from '../../commands/spec.ts';
import type { Terminal } from '../../commands/terminal.ts';

/** An absent field is no limit. */
export interface BuildLimits {
  readonly memoryBytes?: number | undefined;
  readonly cpu?: number | undefined;
}

export interface LimitedBuild {
  readonly flags: readonly string[];
  release(): void;
}

const cgroupRoot = '/sys/fs/cgroup';
const periodUs = 100_000;

const withoutLimits =
  'have an admin run `trellis env set build.memory off` and `trellis env set build.cpu off`';

/** Reads `--build-cpu` and `--build-memory`. Returns null if there is neither. */
export function buildLimitsOf({
  params: { buildCpu, buildMemory },
  options,
}: Run): BuildLimits | null {
  if (buildCpu === undefined && buildMemory === undefined) return null;
  if (options.context !== undefined)
    throw invalid('--build-cpu and --build-memory work only on a host of the cluster');
  const memoryBytes = typeof buildMemory === 'string' ? parseDockerSize(buildMemory) : undefined;
  if (memoryBytes === null || memoryBytes === 0)
    throw invalid('--build-memory must be a size such as 4Gi');
  return { memoryBytes, cpu: buildCpu === undefined ? undefined : Number(buildCpu) };
}

/** Says how the limits have caused a build to fail with this output, or returns undefined. */
export function explainByLimits(
  { memoryBytes }: BuildLimits,
  output: string,
  isBuildKitAvoided: boolean,
): string | undefined {
  if (memoryBytes && /code: 137\b|\bKilled\b|SIGKILL|cannot allocate memory/.test(output))
    return `a step was killed, probably for exceeding the memory limit of ${Math.round(memoryBytes / 2 ** 20)} MiB; an admin can raise it with \`trellis env set build.memory SIZE\``;
  if (
    isBuildKitAvoided &&
    /BuildKit|parse error|unknown flag|failed to parse platform/i.test(output)
  )
    return `Docker before version 23 cannot limit BuildKit, so the legacy builder was used; upgrade Docker, or ${withoutLimits}`;
  return undefined;
}

/** Before version 23, Docker accepts `--cgroup-parent` for BuildKit and ignores it. */
export function canLimitBuildKit(env: Terminal['env']): boolean {
  const args = ['version', '--format={{.Client.Version}} {{.Server.Version}}'];
  const { stdout } = spawnSync('docker', args, { env, encoding: 'utf8' });
  return stdout.split(' ').every((version) => Number.parseInt(version) >= 23);
}

export function limitLegacyBuilder({ memoryBytes, cpu }: BuildLimits): LimitedBuild {
  const flags = [
    ...(memoryBytes ? [`--memory=${memoryBytes}`, `--memory-swap=${memoryBytes}`] : []),
    ...(cpu ? [`--cpu-period=${periodUs}`, `--cpu-quota=${Math.round(cpu * periodUs)}`] : []),
  ];
  return { flags, release: () => {} };
}

/** BuildKit takes a path and no systemd slice, whichever cgroup driver the engine has. Throws CONFLICT. */
export function limitBuildKit({ memoryBytes, cpu }: BuildLimits, service: string): LimitedBuild {
  const name = `trellis-build-${service}`;
  const isV2 = existsSync(join(cgroupRoot, 'cgroup.controllers'));
  const hierarchies = isV2 ? [''] : readdirSync(cgroupRoot);
  const release = (): void => {
    for (const one of hierarchies) removeCgroup(join(cgroupRoot, one, name));
  };
  const set = (file: string, value: string | number, isOptional = false): void => {
    const [controller = ''] = file.split('.');
    const directory = join(cgroupRoot, isV2 ? '' : controller, name);
    mkdirSync(directory, { recursive: true });
    // With the controller enabled below, systemd cannot disable it above.
    for (const at of isV2 ? [cgroupRoot, directory] : [])
      writeFileSync(join(at, 'cgroup.subtree_control'), `+${controller}`);
    if (!isOptional || existsSync(join(directory, file)))
      writeFileSync(join(directory, file), String(value), { flag: 'r+' });
  };
  try {
    // A build that was killed has left its cgroup.
    release();
    if (memoryBytes) {
      set(isV2 ? 'memory.max' : 'memory.limit_in_bytes', memoryBytes);
      set(isV2 ? 'memory.swap.max' : 'memory.memsw.limit_in_bytes', isV2 ? 0 : memoryBytes, true);
    }
    if (cpu) set(isV2 ? 'cpu.max' : 'cpu.cfs_quota_us', Math.round(cpu * periodUs));
  } catch (error) {
    const reason = `cannot limit the build of ${service}: ${reasonOf(error)}`;
    const todo = `enable the cgroup controllers for CPU and memory, or ${withoutLimits}`;
    throw new ClusterError('CONFLICT', { reason, todo, isTemporary: true }, error);
  }
  return { flags: [`--cgroup-parent=/${name}`], release };
}

function removeCgroup(directory: string): void {
  if (!existsSync(directory)) return;
  for (const entry of readdirSync(directory, { withFileTypes: true }))
    if (entry.isDirectory()) removeCgroup(join(directory, entry.name));
  rmdirSync(directory);
}
