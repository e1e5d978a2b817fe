/**
 * Takes hosts out of service under PostgreSQL while no standby is current. Each case must end with all acknowledged
 * rows, a refusal, or a stopped service whose advice works.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import {
  DatabaseCluster,
  outdatedStandbyWaits,
  primaryWaitsForStandby,
} from '../testbed/database-cluster.ts';

const [h1, h2, h3] = [0, 1, 2];
const timeout = 400_000;
const failingReceive =
  '#!/bin/sh\n[ "$1" != receive ] && exec btrfs.real "$@"\necho "No space left on device" >&2\nexit 1\n';

describe.each([
  ['two hosts and a witness', 'witness'],
  ['three hosts', 'main'],
])('with %s', (_layout, thirdRole) => {
  let cluster: TestCluster;
  let database: DatabaseCluster;

  beforeAll(async () => {
    cluster = await TestCluster.create({ hosts: 3, roles: [['main'], ['main'], [thirdRole]] });
    database = new DatabaseCluster(cluster);
    await database.start();
  }, 400_000);

  afterAll(() => database?.destroy());

  // `data-safety.ci.test.ts` has these cases with a witness.
  if (thirdRole === 'main') {
    it(
      'the storage moves past an offline standby to the one that is current',
      { timeout },
      async () => {
        await database.waitInSync(h3);
        await database.outdateStandby();
        await cluster.json(h1, ['role', 'stop', 'main', '--host', 'h1', '--yes']);
        await database.waitHolder(h3);
        expect(await database.lostRows()).toEqual([]);
        await cluster.powerOn(h2);
        await cluster.json(h1, ['role', 'start', 'main', '--host', 'h1']);
        await database.moveHome();

        // From here on h3 cannot receive anything, so that h2 is the only standby that can become current.
        const host = cluster.bed.host(h3);
        host.writeFile('/run/btrfs', failingReceive, 0o755);
        await host.mustExec(
          'cp /usr/bin/btrfs /usr/bin/btrfs.real && mount --bind /run/btrfs /usr/bin/btrfs',
        );
        await database.waitInSync(h3, false);
      },
    );

    it('the primary keeps the storage until a standby is current', { timeout }, async () => {
      await primaryWaitsForStandby(database);
    });

    it('an outdated standby does not take over from a dead primary', { timeout }, async () => {
      await outdatedStandbyWaits(database);
    });
  }

  it(
    'the only current copy can be started on a host that has lost its role',
    { timeout },
    async () => {
      await database.outdateStandby();
      await cluster.json(h1, ['role', 'stop', 'main', '--host', 'h1', '--yes']);
      await cluster.bed.host(h1).powerCut();
      await cluster.powerOn(h1);
      const { command } = await eventually(
        async () => {
          const advice = await database.waitForAdvice(h1);
          return advice.command.includes('h1') && advice;
        },
        { withinMs: 60_000, everyMs: 500 },
      );
      await cluster.json(h1, [...command, '--yes', '--confirm', 'shop']);
      expect(await database.lostRows()).toEqual([]);
      await cluster.json(h1, ['role', 'start', 'main', '--host', 'h1']);
      await cluster.powerOn(h2);
      await database.moveHome();
    },
  );

  it(
    'the last host with the data of a removed project cannot be removed',
    { timeout },
    async () => {
      await cluster.json(h1, ['down', 'shop', '--yes']);
      await eventually(async () => (await database.holders()).length === 0, { withinMs: 60_000 });
      await cluster.json(h2, ['leave', '--yes']);
      expect(await database.refusal(h3, ['host', 'remove', 'h1', '--drain', '--yes'])).toContain(
        'shop',
      );
      await database.apply();
      expect(await database.lostRows()).toEqual([]);
      await cluster.admit(h2, ['main']);
      await cluster.login(h2);
      await cluster.waitVoters(3);
      await database.moveHome();
    },
  );

  it('the advice works after a parked primary has died and was removed', { timeout }, async () => {
    const beforePark = database.acknowledged().slice(0, -100);
    await cluster.json(h1, ['lease', 'park', 'shop']);
    await database.write(300);
    await cluster.bed.host(h1).powerCut();
    await database.waitForAdvice(h2);
    expect(await database.refusal(h2, ['host', 'remove', 'h1', '--yes'])).toContain('shop');
    await cluster.json(h2, ['host', 'remove', 'h1', '--yes', '--force']);
    expect(await database.refusal(h2, ['lease', 'unpark', 'shop'])).toContain(
      'lease force-active shop',
    );
    const { command } = await database.waitForAdvice(h3);
    expect(await database.holders()).toEqual([]);
    await cluster.json(h3, [...command, '--yes', '--confirm', 'shop']);
    expect((await database.lostRows()).filter((row) => beforePark.includes(row))).toEqual([]);
  });
});
