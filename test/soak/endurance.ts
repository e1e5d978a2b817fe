/** `npm run soak -- --endurance`: applies random faults to a complete deployment under load. See README.md. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { eventually, measureFor } from '../await.ts';
import { SimRandom } from '../sim/sim-random.ts';
import { WriteLoad } from '../testbed/write-load.ts';
import { Deployment, patiently, production, staging } from './deployment.ts';
import type { SoakHost } from './host.ts';
import { Schedule, type Kind } from './schedule.ts';
import { firstOverlap, trendsOf, type Trend, type Usage } from './verdicts.ts';

/** A replica may take over if it is at most this far behind; see reference/storage.md. */
const lostMsMax = 10_000;
const logDir = 'dist/soak';
type Samples = ReadonlyMap<SoakHost, Usage[]>;

interface Plan {
  readonly random: SimRandom;
  readonly schedule: Schedule;
  readonly minutes: number;
}

function say(text: string): void {
  console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);
}

async function inject(
  { random }: Plan,
  deployment: Deployment,
  load: WriteLoad,
  kind: Kind,
  victim: SoakHost,
): Promise<void> {
  const { cluster } = deployment;
  const hold = (): Promise<void> => measureFor(random.between(5_000, 40_000));
  const survive = async (): Promise<void> => {
    await hold();
    await load.waitForWrites(1);
    await deployment.untilServing(deployment.entry);
  };
  switch (kind) {
    case 'power cut':
      await victim.powerCut();
      await survive();
      return victim.boot();
    case 'partition':
      await cluster.bed.switch.partition([
        [victim.index],
        [...production, staging].filter((index) => index !== victim.index),
      ]);
      await survive();
      return cluster.bed.switch.healAll();
    case 'full disk':
      await victim.fillDisk();
      await survive();
      return victim.freeDisk();
    case 'rollout':
      return deployment.rollOut();
    case 'upgrade':
      return deployment.upgrade();
  }
}

/** Runs one event, waits for the cluster to recover without help, and returns the new primary. */
async function runEvent(
  plan: Plan,
  deployment: Deployment,
  load: WriteLoad,
  kind: Kind,
  primary: number,
): Promise<number> {
  const { random, schedule } = plan;
  const victim = deployment.hosts[schedule.victim(kind, primary)]!;
  const isPlanned = kind === 'rollout' || kind === 'upgrade';
  deployment.entry = random.pick(production.filter((index) => index !== victim.index));
  // A session through the victim would wait for the client's own timeout, which is no pause of the database.
  deployment.bank.reconnect();
  await load.waitForWrites(20);
  const roles = `the primary is h${primary + 1}; the writer uses h${deployment.entry + 1}`;
  say(`${kind}${isPlanned ? '' : ` on ${victim.name}`}; ${roles}`);
  const startMs = Date.now();
  await inject(plan, deployment, load, kind, victim);
  const next = await deployment.untilRecovered();
  await load.waitForWrites(1);

  const beats = deployment.hosts.flatMap((host) => host.takeHeartbeats());
  assert(
    beats.some(({ host }) => host === `h${next + 1}`),
    'the primary sent no heartbeat',
  );
  assert.equal(firstOverlap(beats), undefined, 'the project ran on two hosts at once');
  const gapMs = load.longestGapMs(startMs);
  const lost = await load.takeLost(next);
  const lostMs = (lost.at(-1)?.acknowledgedMs ?? 0) - (lost[0]?.acknowledgedMs ?? 0);
  say(`  longest pause ${gapMs} ms; lost ${lost.length} writes, which span ${lostMs} ms`);
  assert(
    lost.length === 0 || (!isPlanned && victim.index === primary),
    'a healthy primary lost writes',
  );
  assert(
    lostMs <= lostMsMax &&
      lost.every(({ acknowledgedMs }) => acknowledgedMs >= startMs - lostMsMax),
    'lost more than the last writes before the failover',
  );
  await deployment.bank.checkIntegrity();
  await deployment.bank.compactHistory();
  await deployment.compareReplicas();
  await deployment.discardQuarantined();
  return next;
}

function allTrends(samples: Samples): readonly (Trend & { readonly host: string })[] {
  return [...samples].flatMap(([host, usage]) =>
    trendsOf(usage).map((trend) => ({ host: host.name, ...trend })),
  );
}

async function soak(
  plan: Plan,
  deployment: Deployment,
  load: WriteLoad,
  samples: Samples,
): Promise<void> {
  let primary = await deployment.untilRecovered();
  for (const kind of plan.schedule.events(Date.now() + plan.minutes * 60_000)) {
    primary = await runEvent(plan, deployment, load, kind, primary);
    for (const [host, usage] of samples) usage.push(await host.usage());
  }
  assert.match(await deployment.trellis('backup ls'), /bank/, 'no scheduled backup was made');
  // A scheduled backup may be holding the repository's lock. After a power cut, that lock expires in 30 minutes.
  const untilUnlocked = { ...patiently, withinMs: 35 * 60_000 };
  say(await eventually(() => deployment.trellis('backup run bank'), patiently));
  say(await eventually(() => deployment.trellis('backup check offsite'), untilUnlocked));
  assert.deepEqual(
    allTrends(samples).filter(({ isLevel }) => !isLevel),
    [],
    'resource usage is still growing',
  );
  say(`passed, with ${load.writes.length} writes verified`);
}

async function saveLogs(host: SoakHost): Promise<void> {
  const { stdout } = await host.exec(
    'trellis status; trellis findings; journalctl -o short-precise -n 20000',
  );
  writeFileSync(`${logDir}/${host.name}.log`, stdout);
}

export async function endure(minutes: number, seed: string): Promise<void> {
  const random = new SimRandom(seed);
  const schedule = new Schedule(random, [...production, staging]);
  say(`setting up; seed ${seed}`);
  await using cleanup = new AsyncDisposableStack();
  const deployment = await Deployment.create(cleanup);
  const load = new WriteLoad(deployment.bank);
  const samples: Samples = new Map(deployment.hosts.map((host) => [host, []]));
  try {
    await soak({ random, schedule, minutes }, deployment, load, samples);
  } finally {
    console.table(allTrends(samples));
    mkdirSync(logDir, { recursive: true });
    for (const [{ name }, usage] of samples)
      writeFileSync(`${logDir}/${name}-usage.json`, JSON.stringify(usage, null, 2));
    await Promise.all(deployment.hosts.filter(({ isOn }) => isOn).map(saveLogs));
    say(`the hosts' logs and usage samples are in ${logDir}`);
    deployment.bank.disconnect();
    await load.stop();
  }
}
