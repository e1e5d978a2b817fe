/** Turns the warnings about ignored settings into differences, with one for all services that share a setting. */
import { afterName } from '../reason.ts';
import type { Difference } from './differences.ts';
import type { ComposeWarning } from './warnings.ts';
import type { ComposeProject } from './read.ts';

/** `fields` matches the start of a path within a service, or of a path from the top of the file. */
const kinds = [
  {
    code: 'resource-setting-ignored',
    fields:
      /^(blkio_config|cpu_|mem_|memswap_limit|oom_|storage_opt|deploy\.resources\.reservations$)/,
    remedy: 'Limit the service with `cpus`, `mem_limit` and `pids_limit` instead.',
  },
  {
    code: 'network-setting-ignored',
    fields: /^(networks\.|mac_address)/,
    remedy: 'Remove the setting, or use `network_mode: host` for a service that depends on it.',
  },
  {
    code: 'setting-ignored',
    fields:
      /^(annotations|logging|gpus|hostname|domainname|(build|deploy|healthcheck)\.|volumes\.(bind\.|.*\.labels$))/,
    remedy: 'Remove the setting if the project works without it.',
  },
] as const;

/** `others` are the warnings that are about the input, such as unset variables or missing paths. */
export function ignoredDifferences(
  { services, mounts, warnings }: Pick<ComposeProject, 'services' | 'mounts' | 'warnings'>,
  fileName: string,
): { readonly differences: readonly Difference[]; readonly others: readonly ComposeWarning[] } {
  const differences = new Map<string, Difference>();
  const others: ComposeWarning[] = [];
  const names = services.map(({ name }) => name);
  for (const warning of warnings) {
    const { file = fileName, line, path, message } = warning;
    const service = names.find((name) => path.startsWith(`services.${name}.`));
    const prefix = service === undefined ? '' : `services.${service}.`;
    const kind = kinds.find(({ fields }) => fields.test(path.slice(prefix.length)));
    if (kind === undefined || afterName(message, path) === null) {
      others.push(warning);
      continue;
    }
    const users = mounts.flatMap((one) =>
      path.startsWith(`volumes.${one.source}.`) ? one.service : [],
    );
    const affected = service === undefined ? (users.length > 0 ? users : names) : [service];
    const text = message.slice(prefix.length);
    const known = differences.get(text);
    differences.set(text, {
      code: kind.code,
      services: [...new Set([...(known?.services ?? []), ...affected])],
      message: known?.message ?? `${text} (${file}, line ${line}).`,
      remedy: kind.remedy,
    });
  }
  return { differences: [...differences.values()], others };
}
