/**
 * Names the ways in which a converted project behaves differently than under Docker Compose. To add one, add a function
 * to `rules`, and list its code in daemon/docs/reference/compose.md. Unlike warnings, differences never fail `--strict`.
 */
import { isHostAddress } from '../addresses/host-address.ts';
import { listed } from '../listed.ts';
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
}

/** Describes one difference. It is left out if it affects no service. */
type Rule = (project: ConvertedProject) => Difference;

const rules: readonly Rule[] = [copiedDirectories, portsThatMove, clientAddresses];

const namedMax = 5;

export function differencesOf(project: ConvertedProject): readonly Difference[] {
  return rules.map((rule) => rule(project)).filter(({ services }) => services.length > 0);
}

function copiedDirectories({ mounts }: ConvertedProject): Difference {
  const copied = mounts.filter(({ kind }) => kind === 'directory');
  const paths = distinct(copied.map(({ source }) => source));
  return {
    code: 'directory-copied-once',
    services: distinct(copied.map(({ service }) => service)),
    message: `Files that you put into ${listed(paths, namedMax)} later do not reach the containers, and files that the containers write do not appear there.`,
    remedy:
      'For an inbox or an export directory, mount an absolute path outside the project directory, or an NFS volume. Mount a directory with `:ro` to copy it on every apply.',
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
