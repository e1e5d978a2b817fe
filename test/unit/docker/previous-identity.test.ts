/**
 * Tests with a mock engine how a host handles containers from its previous cluster membership, next to containers of
 * other daemons.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { ClusterId, HostId } from '../../../crdt/ids.ts';
import type { ItemFailure, PluginContext } from '../../../plugins/api.ts';
import type { Engine } from '../../../plugins/docker/engine/engine.ts';
import { PreviousIdentity } from '../../../plugins/docker/containers/previous-identity.ts';
import { containerNameOf, label, type Self } from '../../../plugins/docker/labels.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import {
  terminateProcesses,
  gatesOf,
  processesOf,
} from '../../../plugins/docker/exclusive/gate-processes.ts';

const memberOf = (cluster: string, host: string): Self => ({
  clusterId: cluster.repeat(32) as ClusterId,
  hostId: host.repeat(32) as HostId,
});
const self = memberOf('c', 'a');
let dir: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-former-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** Builds a container as created by a daemon with the given state directory. */
function container(maker: Self, service: string, more: { state?: string; name?: string } = {}) {
  const instance = `${service}-0`;
  const Source = join(dir, more.state ?? 'own', 'hosts', instance, 'hosts');
  return {
    Id: `${service}-${maker.hostId.slice(0, 2)}`,
    Names: [`/${more.name ?? containerNameOf(maker, instance)}`],
    State: 'running',
    Labels: {
      [label.cluster]: maker.clusterId,
      [label.host]: maker.hostId,
      [label.service]: service,
      [label.instance]: instance,
    },
    Mounts: [{ Type: 'bind', Source, Destination: '/etc/hosts' }],
  };
}

function rig(all: ReturnType<typeof container>[], endpoint = 'unix:///engine.sock') {
  const asked: string[] = [];
  const stuck = new Set<string>();
  let list = all;
  const docker = {
    listContainers: () => Promise.resolve(list),
    listNetworks: ({ filters }: { filters: { label: string[] } }) =>
      Promise.resolve([{ Id: 'net', Name: filters.label.join() }]),
    getNetwork: (id: string) => ({ remove: () => Promise.resolve(asked.push(`remove ${id}`)) }),
    getContainer: (id: string) => ({
      stop: () => Promise.resolve(asked.push(`stop ${id}`)),
      remove: ({ v }: { v: boolean }) => {
        if (stuck.has(id)) return Promise.reject(new Error('busy'));
        list = list.filter(({ Id }) => Id !== id);
        return Promise.resolve(asked.push(`remove ${id}, volumes: ${v}`));
      },
    }),
  };
  const quiet = (): void => undefined;
  const call = (_what: string, run: (signal: AbortSignal) => unknown) =>
    run(new AbortController().signal);
  const life = new PreviousIdentity({
    isBlind: false,
    engine: { endpoint, docker, call } as unknown as Engine,
    context: {
      self,
      stateDir: join(dir, 'own'),
      log: { debug: quiet, warn: quiet },
    } as unknown as PluginContext,
  });
  const report = () => {
    const outcome = { changes: [] as string[], failures: [] as ItemFailure[] };
    life.report(outcome);
    return outcome;
  };
  return { life, asked, stuck, report, left: () => list.map(({ Id }) => Id) };
}

test.each([
  ['the same cluster', memberOf('c', 'b')],
  ['another cluster', memberOf('d', 'b')],
  ['another cluster with the same host ID', memberOf('d', 'a')],
])(
  'stops and removes containers from a previous membership in %s, and keeps their data',
  async (_, previous) => {
    const { life, asked, report, left } = rig([container(self, 'web'), container(previous, 'db')]);
    await life.end();
    const id = `db-${previous.hostId.slice(0, 2)}`;
    expect(asked).toEqual([`stop ${id}`, `remove ${id}, volumes: false`, 'remove net']);
    expect([left(), life.ended, life.hosts]).toEqual([
      ['web-aa'],
      [containerNameOf(previous, 'db-0')],
      [previous],
    ]);
    expect(report().changes).toEqual([expect.stringContaining(containerNameOf(previous, 'db-0'))]);
    expect(report().changes).toEqual([]);
  },
);

