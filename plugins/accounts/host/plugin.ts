/**
 * Gives this host its accounts. Logins use only files, so they work without the daemon. Access is revoked first and
 * independently of sshd, so that no other failure keeps a removed key alive.
 */
import { z } from 'zod';
import { existsSync } from 'node:fs';
import { chmod, mkdir, readdir, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { PluginError, type Plugin, type PluginContext, type ReconcileOutcome } from '../../api.ts';
import { statOf } from '../../shared/managed-file.ts';
import { accountsTopic, versionOf } from '../schema/status.ts';
import type { AccountFault, DesiredAccount } from '../schema/status.ts';
import * as sshd from './sshd.ts';
import { setSudoers, sudoersFile, sudoersOf } from './sudo.ts';
import { createUser, findUser, placeFile, hasLoginShell, isPasswordLocked } from './system.ts';
import { ownKeysFile, setOwnKeys } from './user-keys.ts';
import { hostError } from '../../shared/host-error.ts';
import { defineState, StateFile } from '../../../daemon/sdk/system.ts';
import { reasonOf } from '../../../daemon/sdk/basics.ts';

export const accountsState = defineState({
  name: 'accounts.json',
  shape: z.object({
    /** Whether this host may have files of this plugin. Saved before the first one is written. */
    isUsed: z.boolean(),
    /** The drop-in's lines when sshd was last reloaded. */
    loaded: z.string().array(),
    /** The accounts for which sshd has been set up. */
    enabled: z.string().array(),
    /** The names of users and their own key files that may contain managed lines. */
    ownFiles: z.tuple([z.string(), z.string()]).array(),
  }),
  empty: { isUsed: false, loaded: [], enabled: [], ownFiles: [] },
  ifDamaged: {
    report: 'removed accounts may still have "(managed by Trellis)" lines in authorized_keys',
  },
});
const retryMs = 20_000;

export const accountsPlugin: Plugin = {
  name: accountsTopic,
  start: (context) => {
    const host = new HostAccounts(context);
    return Promise.resolve({
      reconcile: ({ accounts = [] }) => host.reconcile(accounts),
      stop: () => Promise.resolve(),
      purge: async () => {
        const { failures } = await host.reconcile([]);
        if (failures.length > 0) throw new Error(failures.map((one) => one.message).join('; '));
      },
    });
  },
};

class HostAccounts {
  readonly #context: PluginContext;
  readonly #state;
  #last = { inputs: '', untilMs: 0 };
  #faults: AccountFault[] = [];
  #changes: string[] = [];

  constructor(context: PluginContext) {
    this.#context = context;
    this.#state = new StateFile(accountsState, context);
  }

  async reconcile(accounts: readonly DesiredAccount[]): Promise<ReconcileOutcome> {
    const isUsed = this.#state.now.isUsed || existsSync(`${this.#state.path}.damaged`);
    if (accounts.length === 0 && !isUsed) return { changes: [], failures: [] };
    const { clock } = this.#context;
    const applied = accounts.map((account) => versionOf(account));
    const inputs = JSON.stringify([applied, await this.#fileTimes()]);
    this.#changes = [];
    // Programs run only after an account or a file has changed, or to retry a failure.
    if (inputs !== this.#last.inputs || clock.monotonicMs() >= this.#last.untilMs) {
      this.#faults = [];
      await this.#state.save({ isUsed: true });
      await this.#apply(accounts);
      const isDone = this.#faults.length === 0;
      if (isDone && accounts.length === 0) await this.#state.remove();
      this.#last = { inputs, untilMs: isDone ? Infinity : clock.monotonicMs() + retryMs };
      this.#context.publish(accountsTopic, { v: 1, applied, faults: this.#faults });
    }
    const failures = this.#faults.map(({ item, reason, todo }) => ({
      item,
      code: 'CONFLICT',
      message: reason,
      details: { reason, todo },
      isTransient: false,
    }));
    return { changes: this.#changes, failures };
  }

  async #fileTimes(): Promise<readonly (number | undefined)[]> {
    const dirs = [sshd.keysDir, dirname(sshd.dropInFile)];
    const paths = [
      '/etc/passwd',
      '/etc/shadow',
      '/etc/group',
      '/etc/ssh/sshd_config',
      dirname(sudoersFile),
      sudoersFile,
      ...(await Promise.all(dirs.map(filesIn))).flatMap((names, index) =>
        ['.', ...names].map((name) => join(dirs[index]!, name)),
      ),
      ...this.#state.now.ownFiles.map(([, path]) => path),
    ];
    // A user can make their own file unreadable, for example with a loop of links, which must not affect other accounts.
    const found = await Promise.allSettled(paths.map(statOf));
    return found.map((one) => (one.status === 'fulfilled' ? one.value?.ctimeMs : undefined));
  }

  async #apply(accounts: readonly DesiredAccount[]): Promise<void> {
    const { enabled } = this.#state.now;
    const names = accounts.map(({ name }) => name);
    const removed = enabled.filter((name) => !names.includes(name));
    await this.#attempt('account keys', [...names, ...removed], () => this.#placeKeys(accounts));
    const sudoers = await sudoersOf(accounts);
    await this.#attempt('sudo', sudoers, async () => {
      if (await setSudoers(sudoers)) this.#changes.push(`updated ${sudoersFile}`);
    });
    const ownFiles = new Map(this.#state.now.ownFiles.filter(([name]) => names.includes(name)));
    const added = names.filter((name) => !enabled.includes(name));
    await this.#attempt('sshd', added, async () => {
      await this.#configureSshd(names);
      for (const name of names)
        await this.#attempt(`account ${name}`, [name], () => this.#enable(name, ownFiles));
    });
    await this.#placeOwnKeys(accounts, ownFiles);
  }

  /** Runs one step, and records its failure instead of throwing. Returns whether it succeeded. */
  async #attempt(item: string, accounts: string[], step: () => Promise<void>): Promise<boolean> {
    try {
      await step();
      return true;
    } catch (error) {
      const advice =
        error instanceof PluginError
          ? error.details['todo']
          : 'make sure that the daemon runs as root, and that /etc is writable';
      const todo = typeof advice === 'string' ? advice : 'check `systemctl status ssh`';
      this.#faults.push({ item, accounts, reason: reasonOf(error), todo });
      return false;
    }
  }

  async #placeKeys(accounts: readonly DesiredAccount[]): Promise<void> {
    const { keysDir } = sshd;
    const wanted = new Map(accounts.map(({ name, keys }) => [name, keys]));
    for (const name of await filesIn(keysDir))
      if (!wanted.has(name) && (await placeFile(join(keysDir, name), [], 0)))
        this.#changes.push(`removed the SSH keys of ${name}`);
    if (accounts.length === 0) return existsSync(keysDir) ? await rmdir(keysDir) : undefined;
    // sshd reads the files as the user who logs in.
    await mkdir(keysDir, { recursive: true, mode: 0o755 });
    if (((await statOf(keysDir))!.mode & 0o777) !== 0o755) await chmod(keysDir, 0o755);
    for (const [name, keys] of wanted)
      if (await placeFile(join(keysDir, name), keys, 0o644))
        this.#changes.push(`updated the SSH keys of ${name}`);
  }

  async #configureSshd(names: readonly string[]): Promise<void> {
    if (names.length > 0) await sshd.checkSshd();
    const lines = await sshd.dropInLines(names);
    const isChanged = await sshd.placeDropIn(lines);
    if (isChanged) this.#changes.push(`updated ${sshd.dropInFile}`);
    if (isChanged || lines.join() !== this.#state.now.loaded.join()) {
      // Without accounts, a failed reload only leaves sshd looking for files that no longer exist.
      await sshd.reloadSshd().catch((error: unknown) => {
        if (names.length > 0) throw error;
      });
    }
    await this.#state.save({ loaded: lines, enabled: names });
  }

  /** Creates a user if necessary, and checks that they can log in. Records in `ownFiles` whether they need the fallback. */
  async #enable(name: string, ownFiles: Map<string, string>): Promise<void> {
    const existing = await findUser(name);
    const user = existing ?? (await createUser(name));
    if (existing === null) this.#changes.push(`created user ${name}`);
    if (!hasLoginShell(user))
      throw hostError(
        `${name} cannot log in, because the existing user has the shell ${user.shell}`,
        `give the account another name, or run \`usermod --shell /bin/bash ${name}\``,
      );
    const settings = await sshd.settingsFor(name);
    if (sshd.readsOurKeys(settings)) ownFiles.delete(name);
    else ownFiles.set(name, ownKeysFile(user, settings));
    const setting = await sshd.blockingSetting(user, settings, await isPasswordLocked(name));
    if (setting === 'UsePAM')
      throw hostError(
        `${name} cannot log in, because their password is locked and sshd's setting UsePAM is off`,
        `run \`usermod --password '*' ${name}\`, which allows keys but no password`,
      );
    if (setting !== null)
      throw hostError(
        `${name} cannot log in, because sshd's setting ${setting} does not allow it`,
        `change ${setting} in sshd_config, and reload sshd`,
      );
  }

  /** Writes keys to the files in `wanted`, and removes them from all files that had them before. */
  async #placeOwnKeys(
    accounts: readonly DesiredAccount[],
    wanted: ReadonlyMap<string, string>,
  ): Promise<void> {
    const former = this.#state.now.ownFiles.filter(([name, path]) => wanted.get(name) !== path);
    await this.#state.save({ ownFiles: [...former, ...wanted] });
    const left: (readonly [string, string])[] = [];
    for (const [name, path] of this.#state.now.ownFiles) {
      const isWanted = wanted.get(name) === path;
      const keys = isWanted ? accounts.find((one) => one.name === name)!.keys : [];
      const isDone = await this.#attempt(`keys of ${name}`, [name], async () => {
        const user = await findUser(name);
        if (user !== null && (await setOwnKeys(user, path, keys)))
          this.#changes.push(`updated the SSH keys of ${name} in ${path}`);
      });
      if (isWanted || !isDone) left.push([name, path]);
    }
    await this.#state.save({ ownFiles: left });
  }
}

async function filesIn(dir: string): Promise<readonly string[]> {
  const entries = existsSync(dir) ? await readdir(dir, { withFileTypes: true }) : [];
  return entries.filter((entry) => !entry.isDirectory()).map(({ name }) => name);
}
