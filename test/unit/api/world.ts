/** Test fixture that serves the real API on a unix socket and on loopback HTTPS, with test operations behind it. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { z } from 'zod';
import { PageSource } from '../../../bootstrap/web-ui/page-source.ts';
import { createApi } from '../../../daemon/api/create-api.ts';
import type { Api, ApiLimits } from '../../../daemon/api/create-api.ts';
import { TokenTable } from '../../../daemon/api/tokens.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { Bus } from '../../../daemon/operations/bus.ts';
import type { AuditEntry } from '../../../daemon/member/audit/audit-line.ts';
import { clusterOperations } from '../../../daemon/operations/cluster/cluster.ts';
import type { ClusterAccess, Lifecycle } from '../../../daemon/operations/cluster/lifecycle.ts';
import { displayOperations } from '../../../daemon/operations/cluster/displays.ts';
import type { Operation } from '../../../daemon/operations/operation.ts';
import { operatorOperations } from '../../../daemon/operations/operators/operator.ts';
import { issueCertificate } from '../../../daemon/trust/certificates.ts';
import type { Certificate } from '../../../daemon/trust/certificates.ts';
import { Displays } from '../../../daemon/trust/displays.ts';
import { Logins } from '../../../daemon/trust/login.ts';
import type { Blobs } from '../../../plugins/api.ts';
import type { TestCluster } from '../trust/cluster.ts';
import { assertAnswerDescribed } from './openapi-assertions.ts';

export interface World {
  readonly dir: string;
  readonly api: Api;
  readonly bus: Bus;
  readonly socket: string;
  readonly port: number;
  readonly logins: Logins;
  readonly audited: AuditEntry[];
  readonly events: {
    host: string;
    seq: number;
    atWallMs: number;
    kind: string;
    severity: 'info';
    text: string;
  }[];
  changed(): void;
  stop(): Promise<void>;
}

export function certificateFor(cluster: TestCluster, hostName: string): Promise<Certificate> {
  const clusterName = cluster.roster.authority()?.name ?? '';
  return issueCertificate({
    authority: cluster.founding.certificates,
    dnsNames: [`${hostName}.trellis.internal`, `${clusterName}.trellis.internal`],
    addresses: ['127.0.0.1', '::1'],
    nowWallMs: Date.now(),
  });
}

export async function startWorld(
  cluster: TestCluster,
  options: {
    operations?: readonly Operation[];
    isMember?: boolean;
    certificate?: Certificate;
    limits?: Partial<ApiLimits>;
    prepareBundle?: () => Promise<void>;
    /** The clock that the login throttle uses to expire failed attempts. */
    loginClock?: Clock;
  } = {},
): Promise<World> {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-api-'));
  writeFileSync(join(dir, 'bundle.tar'), 'x'.repeat(100_000));
  const { clusterId } = cluster.founding;
  const logins = new Logins({
    runDir: join(dir, 'run'),
    clusterId,
    host: cluster.host.hostId,
    roster: cluster.roster,
    wallMs: Date.now,
    log: silentLog,
  });
  const events: World['events'] = [];
  const handles = new Set<() => void>();
  const node: NodeApi = {
    clusterId,
    clusterName: 'shop',
    env: 'prod',
    self: { node: cluster.founding.clusterId, host: cluster.host.hostId },
    homeEnv: 'prod',
    at: () => node,
    environments: () => ['prod'],
    hosts: () => [],
    allHosts: () => [],
    formerHosts: () =>
      cluster.roster.membersEver().map(({ host, record }) => ({ id: host, name: record.name })),
    members: () => [],
    fact: () => null,
    facts: () => [],
    events: () => events,
    onChange: (handle: () => void) => {
      handles.add(handle);
      return () => handles.delete(handle);
    },
    committedPlan: () => null,
    exclusion: () => null,
    envView: () => ({ roles: new Map(), services: new Map() }),
    reader: () => ({ leaf: () => null }),
  } as unknown as NodeApi;
  const isMember = options.isMember ?? true;
  const access: ClusterAccess = {
    node,
    roster: cluster.roster,
    sessions: logins.sessions,
    caPem: cluster.founding.caPem,
    mayWrite: () => true,
    apiPeers: () => ['127.0.0.1:8443'],
    dialAt: () => undefined,
    login: (request) => logins.login(request),
    begin: (login, isKept) => logins.begin(login, isKept),
    unlocked: (seed) => logins.unlocked(seed),
    enter: (request) => logins.enter(request),
    openBrowserSession: (loginKey) => logins.openBrowserSession(loginKey),
    webPage: () => ({ addresses: ['127.0.0.1:8443'], fingerprint: 'AB:CD' }),
    keep: async (record) => void cluster.roster.add(record),
    logout: async (operator) => logins.logout(operator),
  };
  const lifecycle: Lifecycle = {
    cluster: () => (isMember ? access : null),
    host: { version: '1.2.3', stateDir: dir, socket: join(dir, 'api.sock') },
    init: async (request) =>
      ({
        ...request,
        clusterId,
        hostId: cluster.host.hostId,
        hostName: 'h1',
        passphrase: 'p',
        recovery: 'r',
      }) as never,
    join: async () => Promise.reject(new Error('not in this test')),
    leave: async () => ({ clusterId, name: 'shop', toldPeers: 1, soleCopies: [] }),
  };
  const page = new PageSource({ keptDir: join(dir, 'page'), log: silentLog });
  const tokens = new TokenTable(Date.now, new Displays(join(dir, 'displays.json'), silentLog));
  const audited: AuditEntry[] = [];
  const bus = new Bus({
    operations: [
      ...clusterOperations({
        lifecycle,
        renderInvitation: async ({ peers, clusterName, code }) =>
          `join ${clusterName} ${peers.join(',')} ${code}`,
      }),
      ...operatorOperations({ lifecycle, clock: options.loginClock ?? systemClock, tokens }),
      ...displayOperations({ lifecycle, displays: tokens.displays }),
      ...testOperations,
      ...(options.operations ?? []),
    ],
    host: {
      askFact: async () => null,
      node: () => (isMember ? node : null),
      runtime: () => null,
      blobs: () => ({}) as Blobs,
      remote: () => null,
    },
    mayAct: (session, needed) => session.operator === 'ada' || needed === 'operator',
    audit: (entry) => audited.push(entry),
    clock: systemClock,
    log: silentLog,
  });
  const admission = cluster.admission();
  const api = createApi(
    {
      bus,
      tokens,
      version: '1.2.3',
      clock: systemClock,
      log: silentLog,
      node: () => (isMember ? node : null),
      socketSession: (operator) => logins.sessions.current(operator),
      session: (id) => logins.sessions.get(id),
      admission: () => admission,
      joinScript: () => '#!/bin/sh\necho joining\n',
      pinnedScript: () => '#!/bin/sh\necho joining by the pinned script\n',
      pageFile: (name) => page.file(name),
      bundleFile: async (path) => {
        await options.prepareBundle?.();
        return path === 'trellis.tar' ? join(dir, 'bundle.tar') : null;
      },
      metrics: () => [
        {
          name: 'trellis_members',
          help: 'members\nby state',
          type: 'gauge',
          samples: [{ labels: { state: 'a"live' }, value: 3 }],
        },
      ],
      isReady: () => true,
    },
    options.limits,
  );
  const socket = join(dir, 'api.sock');
  await api.openSocket(socket);
  const port = await api.openHttps({
    address: '127.0.0.1',
    port: 0,
    certificate: options.certificate ?? (await certificateFor(cluster, 'h1')),
  });
  return {
    dir,
    api,
    bus,
    socket,
    port,
    logins,
    audited,
    events,
    changed: () => handles.forEach((handle) => handle()),
    stop: async () => {
      await api.close();
      rmSync(dir, { recursive: true, force: true });
    },
  };
}

