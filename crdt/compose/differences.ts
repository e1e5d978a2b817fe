/**
 * Names the ways in which a converted project behaves differently than under Docker Compose. To add one, add an entry
 * to `rules`, and list its code in daemon/docs/reference/compose.md. Unlike warnings, differences never fail `--strict`.
 */
import { isHostAddress } from '../addresses/host-address.ts';
import type { FileNode } from '../file/file-tree.ts';
import { listed } from '../listed.ts';
import type { Service } from '../objects.ts';
import { hasDockerSocket } from './compose-labels.ts';
import { entriesOf, itemsOf, nodeAt, scalarText, textIn } from './nodes.ts';
import { projectsDir } from './project-name.ts';
import type { ComposeMount, ComposeService } from './reading.ts';
import { isAtOrBelow } from '../files/names.ts';
import { plainPath } from './paths.ts';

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
  readonly adopted: readonly string[];
  readonly hasOtherHosts: boolean;
  /** Whether the project can continue on another host. */
  readonly canMove: boolean;
  /** Whether the private network is off. */
  readonly isPlainNetwork: boolean;
}

/** Describes one difference. It is left out if it affects no service. */
interface Rule extends Omit<Difference, 'services'> {
  readonly affects: (service: ComposeService, project: ConvertedProject) => boolean;
}

const rules: readonly Rule[] = [
  {
    code: 'port-not-published',
    affects: ({ written, fields }) =>
      fields['networkMode'] !== 'host' && itemsOf(nodeAt(written, 'ports')).some(hasNoHostPort),
    message: 'A port without a host port is not published on a random one.',
    remedy: 'Write it as `HOST:CONTAINER`.',
  },
  {
    code: 'engine-socket',
    affects: ({ fields }) => hasDockerSocket(fields),
    message: 'The Docker socket shows only the containers of one host, and under other names.',
    remedy:
      "Select containers by label. `x-trellis: { composeLabels: true }` gives a project's containers the labels com.docker.compose.project and com.docker.compose.service.",
  },
  {
    code: 'gpu-hosts',
    affects: ({ fields }, { hasOtherHosts }) => hasOtherHosts && fields['gpus'] !== undefined,
    message:
      'The project does not fail over to a host without a GPU, and a replica that is spread to such a host does not start.',
    remedy:
      'Label the hosts that have one with `trellis host set`, and select them in `deploy.placement.constraints`.',
  },
  {
    code: 'start-interval',
    affects: ({ fields }) => fields['healthStartInterval'] !== undefined,
    message:
      'A host with a Docker version below 25 ignores `start_interval`, so the first health check runs only after `interval`.',
    remedy: 'On such hosts, upgrade Docker or use a short `interval`.',
  },
  {
    code: 'port-moves',
    affects: (service, { canMove }) =>
      canMove && (service.fields['networkMode'] === 'host' || portsOf(service).some(isLocal)),
    message:
      'A port on 127.0.0.1, with `mode: host` or on the host network is open only on the host that runs the service, so its address changes when the service moves.',
    remedy:
      'Publish it as `HOST:CONTAINER`, which every host of the role accepts, and limit its clients with `x-trellis.allow`.',
  },
  {
    code: 'client-address',
    affects: (service, { hasOtherHosts }) => hasOtherHosts && portsOf(service).some(isForwarded),
    message:
      'Clients that reach a published port through another host appear with a private address, which affects logs, rate limits and rules that trust private networks.',
    remedy:
      'Publish the port with `mode: host`, or serve HTTP through `trellis site add`, which sets X-Forwarded-For.',
  },
  {
    code: 'balanced-names',
    affects: isSeparable,
    message:
      "Replicas and other projects may run on any host, so each name is one balanced address in /etc/hosts. Docker's DNS server (127.0.0.11) and a container's own name or address reach only containers on the same host, and connections come from a host's address.",
    remedy:
      'Connect by name through the system resolver; in nginx, write the name in `proxy_pass` without a variable.',
  },
  {
    code: 'alias-not-balanced',
    affects: (one, project) =>
      project.services.some(
        (other) =>
          one !== other &&
          (isSeparable(one, project) || isSeparable(other, project)) &&
          aliasesOf(one).some((alias) => aliasesOf(other).includes(alias)),
      ),
    message:
      'An alias of several services has one line for each in /etc/hosts, and most programs use only the first.',
    remedy: 'Give each service its own alias, and list them all in the client.',
  },
  {
    code: 'qualified-hostname',
    affects: ({ written, fields }) =>
      nodeAt(written, 'domainname') !== undefined &&
      fields['hostname'] !== textIn(written, 'hostname'),
    message: "The container's hostname includes `domainname`.",
    remedy: 'Use `hostname -s` for the short name.',
  },
  {
    code: 'shared-network-names',
    affects: isOnSharedNetwork,
    message:
      "On a shared network, a name that this project uses never reaches another project's service of the same name. A missing `external` network is created.",
    remedy: 'Reach such a service as PROJECT-SERVICE.',
  },
  {
    code: 'internal-shared-network',
    affects: (one, project) =>
      project.hasOtherHosts && one.fields['internal'] === true && isOnSharedNetwork(one, project),
    message:
      'A service that has only `internal` networks can talk to another project only while both run on the same host.',
    remedy: 'Add a network that is not internal, or put both services into one project.',
  },
  {
    code: 'undeclared-ports',
    affects: (service, project) =>
      project.hasOtherHosts && project.isPlainNetwork && isSeparable(service, project),
    message:
      'The private network is off, so services on different hosts reach each other only on the ports in `ports`, in `expose` and in the image.',
    remedy: 'List the other ports under `expose`, or run `trellis env set network.encrypt on`.',
  },
  {
    code: 'port-range',
    affects: ({ written }) => itemsOf(nodeAt(written, 'ports')).some(hasHostRange),
    message: 'A range of host ports for one container port opens only the first, for all replicas.',
    remedy: 'Connect to that port.',
  },
  {
    code: 'restarted-after-error',
    affects: ({ written, fields }) =>
      fields['restart'] === 'on-error' &&
      (nodeAt(written, 'restart') ?? nodeAt(written, 'deploy', 'restart_policy')) === undefined,
    message: 'Without `restart`, a process is started again after an error or a reboot.',
    remedy: 'Set `restart: "no"` for a process that must run only once.',
  },
  {
    code: 'job-runs-once',
    affects: ({ name, fields }, project) =>
      fields['run'] === undefined && (fields['restart'] === 'never' || isAwaited(name, project)),
    message:
      'Once the process has exited, `apply` and `project start` run it again only if its image or settings have changed.',
    remedy: 'Run it again with `trellis service restart SERVICE`.',
  },
  {
    code: 'start-without-waiting',
    affects: ({ fields }) => {
      const { waitFor = {}, restart = 'always', follows, run } = fields as Partial<Service>;
      const waits = follows !== undefined && !['always', 'on-error'].includes(restart);
      return Object.values(waitFor).includes('healthy') && !waits && run === undefined;
    },
    message:
      'After a move, a failover or `project start`, it does not wait for `service_healthy`, as after a reboot under Docker.',
    remedy: 'Make the program retry or exit if it cannot connect.',
  },
  {
    code: 'anonymous-volume-shared',
    affects: ({ name, written }, { mounts }) =>
      Number(textIn(nodeAt(written, 'deploy'), 'replicas') ?? textIn(written, 'scale')) > 1 &&
      mounts.some((one) => one.service === name && one.kind === 'volume' && one.source === ''),
    message: 'All replicas share one anonymous volume, instead of each having its own.',
    remedy: 'Use `tmpfs` for temporary files, or one service for each replica.',
  },
];

