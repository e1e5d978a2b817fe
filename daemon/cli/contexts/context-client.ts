/** Runs a command on the first usable host of a context. A call is never repeated on another host, since it may have had an effect. */
import { ClusterError, reasonOf } from '../../base/errors.ts';
import { clientOver } from '../client.ts';
import { plainText } from '../../commands/plain-text.ts';
import { type Connection, connectTo, identify } from './connection.ts';
import { type Context, type ContextHost, updateContexts } from './saved.ts';
import type { CallHooks, Client, DuplexCall, Params } from '../../commands/client.ts';
import type { Terminal } from '../../commands/terminal.ts';

/** How long a host that could not be used is tried only as a last resort. */
const avoidMs = 600_000;

function isAvoided({ failedAtMs }: ContextHost): boolean {
  return failedAtMs !== undefined && Math.abs(Date.now() - failedAtMs) < avoidMs;
}

export class ContextClient implements Client {
  #context: Context;
  readonly #terminal: Terminal;
  readonly #env: unknown;
  /** The connection to each host that was tried, or the reason why there is none. */
  readonly #tried = new Map<string, Connection | string>();
  #chosen: Promise<Connection> | undefined;

  constructor(context: Context, terminal: Terminal, env?: unknown) {
    this.#context = { ...context, operator: terminal.env['TRELLIS_OPERATOR'] || context.operator };
    this.#terminal = terminal;
    this.#env = env;
  }

