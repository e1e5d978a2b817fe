/**
 * The container engine's API client: its endpoint, API version negotiation, and queries about the engine itself.
 *
 * Requests include an API version, because engines will reject unversioned ones. Only the ping is unversioned: its
 * response reports the supported version, even after the engine is downgraded.
 */
import { Agent, type IncomingMessage } from 'node:http';
import { inspect, promisify } from 'node:util';
import Docker from 'dockerode';
import type { EngineProblem } from '../../container-runtime.ts';
import { isOlder } from '../../../daemon/system/packages.ts';

/** The newest Docker API version whose responses this code has been checked against. */
const newestApi = '1.52';

export class EngineClient {
  readonly docker: Docker;
  /** The negotiated API version, or null if the engine has not reported one, in which case requests are unversioned. */
  #apiVersion: string | null = null;
  readonly #agent: Agent;

  constructor(endpoint: string) {
    // Only a Unix socket is reused, because it closes as soon as its engine stops. A TCP connection may fail unnoticed.
    this.#agent = new Agent({ keepAlive: endpoint.startsWith('unix://'), maxFreeSockets: 8 });
    this.docker = clientOf(endpoint, this.#agent);
    // Disable redirects. dockerode follows them, even to other hosts, and a failure there is unhandled and would crash
    // the process. An engine only redirects paths that are not part of its API, such as one with an empty segment, so a
    // redirect becomes an ordinary error.
    const modem = this.docker.modem as unknown as {
      buildRequest(options: { readonly path: string }, ...rest: unknown[]): void;
    };
    const buildRequest = modem.buildRequest.bind(modem);
    modem.buildRequest = (options, ...rest) => {
      const path = this.#versioned(withoutBodyFields(options.path));
      // The client formats every request for an unused debug log, which would take longer than sending it.
      const terse = { [inspect.custom]: () => path };
      buildRequest({ ...options, ...terse, path, maxRedirects: 0 } as { path: string }, ...rest);
    };
  }

  #versioned(path: string): string {
    return this.#apiVersion === null || path.startsWith('/_ping')
      ? path
      : `/v${this.#apiVersion}${path}`;
  }

  /** Closes the idle connections, so that the next request needs a new one. */
  closeIdle(): void {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
  }

  /** Checks that the engine responds, and switches to the newest API version that both sides support. */
  async ping(signal: AbortSignal): Promise<void> {
    const options = {
      path: '/_ping',
      method: 'GET',
      abortSignal: signal,
      // dockerode only exposes response headers for streams.
      isStream: true,
      statusCodes: { 200: true, 500: 'server error' },
    };
    const { modem } = this.docker;
    const answer = (await promisify(modem.dial.bind(modem))(options as never)) as IncomingMessage;
    answer.resume();
    const { 'api-version': reported } = answer.headers;
    this.#apiVersion = typeof reported === 'string' ? olderApi(reported, newestApi) : null;
  }

  // dockerode's `version` and `info` accept an abort signal, although its published types omit it.

  version(abortSignal: AbortSignal): Promise<EngineVersion> {
    return (this.docker.version as (options: object) => Promise<EngineVersion>)({ abortSignal });
  }

  info(abortSignal: AbortSignal): Promise<EngineInfo> {
    return (this.docker.info as (options: object) => Promise<EngineInfo>)({ abortSignal });
  }
}

export interface EngineVersion {
  readonly Version: string;
  readonly ApiVersion: string;
  /** The engine's components. The first one is the engine itself. */
  readonly Components?: readonly { readonly Name: string }[];
}

/** The fields of `docker info` that Trellis uses. */
export interface EngineInfo {
  readonly CgroupDriver: string;
  readonly DockerRootDir: string;
  /** Enabled security features, such as 'name=selinux'. */
  readonly SecurityOptions?: readonly string[] | null;
  readonly RegistryConfig?: {
    readonly IndexConfigs?: Readonly<Record<string, { readonly Secure: boolean }>> | null;
    readonly InsecureRegistryCIDRs?: readonly string[] | null;
  } | null;
  /** Reported by Docker 29 and later. */
  readonly FirewallBackend?: { readonly Driver: string } | null;
}

/**
 * Removes body fields from the URL of a `create` request. dockerode copies them there, Docker logs the URL of a failed
 * request, and the body may contain passwords in environment variables or mount options.
 */
function withoutBodyFields(path: string): string {
  const [, route, query] = /^(\/(?:containers|networks|volumes)\/create)\?(.*)$/s.exec(path) ?? [];
  if (route === undefined) return path;
  const kept = (query ?? '').split('&').filter((pair) => /^(?:name|platform)=/.test(pair));
  return kept.length === 0 ? route : `${route}?${kept.join('&')}`;
}

/** Returns the older of two API versions, or null if the engine's value is not a version number. */
function olderApi(reported: string, known: string): string | null {
  if (!/^\d+\.\d+$/.test(reported)) return null;
  return isOlder(known, reported) ? known : reported;
}

function clientOf(endpoint: string, agent: Agent): Docker {
  const plain = { agent, protocol: 'http' } as const;
  const url = endpoint.includes('://') ? endpoint : `tcp://${endpoint}`;
  // Pass an empty host, or dockerode would use the host in DOCKER_HOST instead of the socket.
  if (url.startsWith('unix://')) {
    const socketPath = url.slice('unix://'.length);
    return new Docker({ socketPath, host: '', ...plain });
  }
  // For TLS connections, dockerode reads DOCKER_CERT_PATH itself.
  const { hostname, port, protocol } = new URL(url);
  const isTls = protocol === 'https:' || process.env['DOCKER_TLS_VERIFY'] === '1';
  if (isTls) return new Docker({ host: hostname, port: Number(port || 2376), protocol: 'https' });
  return new Docker({ host: hostname, port: Number(port || 2375), ...plain });
}

export interface Product {
  /** The product name: 'Engine' for Docker, or 'Podman Engine'. */
  readonly name: string;
  readonly version: string;
}

/** Detects container engines that respond but lack something that Trellis needs. */
export function findEngineProblems(
  { name, version }: Product,
  { FirewallBackend, DockerRootDir }: Partial<EngineInfo>,
): readonly EngineProblem[] {
  const faults: EngineProblem[] = [];
  // These versions reject instance addresses, which are outside the range that the engine assigns automatically.
  if (name === 'Podman Engine' && Number.parseInt(version, 10) < 4)
    faults.push({
      text: `Podman ${version} rejects the static addresses that Trellis assigns to containers`,
      todo: 'install Docker, or Podman 4.0 or later with the netavark network backend',
    });
  else if (/^25\.0\.0(?!\d)/.test(version))
    faults.push({
      text: `Docker ${version} rejects the static addresses that Trellis assigns to containers`,
      todo: 'install Docker 25.0.1 or later',
    });
  // This also matches `nftables+firewalld`. With that backend, the engine drops traffic that iptables rules allow.
  if (FirewallBackend?.Driver.startsWith('nftables') === true)
    faults.push({
      text: 'Docker uses the nftables firewall backend, which blocks other hosts from reaching services on this host',
      todo: 'set `"firewall-backend": "iptables"` in /etc/docker/daemon.json and restart Docker',
    });
  if (DockerRootDir?.startsWith('/var/snap/') === true)
    faults.push({
      text: 'Docker is installed as a snap, which cannot mount storage or files from /srv and /var/lib',
      todo: 'save any data in its volumes, then run `snap remove docker` and `apt-get install docker.io`',
    });
  return faults;
}
