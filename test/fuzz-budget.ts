/** The resource limits that every parser must stay within, whatever its input. */
import { expect } from 'vitest';

const cpuMsMax = 1_000;
const growthBytesMax = 256 << 20;

/**
 * Runs `work`, and fails if it uses a second of CPU time or grows the process by 256 MiB. Other load on the machine
 * does not count.
 */
export function withinBudget<T>(input: string, work: () => T): T {
  const [cpu, peakKb] = [process.threadCpuUsage(), process.resourceUsage().maxRSS];
  const result = work();
  const { user, system } = process.threadCpuUsage(cpu);
  const grownBytes = (process.resourceUsage().maxRSS - peakKb) * 1_024;
  const label = `${input.length} characters: ${JSON.stringify(input.slice(0, 200))}`;
  expect((user + system) / 1_000, `CPU ms for ${label}`).toBeLessThan(cpuMsMax);
  expect(grownBytes, `memory for ${label}`).toBeLessThan(growthBytesMax);
  return result;
}
