/** Connects to one host of a context, and finds out what it is. */
import { X509Certificate } from 'node:crypto';
import { request } from 'node:https';
import { checkServerIdentity } from 'node:tls';
import { ClusterError, reasonOf } from '../../base/errors.ts';
import type { InfoAnswer } from '../../answers/cluster.ts';
import { clientOver, type Transport } from '../client.ts';
import type { Context, ContextHost } from './saved.ts';
import { connectBySsh } from './ssh.ts';
import type { TypedClient } from '../../commands/client.ts';
import type { Terminal } from '../../commands/terminal.ts';

export const connectMsMax = 5_000;
const responseMsMax = 10_000;

export interface Connection extends ContextHost {
  readonly transport: Transport;
  /** Null if the host requires a login first. */
  readonly info: InfoAnswer | null;
}

/** Rejects with the reason why the host cannot be used. */
export async function connectTo(
  context: Context,
  host: ContextHost,
  terminal: Terminal,
): Promise<Connection> {
  const url = new URL(host.url);
  const explain = (error: unknown): ClusterError =>
    new ClusterError('CONNECTION_LOST', { url: host.url, reason: reasonOf(error) }, error);
  const transport: Transport = {
    ...(url.protocol === 'ssh:'
      ? await connectBySsh(url, terminal, connectMsMax)
      : overHttps(url, context.caPem)),
    explain,
    explainLoss: explain,
  };
  try {
    return { ...host, transport, info: await identify(context, transport, host.token) };
  } catch (error) {
    transport.close?.();
    throw error;
  }
}

/** Asks a host for its identity, and rejects unless it is a member of the context's cluster and environment. */
export async function identify(
  { operator, clusterId, env }: Context,
  transport: Transport,
  token: string | undefined,
): Promise<InfoAnswer | null> {
  let info: InfoAnswer;
  try {
    const client = clientOver(transport, { operator, token }) as TypedClient;
    info = await client.call('cluster/info', {}, { timeoutMs: responseMsMax });
  } catch (error) {
    if (!(error instanceof ClusterError && error.code === 'LOGIN_REQUIRED'))
      throw new Error(failureOf(error), { cause: error });
    // Check this before a login sends the passphrase. Earlier releases do not name their environment.
    assertEnvironment(error.details['env'] ?? env, env);
    return null;
  }
  if (!info?.isMember) throw new Error(info?.trouble ?? 'the host is not in a cluster');
  if (clusterId !== '' && info.clusterId !== clusterId)
    throw new Error(`the host belongs to another cluster, ${info.clusterName}`);
  assertEnvironment(info.env, env);
  return info;
}

function assertEnvironment(actual: unknown, wanted: string): void {
  if (wanted !== '' && actual !== wanted)
    throw new Error(`the host is in environment ${String(actual)}, not in ${wanted}`);
}

function failureOf(error: unknown): string {
  if (!(error instanceof ClusterError)) return reasonOf(error);
  if (error.code === 'INTERNAL') return 'the response is not from a Trellis daemon';
  if (error.code !== 'CONNECTION_LOST') return error.message;
  const { code = '', port } = error.cause as { code?: string; port?: number };
  if (/SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)|CERT_SIGNATURE/.test(code))
    return "its certificate is not trusted; add the context with --ca and this cluster's CA certificate";
  return reasonOf(error.cause) + (port === 443 ? '; the API of a host is on port 8443' : '');
}

export function overHttps(url: URL, ca: string | undefined): Omit<Transport, 'explain'> {
  // Every host's certificate has the cluster's internal name, so any address works, also one behind NAT.
  const cluster = ca && /^CN=([a-z0-9-]+)$/m.exec(new X509Certificate(ca).subject)?.[1];
  const checkName: typeof checkServerIdentity = (name, certificate) =>
    cluster && !checkServerIdentity(`${cluster}.trellis.internal`, certificate)
      ? undefined
      : checkServerIdentity(name, certificate);
  return {
    request: (options) => {
      const outgoing = request(url, {
        ...options,
        ca,
        agent: false,
        checkServerIdentity: checkName,
      });
      const timer = setTimeout(
        () => outgoing.destroy(new Error('the connection timed out')),
        connectMsMax,
      ).unref();
      return outgoing.on('socket', (socket) =>
        socket.once('secureConnect', () => {
          clearTimeout(timer);
          socket.setKeepAlive(true, connectMsMax);
        }),
      );
    },
  };
}
