/** A simulation target defines how to create a cluster from a seed, generate its workload and validate the result. */
import type { SimRandom } from './sim-random.ts';
import type { CorruptibleFile, SwarmOptions } from './swarm.ts';
import type { SimNode, World } from './world.ts';

export interface TargetRun {
  readonly world: World<SimNode>;
  /** Schedules the workload that keeps the cluster busy while faults are injected. */
  begin?(forMs: number): void;
  /** Picks a file on a node that the fault model allows to be corrupted now, or null if there is none. */
  readonly corruptible?: CorruptibleFile;
  /** Validates the cluster after convergence. Throws if acknowledged data is missing or replicas differ. */
  judge?(): void;
  /** Time limit for converging after the faults stop. */
  readonly convergeWithinMs: number;
}

export interface Target {
  readonly name: string;
  readonly nodesMin: number;
  readonly nodesMax: number;
  /** The maximum duration of fault injection. */
  readonly forMsMax: number;
  make(options: {
    readonly seed: number;
    readonly swarm: SwarmOptions;
    readonly random: SimRandom;
    readonly print?: (line: string) => void;
  }): TargetRun;
}
