/** Detects at planning time the config files that a host would fail to render. All functions in this module are pure. */
import {
  bodiesOf,
  hasMeta,
  type FileDefinition,
  type ResolvedInputs,
} from '../../../crdt/files/model.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { renderFileCached, ownerError } from './file-content.ts';
import { givenToHosts } from './render-files.ts';
import { workMax } from './template-cost.ts';
import { listsFor } from './member-lists.ts';

/** Limits total rendering work, because even a viewer can request a plan and the daemon is blocked while computing it. */
const allWorkMax = 2 * workMax;
const errorsMax = 5;
/**
 * The maximum total size of configuration values and files. Hosts reject plans larger than 16 MB, and a plan with
 * rollouts contains up to three copies of each service.
 */
const allBytesMax = 3 << 20;

interface Use {
  readonly given: ResolvedInputs;
  readonly hosts: readonly PlanHost[];
}

/**
 * Returns a message for each file problem. Every host that may run a service is checked, because failover moves
 * instances without a new plan.
 */
export function fileErrors(inputs: PlanInputs): readonly string[] {
  const { services, configFiles = [], lacking = [] } = inputs;
  const hostsOf = (role: string): readonly PlanHost[] =>
    inputs.hosts.filter(({ roles }) => roles.includes(role));
  const errors = [...lacking, ...sizeErrors(inputs)];
  const uses: Use[] = [];
  for (const { given, role, placement } of services) {
    if (given === undefined) continue;
    errors.push(...given.files.flatMap((file) => ownerError(file) ?? []));
    const hosts = hostsOf(role).filter(({ meta }) => hasMeta(meta, placement.where));
    uses.push({ given, hosts });
  }
  for (const { name, path, role = '' } of configFiles) {
    const given = givenToHosts(inputs).get(name);
    if (given === undefined) continue;
    if ('lack' in given) errors.push(`${path} stays as it is: ${given.lack}`);
    else uses.push({ given, hosts: hostsOf(role) });
  }
  return [...new Set([...errors, ...errorsOnHosts(uses, inputs)])];
}

/**
 * Test-renders config files and returns the first error of each. Every file is first rendered for one host; this round
 * must stay within the rendering cost limit, because a single host may have to render all the files. Further hosts are
 * checked until the limit is reached, and the remaining hosts find any errors when they render the files themselves.
 */
function errorsOnHosts(uses: readonly Use[], inputs: PlanInputs): readonly string[] {
  const errors: string[] = [];
  let pending = uses.flatMap((use) => use.given.files.map((file) => ({ ...use, file })));
  let allWork = 0;
  for (let round = 0; pending.length > 0; round++) {
    const passed: typeof pending = [];
    for (const use of pending) {
      const host = use.hosts[round];
      if (host === undefined) continue;
      const scope = { ...host, ...listsFor(use.file, { inputs }), env: inputs.env };
      const { content, work } = renderFileCached(use.file, use.given, scope);
      allWork += work;
      if ('fault' in content) errors.push(content.fault);
      else passed.push(use);
      if (errors.length >= errorsMax) return errors;
      if (allWork > allWorkMax) return round === 0 ? [...errors, tooMuchWork] : errors;
    }
    pending = passed;
  }
  return errors;
}

const tooMuchWork =
  'the templates exceed the total rendering limit (each counts once per service that uses it): simplify the largest loops, or use `content` for files without variables';

function sizeErrors({ services, values = [], configFiles = [] }: PlanInputs): readonly string[] {
  const textsOf = (files: readonly FileDefinition[]) =>
    files.flatMap(bodiesOf).map(({ template, content }) => template ?? content);
  const texts = [
    ...values.flatMap((value) => [value.own, value.default, value.description]),
    ...textsOf(configFiles),
    ...services.flatMap(({ given }) =>
      given === undefined ? [] : [...given.values.map(([, text]) => text), ...textsOf(given.files)],
    ),
  ];
  const encoder = new TextEncoder();
  let bytes = 0;
  for (const text of texts) {
    bytes += encoder.encode(text ?? '').length;
    if (bytes > allBytesMax)
      return [
        `values and files exceed ${allBytesMax >> 20} MB in total (each counts once per service that uses it): move large files into the images`,
      ];
  }
  return [];
}
