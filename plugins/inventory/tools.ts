/** Detects the container engine and related tools, and their versions. */
import http from 'node:http';
import type { InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import { findProgram } from '../shared/find-program.ts';
import { textOrNull } from '../../crdt/shapes.ts';
import { z } from 'zod';

const networkTools = ['iptables', 'nft', 'ip', 'conntrack'];
const tools = ['docker', ...networkTools, 'systemctl', 'rc-service', 'curl', 'openssl', 'haproxy'];
/** A daemon that a service manager started may not have these in its PATH. */
const systemPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

const outputBytesMax = 64 << 10;
const engineTimeoutMs = 2_000;
const versionShape = z.object({ Version: z.string(), ApiVersion: textOrNull });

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

/** Returns the path of a Unix socket endpoint, or null for other endpoints. */
export function socketOf(endpoint: string): string | null {
  return endpoint.startsWith('unix://') ? endpoint.slice('unix://'.length) : null;
}

/**
 * Queries the engine's version. The state is `absent` if nothing listens, and `hung` if there is no usable response in
 * time. Never rejects.
 */
export async function queryEngine(endpoint: string): Promise<InventoryFact['engine']> {
  const unanswered = { endpoint, version: null, apiVersion: null };
  const target = requestTarget(endpoint);
  if (target === null) return { ...unanswered, state: 'absent' };
  try {
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      const request = http.get({ ...target, path: '/version', timeout: engineTimeoutMs }, resolve);
      request.on('error', reject).on('timeout', () => request.destroy(new Error('timeout')));
    });
    let text = '';
    for await (const chunk of response.setEncoding('utf8')) {
      text += chunk as string;
      if (text.length > outputBytesMax) throw new Error('the response is too large');
    }
    const { Version: version, ApiVersion: apiVersion } = versionShape.parse(JSON.parse(text));
    return { state: 'ok', endpoint, version, apiVersion };
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    const isAbsent = ['ENOENT', 'ECONNREFUSED', 'EACCES', 'ENOTFOUND'].includes(code);
    return { ...unanswered, state: isAbsent ? 'absent' : 'hung' };
  }
}

function requestTarget(endpoint: string): http.RequestOptions | null {
  const socketPath = socketOf(endpoint);
  if (socketPath !== null) return { socketPath };
  const url = URL.parse(endpoint.replace(/^tcp:/, 'http:'));
  return url?.protocol === 'http:' ? { host: url.hostname, port: url.port || 2375 } : null;
}
