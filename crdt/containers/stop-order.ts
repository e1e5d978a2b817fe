/** A project's containers stop in the reverse of their start order, so that a client can finish its work with a server. */
import { stopGraceMsMax } from '../durations.ts';

interface Stopping {
  readonly name: string;
  readonly waitFor?: Readonly<Record<string, string>>;
}

/** Groups services into stages. No service depends on one of an earlier stage, except within a cycle. */
export function stopStages<T extends Stopping>(services: readonly T[]): readonly (readonly T[])[] {
  if (services.length === 0) return [];
  const needed = new Set(services.flatMap(({ waitFor = {} }) => Object.keys(waitFor)));
  const first = services.filter(({ name }) => !needed.has(name));
  if (first.length === 0) return [services];
  return [first, ...stopStages(services.filter(({ name }) => needed.has(name)))];
}

/** Returns how long it takes to stop the services in order, if each uses its whole grace period. */
export function stopDurationMs(
  services: readonly (Stopping & { readonly stopGraceMs: number })[],
): number {
  const stages = stopStages(services).map((stage) =>
    Math.max(...stage.map(({ stopGraceMs }) => stopGraceMs)),
  );
  return Math.min(
    stopGraceMsMax,
    stages.reduce((sum, ms) => sum + ms, 0),
  );
}
