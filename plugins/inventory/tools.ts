/** Detects the container engine and related tools, and their versions. */
import http from 'node:http';
import type { InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import { findProgram } from '../shared/find-program.ts';

const networkTools = ['iptables', 'nft', 'ip', 'conntrack'];
const tools = ['docker', ...networkTools, 'systemctl', 'rc-service', 'curl', 'openssl', 'haproxy'];
/** A daemon that a service manager started may not have these in its PATH. */
const systemPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

const outputBytesMax = 64 << 10;
const engineTimeoutMs = 2_000;

/** Returns each tool's version: null if it is not installed, or 'unknown' if it does not report one. */
export async function toolVersions(
  path = `${process.env['PATH'] ?? '/bin'}:${systemPath}`,
  timeoutMs = 2_000,
): Promise<Record<string, string | null>> {
  const entries = tools.map(async (tool) => {
    const found = await findProgram(tool, { path, timeoutMs });
    return [tool, found && (found.version ?? 'unknown')] as const;
  });
  return Object.fromEntries(await Promise.all(entries));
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