test('fails until every container from a previous membership has been removed', async () => {
  const previous = memberOf('c', 'b');
  const { life, stuck } = rig([container(previous, 'db'), container(previous, 'web')]);
  stuck.add('db-bb');
  await expect(life.end()).rejects.toThrow('busy');
  expect([life.ended, life.hosts]).toEqual([[containerNameOf(previous, 'web-0')], []]);
  stuck.clear();
  await life.end();
  expect(life.ended).toHaveLength(2);
});

describe('containers that may belong to others', () => {
  test('are left alone if their daemon has its state on this machine, even if it is not running', async () => {
    const other = container(memberOf('c', 'b'), 'db', { state: 'second' });
    const file = other.Mounts[0]?.Source ?? '';
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, '');
    const { life, asked, report } = rig([other]);
    await life.end();
    expect([asked, report()]).toEqual([[], { changes: [], failures: [] }]);
  });

  test('are reported with a command to remove them if their owner is unknown', async () => {
    const lost = container(memberOf('c', 'b'), 'db', { state: 'elsewhere' });
    const { life, asked, report } = rig([lost]);
    await life.end();
    const name = containerNameOf(memberOf('c', 'b'), 'db-0');
    expect(asked).toEqual([]);
    expect(report().failures).toMatchObject([
      { code: 'CONFLICT', details: { todo: expect.stringContaining(`docker rm -f ${name}`) } },
    ]);
  });

  test('are left alone if they were renamed or created from an image with Trellis labels', async () => {
    const { life, asked, report } = rig([container(memberOf('c', 'b'), 'db', { name: 'mine' })]);
    await life.end();
    expect([asked, report().failures]).toEqual([[], []]);
  });

  test('are left alone on a remote engine, where the same path is a different directory', async () => {
    const { life, asked } = rig([container(memberOf('c', 'b'), 'db')], 'tcp://10.0.0.2:2375');
    await life.end();
    expect(asked).toEqual([]);
  });
});

test("finds a container's processes by their cgroups in every path format", () => {
  const id = 'f'.repeat(64);
  const cgroups = {
    '12': `4:freezer:/trellis-x-cc-bb/${id}\n`,
    '13': `0::/system.slice/docker-${id}.scope\n`,
    '14': '0::/system.slice/cron.service\n',
  };
  for (const [pid, text] of Object.entries(cgroups)) {
    mkdirSync(join(dir, pid));
    writeFileSync(join(dir, pid, 'cgroup'), text);
  }
  mkdirSync(join(dir, 'self'));
  expect(processesOf(id, dir)).toEqual([12, 13]);
  // Only existing Trellis gates are thawed, and none exists here.
  expect(gatesOf(Object.values(cgroups).join(''))).toEqual([]);
});

test('kills processes that the engine has lost track of', async () => {
  const id = 'e'.repeat(64);
  const child = spawn('sleep', ['60'], { stdio: 'ignore' });
  const ended = once(child, 'exit') as Promise<[number | null, NodeJS.Signals | null]>;
  // Like the kernel, remove the /proc entry when the process exits.
  const entry = join(dir, String(child.pid));
  mkdirSync(entry);
  writeFileSync(join(entry, 'cgroup'), `0::/docker/${id}\n`);
  child.once('exit', () => rmSync(entry, { recursive: true }));
  await terminateProcesses(id, { graceMs: 30, timers: new Timers(systemClock), proc: dir });
  expect(await ended).toEqual([null, 'SIGKILL']);
});

test('finds no processes for an incomplete container ID', () => {
  mkdirSync(join(dir, '12'));
  writeFileSync(join(dir, '12', 'cgroup'), '0::/docker/abc\n');
  expect([processesOf('', dir), processesOf('abc', dir)]).toEqual([[], []]);
});
