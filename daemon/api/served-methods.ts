/** Tracks which HTTP methods each path supports, to distinguish a wrong method (405) from an unknown path (404). */
import type { FastifyInstance } from 'fastify';
import { ClusterError } from '../errors.ts';
import type { Bus } from '../operations/bus.ts';

interface Served {
  readonly path: RegExp;
  readonly methods: readonly string[];
}

export class ServedMethods {
  readonly #bus: Pick<Bus, 'find'>;
  readonly #served: Served[] = [];

  /** Must be constructed before any route is added to `app`. */
  constructor(app: FastifyInstance, bus: Pick<Bus, 'find'>) {
    this.#bus = bus;
    app.addHook('onRoute', ({ url, method }) => {
      this.#served.push({ path: patternOf(url), methods: [method].flat() });
    });
  }

  /** Returns a WRONG_METHOD error that lists the allowed methods, or null if the path does not exist. */
  refusal(method: string, path: string): ClusterError | null {
    const fitting = this.#served.filter((one) => this.#isThere(one.path.exec(path)));
    const allow = [...new Set(fitting.flatMap(({ methods }) => methods))].toSorted();
    return allow.length === 0
      ? null
      : new ClusterError('WRONG_METHOD', { method, path: path.slice(0, 200), allow });
  }

  /** All operations share one route, so also check that the matched operation exists. */
  #isThere(match: RegExpExecArray | null): boolean {
    const { group, command = '' } = match?.groups ?? {};
    return match !== null && (group === undefined || this.#bus.find(group, command) !== null);
  }
}

/**
 * Converts a route to a regular expression. Only named parameters ('/api/v1/:group/:command') and wildcards
 * ('/bundle/*') are supported.
 */
function patternOf(url: string): RegExp {
  const plain = url.replaceAll(/[.+?^${}()|[\]\\]/g, '\\$&');
  return new RegExp(`^${plain.replaceAll(/:(\w+)/g, '(?<$1>[^/]+)').replaceAll('*', '.*')}$`);
}
