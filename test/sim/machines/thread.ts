/** Runs the explorer on simulated machines, in a thread of its own, because the simulation replaces global functions. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { Exploration } from '../../explorer/explore.ts';
import type { Sequence } from '../../explorer/steps.ts';

export interface Job {
  /** A seed to explore, or a sequence to replay. */
  readonly run: number | Sequence;
  /** `steps` prints the steps and their output, and `full` adds the logs of all processes. */
  readonly log?: 'steps' | 'full';
  /** Whether a failing seed is reduced to its fewest steps. Defaults to true. */
  readonly isShrunk?: boolean;
}

export interface JobResult extends Exploration {
  readonly traceHash: string;
  readonly simulatedMs: number;
  readonly events: number;
}

export interface Script {
  readonly hosts: readonly string[];
  /** The files that every host has, by their paths. */
  readonly files: Readonly<Record<string, string>>;
  /**
   * Steps such as `h1: host ls`, `h2: power off`, `wait: 5s`, `move: h1 /from h2 /to`, `copy: …`, `empty the bucket`,
   * `count` and `crashes`. Each command reads the output of the one before.
   */
  readonly steps: readonly string[];
  /** See `Kernel`. */
  readonly timing?: { readonly timerStepMs: number; readonly startSpacingMs: number };
}

export interface StepOutput {
  readonly step: string;
  readonly code: number;
  readonly text: string;
}

export interface DamageJob {
  readonly layout: Sequence['setup']['layout'];
  readonly host: string;
  /** Without it, the host is only rebooted. */
  readonly damage?: {
    readonly path: string;
    readonly kind: 'truncated' | 'corrupt' | 'unreadable';
  };
}

export interface DamageResult {
  /** The host's state files before the damage. */
  readonly paths: readonly string[];
  readonly outcome: 'recovered' | 'reported' | 'refused' | 'failed';
  /** The findings, the refusal or the failed check. */
  readonly details: string;
}

export class SimulatorThread {
  readonly #worker = new Worker(new URL('worker.ts', import.meta.url), {
    env: { PATH: '/usr/bin' },
    execArgv: [],
    resourceLimits: { maxYoungGenerationSizeMb: 192, maxOldGenerationSizeMb: 16_384 },
  });

  /** Runs one job at a time. */
  async run(job: Job): Promise<JobResult> {
    this.#worker.postMessage(job);
    const [result] = (await once(this.#worker, 'message')) as [JobResult];
    return result;
  }

  async runScript(script: Script): Promise<readonly StepOutput[]> {
    this.#worker.postMessage(script);
    const [outputs] = (await once(this.#worker, 'message')) as [readonly StepOutput[]];
    return outputs;
  }

  async runDamage(job: DamageJob): Promise<DamageResult> {
    this.#worker.postMessage(job);
    const [result] = (await once(this.#worker, 'message')) as [DamageResult];
    return result;
  }

  /** Returns the failure of a case in `conformance/storage/btrfs-cases.ts`, or null. */
  async runBtrfsCase(title: string): Promise<string | null> {
    this.#worker.postMessage(title);
    const [failure] = (await once(this.#worker, 'message')) as [string | null];
    return failure;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate();
  }
}
