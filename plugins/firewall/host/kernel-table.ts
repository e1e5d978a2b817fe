/**
 * Manages the Trellis nftables table: loads it when it differs or has been modified, and saves the copy that is loaded
 * at boot.
 */
import { createHash } from 'node:crypto';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { PluginContext } from '../../api.ts';
import { writeIfChanged } from '../../../daemon/system/atomic-file.ts';
import { bootRulesName, bootScript, bootScriptName } from './files.ts';
import { errorOf, mustRun, run, type Machine } from './machine.ts';
import { monitorTable } from './monitor.ts';
import { baseChain, loadText, removalText, type Table } from './table-text.ts';

export interface Wanted {
  readonly table: Table;
  /** The table to load at boot, which excludes new rules that have not been confirmed yet. */
  readonly atBoot: Table;
  /**
   * The period during which new rules are active but will be reverted unless they are confirmed, or null if there are
   * no such rules.
   */
  readonly trial: { readonly id: string; leftMs(): number } | null;
}

/**
 * How the table was loaded. `swapped`: Trellis rules were active throughout. `made`: some or all of them were missing
 * for a while.
 */
export type Loaded = 'same' | 'swapped' | 'made';

/**
 * How often the table is checked even if the monitor reports nothing. Slightly shorter than the daemon's reconcile
 * interval.
 */
const trustMs = 20_000;

export type TableOwner = Readonly<Record<'clusterId' | 'hostId', string>>;

export function tableNameOf({ clusterId, hostId }: TableOwner): string {
  return `trellis_fw_${clusterId.slice(0, 8)}_${hostId.slice(0, 4)}`;
}

/** Removes a table. Succeeds if it does not exist, or if nft is not installed, since there can be no table then. */
export async function removeTable(machine: Machine, name: string): Promise<void> {
  const ended = await run(machine, ['nft', removalText(name).replace('\n', '; ')]);
  if (ended.code !== 0 && !ended.isMissing) throw errorOf('nft', ended);
  await removeBridgeTable(machine, name);
}

/** Ignores the exit code, because the table may not exist, and a kernel need not support its family. */
async function removeBridgeTable(machine: Machine, name: string): Promise<void> {
  await run(machine, ['nft', 'delete', 'table', 'bridge', name]);
}

export class KernelTable {
  readonly name: string;
  readonly #context: PluginContext;
  readonly #machine: Machine;
  #stopMonitor: (() => void) | null = null;
  /**
   * The highest nftables handle of any deleted rule. Handles only grow, so Trellis's own updates delete only handles
   * below that of the table's current first rule. A higher one means that someone else deleted a rule.
   */
  #highestDeleted = 0;
  #loaded: { stamp: string; numbered: number } | null = null;
  #seenMs = -Infinity;
  #mayHaveBridgeTable = true;

  constructor(context: PluginContext, machine: Machine) {
    this.name = tableNameOf(context.self);
    this.#context = context;
    this.#machine = machine;
  }

  /** Whether the table can be assumed to be unchanged since it was loaded. */
  get isTrusted(): boolean {
    return this.#context.clock.monotonicMs() - this.#seenMs < trustMs;
  }

  /**
   * Loads the table if it differs. Rejects with TOOL_MISSING or COMMAND_FAILED, in which case the previous rules stay
   * active.
   */
  async keep({ table, atBoot, trial }: Wanted): Promise<Loaded> {
    const stamp = stampOf(table, trial?.id);
    try {
      const known = this.#loaded;
      const found = this.isTrusted ? known?.stamp : await this.#intactStamp();
      const isKnown = known !== null && found === known.stamp;
      if (found !== stamp) {
        const formerNumbered = isKnown ? known.numbered : null;
        const load = { name: this.name, table, stamp, formerNumbered };
        await this.#load(loadText({ ...load, trialMs: trial?.leftMs() ?? 0 }), atBoot);
        if (!isKnown) this.#highestDeleted = 0;
        const isBridged = table.bridged.length > 0;
        if (!isBridged && this.#mayHaveBridgeTable)
          await removeBridgeTable(this.#machine, this.name);
        this.#mayHaveBridgeTable = isBridged;
      }
      this.#loaded = { stamp, numbered: table.numbered };
      this.#stopMonitor ??= monitorTable(this.#context, this.#machine, this.name, (handle) => {
        this.#highestDeleted = Math.max(this.#highestDeleted, handle ?? 0);
        this.#seenMs = -Infinity;
        this.#context.requestReconcile('firewall rules may have been deleted');
      });
      if (found === stamp) return 'same';
      return isKnown ? 'swapped' : 'made';
    } catch (error) {
      // Recreate the table on the next attempt, because the kernel may be rejecting the in-place update.
      this.#loaded = null;
      this.#seenMs = -Infinity;
      throw error;
    }
  }

  /** Loads the rules that were saved before the daemon restarted. They are used until the desired state is complete. */
  async restore(): Promise<void> {
    if ((await this.#readStamp()) !== null) return;
    await mustRun(this.#machine, ['nft', '-f', this.#path(bootRulesName)]);
  }

  async remove(): Promise<void> {
    this.stop();
    this.#loaded = null;
    this.#highestDeleted = 0;
    this.#seenMs = -Infinity;
    await removeTable(this.#machine, this.name);
    for (const name of [bootScriptName, bootRulesName, nextName])
      await rm(this.#path(name), { force: true });
  }

  /** Stops monitoring and leaves the table loaded. */
  stop(): void {
    this.#stopMonitor?.();
    this.#stopMonitor = null;
  }

  async #load(text: string, atBoot: Table): Promise<void> {
    const next = this.#path(nextName);
    await mkdir(this.#context.stateDir, { recursive: true, mode: 0o700 });
    await writeFile(next, text, { mode: 0o600 });
    await mustRun(this.#machine, ['nft', '-c', '-f', next]);
    // Save the boot copy before loading the rules, so that a power failure in between cannot bring back older rules.
    const boot = { table: atBoot, stamp: stampOf(atBoot), trialMs: 0, formerNumbered: null };
    await writeIfChanged(this.#path(bootRulesName), loadText({ name: this.name, ...boot }), 0o600);
    await writeIfChanged(this.#path(bootScriptName), bootScript, 0o755);
    await mustRun(this.#machine, ['nft', '-f', next]);
  }

  /**
   * Returns the hash that identifies the loaded table's content, or null if the table is missing or some of its rules
   * were deleted.
   */
  async #intactStamp(): Promise<string | null> {
    this.#seenMs = this.#context.clock.monotonicMs();
    const found = await this.#readStamp();
    return found !== null && this.#highestDeleted < found.firstHandle ? found.stamp : null;
  }

  /**
   * Reads the content hash (stored as a comment) and the handle of the table's first rule. Returns null if the table or
   * that rule is missing.
   */
  async #readStamp(): Promise<{ stamp: string; firstHandle: number } | null> {
    const words = ['nft', '-a', 'list', 'chain', 'inet', this.name, baseChain];
    const ended = await run(this.#machine, words);
    if (ended.isMissing || ended.code === null) throw errorOf('nft', ended);
    const [, stamp, handle] = /comment "(\w+)" # handle (\d+)/.exec(ended.stdout) ?? [];
    return stamp === undefined ? null : { stamp, firstHandle: Number(handle) };
  }

  #path(name: string): string {
    return join(this.#context.stateDir, name);
  }
}

const nextName = 'next.nft';

function stampOf({ body, bridged }: Table, trial = ''): string {
  return createHash('sha256')
    .update([body, ...bridged, trial].join(''))
    .digest('hex')
    .slice(0, 32);
}
