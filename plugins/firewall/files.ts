/** Files of this plugin: the rules for the next boot, and what a daemon hands on to the next one. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fieldsOf } from '../../crdt/facts/fact-fields.ts';
import type { HostId } from '../../crdt/ids.ts';
import type { PluginContext } from '../api.ts';
import { keepFile, readText } from '../shared/kept-file.ts';
import { reasonOf } from '../shared/reason.ts';
import { labelLine } from '../shared/rule-labels.ts';
import { checkedDoors } from './wall.ts';
import type { Door, Listener, Wall } from './wall.ts';

export const bootRulesName = 'kept.nft';
export const bootScriptName = 'restore.sh';

export const bootScript = `#!/bin/sh
# Written by the trellis daemon: loads the firewall rules that were kept, at boot and without it. Safe to run again.
here=$(dirname -- "$0")
${labelLine('"$here"')}
exec nft -f "$here/${bootRulesName}"
`;

export interface State {
  /** The wall that is confirmed. */
  readonly kept: Wall;
  /** Programs that listened when the host was closed; null: it is not closed. */
  readonly taken: readonly Listener[] | null;
  /** Of each member: the addresses that it named last, and those from which its connections came, newest first. */
  readonly members: Readonly<Record<HostId, { said: readonly string[]; seen: readonly string[] }>>;
  readonly sshPorts: readonly number[];
  /** Of the networks that containers share: they run on while their engine does not answer. */
  readonly sharedBridges: readonly string[];
  /** Ports that we have opened in another firewall. */
  readonly opened: readonly Opening[];
}

export interface Opening {
  readonly tool: 'ufw' | 'firewalld';
  readonly port: number;
  /** Of firewalld; '' for ufw. */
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

export class StateFile {
  readonly #path: string;
  now: State;

  private constructor(path: string, state: State) {
    this.#path = path;
    this.now = state;
  }

  /** A damaged file counts as none: a closed host then takes over what listens, and tries its rules anew. */
  static async open({ stateDir, log }: PluginContext): Promise<StateFile> {
    const path = join(stateDir, 'state.json');
    try {
      return new StateFile(path, stateOf(JSON.parse((await readText(path)) ?? '{}')));
    } catch (error) {
      log.warn('firewall.state-damaged', { error: reasonOf(error) });
      return new StateFile(path, empty);
    }
  }

  async save(changes: Partial<State>): Promise<void> {
    const next = { ...this.now, ...changes };
    if (JSON.stringify(next) === JSON.stringify(this.now)) return;
    await keepFile(this.#path, JSON.stringify(next), 0o600);
    this.now = next;
  }

  async remove(): Promise<void> {
    await rm(this.#path, { force: true });
    this.now = empty;
  }
}

function stateOf(value: unknown): State {
  const said = fieldsOf(value);
  const listOf = <T>(list: unknown): readonly T[] | null => (Array.isArray(list) ? list : null);
  const kept = listOf<Door>(said['kept']);
  const members = Object.entries(fieldsOf(said['members'])).map(([host, one]) => {
    const { said: named, seen } = fieldsOf(one);
    return [host, { said: listOf<string>(named) ?? [], seen: listOf<string>(seen) ?? [] }] as const;
  });
  return {
    ...said,
    kept: kept && checkedDoors(kept),
    taken: listOf(said['taken']),
    members: Object.fromEntries(members),
    sshPorts: listOf(said['sshPorts']) ?? [],
    sharedBridges: listOf(said['sharedBridges']) ?? [],
    opened: listOf(said['opened']) ?? [],
  };
}
