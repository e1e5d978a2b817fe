/**
 * Names the ways in which a converted project behaves differently than under Docker Compose. To add one, add a function
 * to `rules`, and list its code in daemon/docs/reference/compose-plan.md. Unlike warnings, differences never fail `--strict`.
 */
import { isHostAddress } from '../addresses/host-address.ts';
import type { FileNode } from '../file/file-tree.ts';
import { listed } from '../listed.ts';
import type { Service } from '../objects.ts';
import { hasDockerSocket } from './compose-labels.ts';
import { itemsOf, nodeAt, scalarText, textIn } from './nodes.ts';
import { projectsDir } from './project-name.ts';
import type { ComposeMount, ComposeService } from './reading.ts';

export interface Difference {
  /** Identifies the kind of difference. Codes are a stable API; the sentences are not. */
  readonly code: string;
  /** The affected services, by their names in the Compose file. */
  readonly services: readonly string[];
  readonly message: string;
  readonly remedy: string;
}

interface ConvertedProject {
  readonly name: string;
  readonly services: readonly ComposeService[];
  readonly mounts: readonly ComposeMount[];
  /** Whether the environment has more than one host. */
  readonly hasOtherHosts: boolean;
  /** Whether the project can continue on another host. */
  readonly canMove: boolean;
  /** Whether the private network is off. */
  readonly isPlainNetwork: boolean;
}

/** Describes one difference. It is left out if it affects no service. */
type Rule = (project: ConvertedProject) => Difference;

const rules: readonly Rule[] = [
  copiedDirectories,
  unpublishedPorts,
  engineSocket,
  gpuHosts,
  startInterval,
  portsThatMove,
  clientAddresses,
  balancedNames,
  sharedAliases,
  domainNames,
  sharedNetworkNames,
  internalSharedNetworks,
  undeclaredPorts,
  unisolatedNetworks,
  portRanges,
  restartsAfterErrors,
  jobsThatRunOnce,
  startsWithoutWaiting,
  sharedAnonymousVolumes,
];

const namedMax = 5;

export function differencesOf(project: ConvertedProject): readonly Difference[] {
  return rules.map((rule) => rule(project)).filter(({ services }) => services.length > 0);
}

function copiedDirectories({ name, mounts }: ConvertedProject): Difference {
  const copied = mounts.filter(({ kind }) => kind === 'directory');
  const paths = distinct(copied.map(({ source }) => source));
  return {
    code: 'directory-copied-once',
    services: distinct(copied.map(({ service }) => service)),
    message: `Files that you put into ${listed(paths, namedMax)} later do not reach the containers, and files that the containers write are in ${projectsDir}/${name}/files on the project's host instead.`,
    remedy:
      'For an inbox or an export directory, mount an absolute path outside the project directory, which pins the project, or an NFS volume. Mount a directory with `:ro` to copy it on every apply.',
  };
}

function unpublishedPorts({ services }: ConvertedProject): Difference {
  const hasNoHostPort = (port: FileNode): boolean =>
    ['', '0'].includes(scalarText(port)?.split(':').at(-2) ?? textIn(port, 'published') ?? '');
  const affected = services.filter(
    ({ written, fields }) =>
      fields['networkMode'] !== 'host' && itemsOf(nodeAt(written, 'ports')).some(hasNoHostPort),
  );
  return {
    code: 'port-not-published',
    services: affected.map(({ name }) => name),
    message: 'A port without a host port is not published on a random one.',
    remedy: 'Write it as `HOST:CONTAINER`.',
  };
}

function engineSocket({ services }: ConvertedProject): Difference {
  const affected = services.filter(({ fields }) => hasDockerSocket(fields));
  return {
    code: 'engine-socket',
    services: affected.map(({ name }) => name),
    message: 'The Docker socket shows only the containers of one host, and under other names.',
    remedy:
      "Select containers by label. `x-trellis: { composeLabels: true }` gives a project's containers the labels com.docker.compose.project and com.docker.compose.service.",
  };
}

function gpuHosts({ services, hasOtherHosts }: ConvertedProject): Difference {
  const affected = services.filter(({ fields }) => fields['gpus'] !== undefined);
  return {
    code: 'gpu-hosts',
    services: hasOtherHosts ? affected.map(({ name }) => name) : [],
    message:
      'The project does not fail over to a host without a GPU, and a replica that is spread to such a host does not start.',
    remedy:
      'Label the hosts that have one with `trellis host set`, and select them in `deploy.placement.constraints`.',
  };
}

function startInterval({ services }: ConvertedProject): Difference {
  const affected = services.filter(({ fields }) => fields['healthStartInterval'] !== undefined);
  return {
    code: 'start-interval',
    services: affected.map(({ name }) => name),
    message:
      'A host with a Docker version below 25 ignores `start_interval`, so the first health check runs only after `interval`.',
    remedy: 'On such hosts, upgrade Docker or use a short `interval`.',
  };
}

