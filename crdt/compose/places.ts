/** Faults of a desired-state file, said of the Compose file that it was made from. */
import type { FileError, MapEntry } from '../file/file-tree.ts';
import type { Project } from './reading.ts';

/** Where a field comes from when it has another name there; the first that the service has. */
const origins: Readonly<Record<string, readonly string[]>> = {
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
  gpus: ['gpus', 'deploy'],
  groupAdd: ['group_add'],
  health: ['healthcheck'],
  image: ['image', 'build'],
  hostPaths: ['volumes'],
  ipcMode: ['ipc'],
  keeps: ['volumes'],
  mounts: ['volumes'],
  networkMode: ['network_mode'],
  networkVolumes: ['volumes'],
  pathScopes: ['volumes'],
  pidMode: ['pid'],
  pidsMax: ['pids_limit', 'deploy'],
  placement: ['deploy'],
  ports: ['ports', 'expose'],
  'resources.cpu': ['cpus', 'deploy', 'cpu_quota', 'cpu_count'],
  'resources.memory': ['mem_limit', 'deploy'],
  securityOptions: ['security_opt'],
  shmSize: ['shm_size'],
  stopGrace: ['stop_grace_period'],
  stopSignal: ['stop_signal'],
  subnets: ['networks'],
  update: ['deploy'],
  userMode: ['userns_mode'],
  utsMode: ['uts'],
  waitFor: ['depends_on'],
  workingDir: ['working_dir'],
};

/** An error that belongs to none of the file's services has no line there, and gets 0. */
export function inComposeWords(
  errors: readonly FileError[],
  project: Project,
  services: readonly MapEntry[],
): readonly FileError[] {
  return errors.map((error) => {
    const [, name = '', field = ''] =
      /^services\.([^.[]+)\.?(resources\.[a-z]+|[^.[]*)/.exec(error.path) ?? [];
    const entry = services.find(({ key }) => project.services.get(key) === name);
    if (entry === undefined) return { ...error, line: 0, column: 0 };
    const fields = entry.value.kind === 'map' ? entry.value.entries : [];
    const possible = origins[field] ?? [field];
    const found = possible.flatMap((one) => fields.find(({ key }) => key === one) ?? [])[0];
    const origin = found?.key ?? possible[0] ?? field;
    const at = found?.at ?? entry.at;
    const said = (text: string): string =>
      text
        .replaceAll(`services.${name}.${field}`, `services.${entry.key}.${origin}`)
        .replaceAll(`services.${name}`, `services.${entry.key}`);
    return { ...error, ...at, path: said(error.path), message: said(error.message) };
  });
}
