/**
 * Defines all API routes, which are the same on the unix socket and over HTTPS. On the unix socket, file permissions
 * control access. Over HTTPS, only the routes needed to join or log in work without a token, and the token is checked
 * before the body is read.
 */
import { isIP } from 'node:net';
import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { addressGroup } from '../base/address-group.ts';
import { asClusterError, ClusterError, errorTable, refuse, invalid } from '../base/errors.ts';
import { toWireError } from '../operations/wire-error.ts';
import { introduceBodyBytesMax, introducePath } from '../trust/introduce.ts';
import { joinBodyBytesMax } from '../trust/join-wire.ts';
import type { JoinRateLimits } from '../trust/limits.ts';
import { streamResponse, disconnectSignal } from './stream-response.ts';
import { addCalls } from './calls.ts';
import type { ApiContext } from './context.ts';
import { describedApi } from './description.ts';
import type { EventFollowers } from './events.ts';
import { metricsContentType, renderMetrics } from '../health/load/prometheus.ts';
import { addWebUi, pagePath } from './web-ui.ts';
import type { Bus } from '../operations/bus.ts';
import { notFound } from '../base/only-match.ts';
import { tokenPrefix } from '../trust/token-text.ts';
import { apiDomains } from '../../crdt/addresses/api-site.ts';
import { linkNames } from '../../crdt/environments.ts';
import { type Call, callOf } from '../commands/call.ts';
import { parseJson } from '../operations/wire-lines.ts';
import type { Caller } from '../trust/caller.ts';

/**
 * Maximum request body size for authenticated callers. `trellis apply` uploads large files separately, in requests that
 * stay well below this limit.
 */
export const bodyBytesMax = 8 << 20;
const bundlesMax = 32;
/** Maximum concurrent downloads per address. Several hosts behind one NAT address may join at the same time. */
const bundlesPerAddressMax = 8;
const bundleSilenceMsMax = 60_000;

export const securityHeaders = {
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
} as const;

export interface RouteOptions {
  readonly context: ApiContext;
  readonly via: 'socket' | 'https';
  readonly followers: EventFollowers;
  /** Limits the login requests over HTTPS. */
  readonly logins?: JoinRateLimits;
  /** Called when a request is rejected for missing or invalid credentials, or by a rate limit. */
  onRefused?(): void;
}

interface OperationRoute {
  Params: { group: string; command: string };
}

const publicRoutes = new Set([
  'GET /',
  'GET /ui',
  'GET /healthz',
  'GET /openapi.json',
  'GET /join',
  'GET /join/script',
  'POST /api/v1/join',
  'POST /api/v1/join/check',
  `POST ${introducePath}`,
]);

/** Matches `accept: application/x-ndjson; beat=yes`, with which a client declares that it ignores empty heartbeat lines. */
const heartbeatOptIn = /;\s*beat=yes\b/;

/** The only route that the token of a wall display (a read-only status screen) can access. */
const displayRoute = 'POST /api/v1/cluster/live';

/** The operations that need no token: those that log in, and the report that a quarantined machine signs. */
const openOperations = [
  'operator/login',
  'operator/enter',
  'operator/redeem',
  'oidc/start',
  'oidc/finish',
  'machine/report',
];
/**
 * The operations without a token that do not count as logins. Other clusters make many calls for one download, and only
 * their failures are limited. The login form asks what it should offer.
 */
const unlimitedOperations = ['link/identify', 'link/read', 'oidc/offer'];
const tokenless = [...openOperations, ...unlimitedOperations];

/** The routes that only pass calls to the bus, which authorizes each for the environment that it names. */
const operationRoutes: ReadonlySet<unknown> = new Set([
  '/api/v1/:group/:command',
  '/api/v1/calls',
  '/api/v1/calls/:number/input',
]);