const namedMax = 5;

export function differencesOf(project: ConvertedProject): readonly Difference[] {
  const found = rules.map(({ code, affects, message, remedy }) => {
    const affected = project.services.filter((service) => affects(service, project));
    return { code, services: affected.map(({ name }) => name), message, remedy };
  });
  const all = [copiedDirectories(project), ...found, separateCopies(project)];
  return all.filter(({ services }) => services.length > 0);
}

function copiedDirectories({ name, mounts, adopted }: ConvertedProject): Difference {
  const hint = adopted.length > 0 ? ', and remove it from `adopted` in trellis.hints.yaml' : '';
  const copied = mounts.filter(({ kind }) => kind === 'directory');
  const paths = [...new Set(copied.map(({ source }) => source))];
  return {
    code: 'directory-copied-once',
    services: [...new Set(copied.map(({ service }) => service))],
    message: `Files that you put into ${listed(paths, namedMax)} later do not reach the containers, and files that the containers write are in ${projectsDir}/${name}/files on the project's host instead.`,
    remedy: `For an inbox or an export directory, mount an absolute path outside the project directory, which pins the project, or an NFS volume. To copy a directory on every apply, mount it only with \`:ro\`${hint}.`,
  };
}

/** Finds paths that are mounted on their own although a writable directory mount contains them. */
function separateCopies({ mounts }: ConvertedProject): Difference {
  const written = mounts.filter(({ kind, isReadOnly }) => kind === 'directory' && !isReadOnly);
  const isSeparate = ({ kind, source }: ComposeMount): boolean =>
    (kind === 'file' || kind === 'upload') &&
    written.some((outer) => isAtOrBelow(plainPath(source), plainPath(outer.source)));
  const separate = mounts.filter(isSeparate);
  const paths = [...new Set(separate.map(({ source }) => source))];
  return {
    code: 'separate-copy',
    services: [...new Set(separate.map(({ service }) => service))],
    message: `The mount of ${listed(paths, namedMax)} is a separate copy from the writable directory that contains it, so writes to one do not appear in the other.`,
    remedy:
      'If the containers change it, mount the same directory in each service, or use an absolute path outside the project directory.',
  };
}

const hasNoHostPort = (port: FileNode): boolean =>
  ['', '0'].includes(scalarText(port)?.split(':').at(-2) ?? textIn(port, 'published') ?? '');

const isLocal = ({ host, reach }: Port): boolean =>
  host !== undefined && (reach === 'host' || reach === 'loopback');

const isForwarded = ({ host, reach = '' }: Port): boolean =>
  host !== undefined && (reach === 'cluster' || isHostAddress(reach));

function hasHostRange(port: FileNode): boolean {
  return port.kind === 'scalar'
    ? /\d-\d+:\d+(\/\w+)?$/.test(port.text)
    : textIn(port, 'published')?.includes('-') === true;
}

/** Whether a service may run apart from others on its networks. */
function isSeparable(service: ComposeService, project: ConvertedProject): boolean {
  const isSpread = service.fields['follows'] === undefined && networksOf(service).length > 0;
  return (isSpread && project.services.length > 1) || isOnSharedNetwork(service, project);
}

function isAwaited(name: string, { services }: ConvertedProject): boolean {
  return services
    .flatMap(({ written }) => entriesOf(nodeAt(written, 'depends_on')))
    .filter(({ key }) => key === name)
    .some(({ value }) => textIn(value, 'condition') === 'service_completed_successfully');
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
