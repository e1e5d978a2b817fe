/**
 * Partitions one host from the other two. Both sides accept edits, and the exclusive service continues on the side with
 * the quorum. After the partition heals, all hosts agree, and conflicting changes are listed until an operator picks a
 * value.
 */
import { beforeAll, expect, it } from 'vitest';
import type { ConflictRow } from '../../../daemon/answers/history.ts';
import type { HostRow } from '../../../daemon/answers/host.ts';
import { eventually } from '../../await.ts';
import type { TestCluster } from '../../testbed/cluster.ts';
import { counterImage, counterService, Tenures } from '../../testbed/counter.ts';
import { applyAndWait, sharedCluster } from '../../testbed/shared-cluster.ts';

const everywhere = [0, 1, 2];
let cluster: TestCluster;
let tenures: Tenures;
/** Index of the isolated host, which initially runs the exclusive service. */
let lone: number;
/** Index of a host on the other side. */
let other: number;

beforeAll(async () => {
  cluster = await sharedCluster();
  tenures = new Tenures(cluster.bed.hosts);
  await counterImage(cluster.bed.host(0));
  await applyAndWait(cluster, 0, `services:${counterService({ isStored: false })}\n`);
  await cluster.waitVoters(3);
  const [held] = await cluster.holders('service counter');
  lone = held?.index ?? 0;
  other = (lone + 1) % 3;
});

const conflicts = (index: number) => cluster.ask<ConflictRow[]>(index, 'conflicts/ls');
const shelfOf = async (index: number, host: string): Promise<string | undefined> =>
  (await cluster.ask<HostRow>(index, 'host/show', { host })).meta['shelf'];

/** Waits until all hosts give the same response, and returns it. */
const agreed = <T>(ask: (index: number) => Promise<T>, what: string): Promise<{ answer: T }> =>
  eventually(
    async () => {
      const answers = await Promise.all(everywhere.map(ask));
      for (const answer of answers) expect(answer).toEqual(answers[0]);
      return { answer: answers[0] as T };
    },
    { withinMs: 30_000, everyMs: 100, what },
  );

it('both sides accept edits, and the exclusive service stops on one side before it starts on the other', async () => {
  const before = tenures.look().at(-1);
  await cluster.bed.switch.partition([[lone], everywhere.filter((index) => index !== lone)]);
  await cluster.json(lone, ['host', 'set', 'h1', 'left=1', 'shelf=low']);
  await cluster.json(other, ['host', 'set', 'h1', 'right=1', 'shelf=high']);
  const next = await eventually(
    () => tenures.look().find(({ epoch }) => epoch > (before?.epoch ?? Infinity)),
    { withinMs: 30_000, everyMs: 50, what: 'the counter runs on the other side' },
  );
  expect(next.host).not.toBe(before?.host);
  tenures.expectNoOverlap();
});

it('after the partition heals, all hosts have the edits of both sides and agree on conflicting values', async () => {
  await cluster.bed.switch.partition([]);
  await cluster.waitReady(3);
  const { answer } = await agreed(async (index) => {
    const { meta } = await cluster.ask<HostRow>(index, 'host/show', { host: 'h1' });
    expect(meta).toMatchObject({ left: '1', right: '1' });
    return meta;
  }, 'one h1 everywhere');
  const listed = await agreed(async (index) => {
    const rows = await conflicts(index);
    expect(rows).toHaveLength(1);
    return rows;
  }, 'one conflict everywhere');
  const [conflict] = listed.answer;
  expect(conflict?.values.map(({ value }) => value).toSorted()).toEqual(['high', 'low']);
  expect(conflict?.values.find(({ inForce: active }) => active)?.value).toBe(answer['shelf']);

  const picked = conflict?.values.find(({ inForce: active }) => !active);
  await cluster.json(other, ['conflicts', 'pick', conflict?.id ?? '', String(picked?.n), '--wait']);
  expect((await agreed(conflicts, 'no conflict anywhere')).answer).toEqual([]);
  for (const index of everywhere) expect(await shelfOf(index, 'h1')).toBe(picked?.value);
  tenures.expectNoOverlap();
});