export function addRoutes(app: FastifyInstance, options: RouteOptions): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser('application/json', { parseAs: 'buffer' }, parseBody);
  addErrors(app, options);
  app.addHook('onRequest', async (request, reply) => {
    reply.headers(securityHeaders);
    const path = pathOf(request.url);
    // Return 405 (wrong method) before authentication only if the path is public.
    if (request.is404 && ['GET', 'POST'].some((method) => isPublicRoute(method, path))) {
      const wrong = wrongMethod(request, options.context.bus);
      if (wrong !== null) throw wrong;
    }
    // Authenticate before the body is read. This throws LOGIN_REQUIRED.
    const caller = callerOf(options, request.raw);
    const { method, routeOptions } = request;
    if (!request.is404 && !isPublicRoute(method, path) && !operationRoutes.has(routeOptions.url))
      options.context.bus.authorize(routeAccess(method, path), caller);
  });
  addPublicRoutes(app, options);
  addBundle(app, options);
  addWebUi(app, options.context);
  app.get('/metrics', async (_request, reply) =>
    reply.type(metricsContentType).send(renderMetrics(options.context.metrics())),
  );
  app.get('/api/v1/events', (request, reply) => {
    const { context } = options;
    const node = inCluster(context.node());
    const { session, via } = callerOf(options, request.raw);
    // On the unix socket, file permissions control access, so the event stream stays open when a login ends.
    const watched = via === 'socket' || session === null ? null : context.bus.watch(session);
    const lastId = request.headers['last-event-id'];
    options.followers.follow(node, reply.raw, securityHeaders, {
      session: watched,
      lastId: typeof lastId === 'string' ? lastId : undefined,
    });
    reply.hijack();
  });
  app.post<OperationRoute>(
    '/api/v1/:group/:command',
    { bodyLimit: bodyBytesMax },
    (request, reply) => runOperation(options, request, reply),
  );
  addCalls(app, options.context, ({ raw }) => callerOf(options, raw));
  const login = {
    bodyLimit: joinBodyBytesMax,
    // Apply the rate limit before reading the body, because checking a passphrase costs 250 ms and 64 MiB.
    onRequest: async (request: FastifyRequest) => {
      options.logins?.enter(clientAddress(options.context, request));
    },
  };
  for (const name of tokenless) {
    const [group = '', command = ''] = name.split('/');
    const rules = unlimitedOperations.includes(name) ? { bodyLimit: joinBodyBytesMax } : login;
    app.post(`/api/v1/${name}`, rules, (request, reply) =>
      runOperation(options, request, reply, { group, command }),
    );
  }
}

/**
 * Identifies the caller of a request. Over HTTPS, throws LOGIN_REQUIRED if the token is missing or invalid, unless the
 * route is public. On the unix socket, the `trellis-operator` header selects one of the logged-in operators.
 */
export function callerOf(options: RouteOptions, request: IncomingMessage): Caller {
  const confirmedData = request.headers['trellis-confirmed-data'];
  const caller = authenticate(options, request);
  return typeof confirmedData === 'string' ? { ...caller, confirmedData } : caller;
}

function authenticate({ context, via }: RouteOptions, request: IncomingMessage): Caller {
  const token = /^Bearer ([\w-]{20,200})$/i.exec(request.headers.authorization ?? '')?.[1];
  const isAccessToken = token?.startsWith(tokenPrefix) === true;
  const ofToken = (): Caller['session'] => context.tokenSession?.(token!) ?? null;
  // A token has the same permissions on the socket as over the network.
  if (via === 'socket' && isAccessToken)
    return { via: 'https', session: ofToken(), address: 'local' };
  if (via === 'socket') {
    const operator = request.headers['trellis-operator'];
    return {
      via,
      session: context.socketSession(typeof operator === 'string' ? operator : undefined),
    };
  }
  if (isDisabled(context, request.url))
    throw new ClusterError('FEATURE_DISABLED', { flag: context.https });
  const { method = 'GET', headers } = request;
  const path = pathOf(request.url);
  const address = clientAddress(context, request);
  if (isAccessToken) return { via, session: ofToken(), address };
  const display = token === undefined ? null : context.tokens.displays.find(token);
  if (
    display !== null &&
    `${method} ${path}` === (display.isForMetrics ? 'GET /metrics' : displayRoute)
  )
    return { via, session: null, display, address };
  const issued = token === undefined ? null : context.tokens.find(token);
  const session = issued === null ? null : context.session(issued.id);
  if (session !== null || isPublicRoute(method, path)) return { via, session, address };
  const action = `${method} ${path.slice(0, 100)}`;
  if (display !== null) throw displayTokenError(display.name, action);
  throw loginRequired(action, headers.authorization, context.node()?.env);
}

