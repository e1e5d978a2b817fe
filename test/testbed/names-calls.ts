/** Helpers for testing the names plugin. They build its input, and run it inside a testbed host. */
import { resolve } from 'node:path';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { ClusterId, HostId } from '../../crdt/ids.ts';
import { serviceAddressOf } from '../../crdt/addresses/service-address.ts';
import { virtualAddressOf } from '../../crdt/addresses/virtual-address.ts';
import type { DesiredView, ReconcileOutcome } from '../../plugins/api.ts';
import type { NamesCall } from './names-runner.ts';
import type { RoutePort } from '../../plugins/routes-api.ts';

export const clusterId = '5a'.repeat(16) as ClusterId;
export const virtualAddress = virtualAddressOf(clusterId);
/** The service address of the service 'site'. */
export const ownAddress = serviceAddressOf(clusterId, 4_321);

export interface NamesResult {
  readonly outcomes: readonly (ReconcileOutcome & { readonly tookMs: number })[];
}

/** Returns a port that has cluster port 20001 and container port 80, unless overridden. */
export function portOf(changes: Partial<RoutePort>): RoutePort {
  return {
    name: 'http',
    protocol: 'tcp',
    number: 20_001,
    container: 80,
    local: [],
    remote: [],
    ...changes,
  };
}

/** Returns a desired state with a single service, 'site', that has these ports. */
export function viewOf(
  host: LocalHost,
  ports: readonly RoutePort[],
  changes: Partial<DesiredView> = {},
): DesiredView {
  return {
    clusterId,
    cluster8: clusterId.slice(0, 8),
    hostId: (`${host.index}`.repeat(8) + 'ab'.repeat(12)) as HostId,
    hostName: host.name,
    env: 'prod',
    advertise: host.ip,
    virtualAddress,
    instances: [],
    keep: [],
    routes: [{ service: 'site', name: 'site.prod.internal', address: ownAddress, ports }],
    ...changes,
  };
}

export async function callNames(host: LocalHost, call: NamesCall): Promise<NamesResult> {
  const runner = resolve(import.meta.dirname, 'names-runner.ts');
  return JSON.parse(
    await host.mustExec([process.execPath, runner], {
      input: JSON.stringify(call),
      env: { NODE_COMPILE_CACHE: '/run/compile-cache' },
    }),
  ) as NamesResult;
}

/** Returns the iptables rules without counters, comments and timestamps, so that they can be compared. */
export async function tablesOf(host: LocalHost, program = 'iptables'): Promise<string> {
  const text = await host.mustExec(`${program}-save`);
  return text
    .split('\n')
    .filter((line) => !line.startsWith('#'))
    .map((line) => line.replace(/ \[\d+:\d+\]$/, ''))
    .join('\n');
}
