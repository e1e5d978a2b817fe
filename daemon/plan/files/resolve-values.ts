/**
 * Attaches to each service in a plan its own copy of the configuration values and files that it uses; see
 * `ResolvedInputs`. All functions in this module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import { valuesIn } from '../../../crdt/file/templates.ts';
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
  type Known,
  type ResolvedName,
} from '../../../crdt/files/references.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { withContainerSettingsOf } from '../rollout/revisions.ts';
import { namesIn } from './liquid.ts';

const lackingMax = 100;

type Sources = Pick<PlanInputs, 'values' | 'configFiles' | 'services' | 'numbers'>;

/**
 * The configuration values and files that a service uses, or a message (`lack`) that explains which one is missing.
 * These messages become part of the plan inputs that hosts compare, so their wording must not change.
 */
export type Resolution = ResolvedInputs | { readonly lack: string };

export class ValueResolver {
  readonly #sources: Sources;
  readonly #values: ReadonlyMap<string, ConfigValue>;
  readonly #files: ReadonlyMap<string, ConfigFile>;
  /** Caches what each file's templates refer to, since many services may share a file. */
  readonly #uses = new Map<string, ResolvedName>();
  #known: (Known & { readonly numbers: ReadonlyMap<string, number> }) | null = null;

  constructor(sources: Sources) {
    this.#sources = sources;
    this.#values = new Map(sources.values?.map((one) => [one.name, one]));
    this.#files = new Map(sources.configFiles?.map((one) => [one.name, one]));
  }

  /** Resolves the values and files that a service uses. Returns null if it uses none. */
  forService({ env, command, update, files = [] }: Service): Resolution | null {
    const values = valuesIn([...Object.values(env), ...command, ...(update?.before ?? [])]);
    if (values.length === 0 && files.length === 0) return null;
    const names = files.map(({ file }) => file);
    return this.#resolve(names, values);
  }

  forFile(name: string): Resolution {
    return this.#resolve([name], []);
  }

  #resolve(fileNames: readonly string[], valueNames: readonly string[]): Resolution {
    const files: ResolvedFile[] = [];
    const used = { values: [...valueNames], services: [] as string[] };
    for (const name of sorted(fileNames)) {
      const file = this.#files.get(name);
      if (file === undefined) return { lack: `there is no file named ${name}` };
      const meant = this.#uses.get(name) ?? this.#usesOf(file);
      this.#uses.set(name, meant);
      if ('fault' in meant) return { lack: `file ${name}, ${meant.fault}` };
      used.values.push(...meant.values);
      used.services.push(...meant.services);
      const { id: _id, source: _source, needs: _needs, path: _path, role: _role, ...own } = file;
      files.push(own);
    }
    const values: ResolvedInputs['values'][number][] = [];
    for (const name of sorted(used.values)) {
      const value = this.#values.get(name);
      const lack =
        value === undefined ? undeclaredValueMessage(name, []) : missingValueMessage(value);
      if (value === undefined || lack !== null) return { lack: lack ?? '' };
      values.push([name, effectiveValue(value) ?? null]);
    }
    const services = sorted(used.services).map((name) => ({ name, ports: this.#portsOf(name) }));
    return { values, services, files };
  }

  /** Returns the values and services that a file's templates refer to, or an error if a reference is invalid. */
  #usesOf(file: ConfigFile): ResolvedName {
    const [values, services] = [new Set<string>(), new Set<string>()];
    for (const { template } of bodiesOf(file)) {
      const found = template === undefined ? { names: [] } : namesIn(template);
      if ('fault' in found) return found;
      for (const { parts, line } of firstUses(found.names)) {
        const meant = resolveName(parts, this.#everything());
        if ('fault' in meant) return { fault: `in its line ${line}: ${meant.fault}` };
        for (const name of meant.values) values.add(name);
        for (const name of meant.services) services.add(name);
      }
    }
    return { values: [...values], services: [...services] };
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
      values: [...this.#values.keys()],
      services: new Map(services.map(({ name, ports }) => [name, ports.map((one) => one.name)])),
      numbers: new Map(numbers),
    };
    return this.#known;
  }
}

function sorted(names: readonly string[]): readonly string[] {
  return [...new Set(names)].toSorted(compareText);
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
  const services = sources.services.flatMap((service): Service[] => {
    const given = supply.forService(service);
    if (given === null) return [service];
    const needs = Math.max(filesLevel, service.needs ?? 0);
    if (!('lack' in given)) return [{ ...service, given, needs }];
    const was = committed.find(({ id }) => id === service.id);
    const outcome = was === undefined ? 'does not start' : 'stays as it is';
    lacking.push(`${service.name} ${outcome}: ${given.lack}`);
    return was === undefined ? [] : [{ ...withContainerSettingsOf(was, service), needs }];
  });
  return { services, ...(lacking.length === 0 ? {} : { lacking: lacking.slice(0, lackingMax) }) };
}
