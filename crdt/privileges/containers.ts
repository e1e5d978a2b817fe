/**
 * Determines the host privileges that container settings grant. Only the values listed here are harmless; all others
 * require an admin.
 */
import { isAtOrBelow } from '../files/names.ts';
import { isPublicPath, needsAdmin, normalizePath, unlistedPathGrants } from './host-paths.ts';
import type { Grant, Rules } from './privilege.ts';

const sockets: Readonly<Record<string, readonly string[]>> = {
  "controls the host's container engine, and therefore every container on it": [
    '/run/docker.sock',
    '/run/containerd/containerd.sock',
    '/run/podman/podman.sock',
  ],
  "controls the host's system services": ['/run/dbus/system_bus_socket', '/run/systemd/private'],
};

/**
 * Capabilities that need no admin: Docker's default set, and those that affect only the container's own processes,
 * files and network.
 */
const harmlessCapability =
  /^(AUDIT_WRITE|CHOWN|DAC_OVERRIDE|FOWNER|FSETID|IPC_LOCK|IPC_OWNER|KILL|LEASE|MKNOD|NET_(ADMIN|BIND_SERVICE|BROADCAST|RAW)|SET(FCAP|GID|PCAP|UID)|SYS_(CHROOT|NICE|RESOURCE))$/;
const harmlessDevice = /^\/dev\/(null|zero|full|random|urandom|tty|net\/tun)$/;
const harmlessSecurityOption = /^(seccomp=builtin|apparmor=docker-default|label=level:.*)$/;
const harmlessRuntime = /^(runc|crun|runsc|nvidia)$/;
const privateNetwork = /^(10|172\.(1[6-9]|2\d|3[01])|192\.168)\./;

function each(what: string, items: readonly string[]): Grant[] {
  return items.map((item) => ({ what, item }));
}

export function hostPathGrants(
  hostPaths: Readonly<Record<string, string>>,
  _: unknown,
  rules: Rules,
): readonly Grant[] {
  return Object.values(hostPaths).flatMap((text) => {
    const [source = '', options = ''] = text.split(':');
    const path = normalizePath(source);
    // Check for control sockets such as docker.sock regardless of `ro`, because a socket is usable even through a
    // read-only mount.
    const controls = Object.entries(sockets)
      .filter(([, paths]) => paths.some((socket) => path === '/' || isAtOrBelow(socket, path)))
      .map(([what]) => ({ what }));
    const isReadOnly = options.split(',').includes('ro');
    if (!needsAdmin(path)) return unlistedPathGrants(path, rules, isReadOnly ? 'ro' : '');
    if (Object.values(sockets).flat().includes(path)) return controls;
    if (!isReadOnly) return [...controls, { what: 'can write to host files', item: path }];
    return [...controls, ...each('can read host system files', isPublicPath(path) ? [] : [path])];
  });
}

export function networkVolumeGrants(volumes: Readonly<Record<string, string>>): readonly Grant[] {
  return Object.values(volumes).map((text) => ({
    what: "mounts network shares as the host's root user",
    item: text.split(' ')[0] ?? '',
    detail: text,
  }));
}

export function capabilityGrants(
  names: readonly string[],
  { networkMode }: { readonly networkMode?: string },
): readonly Grant[] {
  return each(
    'has capabilities that reach beyond its container',
    names
      .map((name) => name.replace(/^CAP_/, ''))
      .filter(
        (name) =>
          !harmlessCapability.test(name) || (networkMode === 'host' && name === 'NET_ADMIN'),
      ),
  );
}

/**
 * Returns the privileges granted by devices. Names without a leading slash are CDI devices, which the administrator has
 * registered for containers.
 */
export function deviceGrants(devices: readonly string[]): readonly Grant[] {
  const paths = devices.map((device) => device.split(':')[0] ?? '');
  return each(
    'uses host devices',
    paths.filter((path) => path.startsWith('/') && !harmlessDevice.test(path)),
  );
}

export function deviceRuleGrants(rules: readonly string[]): readonly Grant[] {
  return each('can access host devices by number', rules);
}

export function securityOptionGrants(options: readonly string[]): readonly Grant[] {
  return options
    .filter((option) => !harmlessSecurityOption.test(option))
    .map((detail) => ({
      what: 'runs with weakened container isolation',
      item: detail.split('=')[0] ?? '',
      detail,
    }));
}

export function runtimeGrants(runtime: string): readonly Grant[] {
  return each('uses a custom container runtime', harmlessRuntime.test(runtime) ? [] : [runtime]);
}

/**
 * Requires admin permission for container subnets outside the private address ranges. The host routes such a subnet to
 * the containers, which could then intercept the host's own requests to registries and package mirrors.
 */
export function subnetGrants(subnets: Readonly<Record<string, string>>): readonly Grant[] {
  const isPrivate = (range: string): boolean =>
    privateNetwork.test(range) &&
    (range.startsWith('10.') ||
      Number(range.split('/')[1]) >= (range.startsWith('172.') ? 12 : 16));
  return each(
    "receives the host's traffic to public addresses",
    Object.values(subnets).filter((range) => !isPrivate(range)),
  );
}

/** Hosts that were installed over the network trust the packages that are served on this privileged loopback port. */
export const mirrorPort = 744;

export function mirrorPortGrants(port: unknown, _: unknown, rules: Rules): readonly Grant[] {
  const isTaken = rules !== null && port === mirrorPort;
  return each("takes the port of the hosts' package mirror", isTaken ? [String(port)] : []);
}
