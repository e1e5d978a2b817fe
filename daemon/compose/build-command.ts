/** Builds the images of a Compose project locally by running `docker build`, with its familiar output. */
import { spawn, spawnSync } from 'node:child_process';
import type { ImageBuild } from '../../crdt/compose/image-build.ts';
import type { Run } from '../cli/spec.ts';
import type { Terminal } from '../cli/terminal.ts';
import { ClusterError, reasonOf } from '../errors.ts';

export interface BuildPlace {
  /** The directory of the Compose file, which relative paths are resolved against. */
  readonly directory: string;
  /** The endpoint of the container engine that the daemon uses. */
  readonly endpoint: string;
}

/** How many of the last output lines are kept for a failed build. */
const lastLinesMax = 12;
const lineCharsMax = 500;
/** The first Docker version that uses BuildKit automatically if it is installed. Older versions need DOCKER_BUILDKIT=1. */
const buildKitDefaultSince = 23;

/** Returns the `docker` arguments for a build. */
export function buildArguments(build: ImageBuild): readonly string[] {
  const { image, dockerfile, inline, flags, context } = build;
  const file = inline === undefined ? dockerfile : '-';
  return [
    'build',
    '--tag',
    image,
    ...(file === null ? [] : ['--file', file]),
    ...flags,
    context.startsWith('-') ? `./${context}` : context,
  ];
}

/**
 * Builds one image. Rejects with TOOL_MISSING or BUILD_FAILED; with JSON output, the latter includes the last lines of
 * the build.
 */
export async function buildImage(
  build: ImageBuild,
  place: BuildPlace,
  { terminal, options }: Pick<Run, 'terminal' | 'options'>,
): Promise<void> {
  // On a terminal, Docker draws its own progress display. Otherwise its output is relayed line by line.
  const isDrawn = terminal.isOutTty && process.stderr.isTTY;
  const child = spawn('docker', buildArguments(build), {
    cwd: place.directory,
    env: { ...environment(place, terminal.env), ...build.secrets },
    stdio: ['pipe', isDrawn ? 2 : 'pipe', isDrawn ? 2 : 'pipe'],
  });
  const last: string[] = [];
  const report = (line: string): void => {
    terminal.note(line);
    if (line.trim() === '') return;
    last.push(line.slice(0, lineCharsMax));
    if (last.length > lastLinesMax) last.shift();
  };
  const ends = [child.stdout, child.stderr].map((stream) => eachLine(stream, report));
  // The command may exit before reading all of its input. Its exit code reports the failure.
  child.stdin?.on('error', () => undefined);
  child.stdin?.end(build.inline ?? '');
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once('error', (error) => reject(missing(error)));
    child.once('close', resolve);
  });
  await Promise.all(ends);
  if (code !== 0) throw failed(build, code, { last, isSeen: !options.isJson });
}

function environment(
  { endpoint }: BuildPlace,
  own: Terminal['env'],
): Record<string, string | undefined> {
  return {
    ...own,
    DOCKER_HOST: endpoint,
    ...(own['DOCKER_BUILDKIT'] === undefined && needsBuildKitOptIn(own)
      ? { DOCKER_BUILDKIT: '1' }
      : {}),
    // Use Docker's default builder, because a custom one would not load the image into the container engine.
    BUILDX_BUILDER: undefined,
    // Disable build attestations. They include the build time, which would make every rebuilt image different.
    BUILDX_NO_DEFAULT_ATTESTATIONS: '1',
    DOCKER_CLI_HINTS: 'false',
  };
}

function needsBuildKitOptIn(env: Terminal['env']): boolean {
  const { stdout, error } = spawnSync('docker', ['--version'], { env, encoding: 'utf8' });
  if (error !== undefined) throw missing(error);
  const [, major = ''] = /^Docker version (\d+)\./.exec(stdout) ?? [];
  return major !== '' && Number(major) < buildKitDefaultSince;
}

async function eachLine(
  stream: NodeJS.ReadableStream | null,
  report: (line: string) => void,
): Promise<void> {
  if (stream === null) return;
  let rest = '';
  stream.setEncoding('utf8');
  for await (const text of stream) {
    const lines = `${rest}${text as string}`.split('\n');
    rest = (lines.pop() ?? '').slice(-lineCharsMax);
    for (const line of lines) report(asDrawn(line));
  }
  if (rest !== '') report(asDrawn(rest));
}

/** Returns the final state of a progress line that overwrites itself with carriage returns. */
function asDrawn(line: string): string {
  return line.replace(/\r+$/, '').replace(/^.*\r/, '');
}

function missing(error: Error): ClusterError {
  if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
    return new ClusterError(
      'COMMAND_FAILED',
      { command: 'docker build', reason: reasonOf(error) },
      error,
    );
  const how =
    '`apt-get install docker-cli` (part of docker.io up to Debian 12), or docker-ce-cli from Docker’s repository';
  return new ClusterError('TOOL_MISSING', { tool: 'the `docker` command', how }, error);
}

function failed(
  { service, image }: ImageBuild,
  code: number | null,
  { last, isSeen }: { readonly last: readonly string[]; readonly isSeen: boolean },
): ClusterError {
  const output = last.join('\n');
  const isUnreachable = /cannot connect to the docker daemon/i.test(output);
  const needsBuildKit =
    /requires BuildKit|BuildKit is (?:enabled|disabled)|unknown flag: --build-context/i.test(
      output,
    );
  const todo = isUnreachable
    ? 'start Docker on this host, or apply from a host that runs it'
    : needsBuildKit
      ? 'install BuildKit (docker-buildx on Debian, or docker-buildx-plugin from Docker’s repository) and apply again'
      : 'fix the Dockerfile or the files that it copies, and apply again';
  const reason = code === null ? 'the build was killed' : `exit code ${code}`;
  return new ClusterError('BUILD_FAILED', {
    image,
    service,
    reason,
    todo,
    // Omit the output if the user has just seen it in the terminal.
    ...(isSeen ? {} : { output: last }),
  });
}
