/** Detects the container engine and related tools, and their versions. */
import { execFile } from 'node:child_process';
import { stat } from 'node:fs/promises';
import http from 'node:http';
import path from 'node:path';
import type { InventoryFact } from '../../crdt/facts/inventory-fact.ts';

/** The arguments that make each tool print its version. The first version-like string in the output is used. */
const versionArgs: Readonly<Record<string, readonly string[]>> = {
  docker: ['--version'],
  iptables: ['--version'],
  nft: ['--version'],
  ip: ['-V'],
  conntrack: ['--version'],
  systemctl: ['--version'],
  'rc-service': ['--version'],
  curl: ['--version'],
  openssl: ['version'],
  haproxy: ['-v'],
};

const askTimeoutMs = 2_000;
const outputBytesMax = 64 << 10;
const engineTimeoutMs = 2_000;

/** Caches tool versions by file size and modification time, so that a refresh only runs a tool if it was replaced. */
export class ToolVersions {
  readonly #known = new Map<string, { stamp: string; version: string }>();
  readonly #dirs: readonly string[];

  readonly #timeoutMs: number;

  /** `dirs` lists the directories to search, in order. */
  constructor(dirs: readonly string[], timeoutMs = askTimeoutMs) {
    this.#dirs = dirs;
    this.#timeoutMs = timeoutMs;
  }

  /** Returns each tool's version: null if it is not installed, or 'unknown' if it does not report one. */
  async read(): Promise<Record<string, string | null>> {
    const entries = Object.entries(versionArgs).map(
      async ([tool, args]) => [tool, await this.#versionOf(tool, args)] as const,
    );
    return Object.fromEntries(await Promise.all(entries));
  }

  async #versionOf(tool: string, args: readonly string[]): Promise<string | null> {
    const found = await this.#find(tool);
    if (found === null) return null;
    const known = this.#known.get(tool);
    if (known?.stamp === found.stamp) return known.version;
    const version = await queryVersion(found.file, args, this.#timeoutMs);
    // Do not cache a timeout, which may be due to a stalled host.
    if (version === null) return 'unknown';
    this.#known.set(tool, { stamp: found.stamp, version });
    return version;
  }

  async #find(tool: string): Promise<{ file: string; stamp: string } | null> {
    for (const dir of this.#dirs) {
      const file = path.join(dir, tool);
      const info = await stat(file).catch(() => null);
      if (info?.isFile()) return { file, stamp: `${file} ${info.size} ${info.mtimeMs}` };
    }
    return null;
  }
}

/** Adds the system directories to PATH, because a daemon started by a service manager may not have them. */
export function toolDirs(pathVariable: string): readonly string[] {
  const dirs = [
    ...pathVariable.split(path.delimiter),
    '/usr/local/sbin',
    '/usr/local/bin',
    '/usr/sbin',
    '/usr/bin',
    '/sbin',
    '/bin',
  ];
  return [...new Set(dirs.filter((dir) => dir.startsWith('/')))];
}

/** Runs a tool and extracts its version. Returns null on a timeout. */
function queryVersion(
  file: string,
  args: readonly string[],
  timeoutMs: number,
): Promise<string | null> {
  const options = {
    timeout: timeoutMs,
    maxBuffer: outputBytesMax,
    env: { PATH: process.env['PATH'], LC_ALL: 'C' },
  };
  return new Promise((resolve) => {
    execFile(file, args, options, (error, stdout, stderr) => {
      if (error?.killed === true) return resolve(null);
      resolve(/\d+\.\d+[\w.+~-]*|\b\d{2,}\b/.exec(stdout + stderr)?.[0] ?? 'unknown');
    });
  });
}

/** Returns the engine endpoint from DOCKER_HOST, or Docker's default. */
export function engineEndpoint(environment: Readonly<Record<string, string | undefined>>): string {
  return environment['DOCKER_HOST'] || 'unix:///var/run/docker.sock';
}

/** Returns the path of a Unix socket endpoint, or null for other endpoints. */
export function socketOf(endpoint: string): string | null {
  return endpoint.startsWith('unix://') ? endpoint.slice('unix://'.length) : null;
}

/**
 * Queries the engine's version. The state is `absent` if nothing listens, and `hung` if there is no usable response in
 * time. Never rejects.
 */
export function queryEngine(endpoint: string): Promise<InventoryFact['engine']> {
  const unanswered = { endpoint, version: null, apiVersion: null };
  const target = requestTarget(endpoint);
  if (target === null) return Promise.resolve({ ...unanswered, state: 'absent' });
  return new Promise((resolve) => {
    const request = http.get(
      { ...target, path: '/version', timeout: engineTimeoutMs },
      (response) => {
        let text = '';
        response.setEncoding('utf8');
        response.on('data', (chunk: string) => {
          text += chunk;
          if (text.length > outputBytesMax) request.destroy();
        });
        response.on('end', () => resolve(parseEngine(endpoint, text)));
        response.on('error', () => resolve({ ...unanswered, state: 'hung' }));
        response.on('close', () => resolve({ ...unanswered, state: 'hung' }));
      },
    );
    request.on('timeout', () => request.destroy(new Error('timeout')));
    request.on('error', (error: NodeJS.ErrnoException) => {
      const isAbsent = ['ENOENT', 'ECONNREFUSED', 'EACCES', 'ENOTFOUND'].includes(error.code ?? '');
      resolve({ ...unanswered, state: isAbsent ? 'absent' : 'hung' });
    });
  });
}

function parseEngine(endpoint: string, text: string): InventoryFact['engine'] {
  try {
    const { Version, ApiVersion } = JSON.parse(text) as { Version?: unknown; ApiVersion?: unknown };
    if (typeof Version !== 'string') throw new Error('the response contains no version');
    const apiVersion = typeof ApiVersion === 'string' ? ApiVersion : null;
    return { state: 'ok', endpoint, version: Version, apiVersion };
  } catch {
    // Something responded, but it is not a usable container engine.
    return { state: 'hung', endpoint, version: null, apiVersion: null };
  }
}

function requestTarget(endpoint: string): http.RequestOptions | null {
  const socketPath = socketOf(endpoint);
  if (socketPath !== null) return { socketPath };
  const url = URL.parse(endpoint.replace(/^tcp:/, 'http:'));
  return url?.protocol === 'http:' ? { host: url.hostname, port: url.port || 2375 } : null;
}
