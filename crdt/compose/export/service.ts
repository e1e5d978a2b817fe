/** Converts a service to Compose syntax. This is the inverse of `fields.ts`. */
import { bracketed, isHostAddress } from '../../addresses/host-address.ts';
import { parseTemplate, renderSecrets } from '../../file/templates.ts';
import type { HealthCheck, Service, ServicePort } from '../../objects.ts';
import { extensionKey } from '../parse-file.ts';
import { escapeDollars, networksIn, volumesIn, type ExportContext } from './data.ts';
import { extensionOf, needsTemplate, withEscapedDollars } from './extension.ts';
import { unlessEmpty, withoutUndefined, type DesiredFields } from '../reading.ts';
import { mountPathOf } from '../../files/secrets.ts';
import { rightsOf } from '../secrets/mounts.ts';

/**
 * Converts a Trellis service to its definition in a Compose file. `copies` is the number of replicas that run together
 * on one host.
 */
export function composeService(
  service: Service,
  context: ExportContext,
  copies: number,
): DesiredFields {
  const { command, entrypoint, env, resources, stopGraceMs } = service;
  const escaped = (text: string): string => escapeTemplate(text, context);
  const plainVariables = Object.entries(env).filter(([, text]) => !needsTemplate(text));
  return withoutUndefined({
    image: escapeDollars(service.image),
    entrypoint:
      entrypoint?.length === 1 && entrypoint[0] === '' ? [] : entrypoint?.map(escapeDollars),
    command: unlessEmpty(command.map(escaped)),
    environment: mapped(Object.fromEntries(plainVariables), escaped),
    ...withEscapedDollars({
      secrets: unlessEmpty(secretMountsIn(service, context)),
      ...portsIn(service),
      volumes: unlessEmpty(volumesIn(service, context)),
      ...networksIn(service, context),
    }),
    depends_on: mapped(
      service.waitFor,
      (progress, name) => ({
        condition: conditions[progress],
        ...(service.restartWith?.includes(name) === true && { restart: true }),
      }),
      (name) => context.keyOf(name),
    ),
    restart: composeRestartPolicy(service.restart),
    healthcheck: healthIn(service, context),
    ...withEscapedDollars(settingsIn(service, context)),
    cpus: resources.cpu,
    mem_limit: resources.memoryBytes,
    mem_reservation: service.memoryReservationBytes,
    stop_grace_period: stopGraceMs === 10_000 ? undefined : seconds(stopGraceMs),
    ...deployFieldsOf(service, context, copies),
  });
}

function mapped<T, U>(
  map: Readonly<Record<string, T>> | undefined,
  value: (one: T, name: string) => U,
  key = (name: string): string => name,
): Readonly<Record<string, U>> | undefined {
  const entries = Object.entries(map ?? {});
  return unlessEmpty(
    Object.fromEntries(entries.map(([name, one]) => [key(name), value(one, name)])),
  );
}

/**
 * Escapes text for a Compose file, in which a secret becomes a variable. Compose has no equivalent of the other `{{…}}`
 * references, so they are written literally, and the export lists the field as one it could not express.
 */
function escapeTemplate(text: string, context: ExportContext): string {
  const { parts } = parseTemplate(text);
  if (parts.some((part) => typeof part !== 'string' && !['braces', 'secret'].includes(part.kind)))
    return escapeDollars(text);
  const escaped = parts.map((part) => {
    if (typeof part === 'string') return escapeDollars(part);
    return part.kind === 'secret' ? variableFor(part.name, context) : '{{';
  });
  return escaped.join('');
}

const conditions: Readonly<Record<string, string>> = {
  started: 'service_started',
  healthy: 'service_healthy',
  done: 'service_completed_successfully',
};

function composeRestartPolicy(restart: string | undefined): string | undefined {
  if (restart === undefined || restart === 'always') return 'unless-stopped';
  if (restart === 'never') return 'no';
  return restart === 'on-error' ? undefined : restart.replace('on-error', 'on-failure');
}

function seconds(ms: number): string {
  return ms % 1_000 === 0 ? `${ms / 1_000}s` : `${ms}ms`;
}

