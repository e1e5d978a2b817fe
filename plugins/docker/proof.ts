/** Has a new container prove that it serves: looks at it until it has for long enough, is given up, or is wanted no more. */
import type { DesiredInstance, PluginContext } from '../api.ts';
import { type Engine, pause } from './engine.ts';
import { type Expected, lookAt } from './serving.ts';
import { Trial } from './trial.ts';

const lookMs = 200;

/** `startedAt`: it serves since then. `unwanted`: nothing is said of it. */
export type Outcome = { readonly refusal: string } | { readonly startedAt: string } | 'unwanted';

export interface Candidate {
  readonly instance: DesiredInstance;
  /** Identifier or name. */
  readonly container: string;
  readonly expected: Expected;
  /** Is it to be tried still? */
  isWanted(): boolean;
  /** False: nobody would send traffic to it yet. */
  isReady(): boolean;
  /** Nothing else serves: it need not be watched before it gets traffic. */
  isAlone(): boolean;
  /** Called when it begins to serve, when it does so no more, and when the reason for that is another one. */
  onState(state: 'starting' | 'watched', fault: string | null): void;
  /** Called when its program has ended and the engine leaves it at that. */
  onOver(): Promise<void>;
}

/** Rejects as the engine does, and with the signal. */
export async function prove(
  candidate: Candidate,
  { engine, context }: { readonly engine: Engine; readonly context: Pick<PluginContext, 'clock'> },
  signal: AbortSignal,
): Promise<Outcome> {
  const { instance, container, expected } = candidate;
  const { healthTimeoutMs = 0, watchMs = 0 } = instance.replacement ?? {};
  // Within its start period nobody holds a bad answer against it.
  const limitMs = Math.max(healthTimeoutMs, instance.health?.startPeriodMs ?? 0);
  const nowMs = (): number => context.clock.monotonicMs();
  const trial = new Trial({ watchMs, untilMs: nowMs() + limitMs });
  let told: string | null = null;
  for (;;) {
    signal.throwIfAborted();
    if (!candidate.isWanted()) return 'unwanted';
    const look = await lookAt(engine, instance, { container, expected });
    // The container may have been ended on purpose while the engine answered.
    if (!candidate.isWanted()) return 'unwanted';
    if (look === null) throw new Error(`the new container of ${instance.instance} was removed`);
    const verdict = trial.judge(look, nowMs());
    if (typeof verdict === 'object') return verdict;
    const state = verdict === 'starting' ? verdict : 'watched';
    const said = `${state} ${look.fault}`;
    if (said !== told) candidate.onState(state, look.fault);
    told = said;
    const isEnough = verdict === 'serves' || (verdict === 'watched' && candidate.isAlone());
    if (isEnough && candidate.isReady()) return { startedAt: look.startedAt };
    if (look.isOver) await candidate.onOver();
    await pause(lookMs, signal);
  }
}
