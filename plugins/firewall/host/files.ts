/** The firewall plugin's files: the rules to load at boot, and the state that persists across daemon restarts. */
import { join } from 'node:path';
import { fieldsOf } from '../../../crdt/facts/fact-fields.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { PluginContext } from '../../api.ts';
import { readText } from '../../shared/atomic-file.ts';
import { reasonOf } from '../../shared/reason.ts';
import { keepDomainLine } from '../../shared/selinux.ts';
import { validEntries, type AllowlistEntry, type Listener, type Allowlist } from './allowlist.ts';
import { JsonStateFile } from '../../shared/state-file.ts';
import { readOutgoing, type OutgoingLimits } from '../schema/outgoing.ts';

export const bootRulesName = 'kept.nft';
export const bootScriptName = 'restore.sh';

export const bootScript = `#!/bin/sh
# Written by the trellis daemon: loads the firewall rules that were kept, at boot and without it. Safe to run again.
here=$(dirname -- "$0")
${keepDomainLine}
exec nft -f "$here/${bootRulesName}"
`;

export interface State {
  /** The last allowlist that was confirmed not to lock anyone out. */
  readonly kept: Allowlist;
  /** The confirmed restrictions on outgoing traffic. */
  readonly outgoing?: OutgoingLimits | undefined;
  /** The processes that were listening when the `closed` policy was applied, or null under any other policy. */
  readonly taken: readonly Listener[] | null;
  /** For each member, the addresses that it last reported and those that its connections came from, newest first. */
  readonly members: Readonly<Record<HostId, { said: readonly string[]; seen: readonly string[] }>>;
  readonly sshPorts: readonly number[];
  /**
   * The bridges of shared container networks. They are saved because containers keep running while the engine is
   * unresponsive.
   */
  readonly sharedBridges: readonly string[];
  /** The ports that Trellis has opened in another firewall. */
  readonly opened: readonly Opening[];
}

export interface Opening {
  readonly tool: 'ufw' | 'firewalld';
  readonly port: number;
  /** The firewalld zone, or '' for ufw. */
  readonly zone: string;
}

const empty: State = {
  kept: null,
  taken: null,
  members: {},
  sshPorts: [],
  sharedBridges: [],
  opened: [],
};

export type StateFile = JsonStateFile<State>;

/**
 * Loads the state. A damaged file is treated as missing. A host with the `closed` policy then rebuilds its allowlist
 * from the ports currently in use, and the resulting rules must be confirmed again.
 */
export async function openState({ stateDir, log }: PluginContext): Promise<StateFile> {
  const path = join(stateDir, 'state.json');
  try {
    return new JsonStateFile(path, empty, stateOf(JSON.parse((await readText(path)) ?? '{}')));
  } catch (error) {
    log.warn('firewall.state-damaged', { error: reasonOf(error) });
    return new JsonStateFile(path, empty);
  }
}

function stateOf(value: unknown): State {
  const stored = fieldsOf(value);
  const listOf = <T>(list: unknown): readonly T[] | null => (Array.isArray(list) ? list : null);
  const kept = listOf<AllowlistEntry>(stored['kept']);
  const { deny, allow } = readOutgoing((key) => fieldsOf(stored['outgoing'])[key]);
  const members = Object.entries(fieldsOf(stored['members'])).map(([host, one]) => {
    const { said: named, seen } = fieldsOf(one);
    return [host, { said: listOf<string>(named) ?? [], seen: listOf<string>(seen) ?? [] }] as const;
  });
  return {
    ...stored,
    kept: kept && validEntries(kept),
    outgoing: stored['outgoing'] === undefined ? undefined : { deny, allow },
    taken: listOf(stored['taken']),
    members: Object.fromEntries(members),
    sshPorts: listOf(stored['sshPorts']) ?? [],
    sharedBridges: listOf(stored['sharedBridges']) ?? [],
    opened: listOf(stored['opened']) ?? [],
  };
}