const nothing = z.strictObject({});

const testOperations: readonly Operation[] = [
  {
    group: 'test',
    command: 'count',
    summary: 'sends numbers',
    access: 'viewer',
    privilege: 'none',
    isMutation: false,
    isStream: true,
    params: z.strictObject({ to: z.int().max(1_000_000) }),
    run: async (context, params) => {
      const { io, signal } = context;
      context.progress('counting');
      for (let i = 0; i < (params as { to: number }).to && !signal.aborted; i++)
        await io?.send({ i, pad: 'x'.repeat(1_000) });
      return { done: true };
    },
  },
  {
    group: 'test',
    command: 'echo',
    summary: 'sends back what comes',
    access: 'operator',
    privilege: 'none',
    isMutation: true,
    isStream: true,
    params: nothing,
    run: async ({ io }) => {
      let lines = 0;
      for await (const line of io!.input) {
        lines++;
        await io!.send(line);
        if ((line as { type: string }).type === 'end') break;
      }
      return { lines };
    },
  },
  {
    group: 'test',
    command: 'hang',
    summary: 'never ends',
    access: 'viewer',
    privilege: 'none',
    isMutation: false,
    timeLimitMs: 50,
    params: nothing,
    run: () => new Promise(() => {}),
  },
  {
    group: 'test',
    command: 'bug',
    summary: 'throws',
    access: 'viewer',
    privilege: 'none',
    isMutation: false,
    params: nothing,
    run: async () => {
      throw new TypeError('x is not a function');
    },
  },
];

export interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
  json<T = Record<string, unknown>>(): T;
}

export interface Ask {
  readonly path: string;
  readonly method?: string;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export function overSocket(world: World, ask: Ask): Promise<Answer> {
  return send(httpRequest, { socketPath: world.socket }, ask);
}

export function overHttps(world: World, caPem: string, ask: Ask): Promise<Answer> {
  const tls = {
    host: '127.0.0.1',
    port: world.port,
    ca: caPem,
    servername: 'shop.trellis.internal',
    agent: false,
  };
  return send(httpsRequest as typeof httpRequest, tls, ask);
}

function send(
  request: typeof httpRequest,
  to: object,
  { path, method = 'POST', body, headers }: Ask,
): Promise<Answer> {
  const text =
    typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body ?? {});
  const type = method === 'POST' ? { 'content-type': 'application/json' } : {};
  return new Promise((resolve, reject) => {
    const outgoing = request(
      { ...to, path, method, headers: { ...type, ...headers } },
      (response) => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.on('error', reject);
        response.on('end', () => {
          const answer = Buffer.concat(chunks).toString();
          const type = String(response.headers['content-type'] ?? '');
          const status = response.statusCode ?? 0;
          try {
            assertAnswerDescribed({ method, path }, { status, type, text: answer });
          } catch (error) {
            reject(error as Error);
          }
          resolve({
            status,
            headers: response.headers,
            text: answer,
            json: <T>() => JSON.parse(answer) as T,
          });
        });
      },
    );
    outgoing.on('error', reject);
    outgoing.end(method === 'POST' ? text : undefined);
  });
}
