/** Runs the DNS, time and mail servers of this host's roles, and makes the host use the environment's servers. */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type {
  DesiredView,
  ItemFailure,
  PluginContext,
  ReconcileOutcome,
  RunningPlugin,
} from '../../api.ts';
import { hostError, hostFailure } from '../../shared/host-error.ts';
import { interfaceAddresses } from '../../shared/interfaces.ts';
import { ManagedProgram } from '../../shared/managed-program.ts';
import { listenerOn } from '../../shared/port-owner.ts';
import { serverKinds, type ServerKind } from '../schema.ts';
import { serversTopic, type DesiredServer, type ServerStatus } from '../schema/status.ts';
import { isInUse, useDns, useTime } from './clients.ts';
import { chronyConfig, dnsmasqConfig, eximConfig, programs, timeUnits } from './programs.ts';
import { isContainerBridge } from '../../shared/bridge.ts';
import type { FactOf } from '../../../crdt/facts/topic.ts';
import { writeIfChanged, programPath, mustRunTool } from '../../../daemon/sdk/system.ts';

type View = Pick<DesiredView, 'env' | 'hostName' | 'servers' | 'siteNames' | 'isEarly'>;

export class RunningServers implements RunningPlugin {
  readonly #context: PluginContext;
  readonly #programs: ReadonlyMap<ServerKind, ManagedProgram>;
  /** A file that exists while this host may have servers or drop-ins. */
  readonly #usedFile: string;

  constructor(context: PluginContext, runDir: string) {
    this.#context = context;
    this.#usedFile = join(context.stateDir, 'used');
    this.#programs = new Map(
      serverKinds.map((kind) => {
        const dirs = { stateDir: join(context.stateDir, kind), runDir: join(runDir, kind) };
        return [kind, new ManagedProgram(context, programs[kind], dirs)];
      }),
    );
  }

  async reconcile(view: View): Promise<ReconcileOutcome> {
    if (view.isEarly === true)
      for (const program of this.#programs.values()) await program.resume();
    else if (view.servers !== undefined || existsSync(this.#usedFile)) {
      const { fact, ...outcome } = await this.#apply(view);
      this.#context.publish(serversTopic, fact);
      return outcome;
    }
    return { changes: [], failures: [] };
  }

  async stop(): Promise<void> {}

  async purge(): Promise<void> {
    if (!existsSync(this.#usedFile)) return;
    const { failures } = await this.#apply({ env: '', hostName: '' });
    if (failures.length > 0) throw new Error(failures.map(({ message }) => message).join('; '));
  }

  async #apply(
    view: View,
  ): Promise<ReconcileOutcome & { readonly fact: FactOf<typeof serversTopic> }> {
    const { runs = {}, uses = {}, isDnsInternal = false, version = '' } = view.servers ?? {};
    await writeIfChanged(this.#usedFile, '', 0o600);
    const [changes, failures]: [string[], ItemFailure[]] = [[], []];
    const states: Partial<Record<ServerKind, ServerStatus>> = {};
    for (const [kind, program] of this.#programs) {
      const [server, wasSetUp] = [runs[kind], program.isSetUp];
      try {
        if (server !== undefined) {
          if (!wasSetUp) await assertNoOtherServer(kind, program);
          states[kind] = {
            state: await program.keep(await configOf(kind, server, view)),
            reason: '',
          };
        } else if (wasSetUp) await remove(kind, program);
      } catch (error) {
        failures.push(hostFailure(programs[kind].description, error));
        states[kind] = { state: 'failed', reason: failures.at(-1)!.message };
      }
      if (program.isSetUp !== wasSetUp)
        changes.push(`${wasSetUp ? 'removed' : 'set up'} the ${programs[kind].description}`);
    }
    const report = (item: string) => (error: unknown) =>
      void failures.push(hostFailure(item, error));
    // Keep the present resolver until the new one works, which the installation of dnsmasq itself depends on.
    if (view.servers?.isDnsPending !== true)
      await useDns(uses.dns ?? [], isDnsInternal ? `${view.env}.internal` : '.').catch(
        report('DNS client'),
      );
    await useTime(runs.time === undefined ? (uses.time ?? []) : []).catch(report('time client'));
    if (view.servers === undefined && failures.length === 0) await rm(this.#usedFile);
    return { changes, failures, fact: { ...states, version } };
  }
}

async function configOf(kind: ServerKind, server: DesiredServer, view: View): Promise<string> {
  if (kind === 'dns') return dnsmasqConfig(server, view);
  if (kind === 'time') return chronyConfig(server);
  const bridges = (await interfaceAddresses()).filter(({ link }) => isContainerBridge(link));
  return eximConfig(server, view, bridges.map(({ network }) => network).toSorted());
}

/** Refuses to displace a server that an administrator has installed. A package manager would remove it without asking. */
async function assertNoOtherServer(kind: ServerKind, program: ManagedProgram): Promise<void> {
  if (kind === 'dns' || program.isInstalling) return;
  const todo = `or give ${kind}.role to other hosts`;
  const other = programPath(kind === 'mail' ? 'sendmail' : 'ntpd');
  if (other !== undefined && programPath(programs[kind].program) === undefined)
    throw hostError(`another ${kind} server is installed (${other})`, `uninstall it, ${todo}`);
  const owner = kind === 'mail' ? await listenerOn(25) : null;
  if (owner !== null)
    throw hostError(
      `port 25 is in use by ${owner.name}`,
      `stop and disable that mail server, ${todo}`,
    );
}

async function remove(kind: ServerKind, program: ManagedProgram): Promise<void> {
  await program.remove();
  if (kind !== 'time') return;
  for (const unit of timeUnits)
    if (await isInUse({ unit })) {
      await mustRunTool('systemctl', ['start', '--no-block', unit]);
      return;
    }
}
