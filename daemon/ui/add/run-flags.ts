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
const special: Flag = { as: 'special', hasValue: true };
const specialAlone: Flag = { as: 'special', hasValue: false };
const nothing: Flag = { as: 'nothing', hasValue: true };
const nothingAlone: Flag = { as: 'nothing', hasValue: false };
const lostAlone: Flag = { as: 'lost', hasValue: false };

export const runFlags: Readonly<Record<string, Flag>> = {
  'add-host': many('extra_hosts'),
  annotation: nothing,
  attach: nothing,
  'cap-add': many('cap_add'),
  'cap-drop': many('cap_drop'),
  'cgroup-parent': text('cgroup_parent'),
  cgroupns: text('cgroup'),
  cidfile: nothing,
  'cpu-period': text('cpu_period'),
  'cpu-quota': text('cpu_quota'),
  'cpu-rt-period': text('cpu_rt_period'),
  'cpu-rt-runtime': text('cpu_rt_runtime'),
  'cpu-shares': text('cpu_shares'),
  cpus: text('cpus'),
  'cpuset-cpus': text('cpuset'),
  detach: nothingAlone,
  'detach-keys': nothing,
  device: many('devices'),
  'device-cgroup-rule': many('device_cgroup_rules'),
  'disable-content-trust': nothingAlone,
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
  'health-cmd': special,
  'health-interval': special,
  'health-retries': special,
  'health-start-interval': special,
  'health-start-period': special,
  'health-timeout': special,
  hostname: text('hostname'),
  init: flag('init'),
  interactive: flag('stdin_open'),
  ipc: text('ipc'),
  isolation: text('isolation'),
  label: many('labels'),
  link: many('links'),
  'log-driver': special,
  'log-opt': special,
  'mac-address': text('mac_address'),
  memory: text('mem_limit'),
  'memory-reservation': text('mem_reservation'),
  'memory-swap': text('memswap_limit'),
  'memory-swappiness': text('mem_swappiness'),
  mount: special,
  name: special,
  network: special,
  'network-alias': special,
  'no-healthcheck': specialAlone,
  'oom-kill-disable': flag('oom_kill_disable'),
  'oom-score-adj': text('oom_score_adj'),
  pid: text('pid'),
  'pids-limit': text('pids_limit'),
  platform: text('platform'),
  privileged: flag('privileged'),
  publish: many('ports'),
  'publish-all': lostAlone,
  pull: nothing,
  quiet: nothingAlone,
  'read-only': flag('read_only'),
  restart: text('restart'),
  rm: nothingAlone,
  runtime: text('runtime'),
  'security-opt': many('security_opt'),
  'shm-size': text('shm_size'),
  'sig-proxy': nothingAlone,
  'stop-signal': text('stop_signal'),
  'stop-timeout': special,
  sysctl: many('sysctls'),
  tmpfs: many('tmpfs'),
  tty: flag('tty'),
  ulimit: special,
  user: text('user'),
  userns: text('userns_mode'),
  uts: text('uts'),
  volume: special,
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
