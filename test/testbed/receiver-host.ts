/** Runs `receivers.mjs` on a machine next to a cluster. */
import path from 'node:path';
import { eventually } from '../await.ts';
import type { Testbed } from './testbed.ts';

export async function startReceivers(bed: Testbed) {
  const host = await bed.grow({ engine: false });
  const server = await host.spawn([
    process.execPath,
    path.join(import.meta.dirname, 'receivers.mjs'),
    host.ip,
  ]);
  await eventually(() => server.log().startsWith('{}'), { withinMs: 30_000 });
  return {
    host,
    base: `http://${host.ip}:8099`,
    /** `text` is null if the request was rejected. */
    received: (type: string): { text: string | null; atMs: number }[] =>
      server
        .log()
        .split('\n')
        .slice(0, -1)
        .map((line) => JSON.parse(line))
        .filter((one) => one.type === type),
  };
}
