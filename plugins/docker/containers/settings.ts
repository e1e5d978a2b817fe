/** Converts container settings (see `crdt/containers/container-settings.ts`) to Docker API options. No side effects. */
import type { ContainerCreateOptions, HostConfig } from 'dockerode';
import type { DesiredInstance } from '../../api.ts';
import { deviceSettings } from './host-resources.ts';
import { definedFields } from '../../../daemon/base/defined.ts';

const ownLabel = /^trellis\./;
const logSizeDefault = '10m';
const logFilesDefault = 3;
/** This label keeps Watchtower, which updates containers automatically, from replacing Trellis containers. */
const notForWatchtower = { 'com.centurylinklabs.watchtower.enable': 'false' };

/** Returns the create options that come from the service's settings, except for `HostConfig`. */
export function settingsOptions({
  settings = {},
}: DesiredInstance): Omit<ContainerCreateOptions, 'HostConfig'> {
  return definedFields({
    platform: settings.platform,
    Entrypoint: settings.entrypoint?.slice(),
    User: settings.user,
    WorkingDir: settings.workingDir,
    StopSignal: settings.stopSignal,
    OpenStdin: settings.stdin,
    Tty: settings.tty,
    Healthcheck: settings.imageHealth === false ? { Test: ['NONE'] } : undefined,
  });
}

/**
 * Returns the user's labels. Labels starting with `trellis.` are dropped, because Trellis uses them to identify
 * containers.
 */
export function labelsOf({ settings }: DesiredInstance): Record<string, string> {
  const labels = Object.entries({ ...notForWatchtower, ...settings?.labels });
  return Object.fromEntries(labels.filter(([name]) => !ownLabel.test(name)));
}

export function hostSettings({ settings = {}, hasVolatileSecrets }: DesiredInstance): HostConfig {
  const { tmpfs, sysctls, logSize, logFiles, securityOptions = [] } = settings;
  // The kernel ignores a limit of 0 when it pipes core dumps to a program. A limit of 1 disables both kinds.
  const ulimits = hasVolatileSecrets ? { ...settings.ulimits, core: '1' } : settings.ulimits;
  const options = securityOptions.filter((option) => option !== openSystemPaths);
  const logs = {
    'max-size': logSize === undefined ? logSizeDefault : String(logSize),
    'max-file': String(logFiles ?? logFilesDefault),
    // Otherwise Docker takes this from daemon.json, and the stored log cannot read compressed files.
    compress: 'false',
  };
  return definedFields({
    LogConfig: { Type: 'json-file', Config: logs },
    // An init process reaps zombies and forwards SIGTERM, which PID 1 in a container ignores by default.
    Init: settings.init ?? true,
    ReadonlyRootfs: settings.readOnly,
    Tmpfs: tmpfs && Object.fromEntries(tmpfs.map(tmpfsOf)),
    ShmSize: settings.shmSize,
    Ulimits: ulimits && Object.entries(ulimits).map(ulimitOf),
    Sysctls: sysctls && { ...sysctls },
    CapDrop: settings.capDrop?.slice(),
    SecurityOpt: [...(settings.noNewPrivileges === false ? [] : ['no-new-privileges']), ...options],
    ...(securityOptions.includes(openSystemPaths) && { MaskedPaths: [], ReadonlyPaths: [] }),
    Privileged: settings.privileged,
    CapAdd: settings.capAdd?.slice(),
    Runtime: settings.runtime,
    CgroupnsMode: settings.cgroupMode,
    UsernsMode: settings.userMode,
    ...deviceSettings(settings),
    GroupAdd: settings.groupAdd?.slice(),
    PidsLimit: settings.pidsMax,
    CpusetCpus: settings.cpuSet,
    // Docker's embedded DNS forwards unknown names to these servers, so project names keep resolving.
    Dns: settings.dns?.slice(),
    DnsSearch: settings.dnsSearch?.slice(),
    DnsOptions: settings.dnsOptions?.slice(),
  });
}

/**
 * This security option only exists in the Docker CLI. The API expects empty lists of masked and read-only paths
 * instead.
 */
const openSystemPaths = 'systempaths=unconfined';

/** Splits a tmpfs mount such as '/run:size=64m' into its path and options. */
function tmpfsOf(text: string): [string, string] {
  const colon = text.indexOf(':');
  return colon < 0 ? [text, ''] : [text.slice(0, colon), text.slice(colon + 1)];
}

function ulimitOf([name, text]: [string, string]): { Name: string; Soft: number; Hard: number } {
  const [soft = '', hard = soft] = text.split(':');
  return { Name: name, Soft: Number(soft), Hard: Number(hard) };
}