/** Returns what a request that is not an operation needs in this host's environment, for `Bus.authorize`. */
function routeAccess(method: string, path: string): Parameters<Bus['authorize']>[0] {
  const isMutation = method !== 'GET' && method !== 'HEAD';
  return {
    group: method,
    command: path.slice(0, 100),
    access: isMutation ? 'operator' : 'viewer',
    isMutation,
  };
}

function isPublicRoute(method: string, path: string): boolean {
  const asked = `${method === 'HEAD' ? 'GET' : method} ${path}`;
  return (
    publicRoutes.has(asked) ||
    tokenless.some((name) => asked === `POST /api/v1/${name}`) ||
    asked.startsWith('GET /bundle/') ||
    asked.startsWith(`GET ${pagePath}`)
  );
}

/**
 * Returns a URL's path without the query string. It must match what the router sees, or public routes would not be
 * recognized.
 */
export function pathOf(url: string | undefined): string {
  return (url ?? '').split('?', 1)[0] ?? '';
}

async function parseBody(_request: FastifyRequest, bytes: Buffer): Promise<unknown> {
  const reason = 'the request body is not valid UTF-8 JSON';
  // Reject bodies that are not UTF-8, because decoding them anyway would silently corrupt characters in the stored
  // configuration.
  if (!isUtf8(bytes)) throw invalid(reason);
  return bytes.length === 0 ? {} : parseJson(bytes.toString('utf8'), reason);
}

function addErrors(app: FastifyInstance, options: RouteOptions): void {
  const { context } = options;
  app.setNotFoundHandler((request) => {
    const path = pathOf(request.url);
    const name = `${request.method} ${path}`.slice(0, 200);
    throw wrongMethod(request, context.bus) ?? notFound('route', name, 'GET /openapi.json');
  });
  app.setErrorHandler(async (error, request, reply) => {
    const failure = fromHttpError(error, request);
    if (failure.code === 'INTERNAL') context.log.error('api.fault', { error });
    if ([401, 403, 429].includes(errorTable[failure.code].http)) options.onRefused?.();
    const seconds = failure.details['seconds'];
    if (failure.code === 'RATE_LIMITED' || failure.code === 'LOGIN_THROTTLED')
      reply.header('retry-after', String(Number(seconds)));
    if (failure.code === 'WRONG_METHOD') reply.header('allow', String(failure.details['allow']));
    if (errorTable[failure.code].http === 401)
      reply.header(
        'www-authenticate',
        isInvalidToken(failure) ? 'Bearer error="invalid_token"' : 'Bearer',
      );
    return reply.code(errorTable[failure.code].http).send({ error: toWireError(failure) });
  });
}

/**
 * Converts an error to a ClusterError. Fastify errors with a 4xx status are client errors, and all others are internal
 * errors.
 */
function fromHttpError(error: unknown, request: FastifyRequest): ClusterError {
  if (error instanceof ClusterError) return error;
  const { bodyLimit: max } = request.routeOptions;
  const type = request.headers['content-type'];
  const status = error instanceof Error && 'statusCode' in error ? Number(error.statusCode) : 500;
  if (status === 413)
    return new ClusterError('EDIT_TOO_LARGE', { bytes: `over ${max}`, max }, error);
  if (status === 415)
    return new ClusterError('WRONG_TYPE', { type: type?.slice(0, 100) ?? 'unknown' }, error);
  if (status >= 400 && status < 500 && error instanceof Error) {
    return new ClusterError('INVALID', { reason: error.message.slice(0, 200) }, error);
  }
  return asClusterError(error);
}

