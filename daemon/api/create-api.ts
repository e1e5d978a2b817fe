/**
 * Serves the HTTP API on two listeners: the unix socket, which is open from startup, and HTTPS, which is open while the
 * host is in a cluster.
 *
 * To protect against unauthenticated clients, it limits connections (in total and per address), body size, and the time
 * for the handshake, the headers and the whole request. Certificates are replaced without closing connections.
 */
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createHttpsServer, type Server as HttpsServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { fastify } from 'fastify';
import { addressGroup } from '../base/address-group.ts';
import { ClusterError, reasonOf } from '../base/errors.ts';
import type { Certificate } from '../trust/certificates.ts';
import type { ApiContext } from './context.ts';
import { EventFollowers } from './events.ts';
import { addRoutes, securityHeaders, type RouteOptions } from './routes.ts';
import { listenOnSocket } from './unix-socket.ts';
import { serveUpgrades } from './upgrade.ts';
import { once } from 'node:events';
import type { SecureContextOptions } from 'node:tls';
import { clientAddress } from './routes.ts';
import { isDisabled } from './routes.ts';
import { JoinRateLimits } from '../trust/limits.ts';
import { isCode } from '../base/system-calls.ts';

const uploadMsMax = 3_600_000;
const defaultLimits = {
  socketConnectionsMax: 512,
  httpsConnectionsMax: 512,
  /**
   * Maximum connections per client address. It is high enough for browsers and proxies, which open several connections,
   * but stops a flood from one machine.
   */
  connectionsPerAddressMax: 64,
  handshakeMsMax: 10_000,
  headersMsMax: 10_000,
  /** Time limit for receiving a request. The response can take as long as the operation does. */
  requestMsMax: 60_000,
  keepAliveMs: 30_000,
  headerBytesMax: 64 << 10,
};

export type ApiLimits = Readonly<typeof defaultLimits>;

export interface Api {
  /** Starts listening on the unix socket. Rejects with SOCKET_IN_USE on failure. */
  openSocket(path: string): Promise<void>;
  /**
   * Starts the HTTPS listener and returns its port, which is useful with port 0. Accepts loopback and wildcard
   * addresses. Rejects with PORT_TAKEN on failure.
   */
  openHttps(options: { address: string; port: number; certificate: Certificate }): Promise<number>;
  /** Replaces the TLS certificate for new connections. */
  setCertificate(certificate: Certificate): void;
  closeHttps(): Promise<void>;
  /** Closes both listeners and all connections, including streams. */
  close(): Promise<void>;
  counters(): ApiCounters;
}

export interface ApiCounters {
  readonly socketConnections: number;
  readonly httpsConnections: number;
  /** Connections rejected by the total or per-address limit. */
  readonly connectionsRefused: number;
  readonly handshakesFailed: number;
  /** HTTPS requests rejected for missing or invalid credentials, or by a rate limit. */
  readonly requestsRefused: number;
  readonly eventFollowers: number;
}

interface Listener {
  readonly server: Server;
  readonly connections: ReadonlySet<Socket>;
  close(): Promise<void>;
}

/** Creates the API server. Tests can override its limits with `changes`. */
export function createApi(context: ApiContext, changes: Partial<ApiLimits> = {}): Api {
  const limits = { ...defaultLimits, ...changes };
  const serverLimits = serverOptions(limits);
  const followers = new EventFollowers(context.clock);
  const counts = { connectionsRefused: 0, handshakesFailed: 0, requestsRefused: 0 };
  let socket: Listener | null = null;
  let https: Listener | null = null;
  const closeHttps = async (): Promise<void> => {
    followers.closeAll();
    const closing = https;
    https = null;
    await closing?.close();
  };
  return {
    openSocket: async (path) => {
      const made = await makeListener({ context, via: 'socket', followers }, (handler) =>
        createServer(serverLimits, handler),
      );
      made.server.maxConnections = limits.socketConnectionsMax;
      await listenOnSocket(made.server, path).catch(async (error: unknown) => {
        await made.close();
        throw error;
      });
      socket = made;
    },
    openHttps: async ({ address, port, certificate }) => {
      const timeouts = { handshakeTimeout: limits.handshakeMsMax, requestTimeout: uploadMsMax };
      const onRefused = (): void => {
        counts.requestsRefused++;
      };
      const logins = new JoinRateLimits(() => context.clock.monotonicMs());
      const options = { context, via: 'https', followers, logins, onRefused } as const;
      const made = await makeListener(options, (handler) =>
        createHttpsServer(
          { ...serverLimits, ...tlsOptions(certificate), ...timeouts },
          withMounts(handler, options, limits.requestMsMax),
        ),
      );
      boundConnections(made.server, limits, counts);
      answerPlainHttp(made, limits.handshakeMsMax);
      await listenOnPort(made, address, port);
      https = made;
      return (made.server.address() as AddressInfo).port;
    },
    setCertificate: (certificate) =>
      (https?.server as HttpsServer | undefined)?.setSecureContext(tlsOptions(certificate)),
    closeHttps,
    close: async () => {
      await Promise.all([closeHttps(), socket?.close()]);
      socket = null;
    },
    counters: () => ({
      socketConnections: socket?.connections.size ?? 0,
      httpsConnections: https?.connections.size ?? 0,
      ...counts,
      eventFollowers: followers.count,
    }),
  };
}

