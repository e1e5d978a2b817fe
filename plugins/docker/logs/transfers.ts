/** The sessions behind `trellis cp` and `trellis forward`. They need no program in the container. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { posix } from 'node:path';
import { addAbortSignal, PassThrough, type Duplex, type Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Container } from 'dockerode';
import type { ContainerRuntime, ExecSession } from '../../container-runtime.ts';
import { hostError } from '../../shared/host-error.ts';
import type { Engine } from '../engine/engine.ts';
import { reasonOf, unlessMissing } from '../engine/errors.ts';
import { waitForDrain } from './sessions.ts';

/** The bit for a directory in the file modes of the engine's API. */
const directoryMode = 2 ** 31;

type Lstat = (path: string) => Promise<PathStat | null>;

interface PathStat {
  readonly mode: number;
  /** The engine resolves it completely. Empty unless the path is a symbolic link. */
  readonly linkTarget?: string;
}

export async function transfer(
  engine: Engine,
  containerId: string,
  { transfer: kind, command: [target = ''], signal }: Parameters<ContainerRuntime['exec']>[1],
): Promise<ExecSession> {
  const container = engine.docker.getContainer(containerId);
  if (kind === 'connect' || kind === 'probe') {
    const socket = await connectTo(engine, container, Number(target), signal);
    return kind === 'probe' ? sessionOf(socket.destroy(), []) : sessionOf(socket, socket);
  }
  const lstat = lstatIn(engine, container);
  const { HostConfig } = await engine.call("list a container's mounts", () => container.inspect());
  await refuseTmpfs(lstat, posix.resolve('/', target), Object.keys(HostConfig.Tmpfs ?? {}));
  const input = addAbortSignal(signal, new PassThrough());
  const found = await statOf(lstat, posix.resolve('/', target));
  if (/\/\.?$/.test(target) && (found?.mode ?? 0) < directoryMode) throw missing(target);
  if (kind === 'upload') {
    const isInto = (found?.mode ?? 0) >= directoryMode;
    const directory = isInto ? target : posix.dirname(target);
    if ((await statOf(lstat, directory)) === null) throw missing(directory);
    return sessionOf(input, [], () =>
      upload(container, input, directory, isInto ? null : posix.basename(target)),
    );
  }
  if (found === null) throw missing(target);
  const archive = await engine.call(`read ${target}`, () => container.getArchive({ path: target }));
  return sessionOf(input, addAbortSignal(signal, archive as Readable));
}

function sessionOf(
  input: Duplex,
  output: AsyncIterable<Uint8Array> | [],
  finish?: () => Promise<void>,
): ExecSession {
  // The output or `finish` reports the same error.
  input.on('error', () => undefined);
  return {
    output: (async function* () {
      try {
        for await (const bytes of output) yield { stream: 'stdout', bytes } as const;
        await finish?.();
      } catch (error) {
        throw hostError(`the transfer failed: ${reasonOf(error)}`, 'fix the cause, and try again');
      }
    })(),
    write: async (bytes) => {
      if (input.writable && !input.write(bytes)) await waitForDrain(input);
    },
    end: () => void input.end(),
    resize: () => Promise.resolve(),
    exitCode: () => Promise.resolve(0),
  };
}

/** The engine would use the directory that the mount hides, and report success. */
async function refuseTmpfs(lstat: Lstat, path: string, tmpfs: readonly string[]): Promise<void> {
  const paths = [path, ...tmpfs].map((one) => posix.resolve('/', one));
  const [real, ...mounts] = await Promise.all(paths.map((one) => realPath(lstat, one)));
  if (['/dev', '/proc', '/sys', ...mounts].some((one) => `${real}/`.startsWith(`${one}/`)))
    throw hostError(
      `${path} is in memory, where the engine cannot copy files`,
      'use `trellis exec` with `cat` or `tar`',
    );
}

/** Resolves the symbolic links in an absolute path, which need not exist. */
async function realPath(lstat: Lstat, path: string): Promise<string> {
  if (path === '/') return path;
  const parent = await realPath(lstat, posix.dirname(path));
  const entry = posix.join(parent, posix.basename(path));
  return (await lstat(entry))?.linkTarget || entry;
}

function missing(path: string): Error {
  return hostError(
    `the container has no ${path}`,
    'check the path, which starts at its root directory',
  );
}

/** Follows a symbolic link. Returns null if the path does not exist. */
async function statOf(lstat: Lstat, path: string): Promise<PathStat | null> {
  const found = await lstat(path);
  return found?.linkTarget ? await lstat(found.linkTarget) : found;
}

function lstatIn(engine: Engine, container: Container): Lstat {
  return async (path) => {
    const ask = () => container.infoArchive({ path }) as Promise<IncomingMessage>;
    const response = await unlessMissing(engine.call(`look up ${path}`, ask));
    if (response === null) return null;
    const header = String(response.resume().headers['x-docker-container-path-stat']);
    return JSON.parse(Buffer.from(header, 'base64').toString()) as PathStat;
  };
}

/** Unpacks an archive into a directory for the container's user. `name` replaces the name of its top entry. */
async function upload(
  container: Container,
  input: Readable,
  path: string,
  name: string | null,
): Promise<void> {
  const tar = await import('tar-stream');
  const [entries, renamed] = [tar.extract(), tar.pack()];
  const rename = (entry: string): string => entry.replace(/^[^/]+/, (top) => name ?? top);
  const copy = async (): Promise<void> => {
    for await (const entry of entries) {
      const { type, linkname, size, mode, mtime } = entry.header;
      const names = {
        name: rename(entry.header.name),
        linkname: type === 'link' ? rename(linkname!) : linkname,
      };
      const header = { type, size, mode, mtime, ...names };
      if (type === 'file') await pipeline(entry, renamed.entry(header));
      // An existing directory keeps its owner and mode when only contents are copied into it.
      else if (header.name !== './') renamed.entry(header, '');
      entry.resume();
    }
    renamed.finalize();
  };
  const body = new PassThrough();
  const options = { path, copyUIDGID: true, noOverwriteDirNonDir: true };
  try {
    await Promise.all([
      pipeline(input, entries),
      copy(),
      pipeline(renamed, body),
      container.putArchive(body, options),
    ]);
  } finally {
    for (const stream of [input, body]) stream.destroy();
  }
}

async function connectTo(
  engine: Engine,
  container: Container,
  port: number,
  signal: AbortSignal,
): Promise<ReturnType<typeof connect>> {
  const { HostConfig, NetworkSettings } = await engine.call("find a container's address", () =>
    container.inspect(),
  );
  const [mode, other] = (HostConfig.NetworkMode ?? '').split(':');
  if (other !== undefined)
    return await connectTo(engine, engine.docker.getContainer(other), port, signal);
  const addresses = Object.values(NetworkSettings.Networks).map(({ IPAddress }) => IPAddress);
  const host = mode === 'host' ? '127.0.0.1' : addresses.find(Boolean);
  try {
    if (host === undefined) throw new Error('it has no network');
    const socket = connect({ host, port, signal, allowHalfOpen: true, noDelay: true });
    await once(socket, 'connect');
    return socket;
  } catch (error) {
    throw hostError(
      `cannot connect to port ${port} of the container: ${reasonOf(error)}`,
      'check that the service listens on 0.0.0.0 and on that port',
    );
  }
}
