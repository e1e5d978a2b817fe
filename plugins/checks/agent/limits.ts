/** Measures the quantities of `min` and `max`. */
import { count } from '../../../crdt/listed.ts';
import { inMiB } from '../../../crdt/mebibytes.ts';
import { dockerKey } from '../../docker/plugin.ts';
import { localKinds } from '../../inventory/hardware.ts';
import type { HostCheck } from '../definitions.ts';
import { dayMs, quantities, type Quantity } from '../schema/bounds.ts';
import { listDisks } from './hardware.ts';
import { outcomeOf, type Outcome } from './outcome.ts';
import type { UpdateCounter } from './updates.ts';
import { ClusterError } from '../../../daemon/sdk/basics.ts';
import type { HostContext } from '../../../daemon/sdk/daemon.ts';
import { runTool, readHostUsage, type HostUsage } from '../../../daemon/sdk/system.ts';

/** A value and its description, or null if this host cannot measure it. */
type Measurement = readonly [value: number, text: string] | null;

/** Reproducible builds are dated 1970 or 1980. */
const realDatesFromMs = Date.UTC(2001, 0);

export class Limits {
  readonly #context: Pick<HostContext, 'clock' | 'timers' | 'find'>;
  readonly #updates: UpdateCounter;
  readonly #ticks = new WeakMap<HostCheck, HostUsage['ticks']>();

  constructor(context: Pick<HostContext, 'clock' | 'timers' | 'find'>, updates: UpdateCounter) {
    this.#context = context;
    this.#updates = updates;
  }

  async test(check: HostCheck, signal: AbortSignal): Promise<Outcome> {
    const [problems, unknown]: [string[], string[]] = [[], []];
    for (const key of Object.keys({ ...check.min, ...check.max }) as Quantity[]) {
      const [min, max] = [check.min?.[key] ?? -Infinity, check.max?.[key] ?? Infinity];
      const print = (limit: number): string => String(quantities[key].form.print(limit, check));
      const [value, text] = (await this.#measure(key, check, signal)) ?? [];
      if (value === undefined) unknown.push(key);
      else if (value < min) problems.push(`${text} (minimum: ${print(min)})`);
      else if (value > max) problems.push(`${text} (maximum: ${print(max)})`);
    }
    if (problems.length > 0 || unknown.length === 0) return outcomeOf(problems);
    return { state: 'skipped', reason: `this host cannot measure ${unknown.join(', ')}` };
  }

  async #measure(key: Quantity, check: HostCheck, signal: AbortSignal): Promise<Measurement> {
    const { cores, memory, ticks } = readHostUsage('/');
    const nowMs = this.#context.clock.wallMs();
    switch (key) {
      case 'cores':
        return [cores, `the host has ${count(cores, 'core')}`];
      case 'memory':
        return [memory.totalBytes, `the host has ${inMiB(memory.totalBytes)} of memory`];
      case 'disks': {
        const { length } = await listDisks({ root: '/', gaps: [] });
        return [length, `the host has ${count(length, 'disk')}`];
      }
      case 'diskUsed':
        return await fullestDisk(check.timeoutMs, signal);
      case 'memoryUsed':
        return usage('memory', memory.usedBytes / memory.totalBytes);
      case 'cpuUsed': {
        const before = this.#ticks.get(check) ?? ticks;
        await this.#context.timers.sleep(500, signal);
        const after = readHostUsage('/').ticks;
        this.#ticks.set(check, after);
        return usage('CPU', (after.busy - before.busy) / (after.all - before.all));
      }
      case 'updateAge': {
        const pending = await this.#updates.count(nowMs, signal);
        return pending && age('a security update has been pending for', nowMs - pending.oldestMs);
      }
      case 'imageAge': {
        const images = await this.#context.find(dockerKey)?.runtime.runningImages();
        const [oldest] = (images ?? [])
          .filter(({ builtMs }) => builtMs > realDatesFromMs)
          .toSorted((a, b) => a.builtMs - b.builtMs);
        if (oldest === undefined) return images === undefined ? null : [0, 'no image is in use'];
        return age(
          `the image of ${oldest.service} has not been rebuilt for`,
          nowMs - oldest.builtMs,
        );
      }
    }
  }
}

function usage(what: string, share: number): Measurement {
  const percent = Math.round(share * 100);
  return [percent, `${what} usage is ${percent}%`];
}

function age(words: string, ms: number): Measurement {
  return [Math.max(0, ms), `${words} ${count(Math.floor(Math.max(0, ms) / dayMs), 'day')}`];
}

async function fullestDisk(timeoutMs: number, signal: AbortSignal): Promise<Measurement> {
  const args = ['--output=pcent,target', ...[...localKinds].map((type) => `--type=${type}`)];
  // df exits with 1 if there is no such file system, or if it cannot read one of them.
  const { code, stdout, stderr } = await runTool('df', args, { timeoutMs, signal });
  if (code === null) throw new ClusterError('COMMAND_FAILED', { command: 'df', reason: stderr });
  const disks = [...stdout.matchAll(/^ *(\d+)% (.+)$/gm)].map(
    ([, used, mount]) => [Number(used), `${mount} is ${used}% full`] as const,
  );
  return disks.toSorted(([a], [b]) => b - a)[0] ?? null;
}
