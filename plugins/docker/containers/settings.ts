/** Converts container settings (see `crdt/containers/container-settings.ts`) to Docker API options. No side effects. */
import type { ContainerCreateOptions, HostConfig } from 'dockerode';
import type { ContainerSettings } from '../../../crdt/containers/container-settings.ts';
import type { DesiredInstance } from '../../api.ts';
import { deviceSettings } from './host-resources.ts';

const ownLabel = /^trellis\./;
const logSizeDefault = '10m';
const logFilesDefault = 3;
/** This label keeps Watchtower, which updates containers automatically, from replacing Trellis containers. */
const notForWatchtower = { 'com.centurylinklabs.watchtower.enable': 'false' };

/** Returns the create options that come from the service's settings, except for `HostConfig`. */
export function settingsOptions({
  settings = {},
}: DesiredInstance): Omit<ContainerCreateOptions, 'HostConfig'> {
  const { entrypoint, user, workingDir, stopSignal, stdin, tty, platform } = settings;
  return {
    ...(platform === undefined ? {} : { platform }),
    ...(entrypoint === undefined ? {} : { Entrypoint: [...entrypoint] }),
    ...(user === undefined ? {} : { User: user }),
    ...(workingDir === undefined ? {} : { WorkingDir: workingDir }),
    ...(stopSignal === undefined ? {} : { StopSignal: stopSignal }),
    ...(stdin === undefined ? {} : { OpenStdin: stdin }),
    ...(tty === undefined ? {} : { Tty: tty }),
    ...(settings.imageHealth === false ? { Healthcheck: { Test: ['NONE'] } } : {}),
  };
}

/**
 * Returns the user's labels. Labels starting with `trellis.` are dropped, because Trellis uses them to identify
 * containers.
 */
export function labelsOf({ settings }: DesiredInstance): Record<string, string> {
  const labels = Object.entries({ ...notForWatchtower, ...settings?.labels });
  return Object.fromEntries(labels.filter(([name]) => !ownLabel.test(name)));
}

export function hostSettings({ settings = {} }: DesiredInstance): HostConfig {
  const { readOnly, tmpfs, shmSize, ulimits, sysctls, capDrop, logSize, logFiles } = settings;
  const { groupAdd, pidsMax, cpuSet, dns, dnsSearch, dnsOptions } = settings;
  const logs = {
    'max-size': logSize === undefined ? logSizeDefault : String(logSize),
    'max-file': String(logFiles ?? logFilesDefault),
    // Otherwise Docker takes this from daemon.json, and the stored log cannot read compressed files.
    compress: 'false',
  };
  return {
    LogConfig: { Type: 'json-file', Config: logs },
    // An init process reaps zombies and forwards SIGTERM, which PID 1 in a container ignores by default.
    Init: settings.init ?? true,
    ...(readOnly === undefined ? {} : { ReadonlyRootfs: readOnly }),
    ...(tmpfs === undefined ? {} : { Tmpfs: Object.fromEntries(tmpfs.map(tmpfsOf)) }),
    ...(shmSize === undefined ? {} : { ShmSize: shmSize }),
    ...(ulimits === undefined ? {} : { Ulimits: Object.entries(ulimits).map(ulimitOf) }),
    ...(sysctls === undefined ? {} : { Sysctls: { ...sysctls } }),
    ...(capDrop === undefined ? {} : { CapDrop: [...capDrop] }),
    ...securitySettings(settings),
    ...deviceSettings(settings),
    ...(groupAdd === undefined ? {} : { GroupAdd: [...groupAdd] }),
    ...(pidsMax === undefined ? {} : { PidsLimit: pidsMax }),
    ...(cpuSet === undefined ? {} : { CpusetCpus: cpuSet }),
    // Docker's embedded DNS forwards unknown names to these servers, so project names keep resolving.
    ...(dns === undefined ? {} : { Dns: [...dns] }),
    ...(dnsSearch === undefined ? {} : { DnsSearch: [...dnsSearch] }),
    ...(dnsOptions === undefined ? {} : { DnsOptions: [...dnsOptions] }),
  };
}

/**
 * This security option only exists in the Docker CLI. The API expects empty lists of masked and read-only paths
 * instead.
 */
const openSystemPaths = 'systempaths=unconfined';

function securitySettings(settings: ContainerSettings): HostConfig {
  const { noNewPrivileges, securityOptions = [], privileged, capAdd } = settings;
  const { runtime, cgroupMode, userMode } = settings;
  const options = securityOptions.filter((option) => option !== openSystemPaths);
  const isOpen = options.length < securityOptions.length;
  return {
    SecurityOpt: [...(noNewPrivileges === false ? [] : ['no-new-privileges']), ...options],
    ...(isOpen ? { MaskedPaths: [], ReadonlyPaths: [] } : {}),
    ...(privileged === undefined ? {} : { Privileged: privileged }),
    ...(capAdd === undefined ? {} : { CapAdd: [...capAdd] }),
    ...(runtime === undefined ? {} : { Runtime: runtime }),
    ...(cgroupMode === undefined ? {} : { CgroupnsMode: cgroupMode }),
    ...(userMode === undefined ? {} : { UsernsMode: userMode }),
  };
}

/** Splits a tmpfs mount such as '/run:size=64m' into its path and options. */
function tmpfsOf(text: string): [string, string] {
  const colon = text.indexOf(':');
  return colon < 0 ? [text, ''] : [text.slice(0, colon), text.slice(colon + 1)];
}

function ulimitOf([name, text]: [string, string]): { Name: string; Soft: number; Hard: number } {
  const [soft = '', hard = soft] = text.split(':');
  return { Name: name, Soft: Number(soft), Hard: Number(hard) };
}
