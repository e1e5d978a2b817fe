/** The checks that every host runs unless the configuration has a check of the same name. */
import { dayMs } from './bounds.ts';

const hourMs = 3_600_000;

/** `delayMs` keeps the first run out of the daemon's start. */
export const builtIn = {
  disk: { form: 'limits', max: { diskUsed: 90 }, delayMs: 30_000 },
  doctor: { form: 'doctor', everyMs: hourMs, delayMs: 30_000 },
  hardware: { form: 'hardware', delayMs: 30_000 },
  kernel: { form: 'log', logSource: 'kernel', delayMs: 30_000 },
  units: { form: 'units', delayMs: 30_000 },
  updates: { form: 'limits', max: { updateAge: 14 * dayMs }, everyMs: hourMs, delayMs: 600_000 },
} as const;

export function isBuiltIn(name: string): name is keyof typeof builtIn {
  return Object.hasOwn(builtIn, name);
}
