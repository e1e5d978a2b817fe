/** Runs a real HAProxy with a generated configuration on free loopback ports. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import type { Agent } from 'node:http';
import { createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { HostId } from '../../../crdt/ids.ts';
import type {
  Candidate,
  DesiredBalancer,
  DesiredSite,
} from '../../../plugins/sites/schema/desired.ts';
import { Control } from '../../../plugins/sites/host/control.ts';
import { draftFiles, computeFingerprint } from '../../../plugins/sites/host/draft.ts';
import { validateFiles } from '../../../plugins/sites/host/generations.ts';
import type { Files } from '../../../plugins/sites/host/generations.ts';
import { buildTlsFiles } from '../../../plugins/sites/host/tls-files.ts';
import { eventually } from '../../await.ts';

export type Routes = Pick<DesiredBalancer, 'sites' | 'pools' | 'trust'> & { caPem?: string };

export const thumbprint = 'thumb-print_0';

export function site(name: string, more: Partial<DesiredSite> = {}): DesiredSite {
  return {
    name,
    pool: null,
    tls: 'off',
    aliases: [],
    allow: null,
    isSticky: false,
    timeoutMs: 60_000,
    include: [],
    ...more,
  };
}

export function candidate(number: number, more: Partial<Candidate> = {}): Candidate {
  const host = String(number).padStart(8, '0').padEnd(32, 'a') as HostId;
  return { host, name: `h${number}`, address: `127.0.0.${number}`, serving: 1, leads: '', ...more };
}

export function filesOf(balancer: Routes, dir: string, adopted: string | null = null): Files {
  const input = {
    balancer,
    machine: {
      socket: new Control(dir).socket,
      release: 206,
      hasIpv6: true,
      user: null,
      caPem: balancer.caPem,
      taken: new Set<number>(),
    },
    program: '',
    secure: buildTlsFiles(balancer.sites, { pem: () => null, thumbprint, isHere: () => false }),
    adopted,
  };
  return draftFiles(input, computeFingerprint(input));
}

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await new Promise((closed) => server.close(closed));
  return port;
}

export interface RequestOptions {
  readonly path?: string;
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The loopback address to send the request from. */
  readonly from?: string;
  readonly agent?: Agent;
  readonly body?: string | Buffer;
}

export interface HttpResponse {
  readonly status: number;
  readonly body: string;
  readonly headers: Readonly<Record<string, unknown>>;
}

export interface RunningHaproxy extends AsyncDisposable {
  readonly control: Control;
  readonly port: number;
  ask(host: string, asked?: RequestOptions): Promise<HttpResponse>;
}

/** Starts HAProxy with a free loopback port in place of port 80. It listens on no other TCP port. */
export async function startHaproxy(
  routes: Routes,
  adopted: string | null = null,
): Promise<RunningHaproxy> {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-lb-'));
  const port = await freePort();
  const all = filesOf(routes, dir, adopted);
  let others = 0;
  const config = all['haproxy.cfg']!.replace(
    /bind (0\.0\.0\.0|\*):80$/m,
    `bind 127.0.0.1:${port} `,
  ).replaceAll(/bind (0\.0\.0\.0|::|\*):\d+( v6only)?/g, () => `bind ${dir}/${++others}.sock`);
  const refusal = await validateFiles(join(dir, 'files'), { ...all, 'haproxy.cfg': config });
  if (refusal !== null) throw new Error(refusal);
  const child = spawn(
    'haproxy',
    ['-db', '-q', '-n', '500', '-C', join(dir, 'files'), '-f', 'haproxy.cfg'],
    { stdio: 'ignore' },
  );
  const ended = once(child, 'exit');
  const control = new Control(dir);
  await eventually(() => control.running(), { withinMs: 30_000, what: 'haproxy responds' });
  return {
    control,
    port,
    ask: (host, asked = {}) => ask(port, host, asked),
    [Symbol.asyncDispose]: async () => {
      child.kill('SIGKILL');
      await ended;
      rmSync(dir, { recursive: true, force: true });
    },
  };
}

function ask(
  port: number,
  host: string,
  { from, headers, agent, body: sent, ...more }: RequestOptions,
): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    const options = {
      host: '127.0.0.1',
      port,
      localAddress: from,
      maxHeaderSize: 1 << 20,
      agent: agent ?? false,
      headers: { host, ...headers },
      ...more,
    };
    request(options, (response) => {
      let body = '';
      response.on('data', (part: Buffer) => (body += part.toString())).on('error', reject);
      response.on('end', () =>
        resolve({ status: response.statusCode ?? 0, body, headers: response.headers }),
      );
    })
      .on('error', reject)
      .end(sent);
  });
}
