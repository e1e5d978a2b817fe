/** Runs every scripted lease scenario against the production core. Each scenario is described in `scripts.ts`. */
import { describe, expect, test } from 'vitest';
import { scripts } from './scripts.ts';

describe('scripted lease failure scenarios', () => {
  test.each(Object.entries(scripts))(
    'keeps all invariants in scenario %s',
    { timeout: 300_000 },
    (_name, script) => {
      expect(() => script()).not.toThrow();
    },
  );
});