function healthIn(
  { health, imageHealth, healthStartIntervalMs }: Service,
  context: ExportContext,
): DesiredFields | undefined {
  if (imageHealth === false) return { disable: true };
  if (health?.kind !== 'exec') return undefined;
  return {
    test: testIn(health, context),
    interval: seconds(health.intervalMs),
    timeout: seconds(health.timeoutMs),
    retries: health.retries,
    start_period: health.startPeriodMs === 0 ? undefined : seconds(health.startPeriodMs),
    start_interval:
      healthStartIntervalMs === undefined ? undefined : seconds(healthStartIntervalMs),
  };
}

function testIn({ command = [] }: HealthCheck, context: ExportContext): readonly string[] {
  const escaped = (word: string): string =>
    renderSecrets(escapeDollars(word), (name) => variableFor(name, context));
  const [shell, flag, script, ...rest] = command;
  const isShell = shell === '/bin/sh' && flag === '-c' && script !== undefined && rest.length === 0;
  return isShell ? ['CMD-SHELL', escaped(script)] : ['CMD', ...command.map(escaped)];
}

/** Exports published ports as `ports` and cluster-internal ports as `expose`. */
function portsIn({ ports, publish = {}, networkMode }: Service): DesiredFields {
  const containerPort = ({ container, protocol }: ServicePort): string =>
    protocol === 'tcp' ? String(container) : `${container}/${protocol}`;
  const ofHost = (port: ServicePort): unknown => {
    const { name, container, host, protocol } = port;
    const inside = containerPort(port);
    const reach = publish[name];
    if (reach === 'loopback') return `127.0.0.1:${host}:${inside}`;
    if (isHostAddress(reach)) return `${bracketed(reach)}:${host}:${inside}`;
    if (reach === 'cluster' || networkMode === 'host') return `${host}:${inside}`;
    return { target: container, published: String(host), protocol, mode: 'host' };
  };
  const isOpen = ({ host }: ServicePort): boolean => host !== undefined;
  return {
    ports: unlessEmpty(ports.filter(isOpen).map(ofHost)),
    expose: unlessEmpty(ports.filter((port) => !isOpen(port)).map(containerPort)),
  };
}

function settingsIn(service: Service, { keyOf }: ExportContext): DesiredFields {
  const with_ = (mode: string | undefined): string | undefined =>
    mode?.startsWith('with:') === true ? `service:${keyOf(mode.slice('with:'.length))}` : mode;
  const { labels, logSize, logFiles, noNewPrivileges, securityOptions = [], gpus } = service;
  const security = [
    ...(noNewPrivileges === false ? [] : ['no-new-privileges:true']),
    ...securityOptions,
  ];
  const options = withoutUndefined({
    'max-size': logSize?.toString(),
    'max-file': logFiles?.toString(),
  });
  return {
    user: service.user,
    group_add: service.groupAdd,
    working_dir: service.workingDir,
    init: service.init === false ? undefined : true,
    read_only: service.readOnly,
    tmpfs: service.tmpfs,
    tty: service.tty,
    stdin_open: service.stdin,
    stop_signal: service.stopSignal,
    shm_size: service.shmSize,
    ulimits: mapped(service.ulimits, limitOf),
    sysctls: service.sysctls,
    labels: unlessEmpty(labels ?? {}),
    cap_add: service.capAdd,
    cap_drop: service.capDrop,
    security_opt: unlessEmpty(security),
    privileged: service.privileged,
    devices: service.devices,
    device_cgroup_rules: service.deviceRules,
    gpus: gpus === undefined ? undefined : gpusOf(gpus),
    runtime: service.runtime,
    network_mode: with_(service.networkMode),
    pid: with_(service.pidMode),
    ipc: with_(service.ipcMode),
    cgroup: service.cgroupMode,
    userns_mode: service.userMode,
    uts: service.utsMode,
    dns: service.dns,
    dns_search: service.dnsSearch,
    dns_opt: service.dnsOptions,
    extra_hosts: service.extraHosts,
    pids_limit: service.pidsMax,
    cpuset: service.cpuSet,
    platform: service.platform,
    logging: Object.keys(options).length === 0 ? undefined : { driver: 'json-file', options },
  };
}

/** Converts a ulimit such as '1024:4096' to Compose syntax. */
function limitOf(text: string): unknown {
  const [soft = '', hard] = text.split(':');
  return hard === undefined ? Number(soft) : { soft: Number(soft), hard: Number(hard) };
}

