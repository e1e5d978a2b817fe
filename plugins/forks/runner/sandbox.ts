/** Runs one fork's containers with an instance of the Docker plugin that has its own identity, network and state. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { InstanceFact, InstancesFact } from '../../../crdt/facts/instances-fact.ts';
import type { ClusterId, HostId } from '../../../crdt/ids.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import { serviceProject } from '../../../daemon/member/service-project.ts';
import { emptyView } from '../../../daemon/plan/render/render.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { secretSource, type DesiredInstance, type ItemFailure } from '../../api.ts';
import type { ContainerRuntime } from '../../container-runtime.ts';
import { dockerKey, type RunningDocker } from '../../docker/plugin.ts';
import type { SecretSource } from '../../secrets-api.ts';
import { Timers } from '../../timers.ts';
import type { ForkInfo } from '../fact.ts';

const retryMs = 1_000;
const recheckMs = 10_000;
const purgeMsMax = 120_000;

/** No real cluster ID starts with `fork`. The bridge and the containers are named after it. */
export function identityOf({ id }: Pick<ForkInfo, 'id'>): { clusterId: ClusterId; hostId: HostId } {
  return { clusterId: `fork${id}` as ClusterId, hostId: id.slice(4).padEnd(32, '0') as HostId };
}

export class Sandbox {
  instances: readonly InstanceFact[] = [];
  failures: readonly ItemFailure[] = [];
  readonly #context: HostContext;
  readonly #fork: ForkInfo;
  readonly #stateDir: string;
  readonly #timers: Timers;
  readonly #secrets: SecretSource;
  #docker!: RunningDocker;
  #wanted: readonly DesiredInstance[] | null = null;
  #reconciling: Promise<void> | null = null;
  #isDue = false;
  #cancel = (): void => {};

  private constructor(context: HostContext, fork: ForkInfo) {
    [this.#context, this.#fork] = [context, fork];
    this.#stateDir = join(context.store.pluginDir('forks'), fork.id);
    this.#timers = context.member.pluginErrors.timersOf('forks');
    this.#secrets = context.find(secretSource)!;
  }

  static async open(
    context: HostContext,
    fork: ForkInfo,
    { directory, onChange }: { readonly directory: string; readonly onChange: () => void },
  ): Promise<Sandbox> {
    const docker = context.find(dockerKey);
    if (docker === null) throw new Error('the Docker plugin is not running');
    const sandbox = new Sandbox(context, fork);
    const { member, clock, log, blobs } = context;
    const own = {
      clock,
      log,
      blobs,
      stateDir: sandbox.#stateDir,
      timers: sandbox.#timers,
      self: { ...identityOf(fork), env: member.node.env },
      secrets: sandbox.#ownSecrets(),
      mountRoot: directory,
      reportDamage: context.statePlace('forks').reportDamage,
      projectOf: (service: string) =>
        fork.purpose === 'preview'
          ? { name: fork.name, mayNestMounts: false }
          : serviceProject(member, service),
      requestReconcile: () => sandbox.#request(),
      publish: (_topic: unknown, fact: unknown) => {
        sandbox.instances = (fact as InstancesFact).instances;
        sandbox.#request();
        onChange();
      },
    };
    sandbox.#docker = await docker.startSandbox(own, !fork.allowsOutgoing);
    return sandbox;
  }

  get runtime(): ContainerRuntime {
    return this.#docker.runtime;
  }

  mask(text: string): string {
    return this.#secrets.masker()?.mask(text) ?? text;
  }

  /** Production's containers have the same names, and a fork's files are not restored at boot. */
  #ownSecrets(): SecretSource {
    const host = this.#secrets;
    const directoryOf = (name: string): string => join(this.#secretsDir, name);
    return {
      credential: (name) => host.credential(name),
      registryCredential: (image) => host.registryCredential(image),
      masker: () => host.masker(),
      missing: (secrets) => host.missing(secrets),
      textOf: (secret) => host.textOf(secret),
      contentOf: (content) => host.contentOf(content),
      directoryOf,
      saveForBoot: () => Promise.resolve(),
      remove: (name) => rm(directoryOf(name), { recursive: true, force: true }),
    };
  }

  get #secretsDir(): string {
    return this.#secrets.directoryOf(`fork.${this.#fork.id}`);
  }

  run(instances: readonly DesiredInstance[]): void {
    this.#wanted = instances;
    this.#request();
  }

  #request(): void {
    this.#isDue = true;
    if (this.#reconciling === null) this.#schedule(20);
  }

  #schedule(delayMs: number): void {
    this.#cancel();
    this.#cancel = this.#timers.after(delayMs, () => (this.#reconciling = this.#reconcile()));
  }

  async #reconcile(): Promise<void> {
    this.#isDue = false;
    const { node, ownFact } = this.#context.member;
    const { clusterId, hostId: self } = identityOf(this.#fork);
    const empty = emptyView({ clusterId, self, env: node.env, advertise: ownFact.advertise() });
    try {
      if (this.#wanted === null || node.exclusion() !== null) return;
      const view = { ...empty, hostName: selfHost(node).name, instances: this.#wanted };
      this.failures = (await this.#docker.reconcile(view, this.#timers.stopped)).failures;
    } finally {
      this.#reconciling = null;
      this.#schedule(this.#isDue ? 20 : this.failures.length > 0 ? retryMs : recheckMs);
    }
  }

  /** Leaves the containers running. */
  async stop(): Promise<void> {
    this.#timers.stop();
    await this.#docker.stop();
  }

  /** Removes the containers, the network and the state. Rejects if the engine does not respond. */
  async destroy(): Promise<void> {
    this.#timers.stop();
    const signal = new Timers(this.#context.clock).timeout(purgeMsMax);
    try {
      await this.#docker.purge(signal);
    } catch (error) {
      throw new Error(`cannot remove the containers of ${this.#fork.name}: ${reasonOf(error)}`, {
        cause: error,
      });
    } finally {
      await this.#docker.stop();
    }
    for (const directory of [this.#stateDir, this.#secretsDir])
      await rm(directory, { recursive: true, force: true });
  }
}
