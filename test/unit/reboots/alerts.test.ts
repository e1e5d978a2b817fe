/** Tests how reboots are reported, counted and acknowledged. */
import { describe, expect, it } from 'vitest';
import { statusOf } from '../../../daemon/health/status.ts';
import { findingsOf } from '../../../daemon/operations/overview/alert.ts';
import { drainsDisabledHosts, bootsTopic } from '../../../plugins/reboots/status.ts';
import { BootCluster } from './boot-cluster.ts';

const minuteMs = 60_000;

const alertIds = async (cluster: BootCluster): Promise<string[]> =>
  (await cluster.alerts()).map(({ id }) => id);

describe('a reboot', () => {
  it('is the first thing that a cluster without secrets publishes, and is an alert for an hour', async () => {
    const cluster = await BootCluster.create(3);
    expect(cluster.node.facts(bootsTopic)).toEqual([]);
    await cluster.boot('h2');
    const text = 'h2 rebooted at 2030-01-06 12:00:00 UTC without a clean shutdown';
    expect(await cluster.alerts()).toMatchObject([{ id: 'host-rebooted:h2', text }]);
    expect(findingsOf(cluster.node, cluster.nowMs, cluster.leases)).toMatchObject([{ text }]);
    expect(statusOf(cluster.node, cluster.nowMs, cluster.leases).ok).toBe(true);
    expect(await cluster.notes('h2')).toEqual(['rebooted']);
    cluster.nowMs += 61 * minuteMs;
    expect([await cluster.alerts(), await cluster.notes('h2')]).toEqual([[], []]);
  });

  it('and its acknowledgment are seen although no host has changed', async () => {
    const cluster = await BootCluster.create(3);
    const hosts = cluster.node.hosts();
    cluster.node.hosts = () => hosts;
    expect(await cluster.notes('h2')).toEqual([]);
    await cluster.boot('h2');
    expect(await cluster.notes('h2')).toEqual(['rebooted']);
    await cluster.run('host/ack', { host: 'h2' });
    expect(await cluster.notes('h2')).toEqual([]);
  });

  it('of a host with volatile secrets is an alert until it is acknowledged', async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    await cluster.boot('h2', { isClean: true });
    cluster.nowMs += 600 * minuteMs;
    expect(await cluster.alerts()).toMatchObject([
      {
        text: expect.stringContaining('after a clean shutdown'),
        todo: expect.stringContaining('its next reboot disables it'),
      },
    ]);
    expect(await cluster.run('host/ack', { host: 'h2' })).toMatchObject({
      plan: ['acknowledge 1 reboot of h2'],
    });
    expect(await cluster.alerts()).toEqual([]);
    expect(await cluster.run('host/ack', { host: 'h2' })).toMatchObject({ hash: null, plan: [] });
  });

  it('shares an alert with those of the next ten minutes, and `alert ack` covers all their hosts', async () => {
    const cluster = await BootCluster.create(4, 'volatile');
    for (const name of ['h2', 'h3', 'h4']) {
      await cluster.boot(name, { isClean: name === 'h2' });
      cluster.nowMs += 6 * minuteMs;
    }
    expect(await cluster.alerts()).toMatchObject([
      { id: 'host-rebooted:h2', text: expect.stringMatching(/^h2 and h3 .*, h3 without a clean/) },
      { id: 'host-rebooted:h4' },
    ]);
    await cluster.run('alert/ack', { id: 'host-rebooted:h2' });
    expect(await alertIds(cluster)).toEqual(['host-rebooted:h4']);
    for (const name of ['h3', 'h4']) await cluster.boot(name);
    expect([await cluster.notes('h3'), await cluster.notes('h4')]).toEqual([
      ['rebooted'],
      ['disabled'],
    ]);
  });

  it('of several hosts in a power cut names each host once', async () => {
    const cluster = await BootCluster.create(3);
    for (const name of ['h2', 'h3']) await cluster.boot(name);
    expect(await cluster.alerts()).toMatchObject([
      { text: expect.stringMatching(/^h2 and h3 rebooted .* UTC, each without a clean shutdown$/) },
    ]);
  });

  it('is expected once during `host drain --until-boot`', async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    await cluster.run('host/drain', { host: 'h2', untilBoot: true });
    await cluster.boot('h2');
    expect(await cluster.alerts()).toEqual([]);
    const events = cluster.node.eventList.filter(({ text }) => text.includes('rebooted'));
    expect(events).toMatchObject([{ kind: 'host.rebooted', severity: 'info' }]);
    await cluster.boot('h2');
    expect(await alertIds(cluster)).toEqual(['host-rebooted:h2']);
  });

  it('is expected within `env set reboots`, but only after a clean shutdown', async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    await expect(cluster.run('env/set', { key: 'reboots', value: 'soon' })).rejects.toThrow(
      'time range',
    );
    await cluster.run('env/set', { key: 'reboots', value: 'Sun 11:00-13:00' });
    await cluster.boot('h2', { isClean: true });
    expect(await cluster.alerts()).toEqual([]);
    await cluster.boot('h2');
    for (let count = 0; count < 20; count++) await cluster.boot('h2', { isClean: true });
    expect(await cluster.notes('h2')).toEqual(['rebooted']);
    cluster.nowMs += 90 * minuteMs;
    await cluster.boot('h2', { isClean: true });
    expect(await cluster.notes('h2')).toEqual(['disabled']);
  });
});