  async call(call: string, params: Params, hooks?: CallHooks): Promise<unknown> {
    if (call === 'operator/login') return await this.#login(params);
    if (call === 'operator/logout' && Object.keys(params).length === 0) return await this.#logout();
    const host = await (this.#chosen ??= this.#choose());
    const answer = await this.#on(host, (client) => client.call(call, params, hooks));
    return call === 'operator/enter' ? await this.#saveLogin(host, answer) : answer;
  }

  async open(call: string, params: Params): Promise<DuplexCall> {
    const host = await (this.#chosen ??= this.#choose());
    return await this.#on(host, (client) => client.open(call, params));
  }

  close(): void {
    for (const one of this.#tried.values()) if (typeof one !== 'string') one.transport.close?.();
  }

  /** Tries every host, and returns the context with the identity of its cluster. Rejects if no host is usable. */
  async verify(): Promise<Context> {
    await this.#connectAll();
    return this.#context;
  }

  /** Prefers a host on which the login is still valid. A restart of a daemon ends its tokens. */
  async #choose(): Promise<Connection> {
    let chosen: Connection | undefined;
    const hosts = this.#context.hosts.toSorted(
      (a, b) => Number(isAvoided(a)) - Number(isAvoided(b)),
    );
    for (const host of hosts) {
      if (chosen?.info && isAvoided(host)) break;
      const one = await this.#connect(host);
      if (one === null) continue;
      const isLoggedIn = Boolean(one.info?.operator);
      if (isLoggedIn || chosen === undefined || (!chosen.info && one.info)) chosen = one;
      if (isLoggedIn || (one.info && this.#context.operator === undefined)) break;
    }
    this.#reportFailures(chosen !== undefined);
    this.#rememberFailures();
    if (chosen!.url !== this.#context.hosts[0]!.url)
      this.#terminal.note(`note: using ${chosen!.url}`);
    return chosen!;
  }

  /** Saves which hosts have failed or recovered, so that the next commands do not wait for the same host. */
  #rememberFailures(): void {
    const marked = (host: ContextHost): ContextHost => {
      const tried = this.#tried.get(host.url);
      if (tried === undefined) return host;
      return { ...host, failedAtMs: typeof tried === 'string' ? Date.now() : undefined };
    };
    const { name, hosts } = this.#context;
    if (hosts.every((host) => marked(host).failedAtMs === host.failedAtMs)) return;
    try {
      updateContexts(this.#terminal.env, (all) =>
        all.map((one) => (one.name === name ? { ...one, hosts: one.hosts.map(marked) } : one)),
      );
    } catch (error) {
      this.#terminal.note(`note: ${plainText(reasonOf(error))}`);
    }
  }

  /** Connects to one host after another, because ssh may prompt. */
  async #connectAll(): Promise<readonly Connection[]> {
    const all: (Connection | null)[] = [];
    for (const host of this.#context.hosts) all.push(await this.#connect(host));
    this.#reportFailures(all.some(Boolean));
    return all.filter((one) => one !== null);
  }

  async #connect(host: ContextHost): Promise<Connection | null> {
    const one =
      this.#tried.get(host.url) ??
      (await connectTo(this.#context, host, this.#terminal).catch(reasonOf));
    this.#tried.set(host.url, one);
    if (typeof one === 'string') return null;
    this.#pin(one.info);
    return one;
  }

  #pin(info: Connection['info']): void {
    if (info) this.#context = { ...this.#context, clusterId: info.clusterId!, env: info.env! };
  }

  #reportFailures(hasHost: boolean): void {
    const lines = [...this.#tried].flatMap(([url, one]) =>
      typeof one === 'string' ? `${url}: ${one}` : [],
    );
    if (!hasHost)
      throw new ClusterError('CONTEXT_UNREACHABLE', {
        context: this.#context.name,
        reasons: ['', ...lines].join('\n  '),
      });
    for (const line of lines) this.#terminal.note(`note: cannot use ${plainText(line)}`);
  }

  async #on<Result>(
    { transport, url }: Connection,
    work: (client: Client) => Promise<Result>,
  ): Promise<Result> {
    const { name, operator, hosts } = this.#context;
    const { token } = hosts.find((one) => one.url === url)!;
    try {
      return await work(clientOver(transport, { operator, token, env: this.#env }));
    } catch (error) {
      if (error instanceof ClusterError && error.code === 'LOGIN_REQUIRED')
        error.message = `you are not logged in to context ${name}; run \`trellis login --context ${name}\``;
      throw error;
    }
  }

  /** A login is valid on one host, so this logs in on all of them. */
  async #login(given: Params): Promise<unknown> {
    const params = { operator: this.#context.operator, ...given };
    let first: unknown;
    for (const host of await this.#connectAll()) {
      try {
        const answer = await this.#on(host, (client) => client.call('operator/login', params));
        const shown = await this.#saveLogin(host, answer);
        first ??= shown;
      } catch (error) {
        if (first === undefined) throw error;
        this.#terminal.note(`note: cannot log in on ${host.url}: ${plainText(reasonOf(error))}`);
      }
    }
    return first;
  }

  /** Stores a login, and returns the answer without its token. */
  async #saveLogin({ url, transport }: Connection, answer: unknown): Promise<unknown> {
    const { token, ...rest } = answer as { token?: string; operator: string };
    const info = await identify(
      { ...this.#context, operator: rest.operator },
      transport,
      token,
    ).catch((error: unknown) => {
      throw new ClusterError('CONTEXT_UNREACHABLE', {
        context: this.#context.name,
        reasons: ` ${url}: ${reasonOf(error)}`,
      });
    });
    // The daemon itself keeps the login to a linked cluster.
    if (!info || (typeof this.#env === 'string' && !info.environments?.includes(this.#env)))
      return rest;
    this.#pin(info);
    const hosts = this.#context.hosts.map((one) => (one.url === url ? { url, token } : one));
    this.#save({ hosts, operator: rest.operator });
    return rest;
  }

  async #logout(): Promise<unknown> {
    const { operator, hosts } = this.#context;
    if (operator === undefined) return { operators: [] };
    try {
      for (const host of await this.#connectAll())
        if (host.info?.operator)
          await this.#on(host, (client) => client.call('operator/logout', { operator }));
    } finally {
      this.#save({ hosts: hosts.map(({ url }) => ({ url })), operator: undefined });
    }
    return { operators: [operator] };
  }

  #save(changes: Partial<Context>): void {
    const saved = (this.#context = { ...this.#context, ...changes });
    updateContexts(this.#terminal.env, (all) =>
      all.map((one) => (one.name === saved.name ? saved : one)),
    );
  }
}
