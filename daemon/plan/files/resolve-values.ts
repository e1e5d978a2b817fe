/**
 * Attaches to each service in a plan its own copy of the configuration values and files that it uses; see
 * `ResolvedInputs`. All functions in this module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import { valuesIn, secretsInTexts } from '../../../crdt/file/templates.ts';
import {
  bodiesOf,
  filesLevel,
  effectiveValue,
  type ConfigFile,
  type ConfigValue,
  type ResolvedInputs,
  type ResolvedFile,
} from '../../../crdt/files/model.ts';
import { missingValueMessage } from '../../../crdt/files/problems.ts';
import {
  firstUses,
  resolveName,
  undeclaredValueMessage,
  knownNames,
  undeclaredSecretMessage,
  type Known,
  type ResolvedName,
} from '../../../crdt/files/references.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { withContainerSettingsOf } from '../rollout/revisions.ts';
import { namesIn } from './liquid.ts';
import {
  putSecretsAdvice,
  mountPathOf,
  refTo,
  secretsLevel,
  type Secret,
  type SecretRef,
} from '../../../crdt/files/secrets.ts';
import { isAtOrBelow } from '../../../crdt/files/names.ts';

const lackingMax = 100;

type Sources = Pick<PlanInputs, 'values' | 'configFiles' | 'secrets' | 'services' | 'numbers'>;

/**
 * The configuration values and files that a service uses, or a message (`lack`) that explains which one is missing.
 * These messages become part of the plan inputs that hosts compare, so their wording must not change.
 */
export type Resolution = ResolvedInputs | { readonly lack: string };

export class ValueResolver {
  readonly #sources: Sources;
  readonly #values: ReadonlyMap<string, ConfigValue>;
  readonly #files: ReadonlyMap<string, ConfigFile>;
  readonly #secrets: ReadonlyMap<string, Secret>;
  /** Caches what each file's templates refer to, since many services may share a file. */
  readonly #uses = new Map<string, ResolvedName>();
  #known: (Known & { readonly numbers: ReadonlyMap<string, number> }) | null = null;

  constructor(sources: Sources) {
    this.#sources = sources;
    this.#values = new Map(sources.values?.map((one) => [one.name, one]));
    this.#secrets = new Map(sources.secrets?.map((one) => [one.name, one]));
    this.#files = new Map(sources.configFiles?.map((one) => [one.name, one]));
  }

