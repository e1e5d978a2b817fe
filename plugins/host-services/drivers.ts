/** Inspects and controls the two kinds of services that have no container. */
import { lookup } from 'node:dns/promises';
import { hostServiceOf, isExternalAddress } from '../../crdt/containers/host-services.ts';
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import { mustRunTool } from '../../daemon/system/tools.ts';
import { hasSystemd } from '../shared/unit.ts';
import type { Reason } from '../../crdt/reason.ts';
import type { PluginContext } from '../api.ts';
import { reasonOf } from '../../daemon/base/errors.ts';

export interface Observed extends Pick<InstanceFact, 'state' | 'address'> {
  readonly reason?: Reason;
  /** Changes with every start of a unit, and with every new address of a server. */
  readonly run: string;
}

export interface Driver {
  inspect(isEnabled: boolean): Promise<Observed>;
  control(verb: 'start' | 'restart' | 'stop'): Promise<void>;
  /** Ends the supervision. */
  release(): Promise<void>;
}

export function driverFor(image: string, clock: PluginContext['clock']): Driver {
  const { kind, target } = hostServiceOf(image)!;
  return kind === 'systemd' ? unitDriver(target) : externalDriver(target, clock);
}

function missing(text: string): Observed {
  return { state: 'failed', address: null, run: '', reason: { code: 'TARGET_MISSING', text } };
}

const properties =
  'LoadState,ActiveState,SubState,Result,InvocationID,Job,NeedDaemonReload,UnitFileState';

function unitDriver(unit: string): Driver {
  const show = async (): Promise<Readonly<Record<string, string>>> => {
    const text = hasSystemd()
      ? await mustRunTool('systemctl', ['show', '-p', properties, unit])
      : '';
    return Object.fromEntries(text.split('\n').map((line) => line.split('=', 2)));
  };
  const control: Driver['control'] = async (verb) => {
    const { LoadState, NeedDaemonReload } = await show();
    if (NeedDaemonReload === 'yes') await mustRunTool('systemctl', ['daemon-reload']);
    if (LoadState === 'loaded') await mustRunTool('systemctl', [verb, '--no-block', unit]);
  };
  return {
    control,
    // The administrator wants an enabled unit to run regardless of Trellis.
    release: async () => {
      if ((await show())['UnitFileState'] !== 'enabled') await control('stop');
    },
    inspect: async (isEnabled) => {
      const { LoadState, ActiveState, SubState, Result, InvocationID, Job } = await show();
      if (LoadState === undefined) return missing('systemd is not running');
      if (LoadState !== 'loaded') return missing(`systemd cannot load ${unit} (${LoadState})`);
      const found = { run: InvocationID ?? '', address: null };
      const isUp = ActiveState === 'active' || ActiveState === 'reloading';
      if (!isEnabled)
        return {
          ...found,
          state: ActiveState === 'inactive' || ActiveState === 'failed' ? 'exited' : 'running',
        };
      // While a restart is queued, the old process still looks active.
      if (isUp && (Job === '' || ActiveState === 'reloading'))
        return { ...found, state: 'running' };
      if (Job !== '' && SubState !== 'auto-restart') return { ...found, run: '', state: 'created' };
      const how = Result === 'success' ? 'has stopped' : `failed (${Result})`;
      return { ...found, state: 'failed', reason: { code: 'UNIT_FAILED', text: `${unit} ${how}` } };
    },
  };
}

const resolveEveryMs = 10_000;

function externalDriver(host: string, clock: PluginContext['clock']): Driver {
  let observed = missing(`cannot resolve ${host}`);
  let dueMs = 0;
  const resolve = async (): Promise<Observed> => {
    const all = (await lookup(host, { family: 4, all: true })).map(({ address }) => address);
    // Keep the current address if it is still listed, because many name servers rotate their answers.
    const address = all.find((one) => one === observed.address) ?? all.find(isExternalAddress);
    return address === undefined
      ? missing(`${host} has no routable IPv4 address`)
      : { state: 'running', address, run: address };
  };
  return {
    control: () => Promise.resolve(),
    release: () => Promise.resolve(),
    inspect: async (isEnabled) => {
      if (!isEnabled) return { state: 'exited', address: null, run: '' };
      if (clock.monotonicMs() < dueMs) return observed;
      // The last address stays in use during a DNS outage.
      observed = await resolve().catch((error: unknown) =>
        observed.address === null
          ? missing(`cannot resolve ${host}: ${reasonOf(error)}`)
          : observed,
      );
      dueMs = clock.monotonicMs() + resolveEveryMs;
      return observed;
    },
  };
}
