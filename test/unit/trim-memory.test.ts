import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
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

const transfer = `
  import { createHash } from 'node:crypto';
  import { createReadStream } from 'node:fs';
  import { pipeline } from 'node:stream/promises';
  let [peak, chunks] = [0, 0];
  const measure = () => {
    if (++chunks % 16 === 0) peak = Math.max(peak, process.memoryUsage().arrayBuffers);
  };
  await pipeline(createReadStream(process.execPath).on('data', measure), createHash('sha1'));
  console.log(String(peak));`;

test("the installed daemon's flags limit the buffers that a transfer leaves behind", async () => {
  const wrapper = readFileSync(
    new URL('../../bootstrap/release/trellis.sh', import.meta.url),
    'utf8',
  );
  const flags = /daemon\)(.*?)daemon\.mjs/s.exec(wrapper)![1]!.match(/--\S+/g)!;
  const args = [...flags, '--input-type=module', '-e', transfer];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(Number(stdout)).toBeLessThan(16 << 20);
});