/** Passes requests to plugins. Node.js has one request timeout per server, so the shorter one is enforced here. */
function withMounts(
  next: RequestListener,
  { context, logins }: RouteOptions,
  limitMs: number,
): RequestListener {
  return (request, response) => {
    const timer = setTimeout(() => request.complete || request.socket.destroy(), limitMs).unref();
    const allowUpload = (): void => clearTimeout(timer);
    request.once('close', allowUpload);
    const mount = context.mount?.(request.url?.split(/[/?]/, 2)[1] ?? '');
    if (!mount || isDisabled(context, request.url)) return next(request, response);
    response.setHeaders(new Map(Object.entries(securityHeaders)));
    const address = clientAddress(context, request);
    const countLogin = (): void => logins?.enter(address);
    mount({ request, response, address, bus: context.bus, allowUpload, countLogin }).catch(
      (error: unknown) => {
        context.log.error('api.fault', { error });
        response.destroy();
      },
    );
  };
}

function serverOptions(limits: ApiLimits) {
  return {
    headersTimeout: limits.headersMsMax,
    requestTimeout: limits.requestMsMax,
    keepAliveTimeout: limits.keepAliveMs,
    maxHeaderSize: limits.headerBytesMax,
    connectionsCheckingInterval: Math.min(2_000, limits.headersMsMax),
  };
}

function tlsOptions({ certPem, keyPem }: Certificate): SecureContextOptions {
  return { cert: certPem, key: keyPem, minVersion: 'TLSv1.2' };
}

/** Replaces Fastify's schema compilers, which it would otherwise load. Operations validate their own parameters. */
function noSchemas(): never {
  throw new Error('routes cannot have JSON schemas');
}

async function makeListener(
  options: RouteOptions,
  makeServer: (handler: RequestListener) => Server,
): Promise<Listener> {
  const app = fastify({
    logger: false,
    serverFactory: makeServer,
    // Length limit for route parameters, which are group names, command names and bundle paths.
    routerOptions: { maxParamLength: 300 },
    return503OnClosing: false,
    schemaController: {
      compilersFactory: { buildValidator: noSchemas, buildSerializer: noSchemas },
    },
  });
  addRoutes(app, options);
  await app.ready();
  const server = app.server as Server;
  const connections = new Set<Socket>();
  server.on('connection', (connection: Socket) => {
    connections.add(connection);
    connection.once('close', () => connections.delete(connection));
  });
  const endUpgrades = serveUpgrades(server, options);
  return {
    server,
    connections,
    close: async () => {
      endUpgrades();
      const closed = new Promise<void>((resolve) => server.close(() => resolve()));
      for (const connection of connections) connection.destroy();
      await closed;
      await app.close();
    },
  };
}

/**
 * Enforces the connection limits before the TLS handshake, so that no CPU time is spent on handshakes for rejected
 * connections.
 */
function boundConnections(
  server: Server,
  limits: ApiLimits,
  counts: { connectionsRefused: number; handshakesFailed: number },
): void {
  server.maxConnections = limits.httpsConnectionsMax;
  const addresses = new Map<Socket, string>();
  server.on('drop', () => counts.connectionsRefused++);
  server.on('tlsClientError', () => counts.handshakesFailed++);
  server.on('connection', (connection: Socket) => {
    const address = addressGroup(connection.remoteAddress ?? '');
    addresses.set(connection, address);
    connection.once('close', () => addresses.delete(connection));
    const count = [...addresses.values()].filter((one) => one === address).length;
    if (count <= limits.connectionsPerAddressMax) return;
    counts.connectionsRefused++;
    connection.destroy();
  });
}

const plainText = 'This server requires HTTPS: add https:// to the start of the address.\n';
const plainAnswer = [
  'HTTP/1.1 400 Bad Request',
  'Content-Type: text/plain; charset=utf-8',
  `Content-Length: ${Buffer.byteLength(plainText)}`,
  'Connection: close',
  '',
  plainText,
].join('\r\n');

/**
 * Sends a readable error to plain HTTP requests on the HTTPS port. Users often omit 'https://', and their browser would
 * otherwise show nothing.
 */
function answerPlainHttp({ server, connections }: Listener, limitMs: number): void {
  server.on('tlsClientError', (error: Error, { remoteAddress, remotePort }: Socket) => {
    if (!isCode(error, 'ERR_SSL_HTTP_REQUEST')) return;
    // The event carries the TLS socket, but the answer must be written to the raw connection.
    const raw = [...connections].find(
      (one) => one.remotePort === remotePort && one.remoteAddress === remoteAddress,
    );
    if (raw === undefined) return;
    raw.setTimeout(limitMs, () => raw.destroy());
    raw.on('error', () => raw.destroy());
    raw.resume().end(plainAnswer);
  });
}

async function listenOnPort(listener: Listener, address: string, port: number): Promise<void> {
  try {
    await once(listener.server.listen({ host: address, port }), 'listening');
  } catch (error) {
    await listener.close();
    const owner = isCode(error, 'EADDRINUSE') ? 'another process' : reasonOf(error);
    throw new ClusterError('PORT_TAKEN', { port, host: address, owner }, error);
  }
}
