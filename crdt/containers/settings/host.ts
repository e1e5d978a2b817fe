/** Container settings that give access to the host: its directories, devices, namespaces and privileges. */
import {
  capabilityGrants,
  deviceGrants,
  deviceRuleGrants,
  hostPathGrants,
  networkVolumeGrants,
  runtimeGrants,
  securityOptionGrants,
} from '../../privileges/containers.ts';
import { grantFor } from '../../privileges/privilege.ts';
import { parseNetworkVolume, secretOf } from '../network-volume.ts';
import { isMountPoint, like, type Setting } from './setting.ts';
import { references, type Reference } from '../../privileges/references.ts';
import { isPublicPath } from '../../privileges/host-paths.ts';
import { joinedIn } from '../shared-namespaces.ts';

function hostPathReferences(text: string): readonly Reference[] {
  const [path = '', options = ''] = text.split(':');
  return references('host path', options === 'ro' && isPublicPath(path) ? null : text);
}

function joinedService(mode: string): readonly Reference[] {
  return references('service', joinedIn(mode));
}

export const hostSettings = {
  hostPaths: {
    title: 'bind mounts',
    about:
      'Bind mounts of host directories, files and sockets. Maps each container path to a host path, optionally followed by a colon and options.',
    example: "{ /photos: '/mnt/photos:ro' }",
    as: 'pairs',
    isKey: isMountPoint,
    isText: like(/^\/[^\0\n:]*(:(ro|r?(private|shared|slave))(,(ro|r?(private|shared|slave)))?)?$/),
    words: ['a map of container paths to host paths', ", such as { /photos: '/mnt/photos:ro' }"],
    level: 4,
    refersTo: hostPathReferences,
    privilege: hostPathGrants,
  },
  pathScopes: {
    title: 'shared and local host paths',
    about:
      'Marks paths in `hostPaths` that do not pin the service to one host. `shared`: all hosts see the same files. `local`: each host has its own directory, which is created if it is missing.',
    example: '{ /mnt/photos: shared }',
    as: 'pairs',
    isKey: isMountPoint,
    isText: like(/^(shared|local)$/),
    words: ['a map of host paths to shared or local', ', such as { /mnt/photos: shared }'],
    level: 7,
    refersTo: 'none',
    privilege: 'none',
  },
  networkVolumes: {
    title: 'network volumes',
    promotion: 'local',
    about:
      "NFS and CIFS volumes for Docker to mount. Maps each container path to a device, type and options, as in /etc/fstab. `x-readonly` mounts the volume read-only, and `x-nocopy` keeps an empty volume from being initialized with the image's files. Passwords are only allowed in Compose files.",
    example: "{ /media: ':/export/media nfs addr=10.0.0.3,nfsvers=4' }",
    as: 'pairs',
    isKey: isMountPoint,
    isText: (text) => parseNetworkVolume(text) !== null,
    words: [
      'a map of container paths to DEVICE TYPE OPTIONS without a password',
      ", such as { /media: ':/export/media nfs addr=10.0.0.3' }",
    ],
    level: 7,
    refersTo: (text) =>
      references('uploaded file', secretOf(parseNetworkVolume(text)?.options ?? '')),
    privilege: networkVolumeGrants,
  },
  privileged: {
    title: 'privileged mode',
    about: 'Runs the container in privileged mode, with full access to the host.',
    example: 'true',
    as: 'flag',
    level: 4,
    refersTo: 'none',
    privilege: grantFor('has full access to its host', true),
  },
  capAdd: {
    title: 'capabilities',
    about: "Linux capabilities to add to Docker's default set.",
    example: '[NET_ADMIN]',
    as: 'texts',
    isText: like(/^[A-Z_]{2,40}$/),
    words: ['a list of capabilities', ', such as [NET_ADMIN]'],
    level: 4,
    refersTo: 'none',
    privilege: capabilityGrants,
  },
  devices: {
    title: 'devices',
    about: 'Host devices to make available in the container, optionally under a different path.',
    example: "['/dev/ttyUSB0:/dev/modem']",
    as: 'texts',
    isText: like(/^(\/[^\0\n:]+(:\/[^\0\n:]+)?(:[rwm]{1,3})?|[\w.-]+\/[\w.-]+=[\w.:-]+)$/),
    words: ['a list of host devices', ", such as ['/dev/ttyUSB0:/dev/modem']"],
    level: 4,
    refersTo: 'none',
    privilege: deviceGrants,
  },
  deviceRules: {
    title: 'device cgroup rules',
    about: 'Device cgroup rules, which allow access to devices that are attached later.',
    example: "['c 189:* rmw']",
    as: 'texts',
    isText: like(/^[abc] (\d+|\*):(\d+|\*) [rwm]{1,3}$/),
    words: ['a list of rules', " such as ['c 189:* rmw']"],
    level: 4,
    refersTo: 'none',
    privilege: deviceRuleGrants,
  },
  gpus: {
    title: 'GPUs',
    about: 'The host GPUs that the container can use: `all`, a count, or specific IDs.',
    example: 'all',
    as: 'text',
    isText: like(/^(all|[1-9]\d{0,2}|ids:[\w.:/-]+(,[\w.:/-]+)*)$/),
    words: ['all, a number, or IDs', " such as 'ids:0,1'"],
    level: 4,
    refersTo: 'none',
    privilege: 'none',
  },
  runtime: {
    title: 'runtime',
    about: 'The OCI runtime that Docker uses to start the container.',
    example: 'nvidia',
    as: 'text',
    isText: like(/^[A-Za-z0-9._-]{1,100}$/),
    level: 4,
    refersTo: 'none',
    privilege: runtimeGrants,
  },
  networkMode: {
    title: 'network mode',
    about:
      "The container's network mode: `host`, `none`, or `with:SERVICE` to share the network of another service on the same host.",
    example: 'host',
    as: 'text',
    isText: like(/^(host|none|with:[a-z0-9][a-z0-9-]*)$/),
    words: 'host, none or with:SERVICE',
    level: 4,
    refersTo: joinedService,
    privilege: grantFor("uses the host's network", 'host'),
  },
  pidMode: {
    title: 'PID namespace',
    about:
      'Shares the PID namespace of the host (`host`) or of another service (`with:SERVICE`), making their processes visible.',
    example: 'host',
    as: 'text',
    isText: like(/^(host|with:[a-z0-9][a-z0-9-]*)$/),
    words: 'host or with:SERVICE',
    level: 4,
    refersTo: joinedService,
    privilege: grantFor("can see and kill the host's processes", 'host'),
  },
  ipcMode: {
    title: 'IPC namespace',
    about:
      "The container's IPC namespace, which controls shared memory: its own, the host's, or another service's.",
    example: 'shareable',
    as: 'text',
    isText: like(/^(host|none|private|shareable|with:[a-z0-9][a-z0-9-]*)$/),
    words: 'host, none, private, shareable or with:SERVICE',
    level: 4,
    refersTo: joinedService,
    privilege: grantFor("shares memory with the host's processes", 'host'),
  },
  cgroupMode: {
    title: 'cgroup namespace',
    about:
      "The container's cgroup namespace: `host` to see the host's cgroups, or `private` to see only its own.",
    example: 'private',
    as: 'text',
    isText: like(/^(host|private)$/),
    words: 'host or private',
    level: 4,
    refersTo: 'none',
    privilege: grantFor("can see the host's cgroups", 'host'),
  },
  userMode: {
    title: 'user namespace',
    about: "Uses the host's user namespace, even if Docker is configured to remap users.",
    example: 'host',
    as: 'text',
    isText: like(/^host$/),
    words: 'host',
    level: 4,
    refersTo: 'none',
    privilege: grantFor("uses the host's user IDs, including root", 'host'),
  },
  utsMode: {
    title: 'UTS namespace',
    about: "Uses the host's UTS namespace, so the container has the same hostname as the host.",
    example: 'host',
    as: 'text',
    isText: like(/^host$/),
    words: 'host',
    level: 4,
    refersTo: 'none',
    privilege: 'none',
  },
  securityOptions: {
    title: 'security options',
    about: 'Docker security options, such as AppArmor and seccomp profiles.',
    example: "['apparmor=unconfined']",
    as: 'texts',
    isText: like(/^(apparmor|seccomp|label|systempaths|writable-cgroups)=[^\0\n]+$/),
    words: ['a list', " such as ['apparmor=unconfined']"],
    level: 4,
    refersTo: 'none',
    privilege: securityOptionGrants,
  },
} as const satisfies Record<string, Setting>;
