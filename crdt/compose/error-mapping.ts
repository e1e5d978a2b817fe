/** Maps validation errors in a generated desired-state file back to the fields and lines of the original Compose file. */
import type { FileError, FileNode, MapEntry } from '../file/file-tree.ts';
import { entriesOf, entryOf, nodeAt, placeOf } from './nodes.ts';
import { extensionKey } from './parse-file.ts';
import type { Project } from './reading.ts';

/**
 * For each field of the native Trellis format, the Compose fields that it can be translated from. An error is reported
 * at the first of these that the service has.
 */
export const origins: Readonly<Record<string, readonly string[]>> = {
  addresses: ['networks'],
  capAdd: ['cap_add'],
  capDrop: ['cap_drop'],
  carries: ['volumes', 'secrets', 'configs'],
  cgroupMode: ['cgroup'],
  count: ['deploy', 'scale'],
  cpuSet: ['cpuset'],
  deviceRules: ['device_cgroup_rules'],
  dnsOptions: ['dns_opt'],
  dnsSearch: ['dns_search'],
  env: ['environment', 'env_file'],
  extraHosts: ['extra_hosts'],
  follows: ['deploy'],
  gpus: ['gpus', 'deploy'],
  groupAdd: ['group_add'],
  health: ['healthcheck'],
  image: ['image', 'build'],
  imageHealth: ['healthcheck'],
  imageVolumes: ['volumes'],
  internal: ['networks'],
  hostPaths: ['volumes'],
  ipcMode: ['ipc'],
  keeps: ['volumes'],
  logFiles: ['logging'],
  logSize: ['logging'],
  mounts: ['volumes'],
  networkMode: ['network_mode'],
  networkVolumes: ['volumes'],
  healthStartInterval: ['healthcheck'],
  noNewPrivileges: ['security_opt'],
  pathScopes: ['volumes'],
  pidMode: ['pid'],
  memoryReservation: ['mem_reservation', 'deploy'],
  pidsMax: ['pids_limit', 'deploy'],
  placement: ['deploy'],
  ports: ['ports', 'expose'],
  'resources.cpu': ['cpus', 'deploy', 'cpu_quota', 'cpu_count'],
  'resources.memory': ['mem_limit', 'deploy'],
  readOnly: ['read_only'],
  run: [extensionKey, 'deploy', 'labels'],
  securityOptions: ['security_opt'],
  shmSize: ['shm_size'],
  stdin: ['stdin_open'],
  stopGrace: ['stop_grace_period'],
  stopSignal: ['stop_signal'],
  subnets: ['networks'],
  timeZone: [extensionKey, 'deploy', 'labels'],
  update: ['deploy'],
  userMode: ['userns_mode'],
  utsMode: ['uts'],
  restartWith: ['depends_on'],
  waitFor: ['depends_on'],
  workingDir: ['working_dir'],
};

const intoFile = 'move the data to a file and mount it with `configs` or `volumes`';

/** Suggestions for a value that exceeds a limit, by Compose field. */
const alternatives: Readonly<Record<string, string>> = {
  command: 'move it to a script and mount the script with `configs` or `volumes`',
  configs: 'mount one directory that contains the files',
  deploy: 'use a value within the limit, or remove the setting',
  entrypoint: 'move it to a script and mount the script with `configs` or `volumes`',
  env_file: intoFile,
  environment: intoFile,
  extra_hosts: 'serve the names from a DNS server and list it under `dns`',
  healthcheck: 'use a value within the limit, or `disable: true`',
  label_file: intoFile,
  labels: intoFile,
  logging: 'keep fewer files with a larger max-size',
  secrets: 'mount one directory that contains the files',
  security_opt: "shorten the profile, or set it as `seccomp-profile` in Docker's daemon.json",
  stop_grace_period: 'use 1h, and run longer work as a job',
  volumes: 'mount a common parent directory',
};

/** Matches the fields of the desired-state file that messages quote and that have one Compose equivalent. */
const quotedField = /`(\w+Mode|resources\.cpu|subnets)(?=[`:])/g;

/** Finds the entry under a service's `x-trellis` that an error such as 'services.shop-web.update.drain' is about. */
function extensionEntry(service: FileNode, path: string): MapEntry | undefined {
  const [, , field = '', part] = path.split(/[.[]/);
  const entry = entryOf(nodeAt(service, extensionKey), field);
  if (part === undefined || entry?.value.kind !== 'map') return entry;
  // Compose fields can set the other parts of a map, unless only `x-trellis` has the field.
  return entryOf(entry.value, part) ?? (Object.hasOwn(origins, field) ? undefined : entry);
}

/** Rewrites errors to use Compose field names and positions. An error that does not belong to any service gets line 0. */
export function mapErrorsToCompose(
  errors: readonly FileError[],
  project: Project,
  extension: FileNode | undefined,
): readonly FileError[] {
  const sites = nodeAt(extension, 'sites');
  return errors.map((error) => {
    const site = entriesOf(sites).find(({ key }) => `${error.path}.`.startsWith(`sites.${key}.`));
    if (site !== undefined) return { ...error, ...site.at };
    const storage = `storage.${project.name}`;
    if (extension !== undefined && `${error.path}.`.startsWith(`${storage}.`)) {
      const key = error.path.split('.')[2] ?? '';
      const message = error.message.replaceAll(storage, extensionKey);
      return { ...error, ...placeOf(entryOf(extension, key)?.at ?? extension), message };
    }
    const [, name = '', field = ''] =
      /^services\.([^.[]+)\.?(resources\.[a-z]+|[^.[]*)/.exec(error.path) ?? [];
    const entry = project.active.find(({ key }) => project.services.get(key) === name);
    if (entry === undefined) return { ...error, line: 0, column: 0 };
    const fields = entriesOf(entry.value);
    const possible = origins[field] ?? [field];
    const found = possible.flatMap((one) => fields.find(({ key }) => key === one) ?? [])[0];
    const nested = extensionEntry(entry.value, error.path);
    const origin =
      nested === undefined ? (found?.key ?? possible[0] ?? field) : `${extensionKey}.${field}`;
    const at = (nested ?? found ?? entry).at;
    const translate = (text: string): string =>
      text
        .replaceAll(`services.${name}.${field}`, `services.${entry.key}.${origin}`)
        .replaceAll(`services.${name}`, `services.${entry.key}`)
        .replaceAll(quotedField, (whole, one: string) => `\`${origins[one]?.[0] ?? whole.slice(1)}`)
        .replace('.healthcheck.startPeriod', '.healthcheck.start_period')
        .replace('.deploy.watch', '.deploy.update_config.monitor');
    const todo = error.hasLimit === true ? alternatives[origin] : undefined;
    const message = [translate(error.message), ...(todo === undefined ? [] : [todo])].join('; ');
    return { ...error, ...at, path: translate(error.path), message };
  });
}
