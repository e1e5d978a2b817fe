/**
 * Maps `docker run` flags to the equivalent Compose fields. This table does not decide whether Trellis supports a
 * field; the Compose parser reports unsupported fields with a line number and an alternative.
 */
export type Flag =
  /** A flag that maps directly to a field. `many` means that the flag can be repeated and the field is a list. */
  | { readonly as: 'text' | 'many' | 'flag'; readonly field: string }
  /** A flag that needs its own conversion code in `docker-run.ts`. */
  | { readonly as: 'special'; readonly hasValue: boolean }
  /** A flag that has no effect on a service and is dropped without a warning. */
  | { readonly as: 'nothing'; readonly hasValue: boolean }
  /** A flag that has no Compose equivalent and is dropped with a warning, like any flag that is not listed. */
  | { readonly as: 'lost'; readonly hasValue: boolean };

const text = (field: string): Flag => ({ as: 'text', field });
const many = (field: string): Flag => ({ as: 'many', field });
const flag = (field: string): Flag => ({ as: 'flag', field });

function group(
  as: 'special' | 'nothing',
  hasValue: boolean,
  names: readonly string[],
): Record<string, Flag> {
  return Object.fromEntries(names.map((name) => [name, { as, hasValue }]));
}

export const runFlags: Readonly<Record<string, Flag>> = {
  ...group('nothing', true, ['annotation', 'attach', 'cidfile', 'detach-keys', 'pull']),
  ...group('nothing', false, ['detach', 'disable-content-trust', 'quiet', 'rm', 'sig-proxy']),
  ...group('special', true, ['name', 'network', 'network-alias', 'mount', 'volume']),
  ...group('special', true, ['log-driver', 'log-opt', 'stop-timeout', 'ulimit']),
  ...group('special', true, ['health-cmd', 'health-interval', 'health-retries', 'health-timeout']),
  ...group('special', true, ['health-start-interval', 'health-start-period']),
  'add-host': many('extra_hosts'),
  'cap-add': many('cap_add'),
  'cap-drop': many('cap_drop'),
  'cgroup-parent': text('cgroup_parent'),
  cgroupns: text('cgroup'),
  'cpu-period': text('cpu_period'),
  'cpu-quota': text('cpu_quota'),
  'cpu-rt-period': text('cpu_rt_period'),
  'cpu-rt-runtime': text('cpu_rt_runtime'),
  'cpu-shares': text('cpu_shares'),
  cpus: text('cpus'),
  'cpuset-cpus': text('cpuset'),
  device: many('devices'),
  'device-cgroup-rule': many('device_cgroup_rules'),
  dns: many('dns'),
  'dns-option': many('dns_opt'),
  'dns-search': many('dns_search'),
  domainname: text('domainname'),
  entrypoint: text('entrypoint'),
  env: many('environment'),
  'env-file': many('env_file'),
  expose: many('expose'),
  gpus: text('gpus'),
  'group-add': many('group_add'),
  hostname: text('hostname'),
  init: flag('init'),
  interactive: flag('stdin_open'),
  ipc: text('ipc'),
  isolation: text('isolation'),
  label: many('labels'),
  link: many('links'),
  'mac-address': text('mac_address'),
  memory: text('mem_limit'),
  'memory-reservation': text('mem_reservation'),
  'memory-swap': text('memswap_limit'),
  'memory-swappiness': text('mem_swappiness'),
  'no-healthcheck': { as: 'special', hasValue: false },
  'oom-kill-disable': flag('oom_kill_disable'),
  'oom-score-adj': text('oom_score_adj'),
  pid: text('pid'),
  'pids-limit': text('pids_limit'),
  platform: text('platform'),
  privileged: flag('privileged'),
  publish: many('ports'),
  'publish-all': { as: 'lost', hasValue: false },
  'read-only': flag('read_only'),
  restart: text('restart'),
  runtime: text('runtime'),
  'security-opt': many('security_opt'),
  'shm-size': text('shm_size'),
  'stop-signal': text('stop_signal'),
  sysctl: many('sysctls'),
  tmpfs: many('tmpfs'),
  tty: flag('tty'),
  user: text('user'),
  userns: text('userns_mode'),
  uts: text('uts'),
  'volumes-from': many('volumes_from'),
  workdir: text('working_dir'),
};

export const shortFlags: Readonly<Record<string, string>> = {
  P: 'publish-all',
  a: 'attach',
  c: 'cpu-shares',
  d: 'detach',
  e: 'env',
  h: 'hostname',
  i: 'interactive',
  l: 'label',
  m: 'memory',
  p: 'publish',
  q: 'quiet',
  t: 'tty',
  u: 'user',
  v: 'volume',
  w: 'workdir',
};

/** Legacy aliases of `docker run` flags. */
export const runSynonyms: Readonly<Record<string, string>> = {
  'dns-opt': 'dns-option',
  net: 'network',
  'net-alias': 'network-alias',
};

export function hasValue(one: Flag): boolean {
  return 'hasValue' in one ? one.hasValue : one.as !== 'flag';
}
