/** How states of sites and certificates look, and how often they are asked for: the stream does not tell of them. */
import type { Tone } from '../parts/tone.ts';

export const lookEveryMs = 3_000;

const tones: Readonly<Record<string, Tone>> = {
  serving: 'ok',
  valid: 'ok',
  coming: 'busy',
  waiting: 'busy',
  partly: 'warn',
  failing: 'warn',
  down: 'bad',
  expired: 'bad',
  missing: 'bad',
};

export function toneOf(state: string): Tone {
  return tones[state] ?? 'unknown';
}