  /** Resolves the values, secrets and files that a service uses. Returns null if it uses none. */
  forService(service: Service): Resolution | null {
    const { env, command, update, health, files = [], secrets = [] } = service;
    const texts = [...Object.values(env), ...command, ...(update?.before ?? [])];
    const values = valuesIn(texts);
    const inTexts = [
      ...secretsInTexts([...texts, ...(health?.command ?? [])]),
      ...values.filter((name) => this.#isSecretValue(name)),
    ];
    if (values.length + inTexts.length + files.length + secrets.length === 0) return null;
    const volatile = inTexts.find((name) => this.#secrets.get(name)?.isVolatile === true);
    if (volatile !== undefined)
      return {
        lack: `secret ${volatile} is volatile, but the container engine writes variables and commands to disk: mount it with \`secrets\` instead`,
      };
    const overlap = secrets
      .map(mountPathOf)
      .find((path) => files.some(({ mount }) => isAtOrBelow(path, mount.replace(/\/$/, ''))));
    if (overlap !== undefined) return { lack: `the secret at ${overlap} overlaps a mounted file` };
    const names = files.map(({ file }) => file);
    return this.#resolve(names, values, [...inTexts, ...secrets.map(({ secret }) => secret)]);
  }

  forFile(name: string): Resolution {
    return this.#resolve([name], [], []);
  }

  #isSecretValue(name: string): boolean {
    return this.#secrets.get(name)?.isConfig === true;
  }

  #resolve(
    fileNames: readonly string[],
    valueNames: readonly string[],
    secretNames: readonly string[],
  ): Resolution {
    const files: ResolvedFile[] = [];
    const used = { values: [...valueNames], services: [] as string[], secrets: [...secretNames] };
    for (const name of sorted(fileNames)) {
      const file = this.#files.get(name);
      if (file === undefined) return { lack: `there is no file named ${name}` };
      const meant = this.#uses.get(name) ?? this.#usesOf(file);
      this.#uses.set(name, meant);
      if ('fault' in meant) return { lack: `file ${name}, ${meant.fault}` };
      used.values.push(...meant.values);
      used.services.push(...meant.services);
      used.secrets.push(
        ...(meant.secrets ?? []),
        ...meant.values.filter((one) => this.#isSecretValue(one)),
      );
      const { id: _id, source: _source, needs: _needs, path: _path, role: _role, ...own } = file;
      files.push(own);
    }
    const values: ResolvedInputs['values'][number][] = [];
    for (const name of sorted(used.values.filter((one) => !this.#isSecretValue(one)))) {
      const value = this.#values.get(name);
      const lack =
        value === undefined ? undeclaredValueMessage(name, []) : missingValueMessage(value);
      if (value === undefined || lack !== null) return { lack: lack ?? '' };
      values.push([name, effectiveValue(value) ?? null]);
    }
    const services = sorted(used.services).map((name) => ({ name, ports: this.#portsOf(name) }));
    const secrets: SecretRef[] = [];
    for (const name of sorted(used.secrets)) {
      const secret = this.#secrets.get(name);
      if (secret === undefined) return { lack: undeclaredSecretMessage(name, []) };
      secrets.push(refTo(secret));
    }
    return { values, services, files, ...(secrets.length > 0 && { secrets }) };
  }

  /** Returns the values and services that a file's templates refer to, or an error if a reference is invalid. */
  #usesOf(file: ConfigFile): ResolvedName {
    const [values, services, secrets] = [new Set<string>(), new Set<string>(), new Set<string>()];
    for (const { template } of bodiesOf(file)) {
      const found = template === undefined ? { names: [] } : namesIn(template);
      if ('fault' in found) return found;
      for (const { parts, line } of firstUses(found.names)) {
        const meant = resolveName(parts, this.#everything());
        if ('fault' in meant) return { fault: `in its line ${line}: ${meant.fault}` };
        for (const name of meant.values) values.add(name);
        for (const name of meant.services) services.add(name);
        for (const name of meant.secrets ?? []) secrets.add(name);
      }
    }
    return { values: [...values], services: [...services], secrets: [...secrets] };
  }

  #portsOf(service: string): ResolvedInputs['services'][number]['ports'] {
    const { services, numbers } = this.#everything();
    return sorted(services.get(service) ?? []).flatMap((port) => {
      const number = numbers.get(`${service}/${port}`);
      return number === undefined ? [] : [[port, number] as const];
    });
  }

  /** Builds the index of values and services lazily, because only templates need it and there may be 10,000 services. */
  #everything(): Known & { readonly numbers: ReadonlyMap<string, number> } {
    const { services, numbers } = this.#sources;
    this.#known ??= {
      ...knownNames(this.#values.keys(), this.#secrets.values()),
      services: new Map(services.map(({ name, ports }) => [name, ports.map((one) => one.name)])),
      numbers: new Map(numbers),
    };
    return this.#known;
  }
}

function sorted(names: readonly string[]): readonly string[] {
  return [...new Set(names)].toSorted(compareText);
}

/** A new service may wait for a secret that has no value yet, but a service that can already run must not be stopped for one. */
function unsetSecretError(given: Resolution, was: Service | undefined): Resolution | null {
  const unsetIn = (of: ResolvedInputs | undefined): readonly string[] =>
    (of?.secrets ?? []).flatMap(({ name, version }) => (version === '' ? name : []));
  if ('lack' in given || was === undefined || unsetIn(was.given).length > 0) return null;
  const names = unsetIn(given);
  if (names.length === 0) return null;
  const subject = names.length === 1 ? `secret ${names[0]} has` : `${names.length} secrets have`;
  return { lack: `${subject} no value: ${putSecretsAdvice(names)} first` };
}

/**
 * Attaches values and files to services. A service with a missing value or file keeps its spec from the active plan, or
 * is omitted if it is new. Both cases are reported in `lacking`.
 */
export function withGiven(
  sources: Sources,
  committed: readonly Service[],
): Pick<PlanInputs, 'services' | 'lacking'> {
  const supply = new ValueResolver(sources);
  const lacking: string[] = [];
  const previous = new Map(committed.map((one) => [one.id, one]));
  const services = sources.services.flatMap((service): Service[] => {
    const resolved = supply.forService(service);
    if (resolved === null) return [service];
    const was = previous.get(service.id);
    const given = unsetSecretError(resolved, was) ?? resolved;
    const level = 'secrets' in given ? secretsLevel : filesLevel;
    const needs = Math.max(level, service.needs ?? 0);
    if (!('lack' in given)) return [{ ...service, given, needs }];
    const outcome = was === undefined ? 'does not start' : 'stays as it is';
    lacking.push(`${service.name} ${outcome}: ${given.lack}`);
    return was === undefined ? [] : [{ ...withContainerSettingsOf(was, service), needs }];
  });
  return { services, ...(lacking.length === 0 ? {} : { lacking: lacking.slice(0, lackingMax) }) };
}
