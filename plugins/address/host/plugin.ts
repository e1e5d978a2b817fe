/** Runs keepalived for the floating addresses of this host's roles, and publishes which of them it holds. See ADR 32. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { isHostAddress } from '../../../crdt/addresses/host-address.ts';
import { readNetwork } from '../../../crdt/addresses/networks.ts';
import type {
  DesiredView,
  ItemFailure,
  PluginContext,
  ReconcileOutcome,
  RunningPlugin,
} from '../../api.ts';
import { isHere } from '../../shared/addresses.ts';
import { hostError, hostFailure } from '../../shared/host-error.ts';
import { interfaceAddresses, type InterfaceAddress } from '../../shared/interfaces.ts';
import { ManagedProgram } from '../../shared/managed-program.ts';
import { conflict } from '../../shared/network-rules.ts';
import type { UnitDirs } from '../../shared/unit.ts';
import { addressTopic, type AddressStatus, type DesiredAddress } from '../schema/status.ts';
import { Holder } from './holder.ts';
import {
  helperScript,
  keepalivedConfig,
  keepalivedSpec,
  unitPrograms,
  type Instance,
} from './keepalived.ts';
import { writeIfChanged, mustRunTool, readTextOrEmpty } from '../../../daemon/sdk/system.ts';
import { reasonOf } from '../../../daemon/sdk/basics.ts';

const pollMs = 1_000;

/** Returns the addresses that keepalived may have added to this host. No other address is ever removed. */
export function recordedAddresses(stateDir: string): readonly string[] {
  const path = join(stateDir, 'addresses');
  return existsSync(path) ? readFileSync(path, 'utf8').split('\n').filter(isHostAddress) : [];
}

export class RunningAddresses implements RunningPlugin {
  readonly #context: PluginContext;
  readonly #dirs: UnitDirs;
  readonly #keepalived: ManagedProgram;
  readonly #holders = new Map<string, Holder>();
  #recorded: readonly string[];
  #held: readonly string[];
  readonly #declare: (addresses: readonly string[]) => void;
  #stopPolling = (): void => {};

  constructor(
    context: PluginContext,
    runDir: string,
    declare: (addresses: readonly string[]) => void,
  ) {
    this.#declare = declare;
    this.#context = context;
    this.#dirs = { stateDir: context.stateDir, runDir };
    this.#keepalived = new ManagedProgram(context, keepalivedSpec(context.stateDir), this.#dirs);
    this.#recorded = recordedAddresses(context.stateDir);
    this.#held = this.#recorded.filter(isHere);
  }

  async reconcile({ floating = [], isEarly }: DesiredView): Promise<ReconcileOutcome> {
    if (isEarly === true) await this.#keepalived.resume();
    else if (floating.length > 0) return await this.#keep(floating);
    else if (this.#recorded.length + this.#holders.size > 0 || this.#keepalived.isSetUp) {
      await this.purge();
      this.#context.publish(addressTopic, {});
      return { changes: ['removed the floating addresses'], failures: [] };
    }
    return { changes: [], failures: [] };
  }

  async stop(): Promise<void> {}

  async purge(): Promise<void> {
    const { stateDir } = this.#dirs;
    this.#stopPolling();
    await this.#release();
    for (const name of await readdir(stateDir)) await rm(join(stateDir, name));
    this.#holders.clear();
    this.#declare((this.#recorded = this.#held = []));
  }