function addPublicRoutes(app: FastifyInstance, { context }: RouteOptions): void {
  let description: string | null = null;
  app.get('/healthz', async (_request, reply) => {
    const isReady = context.isReady();
    return reply.code(isReady ? 200 : 503).send({ status: isReady ? 'ok' : 'starting' });
  });
  app.get('/openapi.json', async (_request, reply) => {
    description ??= await describedApi(context.version);
    return reply.type('application/json; charset=utf-8').send(description);
  });
  app.get<{ Querystring: { invite?: unknown } }>('/join/script', async (request, reply) => {
    const { invite } = request.query;
    if (typeof invite === 'string')
      context.admission()?.asked(invite, clientAddress(context, request));
    return reply.type('text/x-shellscript; charset=utf-8').send(context.pinnedScript());
  });
  app.get('/join', async (_request, reply) => {
    const script = inCluster(context.joinScript());
    return reply.type('text/x-shellscript; charset=utf-8').send(script);
  });
  for (const [path, method, bodyLimit] of [
    ['/api/v1/join', 'join', joinBodyBytesMax],
    [introducePath, 'introduce', introduceBodyBytesMax],
    ['/api/v1/join/check', 'check', joinBodyBytesMax],
  ] as const)
    app.post(path, { bodyLimit }, async (request) =>
      inCluster(context.admission())[method](request.body, clientAddress(context, request)),
    );
}

/** Requires something that exists only while the host is in a cluster. */
function inCluster<T>(value: T | null): T {
  if (value === null) throw new ClusterError('NOT_INITIALISED');
  return value;
}

function addBundle(app: FastifyInstance, { context }: RouteOptions): void {
  /** The client address or address range of each download in progress. */
  const sending = new Map<FastifyReply, string>();
  app.get<{ Params: { '*': string } }>('/bundle/*', async (request, reply) => {
    const path = request.params['*'];
    const isPlain = path.split('/').every((part) => /^[\w.+-]+$/.test(part) && !/^\.+$/.test(part));
    const file = isPlain ? await context.bundleFile(path) : null;
    if (file === null) throw notFound('bundle file', path.slice(0, 100), 'GET /join');
    // Preparing a bundle can take a minute. A client that has left by now would never free its slot.
    if (reply.raw.destroyed) return reply.hijack();
    const from = addressGroup(clientAddress(context, request));
    const own = [...sending.values()].filter((address) => address === from).length;
    if (sending.size >= bundlesMax || own >= bundlesPerAddressMax)
      throw new ClusterError('BUSY', { max: bundlesPerAddressMax, what: 'downloads' });
    sending.set(reply, from);
    reply.raw.once('close', () => sending.delete(reply));
    // Time out stalled downloads, which would otherwise count toward the download limit forever and block other hosts
    // from joining.
    reply.raw.setTimeout(bundleSilenceMsMax, () => reply.raw.destroy());
    return sendFile(await open(file), request.headers.range, reply);
  });
}

/** Sends a file, honoring `Range: bytes=N-` so that downloads can resume. The stream closes the file handle. */
async function sendFile(
  handle: FileHandle,
  range: string | undefined,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const { size } = await handle.stat();
  const start = Number(/^bytes=(\d{1,15})-$/.exec(range ?? '')?.[1] ?? 0);
  reply.headers({ 'accept-ranges': 'bytes', 'content-type': 'application/octet-stream' });
  if (start > 0 && start >= size) {
    await handle.close();
    return reply.code(416).header('content-range', `bytes */${size}`).send('');
  }
  if (start > 0) reply.code(206).header('content-range', `bytes ${start}-${size - 1}/${size}`);
  reply.header('content-length', size - start);
  return reply.send(createReadStream('', { fd: handle, start }));
}

async function runOperation(
  options: RouteOptions,
  request: FastifyRequest,
  reply: FastifyReply,
  name = request.params as OperationRoute['Params'],
): Promise<unknown> {
  const { bus } = options.context;
  const caller = callerOf(options, request.raw);
  const call = routeCall(options.context, request.raw, { ...name, params: request.body ?? {} });
  const operation = bus.find(name.group, name.command);
  const isLines =
    operation?.isStream === true || (request.headers.accept ?? '').includes('application/x-ndjson');
  if (!isLines || operation === null)
    return (await bus.run(call, caller, { signal: disconnectSignal(reply.raw) })) ?? null;
  const beats = heartbeatOptIn.test(request.headers.accept ?? '') ? options.context.clock : null;
  return streamResponse(reply, (control) => bus.run(call, caller, control), { beats });
}

