/** Gives this host's values to the plugins that create containers and write files. */
import { join } from 'node:path';
import { refTo, type SecretRef } from '../../../crdt/files/secrets.ts';
import type { SecretContent, SecretSource, Credential } from '../../secrets-api.ts';
import type { BootCopies } from './boot-copies.ts';
import { entryIdOf, isText } from './entry.ts';
import type { Memory } from './memory.ts';
import type { Masker } from '../../../daemon/base/masker.ts';
import { registrySecretOf } from '../credentials.ts';
import { MaskedValues } from './masked-values.ts';
import { entriesFor } from './needs.ts';
import { hostError } from '../../shared/host-error.ts';
import { PluginError } from '../../api.ts';
import { renderWithSecrets } from '../../../daemon/plan/files/file-content.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

export class HostSecretSource implements SecretSource {
  readonly #memory: Memory;
  readonly #copies: BootCopies;
  readonly #node: NodeApi;
  readonly #masked: MaskedValues;

  constructor(memory: Memory, copies: BootCopies, node: NodeApi) {
    this.#node = node;
    this.#masked = new MaskedValues(node, memory);
    this.#memory = memory;
    this.#copies = copies;
  }

  credential(name: string): Credential | null {
    const secret = this.#node.envView().secrets.get(name);
    if (secret?.version === undefined) return null;
    const id = entryIdOf(refTo(secret));
    const entry = this.#memory.get(id);
    // A vault host also uses credentials that it does not need for its own services.
    if (entry !== null) this.#masked.add(entry);
    return {
      name,
      version: secret.version,
      text: entry === null ? null : Buffer.from(entry.value).toString(),
      isNeeded: entriesFor(this.#node, this.#node.self.host).has(id),
    };
  }

  registryCredential(image: string): Credential | null {
    return this.credential(registrySecretOf(this.#node.envView(), image)?.name ?? '');
  }

  masker(): Masker | null {
    return this.#masked.masker();
  }

  missing(secrets: readonly SecretRef[]): readonly string[] {
    return secrets.flatMap((secret) => (this.#memory.has(entryIdOf(secret)) ? [] : secret.name));
  }

  textOf(secret: SecretRef): string {
    const value = this.#valueOf(secret);
    if (isText(value)) return Buffer.from(value).toString();
    throw unusable(
      `secret ${secret.name} is not text, so it cannot be used in a variable, command or template`,
      'mount it with `secrets` instead',
    );
  }

  contentOf({ secrets, template }: SecretContent): Uint8Array {
    if (template === undefined) return this.#valueOf(secrets[0]!);
    const text = renderWithSecrets(template, secrets, (secret) => this.textOf(secret));
    if (text !== null) return Buffer.from(text);
    // The template engine's message could contain a value.
    throw unusable(
      `a template cannot be rendered with the values of ${secrets.map(({ name }) => name).join(', ')}`,
      'check the filters that it applies to them',
    );
  }

  directoryOf(name: string): string {
    return join(this.#memory.mountsDir, name);
  }

  saveForBoot(name: string): Promise<void> {
    return this.#copies.saveMounts(name);
  }

  remove(name: string): Promise<void> {
    this.#copies.removeMounts(name);
    return Promise.resolve();
  }

  #valueOf(secret: SecretRef): Uint8Array {
    const entry = this.#memory.get(entryIdOf(secret));
    if (entry !== null) return entry.value;
    throw hostError(`this host is waiting for secret ${secret.name}`, 'run `trellis secret ls`');
  }
}

function unusable(reason: string, todo: string): PluginError {
  return new PluginError('CONFLICT', { reason, todo, problem: 'unusable-secret' }, reason);
}
