/** The daemon's API without HTTP: operations on the unix socket, and the routes for joining hosts on the network. */
import { PassThrough } from 'node:stream';
import { readJsonLines } from '../../../../daemon/api/lines.ts';
import type { ApiContext } from '../../../../daemon/api/context.ts';
import type { Api } from '../../../../daemon/api/create-api.ts';
import { asClusterError, ClusterError, errorTable } from '../../../../daemon/base/errors.ts';
import { toWireError } from '../../../../daemon/operations/wire-error.ts';
import { introducePath } from '../../../../daemon/trust/introduce.ts';
import { joinPath } from '../../../../daemon/trust/join-wire.ts';
import { SimServer, type SimSocket } from '../socket.ts';
import type { ResponsePart, SimRequest } from './http.ts';
import { current } from '../kernel.ts';
import { callerOf } from '../../../../daemon/api/routes.ts';

type Serve = (context: ApiContext, socket: SimSocket, request: SimRequest) => Promise<void>;

/** The API of each machine's latest daemon. */
export const apiContexts = new WeakMap<object, ApiContext>();

export function createApi(context: ApiContext): Api {
  apiContexts.set(current().machine, context);
  const serverOf = (serve: Serve): SimServer =>
    new SimServer((socket) =>
      socket.once('data', (request: SimRequest) => {
        void serve(context, socket, request).then(() => socket.end());
      }),
    );
  let servers: { local?: SimServer; remote?: SimServer } = {};
  return {
    openSocket: async (path) => {
      servers = { local: serverOf(runOperation).listen(path) };
    },
    openHttps: async ({ port }) => {
      servers.remote = serverOf(admit).listen(port);
      return port;
    },
    setCertificate: () => undefined,
    closeHttps: async () => void servers.remote?.close(),
    close: async () => Object.values(servers).forEach((server) => server.close()),
    counters: () => ({}) as ReturnType<Api['counters']>,
  };
}

const runOperation: Serve = async (context, socket, { path, body, headers }) => {
  const send = (line: object): void => {
    const text = `${JSON.stringify(line)}\n`;
    socket.write({ statusCode: 200, type: 'application/x-ndjson', text } satisfies ResponsePart);
  };
  const [group = '', command = ''] = path.split('/').slice(-2);
  const gone = new AbortController();
  const disconnect = (): void => gone.abort(new Error('the client disconnected'));
  socket.on('close', disconnect);
  // A streaming call has its parameters in a header, and sends its input afterward.
  const streamed = headers['trellis-params'];
  const params =
    typeof streamed === 'string' ? Buffer.from(streamed, 'base64url').toString() : body;
  const input = new PassThrough();
  if (streamed === undefined) input.end();
  socket.on('data', (chunk: Buffer) => input.write(chunk)).on('close', () => input.end());
  try {
    const data = await context.bus.run(
      { group, command, params: JSON.parse(params) as unknown },
      callerOf({ context, via: 'socket' } as never, { headers } as never),
      {
        signal: gone.signal,
        progress: (text, plan, code) => send({ type: 'progress', text, plan, code }),
        io: {
          send: async (data) => send({ type: 'data', data }),
          input: readJsonLines(input),
        },
      },
    );
    send({ type: 'result', data: data ?? null });
  } catch (error) {
    send({ type: 'error', error: toWireError(error) });
  }
  socket.off('close', disconnect);
};

const admit: Serve = async (context, socket, { path, body }) => {
  const send = (statusCode: number, value: unknown): void => {
    const text = JSON.stringify(value);
    socket.write({ statusCode, type: 'application/json', text } satisfies ResponsePart);
  };
  const method = path === joinPath ? 'join' : path === introducePath ? 'introduce' : 'check';
  try {
    const admission = context.admission();
    if (admission === null) throw new ClusterError('NOT_INITIALISED');
    send(200, await admission[method](JSON.parse(body), socket.remoteAddress));
  } catch (error) {
    send(errorTable[asClusterError(error).code].http, { error: toWireError(error) });
  }
};
