/** A fake cluster of two hosts for tests of secrets. Commands, documents and plans are real, and the vault is a map. */
import { runCli } from '../../../daemon/cli/run.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { allOperations, type OperationsDeps } from '../../../daemon/operations/all-operations.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import { renderView } from '../../../daemon/plan/render/render.ts';
import type { DesiredInstance, DesiredView } from '../../../plugins/api.ts';
import type { SecretChange } from '../../../plugins/secrets/operations/answers.ts';
import { PageVault } from '../../page/vault.ts';
import { fakeClient } from '../cli/fake-client.ts';
import { fakeTerminal } from '../cli/terminal.ts';
import { FakeNode, runOperation, type RunOptions } from '../operations/fake-node.ts';

export class SecretsCluster {
  readonly node = new FakeNode(['h1', 'h2']);
  readonly vault = new PageVault(() => undefined);
  readonly #operations = allOperations({
    clock: systemClock,
    tools: { plugin: () => this.vault },
  } as unknown as OperationsDeps);

  constructor() {
    for (const host of this.node.hostList) host.roles = ['web'];
  }

  async run<T>(name: string, params: object = {}): Promise<T> {
    const remote: RunOptions['remote'] = (_host, call) =>
      this.run(`${call.group}/${call.command}`, call.params as object);
    return (await runOperation(this.#operations, name, params, { node: this.node, remote })) as T;
  }

  /** Applies a file, whose text starts on line 2, and lets its rollouts finish. */
  async apply(text: string, more: object = {}): Promise<ApplyAnswer> {
    const params = { text: `apiVersion: trellis/v1\n${text}`, noPush: true, ...more };
    return this.#settled(await this.run<ApplyAnswer>('desired/apply', params));
  }

  async put(name: string, secretValue: string, more: object = {}): Promise<SecretChange> {
    return this.#settled(await this.run('secret/put', { name, secretValue, ...more }));
  }

  #settled<T>(answer: T): T {
    this.node.runEverything();
    this.node.completeChanges();
    return answer;
  }

  async cli(
    argv: readonly string[],
    options: Parameters<typeof fakeTerminal>[0] = {},
  ): Promise<{ readonly exit: number; readonly output: string }> {
    const terminal = fakeTerminal(options);
    const calls = this.#operations.map(({ group, command }) => `${group}/${command}`);
    const answers = calls.map(
      (call) => [call, (params: object) => this.run(call, params)] as const,
    );
    const exit = await runCli(argv, terminal, () => fakeClient(Object.fromEntries(answers)));
    return { exit, output: terminal.stderr() + terminal.stdout() };
  }

  /** Returns the current value of a secret, or undefined if it has none. */
  bytesOf(name: string): Buffer | undefined {
    const value = this.vault.values.get(this.node.envView().secrets.get(name)?.version ?? '');
    return value === undefined ? undefined : Buffer.from(value);
  }

  /** Returns the desired state of the host with all planned instances. */
  view(): DesiredView {
    const { inputs, plan } = this.node.committedPlan()!;
    const { id, name, meta } = this.node.host('h1');
    return renderView({
      clusterId: this.node.clusterId,
      env: this.node.env,
      self: { id, name, meta, advertise: '' },
      placements: plan.placements.map((one) => ({ ...one, host: id })),
      storage: [],
      keep: [],
      inputs,
      live: [],
      held: new Map(),
      holders: new Map(),
      heldBackBy: new Map(),
      leaseRoot: '',
      reach: () => null,
      sha256: (bytes) => systemCrypto.sha256(bytes),
    });
  }

  instanceOf(service: string): DesiredInstance {
    return this.view().instances.find((one) => one.service === service)!;
  }
}
