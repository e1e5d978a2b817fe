/** The host as this plugin meets it: its tools, its interfaces, and the right to change its network. */
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { PluginError } from '../api.ts';
import { launch } from '../shared/launcher.ts';
import type { Ended } from '../shared/launcher.ts';
import { installCommand } from '../shared/packages.ts';
import type { Interface } from './policy.ts';

export interface Machine {
  /** Words ahead of every tool, as those that enter another network namespace. */
  readonly enter: readonly string[];
  readonly hasRight: boolean;
  interfaces(): readonly Interface[];
}

const limits = { timeoutMs: 20_000, charsMax: 64 << 20 };
const reasonCharsMax = 300;
/** As shells say it. */
const notFound = 127;
/** Of capabilities(7). */
const netAdmin = 1n << 12n;

export function thisMachine(): Machine {
  return {
    enter: [],
    hasRight: (capabilities() & netAdmin) !== 0n,
    interfaces: () =>
      Object.entries(networkInterfaces()).flatMap(([name, all = []]) =>
        // Each container brings one, and none of them is a way in.
        name.startsWith('veth') && all.every(({ address }) => address.startsWith('fe80:'))
          ? []
          : [{ name, addresses: all.flatMap(({ cidr }) => cidr ?? []) }],
      ),
  };
}

function capabilities(): bigint {
  try {
    const status = readFileSync('/proc/self/status', 'utf8');
    return BigInt(`0x${/^CapEff:\s*([0-9a-f]+)/m.exec(status)?.[1] ?? '0'}`);
  } catch {
    return 0n; // Not Linux.
  }
}

/** Never rejects. Tools answer in English, since their output is parsed; ufw prefers LANGUAGE to LC_ALL. */
export function run({ enter }: Machine, words: readonly string[]): Promise<Ended> {
  return launch('env', ['LC_ALL=C', 'LANGUAGE=C', ...enter, ...words], limits);
}

export function isMissing({ code }: Ended): boolean {
  return code === notFound;
}

/** Resolves with the output. Rejects TOOL_MISSING, COMMAND_FAILED. */
export async function mustRun(machine: Machine, words: readonly string[]): Promise<string> {
  const ended = await run(machine, words);
  if (ended.code === 0) return ended.stdout;
  throw errorOf(words[0] ?? '', ended);
}

export function errorOf(tool: string, ended: Ended): PluginError {
  if (isMissing(ended)) {
    const how = installCommand([tool === 'ss' ? 'ip' : tool]);
    const message = `${tool} is missing on this host; install it: ${how}`;
    return new PluginError('TOOL_MISSING', { tool, how }, message);
  }
  const said = (ended.stderr.trim() || ended.stdout.trim()).split('\n')[0] ?? '';
  const reason = said.slice(0, reasonCharsMax) || `exit code ${ended.code}`;
  return new PluginError('COMMAND_FAILED', { command: tool, reason }, `${tool} failed: ${reason}`);
}