function portsThatMove({ services, canMove }: ConvertedProject): Difference {
  const isLocal = ({ host, reach }: Port): boolean =>
    host !== undefined && (reach === 'host' || reach === 'loopback');
  const affected = services.filter(
    (service) => service.fields['networkMode'] === 'host' || portsOf(service).some(isLocal),
  );
  return {
    code: 'port-moves',
    services: canMove ? affected.map(({ name }) => name) : [],
    message:
      'A port on 127.0.0.1, with `mode: host` or on the host network is open only on the host that runs the service, so its address changes when the service moves.',
    remedy:
      'Publish it as `HOST:CONTAINER`, which every host accepts, and limit its clients with `x-trellis.allow`.',
  };
}

function clientAddresses({ services, hasOtherHosts }: ConvertedProject): Difference {
  const isForwarded = ({ host, reach = '' }: Port): boolean =>
    host !== undefined && (reach === 'cluster' || isHostAddress(reach));
  const affected = services.filter((service) => portsOf(service).some(isForwarded));
  return {
    code: 'client-address',
    services: hasOtherHosts ? affected.map(({ name }) => name) : [],
    message:
      'Clients that reach a published port through another host appear with a private address, which affects logs, rate limits and rules that trust private networks.',
    remedy:
      'Publish the port with `mode: host`, or serve HTTP through `trellis site add`, which sets X-Forwarded-For.',
  };
}

/** Lists the services that may run apart from others on their networks. */
function separableServices(project: ConvertedProject): readonly string[] {
  const isSpread = (service: ComposeService): boolean =>
    service.fields['follows'] === undefined && networksOf(service).length > 0;
  return project.services
    .filter(
      (one) => (isSpread(one) && project.services.length > 1) || isOnSharedNetwork(one, project),
    )
    .map(({ name }) => name);
}

function balancedNames(project: ConvertedProject): Difference {
  return {
    code: 'balanced-names',
    services: separableServices(project),
    message:
      "Replicas and other projects may run on any host, so each name is one balanced address in /etc/hosts. Docker's DNS server (127.0.0.11) and a container's own name or address reach only containers on the same host, and connections come from a host's address.",
    remedy:
      'Connect by name through the system resolver; in nginx, write the name in `proxy_pass` without a variable.',
  };
}

function sharedAliases(project: ConvertedProject): Difference {
  const separable = separableServices(project);
  const sharesAlias = (one: ComposeService, other: ComposeService): boolean =>
    one !== other &&
    [one, other].some(({ name }) => separable.includes(name)) &&
    aliasesOf(one).some((alias) => aliasesOf(other).includes(alias));
  const { services } = project;
  return {
    code: 'alias-not-balanced',
    services: services.flatMap((one) =>
      services.some((to) => sharesAlias(one, to)) ? one.name : [],
    ),
    message:
      'An alias of several services has one line for each in /etc/hosts, and most programs use only the first.',
    remedy: 'Give each service its own alias, and list them all in the client.',
  };
}

function domainNames({ services }: ConvertedProject): Difference {
  const affected = services.filter(
    ({ written, fields }) =>
      nodeAt(written, 'domainname') !== undefined &&
      fields['hostname'] !== textIn(written, 'hostname'),
  );
  return {
    code: 'qualified-hostname',
    services: affected.map(({ name }) => name),
    message: "The container's hostname includes `domainname`.",
    remedy: 'Use `hostname -s` for the short name.',
  };
}

function sharedNetworkNames(project: ConvertedProject): Difference {
  const affected = project.services.filter((service) => isOnSharedNetwork(service, project));
  return {
    code: 'shared-network-names',
    services: affected.map(({ name }) => name),
    message:
      "On a shared network, a name that this project uses never reaches another project's service of the same name. A missing `external` network is created.",
    remedy: 'Reach such a service as PROJECT-SERVICE.',
  };
}

function internalSharedNetworks(project: ConvertedProject): Difference {
  const affected = project.services.filter(
    (service) => service.fields['internal'] === true && isOnSharedNetwork(service, project),
  );
  return {
    code: 'internal-shared-network',
    services: project.hasOtherHosts ? affected.map(({ name }) => name) : [],
    message:
      'A service that has only `internal` networks can talk to another project only while both run on the same host.',
    remedy: 'Add a network that is not internal, or put both services into one project.',
  };
}

function undeclaredPorts(project: ConvertedProject): Difference {
  return {
    code: 'undeclared-ports',
    services: project.hasOtherHosts && project.isPlainNetwork ? separableServices(project) : [],
    message:
      'The private network is off, so services on different hosts reach each other only on the ports in `ports`, in `expose` and in the image.',
    remedy: 'List the other ports under `expose`, or run `trellis env set network.encrypt on`.',
  };
}

