/** Sets this host's kernel parameters, and restores those that are no longer declared. */
import { z } from 'zod';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { ItemFailure, Plugin, ReconcileOutcome } from '../api.ts';
import { conflict } from '../shared/network-rules.ts';
import { definePlugin } from '../../daemon/sdk/daemon.ts';
import { writeIfChanged, defineState, StateFile } from '../../daemon/sdk/system.ts';
import { reasonOf } from '../../daemon/sdk/basics.ts';

type Sysctl = Readonly<Record<'name' | 'value' | 'role', string>>;

declare module '../api.ts' {
  interface DesiredView {
    /** The kernel parameters of this host's roles. Omitted if there are none. */
    readonly sysctls?: readonly Sysctl[];
  }
}

const bootFile = '/etc/sysctl.d/99-trellis-roles.conf';

const sysctlsState = defineState({
  name: 'sysctls.json',
  /** The value that each parameter had before Trellis first set it. */
  shape: z.object({ originals: z.record(z.string(), z.string()) }),
  empty: { originals: {} },
  ifDamaged: {
    report: `kernel parameters that you remove from a role keep their values until the next reboot; check ${bootFile}`,
  },
});

type State = StateFile<typeof sysctlsState.empty>;

export const sysctlsPlugin: Plugin = {
  name: 'sysctls',
  start(context) {
    const state = new StateFile(sysctlsState, context);
    return Promise.resolve({
      reconcile: ({ sysctls = [] }) => reconcile(sysctls, state),
      stop: () => Promise.resolve(),
      purge: async () => {
        const [failure] = (await reconcile([], state)).failures;
        if (failure !== undefined) throw new Error(failure.message);
      },
    });
  },
};

async function reconcile(sysctls: readonly Sysctl[], state: State): Promise<ReconcileOutcome> {
  const outcome = { changes: [] as string[], failures: [] as ItemFailure[] };
  const wanted = Map.groupBy(sysctls, ({ name }) => name);
  const names = new Set([...wanted.keys(), ...Object.keys(state.now.originals)]);
  if (names.size === 0) return outcome;
  const lines: string[] = [];
  for (const name of names) {
    const [first, ...others] = wanted.get(name) ?? [];
    try {
      const rival = others.find(({ value }) => value !== first?.value);
      if (rival !== undefined)
        throw new Error(`roles ${first?.role} and ${rival.role} give it different values`);
      if (await set(name, first?.value, state))
        outcome.changes.push(`${first ? 'set' : 'restored'} kernel parameter ${name}`);
      if (first !== undefined) lines.push(`${name} = ${first.value}\n`);
    } catch (error) {
      const reason = `cannot set kernel parameter ${name}: ${reasonOf(error)}`;
      const failure = conflict(name, reason, "correct `sysctls` in the role's file");
      outcome.failures.push({ ...failure, message: reason });
    }
  }
  if (lines.length === 0) await rm(bootFile, { force: true });
  else {
    await mkdir(dirname(bootFile), { recursive: true });
    await writeIfChanged(bootFile, `# Managed by Trellis.\n${lines.join('')}`, 0o644);
  }
  return outcome;
}

/** Sets a parameter, or restores it if `value` is undefined. Returns whether it has changed. */
async function set(name: string, value: string | undefined, state: State): Promise<boolean> {
  const path = join('/proc/sys', ...name.split('.'));
  const read = async (): Promise<string | null> =>
    existsSync(path) ? (await readFile(path, 'utf8')).trim() : null;
  const before = await read();
  const { [name]: original = before ?? '', ...others } = state.now.originals;
  if (value !== undefined) {
    if (before === null) throw new Error('this kernel does not have it');
    await state.save({ originals: { ...state.now.originals, [name]: original } });
  }
  if (before !== null && before !== (value ?? original))
    await writeFile(path, `${value ?? original}\n`);
  if (value === undefined) await state.save({ originals: others });
  return (await read()) !== before;
}

export default definePlugin({
  host: () => ({
    plugin: sysctlsPlugin,
    startsBeforeDocker: true,
    privateFields: ['sysctls'],
    ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
  }),
});
