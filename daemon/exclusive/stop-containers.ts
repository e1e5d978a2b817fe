/**
 * Stops containers during a shutdown of the machine, after the daemon has exited and while the guard still renews their leases.
 * `trellis-containers.service` runs this, so it also works on a host whose daemon was not running.
 */
import type Docker from 'dockerode';
import { EngineClient } from '../../plugins/docker/engine/engine-client.ts';
import { terminateGate } from '../../plugins/docker/exclusive/gate-processes.ts';
import { label } from '../../plugins/docker/labels.ts';
import { reasonOf } from '../base/errors.ts';
import { findCgroupTree, Gates } from '../guard/gates/gates.ts';
import { pauseMsMax } from '../lease/holder/gate.ts';
import type { Log } from '../base/ports.ts';
import type { HostId } from '../../crdt/ids.ts';
import { Timers } from '../../plugins/timers.ts';
import { systemClock } from '../base/clock.ts';

/**
 * The longest stop grace period that is left to Docker's own shutdown, which must finish within systemd's default limit
 * of 90 s.
 */
const longGraceSeconds = 60;
/**
 * The stop grace period to use if the container engine does not respond, since only the engine knows each container's
 * configured value.
 */
const fallbackGraceMs = 90_000;
const callTimeoutMs = 10_000;
const pollMs = 200;
const timers = new Timers(systemClock);

/** With `host`, stops all of that host's containers instead, so that they also stay down after a reboot. */
export async function stopContainers(log: Log, host?: HostId): Promise<void> {
  const endpoint = process.env['DOCKER_HOST'] ?? 'unix:///var/run/docker.sock';
  const gates = listGates(log).filter(({ name }) => name.endsWith(host?.slice(0, 6) ?? ''));
  const stopped = new AbortController();
  const stop = async (): Promise<void> => {
    try {
      await stopByEngine(new EngineClient(endpoint), log, host);
    } catch (error) {
      log.warn('shutdown.engine-unreachable', { reason: reasonOf(error) });
      const limits = { graceMs: fallbackGraceMs, signal: stopped.signal, timers };
      await Promise.all(gates.map(({ name }) => terminateGate(name, limits)));
    } finally {
      stopped.abort();
    }
  };
  await Promise.all([stop(), ...gates.map((gate) => killIfFrozen(gate, stopped.signal, log))]);
}

async function stopByEngine(client: EngineClient, log: Log, host?: HostId): Promise<void> {
  const abortSignal = AbortSignal.timeout(callTimeoutMs);
  await client.ping(abortSignal);
  const filters = {
    label: [label.instance, ...(host === undefined ? [] : [`${label.host}=${host}`])],
  };
  const running = await client.docker.listContainers({ filters, abortSignal });
  await Promise.all(
    running.map((listed) => stopIfNeeded(client.docker, listed, log, host !== undefined)),
  );
}

/**
 * Stops a container if it runs under a lease or has a long grace period. Other containers are left to Docker's own
 * shutdown: Docker does not restart explicitly stopped containers at the next boot, so they would stay down until the
 * Trellis daemon starts.
 */
async function stopIfNeeded(
  docker: Docker,
  listed: Docker.ContainerInfo,
  log: Log,
  isForced: boolean,
): Promise<void> {
  const container = docker.getContainer(listed.Id);
  const name = listed.Labels[label.instance];
  try {
    if (!isForced && listed.Labels[label.lease] === undefined) {
      const { Config } = await container.inspect();
      const { StopTimeout: graceSeconds = 0 } = Config as { readonly StopTimeout?: number };
      if (graceSeconds <= longGraceSeconds) return;
    }
    // Without a timeout, the engine uses the container's own signal and grace period.
    await container.stop();
    log.info('shutdown.container-stopped', { instance: name });
  } catch (error) {
    log.warn('shutdown.container-not-stopped', { instance: name, reason: reasonOf(error) });
  }
}

interface Gate {
  readonly name: string;
  readonly gates: Gates;
}

function listGates(log: Log): Gate[] {
  const tree = findCgroupTree(null);
  if (typeof tree === 'string') return [];
  return (['cgroupfs', 'systemd'] as const).flatMap((driver) => {
    const gates = new Gates(tree, { log, driver });
    const names = new Set(gates.list((name) => name.startsWith('trellis-x-')));
    return [...names]
      .filter((name) => gates.stands(name) !== 'absent')
      .map((name) => ({ name, gates }));
  });
}

/**
 * Kills the processes in a lease's cgroup if it stays frozen. They have lost their lease and must not run again, and
 * they would block Docker and the shutdown. A cgroup that is frozen only for a snapshot thaws within `pauseMsMax`, so
 * it is not affected.
 */
async function killIfFrozen({ name, gates }: Gate, stopped: AbortSignal, log: Log): Promise<void> {
  const isFrozen = (): boolean =>
    gates.stands(name) === 'closed' && gates.look(name) === 'populated';
  let runningAtMs = performance.now();
  while (!stopped.aborted || isFrozen()) {
    if (!isFrozen()) runningAtMs = performance.now();
    if (performance.now() - runningAtMs > pauseMsMax + 1_000) {
      log.warn('shutdown.killing-frozen-processes', { gate: name });
      return await gates.expel(name);
    }
    await timers.pause(pollMs);
  }
}