function unisolatedNetworks({ services }: ConvertedProject): Difference {
  const open = services.filter(
    (one) => networksOf(one).length > 0 && one.fields['internal'] !== true,
  );
  const isApart = (one: ComposeService, other: ComposeService): boolean =>
    !networksOf(one).some((network) => networksOf(other).includes(network));
  return {
    code: 'networks-not-isolated',
    services: open.flatMap((one) => (open.some((other) => isApart(one, other)) ? one.name : [])),
    message:
      'Separate networks hide names, but by default every container can reach a service as PROJECT-SERVICE.',
    remedy: 'Run `trellis env set firewall declared` to allow only services that share a network.',
  };
}

function portRanges({ services }: ConvertedProject): Difference {
  const affected = services.filter(({ written }) =>
    itemsOf(nodeAt(written, 'ports')).some((port) =>
      port.kind === 'scalar'
        ? /\d-\d+:\d+(\/\w+)?$/.test(port.text)
        : textIn(port, 'published')?.includes('-') === true,
    ),
  );
  return {
    code: 'port-range',
    services: affected.map(({ name }) => name),
    message: 'A range of host ports for one container port opens only the first, for all replicas.',
    remedy: 'Connect to that port.',
  };
}

function restartsAfterErrors({ services }: ConvertedProject): Difference {
  const affected = services.filter(
    ({ written, fields }) =>
      fields['restart'] === 'on-error' &&
      (nodeAt(written, 'restart') ?? nodeAt(written, 'deploy', 'restart_policy')) === undefined,
  );
  return {
    code: 'restarted-after-error',
    services: affected.map(({ name }) => name),
    message: 'Without `restart`, a process is started again after an error or a reboot.',
    remedy: 'Set `restart: "no"` for a process that must run only once.',
  };
}

function jobsThatRunOnce({ services }: ConvertedProject): Difference {
  const awaited = services.flatMap(({ written }) => {
    const dependencies = nodeAt(written, 'depends_on');
    return dependencies?.kind === 'map' ? dependencies.entries : [];
  });
  const isAwaited = (name: string): boolean =>
    awaited.some(
      ({ key, value }) =>
        key === name && textIn(value, 'condition') === 'service_completed_successfully',
    );
  const affected = services.filter(
    ({ name, fields }) =>
      fields['run'] === undefined && (fields['restart'] === 'never' || isAwaited(name)),
  );
  return {
    code: 'job-runs-once',
    services: affected.map(({ name }) => name),
    message:
      'Once the process has exited, `apply` and `project start` run it again only if its image or settings have changed.',
    remedy: 'Run it again with `trellis service restart SERVICE`.',
  };
}

function startsWithoutWaiting({ services }: ConvertedProject): Difference {
  const affected = services.filter(({ fields }) => {
    const { waitFor = {}, restart = 'always', follows, run } = fields as Partial<Service>;
    const waits = follows !== undefined && !['always', 'on-error'].includes(restart);
    return Object.values(waitFor).includes('healthy') && !waits && run === undefined;
  });
  return {
    code: 'start-without-waiting',
    services: affected.map(({ name }) => name),
    message:
      'After a move, a failover or `project start`, it does not wait for `service_healthy`, as after a reboot under Docker.',
    remedy: 'Make the program retry or exit if it cannot connect.',
  };
}

function sharedAnonymousVolumes({ services, mounts }: ConvertedProject): Difference {
  const affected = services.filter(
    ({ name, written }) =>
      Number(textIn(nodeAt(written, 'deploy'), 'replicas') ?? textIn(written, 'scale')) > 1 &&
      mounts.some((one) => one.service === name && one.kind === 'volume' && one.source === ''),
  );
  return {
    code: 'anonymous-volume-shared',
    services: affected.map(({ name }) => name),
    message: 'All replicas share one anonymous volume, instead of each having its own.',
    remedy: 'Use `tmpfs` for temporary files, or one service for each replica.',
  };
}

function aliasesOf({ fields }: ComposeService): readonly string[] {
  const networks = (fields['networks'] ?? {}) as Readonly<Record<string, readonly string[]>>;
  return Object.entries(networks).flatMap(([name, all]) => all.map((alias) => `${name} ${alias}`));
}

function networksOf({ fields }: ComposeService): readonly string[] {
  return Object.keys(fields['networks'] ?? {});
}

function isOnSharedNetwork(service: ComposeService, { name }: ConvertedProject): boolean {
  return networksOf(service).some((network) => !network.startsWith(`${name}.`));
}

interface Port {
  readonly host?: number;
  readonly reach?: string;
}

function portsOf({ fields }: ComposeService): readonly Port[] {
  return (fields['ports'] ?? []) as readonly Port[];
}

function distinct(names: readonly string[]): readonly string[] {
  return [...new Set(names)];
}
