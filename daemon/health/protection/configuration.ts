/** The rules that need only the configuration: what ties services to one host, and which hosts could run them. */
import { isHostAddress } from '../../../crdt/addresses/host-address.ts';
import { hostSpecificPaths } from '../../../crdt/compose/pinning.ts';
import { firstOf, listed } from '../../../crdt/listed.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { isSystemPath } from '../../../crdt/privileges/host-paths.ts';
import { shellQuote } from '../../../crdt/text.ts';
import { isProjectStorage } from '../../../crdt/projects/ownership.ts';
import { hostName } from '../state/lease-view.ts';
import { replicationAdvice } from '../state/host-bound-services.ts';
import { pinOf } from '../../plan/explain/lease-warnings.ts';
import { isHostLocal } from '../../plan/data/storage-files.ts';
import { LeaseView } from '../../plan/leases/lease-view.ts';
import { emptyDynamics, storageOf, type LeaseSubject } from '../../plan/leases/leases.ts';
import { hostOfLease, type Found, type Scope } from './scope.ts';

const namedMax = 5;
export const notChecked = 'could not be checked for the required paths and devices';
const tryEachHost = 'try each host with `trellis project move`';

export function hasCopies({ driver, copies }: Storage): boolean {
  return driver === 'sync' || (driver === 'iscsi' && copies !== 1);
}

/** Returns what keeps a lease on its host whatever the other hosts have. */
export function tieOf(scope: Scope, subject: LeaseSubject): Found | null {
  const pin = pinOf(subject);
  if (pin !== null) return pinned(subject, pin);
  const storage =
    subject.storage ?? subject.services.map((one) => storageOf(one, scope.inputs)).find(Boolean);
  if (storage === undefined || storage.isShared === true || hasCopies(storage)) return null;
  const host = hostOfLease(scope, subject);
  return onOneHost(storage, host === null ? 'its host' : hostName(scope.world, host));
}

export function pinned({ services, storage }: LeaseSubject, host: string): Found {
  const paths = [...new Set(services.flatMap(hostSpecificPaths))];
  const gpus = services.flatMap(({ gpus: ids = '' }) =>
    ids.startsWith('ids:') ? `GPU ${ids.slice(4)}` : [],
  );
  const hasDevices = gpus.length > 0 || paths.some((path) => path.startsWith('/dev/'));
  const used = [...paths, ...gpus];
  const stays = { code: 'pinned', text: `stays on ${host} because it is pinned there` };
  if (used.length === 0)
    return { ...stays, remedy: 'remove the pin, or move what needs it into a project of its own' };
  const text = `stays on ${host} because it ${hasDevices ? 'uses' : 'mounts'} ${listed(used)}`;
  if (hasDevices || storage === null || !isProjectStorage(storage))
    return {
      ...stays,
      text,
      remedy: 'move the services that need that host into a project of their own',
    };
  const declaration = `x-trellis: { paths: { ${paths.map((path) => `${path}: shared`).join(', ')} } }`;
  const declare = `if all hosts see the same files there, add \`${declaration}\`, or use \`local\` if each host keeps its own`;
  const command = ['trellis project import-dir', ...[storage.name, ...paths].map(shellQuote)];
  const remedy = paths.some(isSystemPath)
    ? declare
    : `to replicate the files, run \`${command.join(' ')}\`; ${declare}`;
  return { ...stays, text, remedy };
}

export function onOneHost(storage: Storage, host: string): Found {
  if (isProjectStorage(storage) && !storage.isExclusive)
    return {
      code: 'no-leases',
      text: `stays on ${host} because no host supported failover when the project was created`,
      remedy:
        'run the daemons as root outside containers; then remove the project with `trellis down` and apply it again',
    };
  const remedy = !isHostLocal(storage)
    ? 'give the volume a second copy'
    : isProjectStorage(storage)
      ? 'remove `copies: 0` from `x-trellis`'
      : replicationAdvice(storage);
  return { code: 'no-copies', text: `stays on ${host} because its data has no other copy`, remedy };
}

export function serviceReasons(scope: Scope, services: readonly Service[]): readonly Found[] {
  const unplaced = services.flatMap(({ name }) => (scope.unplaceable.has(name) ? name : []));
  const addresses = services.flatMap(({ publish = {} }) =>
    Object.values(publish).filter(isHostAddress),
  );
  const unchecked = services.flatMap(({ runtime = 'runc', devices = [] }) => [
    ...(runtime === 'runc' ? [] : [`runtime ${runtime}`]),
    ...devices.filter((device) => !device.startsWith('/')),
  ]);
  const found: Found[] = [];
  if (unplaced.length > 0)
    found.push({
      code: 'unplaceable',
      text: `is incomplete because no host can run ${listed(unplaced)}`,
      remedy: 'see `trellis plan advise`',
    });
  if (addresses.length > 0)
    found.push({
      code: 'host-address',
      text: `loses its ports on ${listed([...new Set(addresses)])} with the host that has that address`,
      remedy: 'publish them without an address',
    });
  if (unchecked.length > 0)
    found.push({
      code: 'unchecked',
      text: `needs ${listed([...new Set(unchecked)])}, which Trellis cannot check on other hosts`,
      remedy: tryEachHost,
    });
  return found;
}

/** Returns why a host could not take a lease, apart from conditions that the host reports itself. */
export function leaseRefusals(
  scope: Scope,
  subject: LeaseSubject,
): (host: PlanHost) => string | null {
  const view = new LeaseView(subject, scope.inputs, {
    ...emptyDynamics,
    isCopyAssumed: true,
    lastHolder: scope.forecast === undefined ? hostOfLease(scope, subject) : null,
    holders: scope.world.node.leaseHolders(),
  });
  return (host) =>
    view.refusal({ ...host, isDrained: false })?.reason ??
    scope.forecast?.(subject.services, host, true) ??
    null;
}

/** Returns a reason unless at least two hosts pass `refusal`. */
export function tooFewHosts(
  hosts: readonly PlanHost[],
  refusal: (host: PlanHost) => string | null,
): Found | null {
  const [able, other] = hosts.values().filter((host) => refusal(host) === null);
  if (other !== undefined) return null;
  const unchecked = hosts.filter((host) => refusal(host) === notChecked).map(({ name }) => name);
  if (unchecked.length + (able === undefined ? 0 : 1) > 1)
    return {
      code: 'unchecked',
      text: `needs paths or devices that Trellis cannot check on ${listed(unchecked, namedMax)}`,
      remedy: tryEachHost,
    };
  const reasons = hosts.flatMap((host) => (host === able ? [] : `${host.name} ${refusal(host)}`));
  return noOtherHost(able?.name, firstOf(reasons, namedMax));
}

export function noOtherHost(only: string | undefined, reasons: string): Found {
  return {
    code: 'no-other-host',
    text: `${only === undefined ? 'cannot run on any host' : `can run only on ${only}`} (${reasons})`,
    remedy: 'make at least two hosts able to run it',
  };
}
