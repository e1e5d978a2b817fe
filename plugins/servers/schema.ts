/** Adds the settings of the DNS, time and mail servers to the configuration. */
import { readHostAddress } from '../../crdt/addresses/host-address.ts';
import { isTexts } from '../../crdt/kinds/forms.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';

export const serverKinds = ['dns', 'time', 'mail'] as const;
export type ServerKind = (typeof serverKinds)[number];

export const serverPorts = {
  dns: { port: 53, protocols: ['udp', 'tcp'] },
  time: { port: 123, protocols: ['udp'] },
  mail: { port: 25, protocols: ['tcp'] },
} as const;

export interface Upstream {
  /** An IP address or, except for DNS, a host name. */
  readonly host: string;
  readonly port: number;
}

export interface ServerSettings {
  readonly kind: ServerKind;
  readonly role: string | null;
  readonly upstream: readonly Upstream[];
  /** The addresses of existing servers, which hosts use instead of the role's. */
  readonly local: readonly string[];
}

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** The servers that have any setting. */
    readonly servers?: readonly ServerSettings[];
  }
}

export const serversMax = 8;

export function serverPointer(kind: ServerKind, key: string): string {
  return `/servers/${kind}/${key}`;
}

/** Parses `HOST`, `HOST:PORT` or `[IPV6]:PORT`. The result needs no escaping in a configuration file. */
export function parseUpstream(kind: ServerKind, text: string): Upstream | null {
  if (text.length > 200) return null;
  const [, name = text, digits] = /^(\[.*\]|[^:]*):([1-9]\d{0,4})$/.exec(text) ?? [];
  const port = digits === undefined ? serverPorts[kind].port : Number(digits);
  const isName = kind !== 'dns' && /^([a-z\d][a-z\d-]*\.)*[a-z][a-z\d-]*$/i.test(name);
  const host = isName ? name.toLowerCase() : readHostAddress(name);
  return host === null || port > 65_535 ? null : { host, port };
}

export function formatUpstream(kind: ServerKind, { host, port }: Upstream): string {
  if (port === serverPorts[kind].port) return host;
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

export default defineSchema({
  settings: {
    level: 7,
    privileges: Object.fromEntries(
      serverKinds.flatMap((kind) =>
        ['role', 'upstream', 'local'].map((key) => [
          serverPointer(kind, key),
          `${kind}.${key} changes the system configuration of hosts`,
        ]),
      ),
    ),
    read: (leaves) => {
      const servers = serverKinds.flatMap((kind) => {
        const words = (key: string): readonly string[] => {
          const value = leaves.get(serverPointer(kind, key));
          return isTexts(value) ? value.slice(0, serversMax) : [];
        };
        const [role = null] = words('role');
        const upstream = words('upstream').flatMap((text) => parseUpstream(kind, text) ?? []);
        const local = words('local').flatMap((text) => readHostAddress(text) ?? []);
        const isSet = role !== null || upstream.length + local.length > 0;
        return isSet ? [{ kind, role, upstream, local }] : [];
      });
      return servers.length === 0 ? {} : { servers };
    },
  },
});