function gpusOf(text: string): unknown {
  if (text === 'all') return text;
  if (text.startsWith('ids:')) return [{ device_ids: text.slice('ids:'.length).split(',') }];
  return [{ count: Number(text) }];
}

function updateIn({ update }: Service): DesiredFields | undefined {
  if (update === undefined) return undefined;
  const { maxUnavailable, order, onFailure, watchMs } = update;
  const all = maxUnavailable === '100%' ? 0 : undefined;
  const config = withoutUndefined({
    // Compose's `parallelism` takes a count, not a percentage. Only 100% can be exported, as 0, which means all at
    // once.
    parallelism: typeof maxUnavailable === 'number' ? maxUnavailable : all,
    order,
    failure_action: onFailure === 'halt' ? 'pause' : onFailure,
    monitor: watchMs === undefined ? undefined : seconds(watchMs),
  });
  return unlessEmpty(config);
}

/** Exports the replica count, placement, and references to files stored in the cluster. */
function deployFieldsOf(
  service: Service,
  { project }: ExportContext,
  copies: number,
): DesiredFields {
  const { carries, count, follows, keeps, placement } = service;
  const { perRole, perHost } = count;
  const constraints = Object.entries(placement.where).map(
    ([key, value]) => `node.labels.${key} == ${value}`,
  );
  const isSpread = follows !== project;
  const isGlobal = isSpread && perRole === undefined;
  const limits = {
    constraints: unlessEmpty(constraints),
    max_replicas_per_node: perRole && perHost?.max,
  };
  const deploy = withoutUndefined({
    mode: isGlobal ? 'global' : undefined,
    replicas: isSpread && perRole !== undefined && perRole.min !== 1 ? perRole.min : undefined,
    placement: unlessEmpty(withoutUndefined(limits)),
    update_config: updateIn(service),
  });
  const hasSharedStorage =
    service.networkVolumes !== undefined ||
    Object.values(service.pathScopes ?? {}).includes('shared');
  const own = withoutUndefined({
    carries,
    keeps,
    ...extensionOf(service),
    spread: isSpread && (perRole?.min === 1 || hasSharedStorage) ? true : undefined,
  });
  return {
    scale: copies > 1 ? copies : undefined,
    deploy: unlessEmpty(deploy),
    [extensionKey]: unlessEmpty(own),
  };
}

// Exports a service's references to secrets as variables and external secrets, so that the file has no values.

/** Returns `${VARIABLE}` for a secret, and records the variable for `x-trellis.secrets`. */
function variableFor(
  secret: string,
  { project, variables, variablePrefix }: ExportContext,
): string {
  const own = shortName(secret, project);
  const name = /^[A-Za-z_]\w*$/.test(own) ? own : own.replaceAll(/^(?=\d)|\W/g, '_').toUpperCase();
  return `\${${keyFor(secret, variablePrefix + name, variables)}}`;
}

function secretMountsIn(
  { secrets = [] }: Service,
  context: ExportContext,
): readonly (string | DesiredFields)[] {
  // Compose has no field for `onChange`, so such mounts are exported under `x-trellis`.
  return secrets
    .filter(({ onChange }) => onChange === undefined)
    .map((mount) => {
      const name = shortName(mount.secret, context.project).replaceAll(':', '_');
      const source = keyFor(mount.secret, name, context.secrets);
      const { uid, gid } = rightsOf(mount);
      const target = mountPathOf(mount);
      const fields = withoutUndefined({
        target: target === `/run/secrets/${source}` ? undefined : target,
        uid: uid?.toString(),
        gid: gid?.toString(),
        mode: mount.mode,
      });
      return Object.keys(fields).length === 0 ? source : { source, ...fields };
    });
}

function shortName(secret: string, project: string): string {
  return secret.startsWith(`${project}.`) ? secret.slice(project.length + 1) : secret;
}

/** Returns the key that stands for a secret in `keys`, adding `name` or a numbered variant of it if there is none. */
function keyFor(secret: string, name: string, keys: Map<string, string>): string {
  let key = name;
  for (let number = 2; (keys.get(key) ?? secret) !== secret; number++) key = `${name}_${number}`;
  keys.set(key, secret);
  return key;
}
