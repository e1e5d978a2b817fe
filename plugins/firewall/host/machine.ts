/** The firewall plugin's access to the host: its tools, its interfaces, and the privilege to change its network. */
import { networkInterfaces } from 'node:os';
import { PluginError, type PluginContext } from '../../api.ts';
import { checkVersion } from '../../shared/installation.ts';
import { toolMissing, runTool, type ToolResult } from '../../../daemon/system/tools.ts';
import type { Interface } from './policy.ts';
import { hasNetAdmin } from '../../shared/network-rules.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

export interface Machine {
  /** A command prefix for every tool, for example to enter another network namespace. */
  readonly enter: readonly string[];
  readonly hasRight: boolean;
  interfaces(): readonly Interface[];
}

const reasonCharsMax = 300;

export function thisMachine(): Machine {
  return {
    enter: [],
    hasRight: hasNetAdmin(),
    interfaces: () =>
      Object.entries(networkInterfaces()).flatMap(([name, all = []]) =>
        // Skip container veth interfaces, which are not a way into the host.
        name.startsWith('veth') && all.every(({ address }) => address.startsWith('fe80:'))
          ? []
          : [{ name, addresses: all.flatMap(({ cidr }) => cidr ?? []) }],
      ),
  };
}

/** Runs a tool and never rejects. English is forced because the output is parsed, and ufw prefers LANGUAGE to LC_ALL. */
export function run({ enter }: Machine, words: readonly string[]): Promise<ToolResult> {
  return runTool('env', ['LC_ALL=C', 'LANGUAGE=C', ...enter, ...words]);
}

/** Runs a tool and resolves to its output. Rejects with TOOL_MISSING, COMMAND_FAILED or, if it is too old, CONFLICT. */
export async function mustRun(machine: Machine, words: readonly string[]): Promise<string> {
  const ended = await run(machine, words);
  if (ended.code === 0) return ended.stdout;
  await checkVersion(words[0] ?? '');
  throw errorOf(words[0] ?? '', ended);
}

export function errorOf(tool: string, ended: ToolResult): PluginError {
  if (ended.isMissing) return toolMissing(tool);
  const firstLine = (ended.stderr.trim() || ended.stdout.trim()).split('\n')[0] ?? '';
  const reason = firstLine.slice(0, reasonCharsMax) || `exit code ${ended.code}`;
  return new PluginError('COMMAND_FAILED', { command: tool, reason }, `${tool} failed: ${reason}`);
}

/** Falls back to an empty list, so that a report still shows everything else when a tool is missing. */
export function orNone<T>(
  { log }: PluginContext,
  list: Promise<readonly T[]>,
): Promise<readonly T[]> {
  return list.catch((error: unknown) => {
    log.debug('firewall.unseen', { error: reasonOf(error) });
    return [];
  });
}
