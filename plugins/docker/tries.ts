/**
 * Revisions that are tried on this host, and those that did not serve. Kept on disk: a daemon that is started anew carries on with a try,
 * and does not repeat one by itself. A revision is tried again once its instance has been described in another way in between.
 */
import { join } from 'node:path';
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, PluginContext } from '../api.ts';
import { readJson, writeFileAtomic } from './files.ts';
import { label } from './labels.ts';

export type Refusal = NonNullable<InstanceFact['refused']>;

interface Try {
  readonly revision: string;
  /** See `Replacement`. */
  readonly change?: number;
  /** Why it did not serve. Absent: it is being tried. */
  readonly reason?: string;
  /** Of the container that did not serve, and of its files: with other metadata of its host a revision is another try. */
  readonly spec?: string;
  readonly files?: string;
  /** The instance is still described as it was then. */
  readonly isCurrent: boolean;
}

export class Tries {
  readonly #path: string;
  readonly #log: PluginContext['log'];
  /** The last one of each instance, unless it went well. */
  readonly #known: Map<string, Try>;
  #writing = Promise.resolve();

  constructor({ stateDir, log }: Pick<PluginContext, 'stateDir' | 'log'>) {
    this.#path = join(stateDir, 'tries.json');
    this.#log = log;
    const { tries } = (readJson(this.#path) ?? {}) as { tries?: Record<string, Try> };
    this.#known = new Map(Object.entries(tries ?? {}));
  }

  /** Revision of an instance that was tried last and did not serve; null: none. */
  refusalOf(instance: string): Refusal | null {
    const { revision = '', reason, change } = this.#known.get(instance) ?? {};
    if (reason === undefined) return null;
    return { revision, reason, ...(change === undefined ? {} : { change }) };
  }

  /** Has the instance been tried as it is described now, and did not serve? */
  isRefused(instance: DesiredInstance): boolean {
    return this.#currentOf(instance)?.reason !== undefined;
  }

  /** Was the container with these labels made from what was tried last and did not serve? */
  isOfRefused(labels: Readonly<Record<string, string>>): boolean {
    const { reason, revision, spec } = this.#known.get(labels[label.instance] ?? '') ?? {};
    if (reason === undefined || (spec !== undefined && spec !== labels[label.spec])) return false;
    return (labels[label.revision] ?? labels[label.spec]) === revision;
  }

  /** Is the instance being tried as it is described now, in the place of the container before it? */
  isOn(instance: DesiredInstance): boolean {
    const current = this.#currentOf(instance);
    return current !== null && current.reason === undefined;
  }

  #currentOf(instance: DesiredInstance): Try | null {
    const known = this.#known.get(instance.instance);
    return known?.isCurrent === true && isSameTry(known, tryOf(instance)) ? known : null;
  }

  /** Takes in how instances are described now. */
  follow(instances: readonly DesiredInstance[]): void {
    const wanted = new Map(instances.map((one) => [one.instance, one]));
    let isNews = false;
    for (const [instance, known] of this.#known) {
      const now = wanted.get(instance);
      const isOther = now === undefined || !isSameTry(known, tryOf(now));
      if (now === undefined || (isOther ? known.reason === undefined : isCorrected(known, now)))
        this.#known.delete(instance);
      else if (isOther && known.isCurrent)
        this.#known.set(instance, { ...known, isCurrent: false });
      else continue;
      isNews = true;
    }
    if (isNews) void this.#write();
  }

  /** Call before the container of another revision is touched. Resolves when it is on disk, or could not be written. */
  async begin(instance: DesiredInstance): Promise<void> {
    this.#known.set(instance.instance, { ...tryOf(instance), isCurrent: true });
    await this.#write();
  }

  async refuse(instance: DesiredInstance, reason: string): Promise<void> {
    this.#known.set(instance.instance, {
      ...tryOf(instance),
      reason,
      spec: instance.spec,
      files: instance.files?.hash ?? '',
      isCurrent: true,
    });
    await this.#write();
  }

  /** The try went well, or is over for another reason. */
  async forget({ instance }: DesiredInstance): Promise<void> {
    if (this.#known.delete(instance)) await this.#write();
  }

  /** One after the other, so that the newest is what stays. */
  #write(): Promise<void> {
    this.#writing = this.#writing
      .then(() =>
        writeFileAtomic(
          this.#path,
          JSON.stringify({ v: 1, tries: Object.fromEntries(this.#known) }),
        ),
      )
      .catch((error: unknown) => this.#log.warn('docker.tries-not-kept', { error: String(error) }));
    return this.#writing;
  }

  written(): Promise<void> {
    return this.#writing;
  }
}

function tryOf({ revision, spec, replacement }: DesiredInstance): Pick<Try, 'revision' | 'change'> {
  const { change } = replacement ?? {};
  return { revision: revision ?? spec, ...(change === undefined ? {} : { change }) };
}

function isSameTry(
  a: Pick<Try, 'revision' | 'change'>,
  b: Pick<Try, 'revision' | 'change'>,
): boolean {
  return a.revision === b.revision && a.change === b.change;
}

function isCorrected({ spec, files }: Try, now: DesiredInstance): boolean {
  return spec !== undefined && (spec !== now.spec || files !== (now.files?.hash ?? ''));
}