describe('two unacknowledged reboots', () => {
  it('disable a host until `host ack`, which allows exactly one more', async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    expect(await cluster.refusal(await cluster.boot('h2'))).toBeNull();
    const boot = await cluster.boot('h2');
    expect([boot.votes.size, await cluster.refusal(boot)]).toEqual([
      0,
      expect.stringMatching(/^h2 is disabled .* after 2 unexpected reboots.*trellis host ack h2/),
    ]);
    expect(await alertIds(cluster)).toEqual(['host-disabled:h2']);
    expect(statusOf(cluster.node, cluster.nowMs, cluster.leases).differences).toContainEqual(
      expect.stringContaining('alert host-disabled:h2'),
    );
    await cluster.run('host/ack', { host: 'h2' });
    await cluster.ask(boot);
    expect(await cluster.refusal(boot)).toBeNull();
    expect(await cluster.refusal(await cluster.boot('h2'))).toBeNull();
    expect(await cluster.refusal(await cluster.boot('h2'))).toContain('disabled');
  });

  it('count even if the host denies them', async () => {
    const cluster = await BootCluster.create(4, 'volatile');
    await cluster.boot('h4');
    await cluster.boot('h4');
    cluster.node.setFact(bootsTopic, 'h4', { v: 1, key: '', entries: {} });
    expect(cluster.withheld('h4')).toContain('disabled');
  });

  it('do not disable a host that has no volatile secrets, or had none at the time', async () => {
    const cluster = await BootCluster.create(3, 'persistent');
    for (const name of ['h2', 'h2']) await cluster.boot(name);
    await cluster.addSecret('volatile');
    for (const name of ['h1', 'h1', 'h2']) await cluster.boot(name);
    expect([cluster.withheld('h1'), cluster.withheld('h2')]).toEqual([null, null]);
  });

  it('are not counted later by a voter that was offline at the time', async () => {
    const cluster = await BootCluster.create(4, 'persistent');
    cluster.voters = ['h1', 'h2'];
    const boot = await cluster.boot('h4');
    await cluster.addSecret('volatile');
    cluster.voters = ['h1', 'h2', 'h3'];
    await cluster.ask(boot);
    await cluster.boot('h4');
    expect(cluster.withheld('h4')).toBeNull();
  });

  it('do not drain the first host that returns from a power failure', async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    for (const name of ['h2', 'h2']) await cluster.boot(name);
    cluster.node.host('h3').liveness = 'dead';
    expect(drainsDisabledHosts(cluster.node)).toBe(true);
    cluster.node.host('h1').liveness = 'dead';
    expect(cluster.withheld('h2')).toContain('disabled');
    expect(drainsDisabledHosts(cluster.node)).toBe(false);
  });

  it.each([
    [2, 1],
    [5, 1],
    [6, 2],
  ])('of %i hosts drain at most %i, and only withhold secrets from more', async (size, most) => {
    const cluster = await BootCluster.create(size, 'volatile');
    for (let count = 1; count < Math.min(size, 4); count++) {
      const name = `h${count + 1}`;
      await cluster.boot(name);
      await cluster.boot(name);
      expect(cluster.withheld(name)).toContain('disabled');
      expect(drainsDisabledHosts(cluster.node)).toBe(count <= most);
    }
  });
});
