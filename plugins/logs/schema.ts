/** Adds the settings of the stored log and of syslog. Each is stored as the text that the operator typed. */
import { parseDuration, parseSize } from '../../crdt/durations.ts';
import { defineSchema, type PluginSettings, parseSettings } from '../../crdt/plugin-schema.ts';

export interface SyslogServer {
  readonly host: string;
  readonly port: number;
}

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    readonly logsKeepMs?: number;
    readonly logsSizeBytes?: number;
    /** The role whose hosts keep the copies. */
    readonly logsRole?: string;
    readonly syslogRole?: string;
    /** The server to which every host sends its log over TCP. */
    readonly syslogUpstream?: SyslogServer;
  }
}

const level = 7;
const dayMs = 86_400_000;
export const logDefaults = { keepMs: 14 * dayMs, sizeBytes: 300 << 20 };
export const syslogPort = 514;

export function hasStoredLog(host: { readonly level?: number }): boolean {
  return (host.level ?? 0) >= level;
}

export function isInMemory(host: { readonly meta: Readonly<Record<string, string>> }): boolean {
  return host.meta['logs'] === 'memory';
}

const rolePattern = /^[a-z0-9][a-z0-9-]{0,62}$/;
const serverPattern =
  /^(?:tcp:\/\/)?(?:\[([\da-f:]{2,39})\]|([a-z\d][\w.-]{0,252}))(?::(\d{1,5}))?$/i;

/** Each returns null for an invalid value. */
export const settingParsers = {
  'logs.keep': (text) => {
    const logsKeepMs = parseDuration(text) ?? 0;
    return logsKeepMs >= dayMs && logsKeepMs <= 3_650 * dayMs ? { logsKeepMs } : null;
  },
  'logs.size': (text) => {
    const logsSizeBytes = parseSize(text) ?? 0;
    return logsSizeBytes >= 16e6 && logsSizeBytes <= 10 * 2 ** 30 ? { logsSizeBytes } : null;
  },
  'logs.role': (text) => (rolePattern.test(text) ? { logsRole: text } : null),
  'syslog.role': (text) => (rolePattern.test(text) ? { syslogRole: text } : null),
  'syslog.upstream': (text) => {
    const [, ipv6, host = ipv6, digits = syslogPort] = serverPattern.exec(text) ?? [];
    const port = Number(digits);
    return host && port >= 1 && port <= 65_535 ? { syslogUpstream: { host, port } } : null;
  },
} satisfies Record<string, (text: string) => PluginSettings | null>;

export default defineSchema({
  settings: {
    level,
    privileges: {
      '/logs/keep': 'none',
      '/logs/size': 'none',
      '/logs/role': { what: 'logs.role copies the logs of all hosts to a role', wasOpen: true },
      '/syslog/role': 'syslog.role opens a port on the hosts of a role',
      '/syslog/upstream': 'syslog.upstream sends the logs of all hosts to a server',
    },
    read: (leaves) => parseSettings(leaves, settingParsers),
  },
});
