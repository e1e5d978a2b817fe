/**
 * Tests one exclusive service on three hosts with real container engines and guard processes. It runs on one host, is
 * on standby on the others, survives the loss of its daemon, and is handed over on request.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { DoctorAnswer } from '../../daemon/answers/doctor.ts';
import type { EventRow } from '../../daemon/answers/overview.ts';
import type { ServiceDetails } from '../../daemon/answers/service.ts';
import { eventually } from '../await.ts';
import { guardBackMsMax, TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const timings: Record<string, number> = {};
let cluster: TestCluster;
let url: string;

const desired = `
apiVersion: trellis/v1
roles: { data: {} }
services:
  one:
    role: data
    image: demo/one:1
    exclusive: true
    count: { perRole: { min: 1, max: 1 } }
    ports: [ { name: http, container: 80 } ]
    stopGrace: 2s
`;

/** Serves the lease epoch under which it was started. It reads the epoch only once. */
const serve = `#!/bin/sh
cp /run/trellis/lease/epoch /www/index.html
httpd -f -p 80 -h /www &
trap '[ -e /ignore-term ] && wait; exit' TERM
wait
`;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: [['data'], ['data'], ['data']] });
  await makeImage(cluster.bed.host(0), 'demo/one:1', {
    files: { '/bin/serve': serve, '/www/index.html': '' },
    command: ['/bin/serve'],
  });
}, 180_000);

afterAll(async () => {
  await cluster?.destroy();
  console.log('exclusive, ms:', timings);
});

const indexes = [0, 1, 2] as const;

/** Returns the container's state ('created', 'running' or 'exited'), or null if there is no container. */
async function stateOn(index: number): Promise<string | null> {
  const { stdout } = await cluster.bed
    .host(index)
    .docker(['ps', '-a', '--filter', 'label=trellis.service=one', '--format', '{{.State}}']);
  return stdout.trim() || null;
}

async function startedOn(index: number): Promise<string> {
  const filter = 'docker ps -q --no-trunc --filter label=trellis.service=one';
  return cluster.bed
    .host(index)
    .mustExec(`docker inspect -f '{{.Id}} {{.State.StartedAt}}' $(${filter})`);
}

/** Requests the service by name and returns the epoch in its response, or null if it does not respond. */
async function epochFrom(index: number): Promise<number | null> {
  const { code, stdout } = await cluster.bed
    .host(index)
    .exec(['curl', '-fsS', '-m', '0.5', url], { timeoutMs: 5_000 });
  return code === 0 ? Number(stdout) : null;
}

async function holder(): Promise<{ index: number; epoch: number }> {
  return eventually(
    async () => {
      const [one, ...others] = await cluster.holders('service one');
      expect(others).toEqual([]);
      return one ?? null;
    },
    { withinMs: 30_000, everyMs: 100, what: 'a host holds the lease' },
  );
}

