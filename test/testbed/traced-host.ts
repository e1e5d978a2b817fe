/** A cluster of one host, whose daemon runs under strace and whose HTTPS API the test can call. */
import { once } from 'node:events';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { request, type RequestOptions } from 'node:https';
import { join } from 'node:path';
import type { HostProcess } from '../../bootstrap/local-cluster/local-host.ts';
import { clientOver, makeClient } from '../../daemon/cli/client.ts';
import { asClusterError } from '../../daemon/base/errors.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from './cluster.ts';
import type { Client, Params } from '../../daemon/commands/client.ts';

export const traceFile = '/run/execve.trace';

export class TracedHost extends TestCluster {
  /** The cluster's certificate, which HTTPS calls need. */
  caPem = '';

  /** Starts the daemon and `leak-servers.mjs`, and returns the latter. */
  async start(): Promise<HostProcess> {
    const host = this.bed.host(0);
    await host.mustExec('strace --version');
    const servers = await host.spawn(['node', join(import.meta.dirname, 'leak-servers.mjs')]);
    // strace stops a new thread at every system call until it makes a traced one, and threads start with set_robust_list.
    const calls = 'execve,execveat,set_robust_list';
    const strace = `strace -f -qq --seccomp-bpf -e trace=${calls} -e signal=none -s 131072 -o ${traceFile}`;
    const options = { label: 'trellis', env: relaxedTimeouts };
    this.keepDaemon(host, await host.spawn(`${strace} trellis daemon --log-level debug`, options));
    await eventually(() => this.ask(0, 'cluster/info'), { withinMs: 60_000 });
    return servers;
  }

  overSocket(): Client {
    return makeClient(`${this.bed.host(0).rootPath}/run/trellis/trellis.sock`);
  }

  overHttps(token?: string): Client {
    return clientOver(
      { request: (options) => this.#request(options), explain: asClusterError },
      { token },
    );
  }

  /** Sends a GET request, or a POST request if there is a body. */
  async fetch(
    path: string,
    headers: Record<string, string>,
    body?: Params,
  ): Promise<IncomingMessage> {
    const outgoing = this.#request({
      path,
      method: body ? 'POST' : 'GET',
      headers: { ...headers, ...(body && { 'content-type': 'application/json' }) },
    });
    const [response] = await once(outgoing.end(JSON.stringify(body)), 'response');
    return response as IncomingMessage;
  }

  #request(options: RequestOptions): ClientRequest {
    const socketPath = `${this.bed.host(0).rootPath}/run/https.sock`;
    return request({
      ...options,
      socketPath,
      ca: this.caPem,
      servername: 'testbed.trellis.internal',
    });
  }
}

/** Makes a call, and returns its error code or 'ok', with everything that the caller has received. */
export async function transcript(
  client: Client,
  call: string,
  params: Params,
): Promise<{ code: string; text: string }> {
  const received: unknown[] = [];
  const keep = (...values: unknown[]): void => void received.push(...values);
  try {
    keep(await client.call(call, params, { onData: keep, onProgress: keep, timeoutMs: 30_000 }));
    return { code: 'ok', text: JSON.stringify(received) };
  } catch (error) {
    const { code, message, details } = asClusterError(error);
    return { code, text: JSON.stringify([message, details, ...received]) };
  }
}
