/** Tests which replicas get traffic while a host fails and returns. */
import { expect, test } from 'vitest';
import { HostReports } from '../../../daemon/plan/host-reports.ts';

/** The plan places web-0 on h1, and h2 runs its substitute. h1 made its report in the first run of its daemon. */
function live(liveness: string, run: number, isReady = true) {
  const hosts = ['h1', 'h2'].map((id, index) => ({
    id,
    node: id,
    liveness: index === 0 ? liveness : 'alive',
    address: `10.0.0.${index + 1}`,
  }));
  const instance = { service: 'web', serviceId: 'w', slot: '0', image: 'web', ports: [] };
  const value = { instances: [{ ...instance, state: 'running', health: 'none' }] };
  const reports = new HostReports({
    self: 'h2',
    hosts: () => hosts,
    envView: () => ({}),
    facts: () => hosts.map(({ node }) => ({ owner: node, value, run: 1 })),
    factOf: (_topic: string, owner: string) => ({
      run: owner === 'h1' ? run : 1,
      value: { isReady },
    }),
  } as never);
  return reports.live([{ service: 'w', slot: '0', host: 'h1' }] as never);
}

test("a substitute counts as planned only while the replica's own host is dead", () => {
  expect(live('dead', 1)).toMatchObject([{ isDead: true }, { isPlanned: true }]);
  expect(live('alive', 1)).toMatchObject([{ isSuspect: false }, { isPlanned: false }]);
});

test('a replica on a restarted host is suspect until that host reports it again', () => {
  expect(live('alive', 2)).toMatchObject([{ isSuspect: true }, { isSuspect: false }]);
});

test('a replica on another host is suspect until that host has its forwarding rules', () => {
  expect(live('alive', 1, false)).toMatchObject([{ isSuspect: true }, { isSuspect: false }]);
});
