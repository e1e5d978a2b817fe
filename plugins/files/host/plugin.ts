/**
 * The files plugin, which writes configuration files on the hosts of a role. It only writes to paths that it has
 * recorded as its own. An existing file from another source is reported as a failure and left unchanged.
 */
import { z } from 'zod';
import { escapesThroughLink } from '../../../crdt/privileges/host-paths.ts';
import { resolveLinks } from '../../shared/resolve-links.ts';
import { mkdir, realpath, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fileFaultsMax, filesTopic } from '../schema/files-fact.ts';
import { PluginError } from '../../api.ts';
import type { ItemFailure, Plugin, PluginContext, ReconcileOutcome } from '../../api.ts';
import type { DesiredFile, HostFile, ViewFiles } from '../../files-api.ts';
import { Verified, driftOf, statOf, writableOf, writeByRename } from '../../shared/managed-file.ts';
import { hostError } from '../../shared/host-error.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import type { Parsed } from '../../../crdt/shapes.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

const placedFile = z.object({
  /** The file's real path when it was created. If a link later points somewhere else, it is not followed. */
  real: z.string(),
  /** The hash of the last content written, or '' while the file is first being written. */
  hash: z.string(),
});

type Placed = Parsed<typeof placedFile>;

const placedState = defineState({
  name: 'placed.json',
  shape: z.object({ v: z.int(), placed: z.array(z.tuple([z.string(), placedFile])) }),
  empty: { v: 1, placed: [] },
  ifDamaged: {
    report:
      'the configuration files that Trellis wrote on this host are no longer updated or removed; move them away to have them written again',
  },
});

export function filesPlugin(): Plugin {
  return { name: filesTopic, start: async (context) => new HostFiles(context) };
}

function unsetSecretOf({ content }: DesiredFile): string | undefined {
  return 'secrets' in content
    ? content.secrets.find(({ version }) => version === '')?.name
    : undefined;
}

class HostFiles {
  readonly #context: PluginContext;
  readonly #state: StateFile<typeof placedState.empty>;
  #placed: ReadonlyMap<string, Placed>;
  readonly #verified = new Verified();
  #hasPublished = false;

  constructor(context: PluginContext) {
    this.#context = context;
    this.#state = new StateFile(placedState, context);
    this.#placed = new Map(this.#state.now.placed);
  }

  async stop(): Promise<void> {}

  async purge(): Promise<void> {
    const [failure] = (await this.reconcile({})).failures;
    if (failure !== undefined) throw new Error(failure.message);
  }

  async reconcile({ hostFiles = [], hostFilesPlan = '' }: ViewFiles): Promise<ReconcileOutcome> {
    const changes: string[] = [];
    const failures: ItemFailure[] = [];
    const wanted = Map.groupBy(hostFiles, ({ path }) => path);
    const waiting = hostFiles.flatMap((file) => (this.#waitsForSecrets(file) ? file.path : []));
    for (const path of new Set([...this.#placed.keys(), ...wanted.keys()])) {
      if (waiting.includes(path)) continue;
      try {
        const change = await this.#follow(path, wanted.get(path) ?? []);
        if (change !== null) changes.push(change);
      } catch (error) {
        const reason = `cannot write ${path}: ${reasonOf(error)}`;
        const { code, details, message } =
          error instanceof PluginError ? error : hostError(reason, 'check its directory and disk');
        failures.push({ item: path, code, details, message, isTransient: code !== 'CONFLICT' });
      }
    }
    this.#publish(waiting.length === 0 ? hostFilesPlan : '', failures);
    return { changes, failures };
  }

  /** Whether a file's secrets are still on their way. That is not a failure, and the secrets plugin reports long delays. */
  #waitsForSecrets(file: HostFile): boolean {
    if ('fault' in file || !('secrets' in file.content) || unsetSecretOf(file) !== undefined)
      return false;
    return this.#context.secrets!.missing(file.content.secrets).length > 0;
  }

  /** Publishes this plugin's status to other hosts, unless this host has never been assigned a file. */
  #publish(plan: string, failures: readonly ItemFailure[]): void {
    this.#hasPublished ||= plan !== '';
    if (!this.#hasPublished) return;
    const faults = failures.slice(0, fileFaultsMax).map(({ item, message, details }) => ({
      path: item,
      reason: message.slice(0, 500),
      todo: typeof details?.['todo'] === 'string' ? details['todo'].slice(0, 500) : '',
    }));
    this.#context.publish(filesTopic, { v: 1, plan, faults });
  }

  /** Reconciles one path. Returns a description of the change, or null if there was none. */
  async #follow(path: string, [file, other]: readonly HostFile[]): Promise<string | null> {
    if (file === undefined) return await this.#remove(path);
    if (other !== undefined)
      throw hostError(
        `files ${file.name} and ${other.name} have the same path ${path}`,
        'change the path of one of them',
      );
    if ('fault' in file)
      throw hostError(`${path} stays as it is: ${file.fault}`, 'run `trellis plan`');
    const unset = unsetSecretOf(file);
    if (unset !== undefined)
      throw hostError(
        `cannot write ${path} because secret ${unset} has no value`,
        `run \`trellis secret put ${unset}\``,
      );
    return await this.#place(path, file);
  }

  async #place(path: string, file: DesiredFile): Promise<string | null> {
    const known = this.#placed.get(path);
    const found = await statOf(path);
    if (found !== null && (known === undefined || found.isDirectory()))
      throw hostError(
        `cannot write file ${file.name} because ${path} already exists and is not managed by Trellis`,
        `move it with \`mv ${path} ${path}.before\``,
      );
    const isSame = known?.hash === file.hash;
    if (isSame && file.isKept && found !== null) return null;
    const drift = await this.#verified.drift(path, file.hash, async () => {
      const wanted = await writableOf(file, this.#context);
      const differs = await driftOf(path, wanted);
      if (differs === null) return null;
      if (await escapesThroughLink(dirname(path), resolveLinks, this.#context.allowedPaths?.()))
        throw hostError(
          `${path} resolves to a system directory through a symbolic link`,
          'remove the link',
        );
      await mkdir(dirname(path), { recursive: true, mode: 0o755 });
      const real = await realOf(path);
      if (found !== null && real !== known?.real)
        throw hostError(
          `${path} now resolves to ${real}, which is not managed by Trellis`,
          'move that file elsewhere',
        );
      if (real !== known?.real) await this.#record(path, { real, hash: '' });
      await writeByRename(real, wanted);
      return differs;
    });
    const placed = this.#placed.get(path);
    if (placed !== undefined && placed.hash !== file.hash)
      await this.#record(path, { ...placed, hash: file.hash });
    if (drift === null) return null;
    return isSame ? `restored file ${file.name} at ${path}: it ${drift}` : `wrote ${path}`;
  }

  async #remove(path: string): Promise<string | null> {
    const isFile = (await statOf(path))?.isFile() === true;
    const isOurs = isFile && (await realOf(path)) === this.#placed.get(path)?.real;
    if (isOurs) await rm(path);
    this.#verified.forget(path);
    await this.#record(path, null);
    return isOurs ? `removed ${path}` : null;
  }

  async #record(path: string, placed: Placed | null): Promise<void> {
    const next = new Map(this.#placed);
    if (placed === null) next.delete(path);
    else next.set(path, placed);
    await this.#state.replace({ v: 1, placed: [...next] });
    this.#placed = next;
  }
}

async function realOf(path: string): Promise<string> {
  return join(await realpath(dirname(path)), basename(path));
}
