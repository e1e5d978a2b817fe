/**
 * The client that calls the engine: where it connects, which version of the API it speaks, and the questions about the engine itself.
 *
 * Calls name a version, because engines will refuse those that do not. `pingOf` alone goes without: by its answer the engine says
 * what it speaks, also after it was replaced by an older one.
 */
import { Agent, type IncomingMessage } from 'node:http';
import { inspect } from 'node:util';
import Docker from 'dockerode';

/** The newest version whose answers were compared with what is read from them here. */
const newestApi = '1.52';

export class EngineClient {
  readonly docker: Docker;
  /** Null: the engine has not said what it speaks, and is called without. */
  #apiVersion: string | null = null;

  constructor(endpoint: string) {
    this.docker = clientOf(endpoint);
    // The library follows redirects, to other hosts too, and nobody hears when that fails: the process would end. An engine
    // redirects only what is no path of its API, such as one with an empty part. With this it is an error of the call.
    const modem = this.docker.modem as unknown as {
      buildRequest(options: { readonly path: string }, ...rest: unknown[]): void;
    };
    const buildRequest = modem.buildRequest.bind(modem);
    modem.buildRequest = (options, ...rest) => {
      const path = this.#versioned(withoutBodyFields(options.path));
      buildRequest({ ...options, path, maxRedirects: 0 } as { path: string }, ...rest);
    };
  }

  #versioned(path: string): string {
    return this.#apiVersion === null || path.startsWith('/_ping')
      ? path
      : `/v${this.#apiVersion}${path}`;
  }

  /** Asks whether the engine is there, and speaks from then on what both know. */
  async ping(signal: AbortSignal): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
    const options = {
      path: '/_ping',
      method: 'GET',
      abortSignal: signal,
      // Only a stream has its headers.
      isStream: true,
      statusCodes: { 200: true, 500: 'server error' },
    };
    this.docker.modem.dial(options as never, (error: unknown, answer: unknown) => {
      if (error === null) resolve(answer as IncomingMessage);
      else reject(error as Error);
    });
    const answer = await promise;
    answer.resume();
    const { 'api-version': said } = answer.headers;
    this.#apiVersion = typeof said === 'string' ? olderApi(said, newestApi) : null;
  }

  // Both take a signal, although the published types do not say so.

  async version(signal: AbortSignal): Promise<EngineVersion> {
    const { docker } = this;
    const ask = docker.version.bind(docker) as (options: object) => Promise<EngineVersion>;
    return await ask({ abortSignal: signal });
  }

  async info(signal: AbortSignal): Promise<EngineInfo> {
    const { docker } = this;
    const ask = docker.info.bind(docker) as (options: object) => Promise<EngineInfo>;
    return await ask({ abortSignal: signal });
  }
}

export interface EngineVersion {
  readonly Version: string;
  readonly ApiVersion: string;
  /** The engine itself comes first. */
  readonly Components?: readonly { readonly Name: string }[];
}

/** The part of the engine's description of itself that we use. */
export interface EngineInfo {
  readonly CgroupDriver: string;
  /** Of images and containers. */
  readonly DockerRootDir: string;
  /** Such as 'name=selinux'. */
  readonly SecurityOptions?: readonly string[] | null;
  /** Since release 29. */
  readonly FirewallBackend?: { readonly Driver: string } | null;
}

/**
 * dockerode copies the body of a `create` request into the URL, and Docker logs the URL of a failed request. The body may hold
 * passwords, in environment variables or mount options.
 */
function withoutBodyFields(path: string): string {
  const [, route, query] = /^(\/(?:containers|networks|volumes)\/create)\?(.*)$/s.exec(path) ?? [];
  if (route === undefined) return path;
  const kept = (query ?? '').split('&').filter((pair) => /^(?:name|platform)=/.test(pair));
  return kept.length === 0 ? route : `${route}?${kept.join('&')}`;
}

/** Null where `said` is no version. */
function olderApi(said: string, known: string): string | null {
  const match = /^(\d+)\.(\d+)$/.exec(said);
  if (match === null) return null;
  const [major = 0, minor = 0] = known.split('.').map(Number);
  const isNewer =
    Number(match[1]) > major || (Number(match[1]) === major && Number(match[2]) > minor);
  return isNewer ? known : said;
}

function clientOf(endpoint: string): Docker {
  // A kept connection to an engine that was restarted fails at its next use, with an error that looks like a refusal.
  const agent = new TerseAgent({ keepAlive: false });
  const options = { agent };
  const url = endpoint.includes('://') ? endpoint : `tcp://${endpoint}`;
  // An empty host, because the library prefers that of DOCKER_HOST to a socket.
  if (url.startsWith('unix://')) {
    const socketPath = url.slice('unix://'.length);
    return new Docker({ socketPath, host: '', protocol: 'http', ...options });
  }
  // dockerode reads DOCKER_CERT_PATH itself, for engines over TLS.
  const { hostname, port, protocol } = new URL(url);
  const isTls = protocol === 'https:' || process.env['DOCKER_TLS_VERIFY'] === '1';
  if (isTls) return new Docker({ host: hostname, port: Number(port || 2376), protocol: 'https' });
  return new Docker({
    host: hostname,
    port: Number(port || 2375),
    protocol: 'http',
    ...options,
  });
}

/**
 * The client renders each request with all that hangs on it for a debug log that nobody reads, and the agent with its
 * sockets is nearly all of that: two thirds of the daemon's work while containers start.
 */
class TerseAgent extends Agent {
  [inspect.custom](): string {
    return 'Agent';
  }
}
