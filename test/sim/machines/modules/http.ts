/** The client side of `node:http` and `node:https`. A request and each part of its response are single messages. */
import { EventEmitter } from 'node:events';
import * as real from 'node:http';
import { Duplex, PassThrough } from 'node:stream';
import { systemError } from '../kernel.ts';
import { SimSocket } from '../socket.ts';
import * as net from './net.ts';

export const { Agent } = real;
export const { createServer } = net;

export interface SimRequest {
  readonly path: string;
  readonly body: string;
  readonly headers: real.IncomingHttpHeaders;
}

export interface ResponsePart {
  readonly statusCode: number;
  readonly type: string;
  readonly text: string;
}

interface Options {
  readonly path?: string;
  readonly headers?: real.IncomingHttpHeaders;
  readonly socketPath?: string;
  readonly signal?: AbortSignal;
}

class ClientRequest extends EventEmitter {
  readonly #socket: SimSocket;
  readonly #path: string;
  #response: PassThrough | null = null;
  #hasFailed = false;
  headers: real.IncomingHttpHeaders = {};

  constructor(socket: SimSocket, path: string) {
    super();
    this.#socket = socket;
    this.#path = path;
    socket.on('data', (part: ResponsePart) => this.#receive(part));
    socket.on('error', (error: Error) => this.destroy(error));
    socket.on('close', () => this.destroy(systemError('ECONNRESET', 'socket hang up')));
  }

  end(body = ''): void {
    this.#socket.write({ path: this.#path, body, headers: this.headers } satisfies SimRequest);
    if (this.headers.upgrade === undefined) return;
    this.#response = new PassThrough();
    const writable = new PassThrough().on('data', (chunk: Buffer) => this.#socket.write(chunk));
    this.emit(
      'upgrade',
      null,
      // @ts-expect-error Node.js accepts a pair of its own streams, but its type declarations do not.
      Duplex.from({ readable: this.#response, writable }),
      Buffer.alloc(0),
    );
  }

  setTimeout(delayMs: number, fire: () => void): void {
    this.#socket.setTimeout(delayMs, fire);
  }

  destroy(error: Error): void {
    this.#socket.destroy();
    if (this.#response !== null) this.#response.end();
    else if (!this.#hasFailed) this.emit('error', error);
    this.#hasFailed = true;
  }

  #receive({ statusCode, type, text }: ResponsePart): void {
    if (this.#response === null) {
      const head = { statusCode, headers: { 'content-type': type } };
      this.#response = Object.assign(new PassThrough(), head);
      this.emit('response', this.#response);
    }
    this.#response.write(text);
  }
}

export function request(target: URL | Options, options: Options = {}): ClientRequest {
  if (!(target instanceof URL)) {
    const local = new ClientRequest(SimSocket.connect(target.socketPath ?? ''), target.path ?? '');
    target.signal?.addEventListener('abort', () => local.destroy(new Error('aborted')));
    return Object.assign(local, { headers: target.headers ?? {} });
  }
  const socket = SimSocket.connect({ host: target.hostname, port: Number(target.port) });
  options.signal?.addEventListener('abort', () => socket.destroy());
  return new ClientRequest(socket, target.pathname);
}
