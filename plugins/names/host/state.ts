/** The names plugin's state across restarts. Losing it only causes one unnecessary rewrite of the rules. */
import { join } from 'node:path';
import type { PluginContext } from '../../api.ts';
import type { AppliedRules } from './iptables.ts';
import type { NameServers } from './name-servers.ts';
import { readText } from '../../shared/atomic-file.ts';
import { JsonStateFile } from '../../shared/state-file.ts';

export interface NamesState {
  readonly v: 1;
  /** The virtual address that Trellis added to lo. */
  readonly virtualAddress: string | null;
  /** The service addresses that Trellis added to this host. */
  readonly ownAddresses: readonly string[];
  readonly rules: AppliedRules | null;
  /** The targets that each UDP port had when its conntrack entries were last deleted. */
  readonly udp: Targets;
  /**
   * The last known targets of the TCP ports of exclusive services (those that run on one host at a time). An entry is
   * kept while its service has no running instance.
   */
  readonly exclusive: Targets;
  /** The last targets of undeclared ports, by service address. */
  readonly otherPorts: Targets;
  /** The published ports that are forwarded to services, such as 'tcp/8080'. */
  readonly fixed: readonly string[];
  /** The host's DNS servers, or null if they have never been read. */
  readonly nameServers: NameServers | null;
  /** Whether the engine has been seen to have its own iptables rules. */
  readonly hasEngineRules: boolean;
}

/** Targets ('address:port'), keyed by port number, or by 'address:port' for a service address. */
type Targets = Readonly<Record<string, readonly string[]>>;

const emptyState: NamesState = {
  v: 1,
  virtualAddress: null,
  ownAddresses: [],
  rules: null,
  udp: {},
  exclusive: {},
  otherPorts: {},
  fixed: [],
  nameServers: null,
  hasEngineRules: false,
};

export type StateFile = JsonStateFile<NamesState>;

export async function openState({ stateDir, log }: PluginContext): Promise<StateFile> {
  const path = join(stateDir, 'applied.json');
  const text = await readText(path);
  const state = text === null ? emptyState : parseState(text);
  if (state === null) log.warn('names.state-damaged', { file: path });
  return new JsonStateFile(path, emptyState, state ?? emptyState);
}

/** Parses the state file. Returns null if it is damaged or has a different version. */
export function parseState(text: string): NamesState | null {
  try {
    const state = JSON.parse(text) as Partial<NamesState> | null;
    return state?.v === 1 ? { ...emptyState, ...state } : null;
  } catch {
    return null; // A full disk can truncate the file. All of its content can be recomputed.
  }
}
