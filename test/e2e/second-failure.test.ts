/** Both servers fail in turn under PostgreSQL. The first command that `status` suggests must bring the project back. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { DatabaseCluster } from '../testbed/database-cluster.ts';

const timeout = 400_000;
const [h1, h2, witness] = [0, 1, 2];
let cluster: TestCluster;
let database: DatabaseCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: [['main'], ['main'], ['witness']] });
  database = new DatabaseCluster(cluster);
  await database.start();
}, timeout);

afterAll(() => database?.destroy());

async function status(index: number): Promise<string> {
  return (await cluster.trellis(index, ['status'])).stdout;
}

async function failInTurn(first: number, second: number): Promise<void> {
  const name = `h${first + 1}`;
  await database.waitInSync(first);
  await cluster.json(witness, ['lease', 'switch', 'shop', '--to', name, '--yes']);
  await database.waitInSync(second);
  const earlier = database.acknowledged().length;
  await database.write();
  await cluster.bed.host(first).powerCut();
  const onFirst = new Set(database.acknowledged().slice(earlier));
  await database.waitHolder(second);
  await database.write();
  await cluster.bed.host(second).powerCut();
  await cluster.powerOn(first);

  // Until the host has reported its data, the advice is to wait for it.
  const advice = await eventually(
    async () => {
      const text = await status(first);
      if (!text.includes(`is on ${name}: `)) throw new Error(text);
      return text;
    },
    { withinMs: 120_000, everyMs: 1_000 },
  );
  const command = /`trellis ([^`]+)`/.exec(advice)![1]!.split(' ');
  const result = await cluster.trellis(first, [...command, '--yes', '--confirm', 'shop']);
  const output = `${result.stdout}${result.stderr}`;
  expect(result.code, `${advice}\n${output}`).toBe(0);
  expect(output).toMatch(new RegExp(`starts from the data on ${name}: .*last updated at .* ago`));
  expect((await database.lostRows()).filter((row) => onFirst.has(row))).toEqual([]);

  await cluster.powerOn(second);
  await database.waitInSync(second);
  const lines = (await status(witness)).split('\n');
  expect(lines.filter((line) => line.includes('quarantined'))).toEqual([
    'shop: some data is quarantined; see `trellis storage quarantined`',
  ]);
}

describe.each(['snapshots', 'rsync'])(
  'with %s, the project starts on the copy that is left',
  (to) => {
    beforeAll(
      () => cluster.json(witness, ['storage', 'convert', 'shop', '--to', to, '--yes']),
      timeout,
    );

    it('after h1 and then h2 have failed', { timeout }, () => failInTurn(h1, h2));
    it('after h2 and then h1 have failed', { timeout }, () => failInTurn(h2, h1));
  },
);
