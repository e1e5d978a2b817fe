/** Runs one case of the btrfs conformance suite on a simulated machine. */
import { inspect } from 'node:util';
import { runBtrfsCase } from '../../../conformance/storage/btrfs-cases.ts';
import { SimProcess } from '../kernel.ts';
import * as files from '../modules/fs.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';

/** Returns the failure, or null if the case passes. */
export function runCase(title: string): Promise<string | null> {
  Error.stackTraceLimit = 10;
  const { kernel } = new SimulatedCluster(1, null);
  const machine = kernel.machines[0]!;
  machine.boot();
  const outcome = new SimProcess(machine, 'test')
    .sleep(0)
    .then(() => runBtrfsCase(title, files, '/srv'))
    .then(() => kernel.crashes[0] ?? null, inspect);
  return kernel.run(outcome);
}
