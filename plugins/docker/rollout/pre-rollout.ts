/**
 * Runs a service's pre-rollout command, such as a database migration, before the first new instance starts. The command
 * runs in a separate container, once per rollout in the whole cluster. A restarted daemon resumes waiting for it.
 *
 * The container has no instance label, so it is never mistaken for an instance.
 */
import type { ContainerCreateOptions } from 'dockerode';
import { PluginError, type DesiredInstance } from '../../api.ts';
import { type Self, label, isOfHost, type Labels } from '../labels.ts';
import { describeContainerExit } from './container-readiness.ts';
import { inspectContainer, discardContainer } from '../engine/calls.ts';
import { conflict } from '../engine/errors.ts';
import type { ReconcilerParts } from '../containers/reconciler-parts.ts';
import { z } from 'zod';
import { formatVersion } from '../state-files.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';

const pollMs = 250;
/** How many rollouts are remembered for which this host started a pre-rollout command, such as a database migration. */
const knownMax = 200;

type Command = NonNullable<NonNullable<DesiredInstance['replacement']>['before']>;

/** Whether an instance needs the result of the command whose container has these labels. */
export function awaitsCommand({ replacement }: DesiredInstance, labels: Labels): boolean {
  return replacement?.before !== undefined && keyOf(replacement.before) === labels[label.before];
}

export function isPreRolloutContainer(labels: Labels, self: Self): boolean {
  return labels[label.before] !== undefined && isOfHost(labels, self);
}

/**
 * The state of each pre-rollout command that this host started, by rollout: false while it runs, true after success,
 * or the reason for its failure.
 */
const commandsState = defineState({
  name: 'before.json',
  shape: z.object({ v: formatVersion, changes: z.record(z.string(), z.boolean().or(z.string())) }),
  empty: { v: 1, changes: {} },
  ifDamaged: { refuse: 'delete the file if it is safe to run the `update.before` command again' },
});

export class PreRolloutCommands {
  readonly #parts: ReconcilerParts;
  #outcomes: Map<string, boolean | string> | undefined;
  readonly #file: StateFile<typeof commandsState.empty>;

  constructor(parts: ReconcilerParts) {
    this.#parts = parts;
    this.#file = new StateFile(commandsState, parts.context);
  }

  /** Read on first use, so that a damaged file stops only the rollouts that have a command. */
  get #known(): Map<string, boolean | string> {
    return (this.#outcomes ??= new Map(Object.entries(this.#file.now.changes)));
  }

  /**
   * Runs the service's pre-rollout command if necessary, and resolves when the instance may be created. Rejects with
   * PROGRAM_FAULT if the rollout must not continue, or with CONFLICT while another host runs the command. `describe`
   * returns the instance's container options.
   */
  async run(
    instance: DesiredInstance,
    isReplaced: boolean,
    describe: () => Promise<ContainerCreateOptions>,
  ): Promise<void> {
    const before = instance.replacement?.before;
    if (before === undefined || this.#known.get(keyOf(before)) === true) return;
    const { tracker, trials } = this.#parts;
    const reason = `is waiting for \`${before.command.join(' ')}\` to finish`;
    try {
      await this.#claim(before, isReplaced);
      tracker.wait(instance.instance, { code: 'rollout', text: reason });
      await this.#runOnce(instance, before, describe);
    } catch (error) {
      if (error instanceof PluginError && error.code === 'PROGRAM_FAULT')
        await trials.refuse(instance, error.message);
      throw error;
    }
  }

  async #claim(before: Command, isReplaced: boolean): Promise<void> {
    const known = this.#known.get(keyOf(before));
    if (typeof known === 'string') throw commandError(known);
    if (known !== undefined) return;
    const isOurs = (await this.#parts.context.once?.(before.lease, before.number)) ?? true;
    if (isOurs) return await this.#remember(before, false);
    const what = `\`${before.command.join(' ')}\` was started on another host`;
    // Another host started the command, yet it is now this host's turn to replace an instance. Only one host has that
    // turn until the new version is ready, so the other host must have died.
    if (isReplaced) throw commandError(`${what}, and its result is unknown`);
    throw conflict(what, 'this instance will start once another instance is ready');
  }

  async #runOnce(
    instance: DesiredInstance,
    before: Command,
    describe: () => Promise<ContainerCreateOptions>,
  ): Promise<void> {
    const { engine, lifecycle } = this.#parts;
    const name = `${instance.containerName}.before`;
    const key = keyOf(before);
    const found = await inspectContainer(engine, name);
    if (found !== null && found.Config.Labels[label.before] !== key)
      await discardContainer(engine, name, { mayBlock: true });
    if (found?.Config.Labels[label.before] !== key) {
      const options = commandOptions(await describe(), { name, key, command: before.command });
      // The command has the instance's environment, but no ports or health check.
      const { replacement: _replacement, health: _health, ...rest } = instance;
      await lifecycle.create({ ...rest, containerName: name, ports: [] }, options);
    }
    const { timers } = this.#parts.context;
    const what = `\`${before.command.join(' ')}\``;
    const outcome = await timers.poll({ everyMs: pollMs, signal: timers.stopped }, async () => {
      const info = await inspectContainer(engine, name);
      if (info === null) return `${what} was interrupted because its container was removed`;
      const { Running, Status, ExitCode } = info.State;
      if (Running || Status === 'created') return null;
      return ExitCode === 0 || `${what} failed: ${await describeContainerExit(engine, info)}`;
    });
    // Save the result before removing the container, so that a daemon crash in between does not run the command again.
    await this.#remember(before, outcome!);
    await discardContainer(engine, name, { mayBlock: true });
    if (typeof outcome === 'string') throw commandError(outcome);
  }

  async #remember(before: Command, outcome: boolean | string): Promise<void> {
    this.#known.delete(keyOf(before));
    this.#known.set(keyOf(before), outcome);
    for (const key of [...this.#known.keys()].slice(0, -knownMax)) this.#known.delete(key);
    await this.#file.save({ changes: Object.fromEntries(this.#known) });
  }
}

function keyOf({ lease, number }: Command): string {
  return `${lease} ${number}`;
}

function commandError(reason: string): PluginError {
  return new PluginError('PROGRAM_FAULT', { item: 'before', reason }, reason);
}

function commandOptions(
  options: ContainerCreateOptions,
  { name, key, command }: { name: string; key: string; command: readonly string[] },
): ContainerCreateOptions {
  const { [label.instance]: _instance, ...labels } = options.Labels ?? {};
  const { PortBindings: _ports, ...host } = options.HostConfig ?? {};
  return {
    ...options,
    name,
    Cmd: [...command],
    Labels: { ...labels, [label.before]: key },
    Healthcheck: { Test: ['NONE'] },
    HostConfig: { ...host, RestartPolicy: { Name: 'no' } },
  };
}