describe('an exclusive service', { timeout: 180_000 }, () => {
  it('runs on exactly one host and is on standby on the others', async () => {
    await cluster.mustApply(0, desired, []);
    const { index, epoch } = await holder();
    for (const other of indexes) {
      const wanted = other === index ? 'running' : 'created';
      await eventually(async () => (await stateOn(other)) === wanted, {
        withinMs: 30_000,
        everyMs: 200,
        what: `it is ${wanted} on h${other + 1}`,
      });
    }
    const details = await cluster.json<ServiceDetails>(0, ['service', 'show', 'one']);
    url = `http://${details.address}:${details.ports[0]?.number}/`;
    for (const from of indexes)
      await eventually(async () => (await epochFrom(from)) === epoch, {
        withinMs: 20_000,
        everyMs: 200,
        what: `h${from + 1} reaches it`,
      });
  });

  it('keeps running when its daemon is killed, and the next daemon adopts it', async () => {
    const before = await holder();
    const started = await startedOn(before.index);
    await cluster.signalDaemon(before.index, 'KILL');
    const other = (before.index + 1) % 3;
    await eventually(async () => (await cluster.hosts(other))[before.index]?.state === 'dead', {
      withinMs: 60_000,
      everyMs: 250,
      what: 'the daemon counts as dead',
    });
    expect(await cluster.holders('service one')).toMatchObject([before]);
    expect(await startedOn(before.index)).toBe(started);
    await cluster.startDaemon(before.index);
    await cluster.waitReady(3);
    expect(await cluster.holders('service one')).toMatchObject([before]);
    expect(await startedOn(before.index)).toBe(started);
    await eventually(async () => (await epochFrom(before.index)) === before.epoch, {
      withinMs: 10_000,
      what: 'it responds there',
    });
  });

  it('keeps running under a new guard when its guard is killed, or fails over if the restart takes too long', async () => {
    const before = await holder();
    const started = await startedOn(before.index);
    const pid = await cluster.guardPid(before.index);
    const beganMs = performance.now();
    await cluster.signalGuard(before.index, 'KILL');
    await eventually(
      async () => {
        const status = await cluster.leaseStatus(before.index);
        return status.pid !== pid && status.env === 'prod';
      },
      { withinMs: 20_000, everyMs: 20, what: 'another guard is there' },
    );
    const backMs = performance.now() - beganMs;
    timings['until the next guard answers'] = Math.round(backMs);
    // A new guard process may still report a lease that it failed to renew in time.
    await eventually(
      async () => {
        const { leases, hasQuorum } = await cluster.leaseStatus(before.index);
        return (
          hasQuorum && leases.find(({ title }) => title === 'service one')?.mayAcquire === true
        );
      },
      { withinMs: 30_000, everyMs: 50, what: 'the guard reaches its voters and its daemon' },
    );
    const after = await eventually(
      async () => {
        const found = await holder();
        return (await stateOn(found.index)) === 'running' ? found : null;
      },
      { withinMs: 10_000, everyMs: 100, what: 'it runs where it is held' },
    );
    // On a busy machine, a guard that runs from source may take longer to start than the lease lasts.
    if (backMs <= guardBackMsMax && after.epoch === before.epoch)
      expect(await startedOn(before.index)).toBe(started);
    timings['epochs spent on it'] = after.epoch - before.epoch;
    for (const other of indexes.filter((index) => index !== after.index))
      await eventually(async () => (await stateOn(other)) !== 'running', { withinMs: 10_000 });
  });

  it('does not run when its container is started manually on a standby host, which remains able to take over', async () => {
    const { index, epoch } = await holder();
    const passive = (index + 1) % 3;
    const running = await startedOn(index);
    const byHand = await cluster.bed
      .host(passive)
      .exec('docker start $(docker ps -aq --filter label=trellis.service=one)');
    expect(byHand.code, byHand.stdout).not.toBe(0);
    await eventually(
      async () =>
        (await cluster.json<EventRow[]>(passive, ['events', '-n', '500'])).some(
          ({ kind }) => kind === 'lease.intruder',
        ),
      { withinMs: 10_000, everyMs: 250, what: 'the event' },
    );
    expect(await stateOn(passive)).not.toBe('running');
    expect(await holder()).toMatchObject({ index, epoch });
    expect(await startedOn(index)).toBe(running);
    // The next test hands the service over to this standby host.
  });

  it('moves gracefully on request', async () => {
    await cluster.waitVoters(3);
    const before = await holder();
    // The guard process has just been replaced, so wait until its daemon has connected to the new one.
    await eventually(
      async () => {
        const { checks } = (await cluster.trellis(before.index, ['doctor', '--json']))
          .data as DoctorAnswer;
        return checks.find(({ name }) => name === 'guard')?.result === 'ok';
      },
      { withinMs: 20_000, everyMs: 250, what: 'the daemon is connected to its guard' },
    );
    const to = (before.index + 1) % 3;
    const beganMs = performance.now();
    await cluster.json(0, ['lease', 'switch', 'one', '--to', `h${to + 1}`, '--yes']);
    timings['switch'] = Math.round(performance.now() - beganMs);
    const after = await holder();
    expect(after.index).toBe(to);
    // The epoch may rise by more than one, because an attempt that a busy voter answers too late also uses one up.
    expect(after.epoch).toBeGreaterThan(before.epoch);
    await eventually(async () => (await stateOn(to)) === 'running', { withinMs: 10_000 });
    expect(await stateOn(before.index)).toBe('exited');
  });

  it('finishes a handover that is in progress when its host gives up its leases', async () => {
    const { index } = await holder();
    await cluster.login(index);
    await cluster.bed
      .host(index)
      .mustExec(`docker exec $(docker ps -qf label=trellis.service=one) sh -c ': >/ignore-term'`);
    const yieldDuringHandover = async () => {
      await eventually(
        async () => (await cluster.leaseStatus(index)).leases.some(({ moving }) => moving),
        { withinMs: 30_000, everyMs: 20, what: 'the handover has begun' },
      );
      await cluster.json(index, ['lease', 'yield']);
    };
    await Promise.all([
      cluster.json(index, ['lease', 'switch', 'one', '--yes']),
      yieldDuringHandover(),
    ]);
    expect((await holder()).index).not.toBe(index);
  });

  it('is handed over when its host leaves the cluster, and nothing is left on that host', async () => {
    const before = await holder();
    const leaving = cluster.bed.host(before.index);
    const id = (await leaving.mustExec('cat /var/lib/trellis/host.id')).slice(0, 6);
    const gates = `ls -d /sys/fs/cgroup/*/trellis-x-*-${id}`;
    expect((await leaving.exec(gates)).code).toBe(0);
    const beganMs = performance.now();
    await cluster.json(before.index, ['leave', '--yes']);
    timings['leave of the holder'] = Math.round(performance.now() - beganMs);
    const after = await holder();
    expect(after.epoch).toBeGreaterThan(before.epoch);
    expect(after.index).not.toBe(before.index);
    expect(await stateOn(before.index)).toBeNull();
    expect((await leaving.exec(gates)).stdout).toBe('');
    expect(leaving.exists('/run/trellis/guard')).toBe(false);
    expect(leaving.exists('/var/lib/trellis/lease')).toBe(false);
    const guards = `ps -eo args | grep '[g]uard.mjs'`;
    await eventually(async () => (await leaving.exec(guards)).stdout === '', {
      withinMs: 10_000,
      what: 'its guard has exited',
    });
    // With two hosts left, only one of them votes until an operator chooses otherwise. During the transition, both
    // vote.
    const left = await eventually(
      async () => {
        const status = await cluster.leaseStatus(after.index);
        return status.chosen?.config.voters.length === 1 && status.hasQuorum ? status : null;
      },
      { withinMs: 60_000, everyMs: 250, what: 'one of the two remaining hosts is the voter' },
    );
    expect(left.chosen?.config.voters.some((voter) => voter.startsWith(id))).toBe(false);
    expect(left.hasQuorum).toBe(true);
  });
});

describe('a guard process', { timeout: 120_000 }, () => {
  it('exits with the daemon in a single-host cluster, but keeps running if other hosts may need it', async () => {
    const pair = await TestCluster.create({ hosts: 2, engines: false });
    try {
      const guards = async (index: number): Promise<string> =>
        (await pair.bed.host(index).exec(`ps -eo args | grep '[g]uard.mjs'`)).stdout;
      await pair.signalDaemon(0, 'TERM');
      expect(await guards(0)).not.toBe('');
      await pair.startDaemon(0);
      await pair.waitReady(2);
      await pair.json(1, ['leave', '--yes']);
      await eventually(async () => (await pair.hosts(0)).length === 1, { withinMs: 20_000 });
      await pair.signalDaemon(0, 'TERM');
      // The guard was told to exit before its daemon stopped, but it saves its state first.
      await eventually(async () => (await guards(0)) === '', {
        withinMs: 10_000,
        what: 'the guard has exited',
      });
    } finally {
      await pair.destroy();
    }
  });
});
