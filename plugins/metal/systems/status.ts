/** Derives the state of an update from the request and the hosts' own reports. Every host computes the same. */
import type { HostView } from '../../../crdt/model.ts';
import { type SystemUpdate, type UpdateStep, metalFactOf, versionName } from '../records.ts';
import { latestSystemUpdate } from '../service.ts';
import type { SystemHostRow, SystemUpdateStatus } from '../answers.ts';
import { count } from '../../../crdt/listed.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

export function isUpdating(step: UpdateStep | null | undefined): boolean {
  return ['writing', 'draining', 'trial'].includes(step?.state ?? '');
}

export function hasFailed({ state }: Pick<UpdateStep, 'state'>): boolean {
  return state === 'failed' || state === 'rolled-back';
}

/** Returns the latest update, unless hosts have seen a later one that was then canceled or undone. */
export function activeUpdate(node: NodeApi): SystemUpdate | null {
  const update = latestSystemUpdate(node);
  const isOutdated =
    update !== null &&
    envMembers(node).some(
      (host) => (metalFactOf(node, host).system?.step?.updateMs ?? 0) > update.atMs,
    );
  return isOutdated ? null : update;
}

export function systemStatus(node: NodeApi): SystemUpdateStatus {
  const update = activeUpdate(node);
  const ids = new Set(update?.hosts.map(({ id }) => id));
  const included: SystemHostRow[] = [];
  const hosts = envMembers(node)
    .toSorted((a, b) => a.name.localeCompare(b.name))
    .flatMap((host) => {
      const status = metalFactOf(node, host).system;
      if (status === undefined && !ids.has(host.id)) return [];
      const [running = '', other = ''] = (
        status?.booted === 'b' ? [status.b, status.a] : [status?.a, status?.b]
      ).map((one) => (one ? versionName(one) : ''));
      const step =
        isUpdating(status?.step) || status?.step?.updateMs === update?.atMs ? status?.step : null;
      const state = step?.state ?? (ids.has(host.id) ? 'fetching' : 'current');
      const details =
        host.liveness === 'alive' || hasFailed({ state })
          ? (step?.details ?? '')
          : 'not responding';
      const partition = status?.booted.toUpperCase() ?? '';
      const row = { name: host.name, partition, running, other, state, details };
      if (ids.has(host.id)) included.push(row);
      return row;
    });
  if (update === null || included.length === 0)
    return { state: 'none', summary: 'no update is in progress', hosts };
  const failed = included.find(hasFailed);
  const done = included.filter(({ state }) => state === 'current').length;
  const what = `the update to ${versionName(update.version)}`;
  const progress = `${done} of ${count(included.length, 'host')} done`;
  if (failed !== undefined)
    return {
      state: 'failed',
      summary: `${what} stopped with ${progress}, because ${failed.name} ${failed.state.replace('-', ' ')}: ${failed.details}`,
      hosts,
    };
  return done === included.length
    ? { state: 'done', summary: `${what} is complete: ${progress}`, hosts }
    : { state: 'running', summary: `${what} is in progress: ${progress}`, hosts };
}

/** Returns the host that this one has to wait for: an earlier one that is not back yet, or one in another update. */
export function hostAhead(node: NodeApi, { hosts, atMs }: SystemUpdate): HostView | undefined {
  const ids = hosts.map(({ id }) => id);
  const earlier = new Set(ids.slice(0, ids.indexOf(node.self.host)));
  return envMembers(node).find((host) => {
    const step = metalFactOf(node, host).system?.step;
    const isBack = step?.updateMs === atMs && step.state === 'current' && host.liveness === 'alive';
    return host.id !== node.self.host && (isUpdating(step) || (earlier.has(host.id) && !isBack));
  });
}
