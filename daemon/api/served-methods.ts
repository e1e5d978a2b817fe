/** Tracks which HTTP methods each path supports, to distinguish a wrong method (405) from an unknown path (404). */
import type { FastifyInstance } from 'fastify';
import { ClusterError } from '../errors.ts';
import type { Bus } from '../operations/bus.ts';

/** Returns a WRONG_METHOD error that lists the allowed methods, or null if the path does not exist. */
export type WrongMethod = (method: string, path: string) => ClusterError | null;

/** Must be called before any route is added to `app`. */
export function trackMethods(app: FastifyInstance, bus: Pick<Bus, 'find'>): WrongMethod {
  const served: { readonly pattern: RegExp; readonly methods: readonly string[] }[] = [];
  app.addHook('onRoute', ({ url, method }) => {
    served.push({ pattern: patternOf(url), methods: [method].flat() });
  });
  return (method, path) => {
    const fitting = served.filter(({ pattern }) => {
      const match = pattern.exec(path);
      // All operations share one route, so also check that the matched operation exists.
      const { group, command = '' } = match?.groups ?? {};
      return match !== null && (group === undefined || bus.find(group, command) !== null);
    });
    const allow = [...new Set(fitting.flatMap(({ methods }) => methods))].toSorted();
    if (allow.length === 0) return null;
    return new ClusterError('WRONG_METHOD', { method, path: path.slice(0, 200), allow });
  };
}

/**
 * Converts a route to a regular expression. Only named parameters ('/api/v1/:group/:command') and wildcards
 * ('/bundle/*') are supported.
 */
function patternOf(url: string): RegExp {
  const plain = url.replaceAll(/[.+?^${}()|[\]\\]/g, '\\$&');
  return new RegExp(`^${plain.replaceAll(/:(\w+)/g, '(?<$1>[^/]+)').replaceAll('*', '.*')}$`);
}
