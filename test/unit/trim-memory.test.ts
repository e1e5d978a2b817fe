import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const url = (path: string) => JSON.stringify(new URL(`../../${path}`, import.meta.url));
const program = `
  import { getHeapStatistics } from 'node:v8';
  import { systemClock } from ${url('daemon/base/clock.ts')};
  import { trimMemoryRegularly } from ${url('daemon/base/trim-memory.ts')};
  import { Timers } from ${url('plugins/timers.ts')};
  const size = () => getHeapStatistics().total_physical_size;
  // Every page of the heap keeps a few objects, so only compaction can free it.
  globalThis.kept = Array.from({ length: 400_000 }, (_, n) => [n, n, n, n]);
  globalThis.kept = globalThis.kept.filter((_, n) => n % 50 === 0);
  const [peak, timers] = [size(), new Timers(systemClock)];
  trimMemoryRegularly(timers, 500);
  console.log(await timers.poll({ everyMs: 100, timeoutMs: 20_000 }, () => size() < 0.6 * peak));`;

test("the heap shrinks after a burst, without V8's own memory reducer", async () => {
  const flags = ['--no-memory-reducer', '--max-semi-space-size=2', '--input-type=module'];
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', program]);
  expect(stdout).toContain('true');
});
