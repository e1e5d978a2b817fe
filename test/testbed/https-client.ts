/** Sends HTTPS requests to the API of a test host, through a Unix socket that leads into its network namespace. */
import { Agent, request, type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';

export interface Reply {
  readonly status: number;
  readonly body: string;
  /** The code of the first error in the body, or ''. */
  readonly code: string;
}

export type Send = (
  route: string,
  headers?: RequestOptions['headers'],
  body?: object,
) => Promise<Reply>;

const relay = `net.createServer((near) => stream.pipeline(near, net.connect({ port: 8443, host: '127.0.0.1', noDelay: true }), near, () => {}))
  .listen('/run/https.sock')`;

export async function httpsClient(host: LocalHost, ca: string, cluster: string): Promise<Send> {
  await host.spawn([process.execPath, '-e', relay]);
  await eventually(() => host.exists('/run/https.sock'), { withinMs: 10_000 });
  const agent = new Agent({ keepAlive: true, ca, servername: `${cluster}.trellis.internal` });
  return (route, given, json = {}) =>
    new Promise((resolve, reject) => {
      const [method, path] = route.split(' ');
      const finish = (status: number, body: string): void =>
        resolve({ status, body, code: /"error":\{"code":"(\w+)"/.exec(body)?.[1] ?? '' });
      const headers = { 'content-type': 'application/json', ...(given as object) };
      request({ socketPath: `${host.rootPath}/run/https.sock`, agent, method, path, headers })
        .on('error', reject)
        .on(
          'upgrade',
          (_, socket, head) =>
            void text(socket).then((rest) => finish(101, String(head) + rest), reject),
        )
        .on('response', (response) => {
          if (response.headers['content-type'] !== 'text/event-stream')
            return void text(response).then((body) => finish(response.statusCode!, body), reject);
          finish(response.statusCode!, '');
          response.destroy();
        })
        .end(method === 'GET' || 'upgrade' in headers ? undefined : JSON.stringify(json));
    });
}
