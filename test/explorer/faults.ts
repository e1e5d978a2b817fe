/** Applies and heals faults, and creates a loss record when one of them crashes or isolates a primary. */
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import type { Run } from './run.ts';
import { isOnVolume, rentedHost } from './setup.ts';
import type { HostState } from './state.ts';
import type { HostAction } from './steps.ts';

interface Transition {
  isPossible(host: HostState): boolean;
  readonly result: Partial<HostState>;
}

/** The rented host has its only copy in a Docker volume, which a prune may delete. */
const onEngine: Transition = {
  isPossible: (host) => host.isOn && host.name !== rentedHost,
  result: {},
};

const transitions: Readonly<Record<HostAction, Transition>> = {
  'power off': { isPossible: (host) => host.isOn, result: { isOn: false, hasDaemon: false } },
  'power on': {
    isPossible: (host) => !host.isOn && (host.isMember || host.isRemoved),
    result: { isOn: true, hasDaemon: true },
  },
  'stop daemon': { isPossible: (host) => host.hasDaemon, result: { hasDaemon: false } },
  'kill daemon': { isPossible: (host) => host.hasDaemon, result: { hasDaemon: false } },
  'start daemon': {
    isPossible: (host) => host.isOn && !host.hasDaemon,
    result: { hasDaemon: true },
  },
  'fill disk': {
    isPossible: (host) => host.isOn && !host.isDiskFull,
    result: { isDiskFull: true },
  },
  'free disk': {
    isPossible: (host) => host.isOn && host.isDiskFull,
    result: { isDiskFull: false },
  },
  'break storage plugin': {
    isPossible: (host) => host.isOn && host.isMember && !host.isPluginBroken && !host.isDiskFull,
    result: { isPluginBroken: true },
  },
  'repair storage plugin': {
    isPossible: (host) => host.isOn && host.isPluginBroken,
    result: { isPluginBroken: false },
  },
  'docker network prune': onEngine,
  'docker system prune': onEngine,
  'docker restart': onEngine,
};

export function isPossible(host: HostState, action: HostAction): boolean {
  return transitions[action].isPossible(host);
}

/** Returns false if the action does not apply to the host in its current state. */
export async function act(run: Run, host: HostState, action: HostAction): Promise<boolean> {
  if (!isPossible(host, action)) return false;
  if (action === 'power off') {
    await powerOff(run, [host]);
    return true;
  }
  const { result } = transitions[action];
  if (result.hasDaemon === false) host.hasDaemon = false;
  await run.cluster.act(host.name, action);
  Object.assign(host, result);
  if (result.hasDaemon !== undefined) host.hasStartedOnFullDisk = host.isDiskFull;
  // A daemon may have failed to start on the full disk, and systemd would try again.
  const isRetried = action === 'free disk' && host.hasDaemon && host.hasStartedOnFullDisk;
  if (action === 'break storage plugin' || isRetried) await restartDaemon(run, host);
  return true;
}

export async function restartDaemon(run: Run, host: HostState): Promise<void> {
  await act(run, host, 'stop daemon');
  await act(run, host, 'start daemon');
}

export async function powerOff(run: Run, hosts: readonly HostState[]): Promise<void> {
  await withLossRecords(run, async () => {
    for (const host of hosts) Object.assign(host, transitions['power off'].result);
    await Promise.all(hosts.map(({ name }) => run.cluster.act(name, 'power off')));
  });
}

export async function isolate(run: Run, names: readonly string[]): Promise<void> {
  await withLossRecords(run, async () => {
    for (const host of run.state.hosts) host.isIsolated = names.includes(host.name);
    await run.cluster.isolate(names);
  });
}

export async function healAll(run: Run): Promise<void> {
  await isolate(run, []);
  const repairs = ['power on', 'free disk', 'repair storage plugin', 'start daemon'] as const;
  await Promise.all(
    run.state.members().map(async (host) => {
      const { isPluginBroken } = host;
      for (const action of repairs) await act(run, host, action);
      if (isPluginBroken) await restartDaemon(run, host);
    }),
  );
}

/** Applies a fault, and records a failure of each primary that it powers off or cuts off from a quorum of its voters. */
async function withLossRecords(run: Run, apply: () => Promise<void>): Promise<void> {
  const { cluster, state, clients } = run;
  const primaries = [];
  // A volume has every write in all of its copies, so no fault may lose one.
  for (const client of clients.filter(({ project }) => !isOnVolume(state.setup, project)))
    for (const host of await primariesOf(run, client.project)) {
      const voters = await votersOf(run, host);
      primaries.push({ client, host, voters, wasOn: host.isOn, wasWell: hasQuorum(host, voters) });
    }
  const fromMs = cluster.nowMs();
  await apply();
  for (const { client, host, voters, wasOn, wasWell } of primaries)
    if ((wasOn && !host.isOn) || (wasWell && !hasQuorum(host, voters)))
      client.writes.primaryFailed(host.name, fromMs, cluster.nowMs());

  function hasQuorum(host: HostState, voters: readonly string[]): boolean {
    const reachable = state
      .members()
      .filter((one) => canReach(host, one) && voters.includes(one.name));
    return host.isOn && 2 * reachable.length > voters.length;
  }
}

function canReach(from: HostState, to: HostState): boolean {
  return to.isOn && to.isIsolated === from.isIsolated;
}

/** Returns the host that responded last and, while the service is stopped, a host that may have just taken over. */
async function primariesOf(
  run: Run,
  project: Run['clients'][number]['project'],
): Promise<HostState[]> {
  const { state, operator, clients } = run;
  const names = new Set([state.primaries.get(project)]);
  if (clients.some((client) => client.project === project && !client.isServed))
    for (const { name } of state.usable(state.envOf(project))) {
      const rows = await operator.query<StorageRow[]>(name, 'storage ls');
      if (rows?.some((row) => row.name === project.name && row.active === name)) names.add(name);
    }
  return state.members().filter(({ name }) => names.has(name));
}

async function votersOf({ state, operator }: Run, host: HostState): Promise<readonly string[]> {
  const asked = host.hasDaemon ? host : state.usable(host.env)[0];
  const voters = asked === undefined ? [] : await operator.voters(asked.name);
  return voters.length > 0 ? voters : state.members(host.env).map(({ name }) => name);
}
