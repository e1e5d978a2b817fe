/** `x-trellis.proxy`: what a project's labels do not say about its reverse proxy. `trellis adopt` writes it. */
import { z } from 'zod';
import type { FileErrors, FileNode } from '../../file/file-tree.ts';
import { toPlain } from '../nodes.ts';

export const proxyKinds = ['traefik', 'caddy-docker-proxy', 'nginx-proxy'] as const;
export type ProxyKind = (typeof proxyKinds)[number];

const factsShape = z
  .strictObject({
    kind: z.enum(proxyKinds),
    exposedByDefault: z.boolean(),
    ruleSyntax: z.enum(['v2', 'v3']),
    /** Traefik's public entry points. `https` serves the routers that ask for TLS, and `tls` all of them. */
    entryPoints: z.record(z.string(), z.enum(['http', 'redirect', 'https', 'tls'])),
    defaultEntryPoints: z.array(z.string()),
    /** The names of nginx-proxy's certificate files, without `.crt`. */
    certificates: z.array(z.string()),
    /** The port that the proxy has detected for a service whose routes name none. */
    ports: z.record(z.string(), z.int()),
  })
  .partial();

export type ProxyFacts = Readonly<z.infer<typeof factsShape>>;

export function readProxyFacts(node: FileNode | undefined, errors: FileErrors): ProxyFacts {
  if (node === undefined) return {};
  const { data = {}, error } = factsShape.safeParse(toPlain(node, ({ value }) => value));
  for (const issue of error?.issues ?? []) {
    const path = ['x-trellis.proxy', ...issue.path].join('.');
    errors.add(node, path, `${path} is not valid: ${issue.message}`);
  }
  return data;
}