  async #release(): Promise<void> {
    if (this.#keepalived.isSetUp) await this.#keepalived.remove();
    if (this.#recorded.length > 0)
      await mustRunTool('sh', [join(this.#dirs.stateDir, 'helper.sh'), 'release']);
  }

  async #keep(floating: readonly DesiredAddress[]): Promise<ReconcileOutcome> {
    const seen = this.#observe();
    this.#stopPolling();
    this.#stopPolling = this.#context.timers.every(pollMs, () => {
      if (JSON.stringify(this.#observe()) !== JSON.stringify(seen))
        this.#context.requestReconcile('a floating address or one of its servers changed');
    });
    const { held, running } = seen;
    for (const one of floating) await this.#holder(one).steer(one, held.includes(one.address));
    const failures: ItemFailure[] = [];
    const unready = await this.#configure(floating, failures);
    const fact: Record<string, AddressStatus> = {};
    for (const one of floating) {
      const [{ address }, holder] = [one, this.#holder(one)];
      const isHeld = held.includes(address);
      const reason = unready.get(address) ?? holder.obstacle(one, running);
      fact[address] = {
        isReady: !unready.has(address),
        isHeld,
        takenAtMs: this.#modifiedMs(`${address}.taken`),
        takeovers: one.takeovers,
        running,
        reason,
      };
      const failure = holder.isBlocked
        ? blockedFailure(address)
        : await holder.repeatHook(one, isHeld);
      if (failure !== null) failures.push(failure);
    }
    this.#context.publish(addressTopic, fact);
    const changes: string[] = [];
    for (const one of held)
      if (!this.#held.includes(one)) changes.push(`took over the address ${one}`);
    for (const one of this.#held)
      if (!held.includes(one)) changes.push(`released the address ${one}`);
    this.#held = held;
    return { changes, failures };
  }

  /** Runs keepalived with the usable addresses, and returns the reason for each address that is not ready. */
  async #configure(
    floating: readonly DesiredAddress[],
    failures: ItemFailure[],
  ): Promise<ReadonlyMap<string, string>> {
    const own = await interfaceAddresses();
    const unready = new Map<string, string>();
    const instances: Instance[] = [];
    for (const one of floating) {
      try {
        if (!this.#recorded.includes(one.address)) await assertUnused(one.address, own);
        instances.push(instanceOf(one, own));
      } catch (error) {
        failures.push(hostFailure(`address ${one.address}`, error));
        unready.set(one.address, reasonOf(error));
      }
    }
    // An address stays recorded until keepalived has dropped it.
    const kept = this.#recorded.filter((address) =>
      [...own, ...floating].some((one) => one.address === address),
    );
    this.#recorded = [...new Set([...kept, ...instances.map(({ address }) => address)])];
    // The daemon must know the addresses before keepalived can add them.
    this.#declare(this.#recorded);
    const { stateDir } = this.#dirs;
    await writeIfChanged(join(stateDir, 'helper.sh'), helperScript, 0o600);
    const lines = this.#recorded.map((one) => `${one}\n`).join('');
    await writeIfChanged(join(stateDir, 'addresses'), lines, 0o600);
    try {
      const state = await (instances.length === 0
        ? this.#release()
        : this.#keepalived.keep(keepalivedConfig(instances, this.#dirs)));
      const reason = `keepalived is ${state === 'installing' ? 'being installed' : 'starting'}`;
      if (state !== 'running') for (const { address } of instances) unready.set(address, reason);
    } catch (error) {
      failures.push(hostFailure('keepalived', error));
      for (const { address } of instances) unready.set(address, reasonOf(error));
    }
    return unready;
  }

  #holder({ address }: DesiredAddress): Holder {
    const holder = this.#holders.get(address) ?? new Holder(this.#context, this.#dirs.runDir);
    this.#holders.set(address, holder);
    return holder;
  }

  /** Reads everything that changes without the daemon. It runs no program. */
  #observe(): { held: readonly string[]; running: readonly string[]; other: readonly unknown[] } {
    const isRunning = (unit: string, program: string): boolean => {
      const pid = readTextOrEmpty(join(this.#dirs.runDir, '..', unit, `${program}.pid`));
      return existsSync(`/proc/${Number(pid)}`);
    };
    const own = Object.values(networkInterfaces()).flatMap((all = []) =>
      all.map(({ address }) => address),
    );
    return {
      held: this.#recorded.filter((address) => own.includes(address)),
      running: Object.entries(unitPrograms).flatMap(([unit, program]) =>
        isRunning(unit, program) ? unit : [],
      ),
      other: [
        isRunning('address', 'keepalived'),
        own.filter(isHostAddress),
        ...[...this.#holders].map(([address, { isBlocked }]) => [
          isBlocked,
          this.#modifiedMs(`${address}.taken`),
          this.#modifiedMs(`${address}.exit`),
        ]),
      ],
    };
  }

  #modifiedMs(file: string): number {
    return Math.round(
      statSync(join(this.#dirs.runDir, file), { throwIfNoEntry: false })?.mtimeMs ?? 0,
    );
  }
}

async function assertUnused(address: string, own: readonly InterfaceAddress[]): Promise<void> {
  if (own.some((one) => one.address === address))
    throw hostError(
      `${address} is already configured on this host`,
      'remove it there, or give the role another address',
    );
  const family = address.includes(':') ? '-6' : '-4';
  if ((await mustRunTool('ip', [family, 'route', 'show', 'via', address])) !== '')
    throw hostError(`${address} is a gateway of this host`, 'give the role an unused address');
  const broadcast = [family, 'route', 'show', 'table', 'local', 'type', 'broadcast', address];
  if ((await mustRunTool('ip', broadcast)) !== '')
    throw hostError(`${address} is a broadcast address`, 'give the role an unused address');
}

function instanceOf(desired: DesiredAddress, own: readonly InterfaceAddress[]): Instance {
  const { address, source } = desired;
  const link = own.find((one) => one.address === source)?.link;
  if (link === undefined)
    throw hostError(
      `this host needs an IPv${address.includes(':') ? 6 : 4} address of its own to hold ${address}`,
      'check its network configuration',
    );
  const attached = own.find(
    (one) =>
      one.address !== address &&
      readNetwork(`${address}/${one.network.split('/')[1]}`) === one.network,
  );
  return { ...desired, link, device: attached?.link ?? link };
}

function blockedFailure(address: string): ItemFailure {
  return conflict(
    `address ${address}`,
    `this host released ${address} because another host held it too, so failover is slow and needs the daemon`,
    "allow VRRP (IP protocol 112) between the role's hosts; Trellis tests it again every 5 minutes",
  );
}