const login = 'POST /api/v1/operator/login';

/**
 * Builds the error for a missing or invalid token. `header` is the request's `authorization` header. `details.token`
 * tells a client whether to ask the user to log in again, and `details.env` whether this is the host that it expects.
 */
function loginRequired(action: string, header: unknown, env?: string): ClusterError {
  const token = /^Bearer /i.test(String(header)) ? 'ended' : 'missing';
  const error = new ClusterError('LOGIN_REQUIRED', { action, token, env });
  error.message =
    token === 'missing'
      ? `${action} requires an operator login; log in with ${login}, and send the token in the header \`authorization: Bearer TOKEN\``
      : `this token is no longer valid or was issued by another host; log in again with ${login}`;
  return error;
}

/**
 * Builds the error for a request that uses the token of a wall display (a read-only status screen). Such a token grants
 * access only to the live status stream.
 */
function displayTokenError(display: string, action: string): ClusterError {
  const error = new ClusterError('LOGIN_REQUIRED', { action, token: 'display' });
  error.message = `${action} requires an operator login, but this token is for the wall display ${display}; log in with ${login}`;
  return error;
}

/** Whether the request was rejected because its token is expired, revoked or unknown, rather than missing. */
function isInvalidToken({ code, details }: ClusterError): boolean {
  return code === 'LOGIN_REQUIRED' && details['token'] === 'ended';
}

/** Returns a WRONG_METHOD error that lists the allowed methods, or null if the path does not exist. */
function wrongMethod({ method, url, server }: FastifyRequest, bus: Bus): ClusterError | null {
  const path = pathOf(url);
  const allow = ['GET', 'HEAD', 'POST'].filter((one) => {
    const route = server.findRoute({ method: one, url: path });
    // All operations share one route, so also check that the matched operation exists.
    const { group, command = '' } = route?.params ?? {};
    return route !== null && (group === undefined || bus.find(group, command) !== null);
  });
  if (allow.length === 0) return null;
  return new ClusterError('WRONG_METHOD', { method, path: path.slice(0, 200), allow });
}

type Request = Pick<IncomingMessage, 'socket' | 'headers'>;

/** Returns the address for rate limits and the audit log. While a site publishes the API, members may report it. */
export function clientAddress(context: ApiContext, request: Request): string {
  const direct = request.socket.remoteAddress ?? 'socket';
  const reported = String(request.headers['x-forwarded-for']);
  const node = isIP(reported) === 0 ? null : context.node();
  if (node === null || apiDomains(node.committedPlan()?.inputs).length === 0) return direct;
  const sender = node.hosts().find(({ address }) => address === direct.replace(/^::ffff:/, ''));
  return sender === undefined || sender.liveness === 'left' ? direct : reported;
}

/** The paths that hosts and joining machines use. */
const hostPaths =
  /^\/(healthz|join(\/script)?|peers|(bundle|netboot)(\/.*)?|api\/v1\/(join(\/check)?|machine\/report))$/;

/** Implements the daemon's flags `--no-ui` and `--no-api`. */
export function isDisabled({ https }: Pick<ApiContext, 'https'>, url = ''): boolean {
  const [path = ''] = url.split('?', 1);
  if (https === 'no-api') return !hostPaths.test(path) && path !== introducePath;
  return https === 'no-ui' && /^\/(ui(\/.*)?)?$/.test(path);
}

/**
 * Redirects the calls of a command whose `--env` names a link to another cluster.
 *
 * Returns the call to run for a request. The link is named in a header, because a command may make several calls, and
 * not all of them have an `env` parameter.
 */
export function routeCall(context: ApiContext, { headers }: IncomingMessage, call: Call): Call {
  const link = headers['trellis-env'];
  const node = context.node();
  if (typeof link !== 'string' || node === null || node.environments().includes(link)) return call;
  if (!linkNames(node.reader('cluster')).includes(link)) return call;
  if (context.bus.find(call.group, call.command)?.isSocketOnly === true)
    refuse('this command cannot run through a link', `run it on a host in ${link}`);
  const isDuplex = headers.upgrade !== undefined;
  return callOf('link/forward', { ...call, link, isDuplex });
}
