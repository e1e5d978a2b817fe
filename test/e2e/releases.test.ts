/**
 * From the first release and from the previous one to this one, host by host, and back, with people at work meanwhile on the host that is still old.
 * Nothing that runs is made anew unless somebody asked for it, and nothing that was written is lost.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { layOut } from '../../bootstrap/build.ts';
import type { ApplyAnswer } from '../../daemon/operations/desired/desired-answers.ts';
import { eventually } from '../await.ts';
import { BundledCluster, layOutCommit, releasedCommits } from '../testbed/bundled-cluster.ts';
import { webImage } from '../testbed/image.ts';
import { Testbed } from '../testbed/testbed.ts';

const indexes = [0, 1, 2] as const;
const versions = { old: '0.0.1-old', new: '0.0.2-this' } as const;
type Release = keyof typeof versions;

const desired = (more = ''): string => `apiVersion: trellis/v1
roles: { web: {}, other: {} }
storage:
  notes: { role: web, path: /srv/notes }
services:
  site:
    role: web
    image: demo/site:1
    count: { perHost: { min: 1, max: 1 } }
    ports: [{ name: http, container: 80 }]
    health: { tcp: { port: http } }
    env: { DB: '{{services.notes.host}}' }
    resources: { memory: 64MiB }
    stopGrace: 1s
  notes: { role: web, image: demo/site:1, follows: notes, stopGrace: 1s }
${more}`;
const extra = `  more: { role: web, image: demo/site:1, stopGrace: 1s }
`;

let dir: string;
let cluster: BundledCluster;
/** Commit of the old release. */
let oldCommit: string;

const bundle = (release: Release): string =>
  path.join(dir, release === 'old' ? oldCommit : release);

beforeAll(async () => {
  dir = mkdtempSync('/var/tmp/trellis-releases-');
  mkdirSync(bundle('new'));
  await layOut(bundle('new'), versions.new);
}, 600_000);

afterAll(() => rmSync(dir, { recursive: true, force: true }));

async function startCluster(commit: string | undefined): Promise<void> {
  if (commit === undefined) throw new Error('test/releases.txt names no commit');
  oldCommit = commit;
  mkdirSync(bundle('old'));
  await layOutCommit(commit, bundle('old'), versions.old);
  cluster = new BundledCluster(
    await Testbed.create({ hosts: 3, engines: true, hasTrellis: false }),
  );
  for (const index of indexes) await cluster.lead(index, bundle('old'));
  await cluster.found(['web']);
  for (const index of [1, 2]) await cluster.join(index, ['web']);
  await cluster.waitReady(3);
  for (const index of [1, 2]) await cluster.login(index);
  await webImage(cluster.bed.host(0), 'demo/site:1', 'as it was');
  await cluster.mustApply(0, desired());
}

/** Identifiers of the containers that run, by host and name, without those of `except`. */
async function running(except: readonly string[] = []): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const index of indexes) {
    const format = '{{.Label "trellis.service"}} {{.Names}} {{.ID}}';
    const { stdout } = await cluster.bed.host(index).docker(['ps', '--format', format]);
    for (const line of stdout.trim().split('\n')) {
      const [service = '', name = '', id = ''] = line.split(' ');
      if (id !== '' && !except.includes(service)) found[`h${index + 1} ${name}`] = id;
    }
  }
  return found;
}

/** Keys of `running` for the containers on this host that were started beside their predecessors. */
async function onSecondAddress(index: number): Promise<string[]> {
  const filter = ['--filter', 'label=trellis.place', '--format', `h${index + 1} {{.Names}}`];
  const { stdout } = await cluster.bed.host(index).docker(['ps', ...filter]);
  return stdout.split('\n').filter(Boolean);
}

async function change(index: number, release: Release): Promise<void> {
  await cluster.lead(index, bundle(release));
  await cluster.signalDaemon(index, 'TERM');
  await cluster.startDaemon(index);
  await cluster.login(index);
  await cluster.replaceGuard(index, 'TERM');
  expect(await cluster.json(index, ['info'])).toMatchObject({ version: versions[release] });
  await cluster.waitReady(3);
}

async function allIsWell(): Promise<void> {
  for (const index of indexes) await cluster.waitAsDesired(index);
}

/** While a daemon restarts slowly, another host runs a second instance of its services, and stops it a few seconds later. */
async function expectSameContainers(before: Record<string, string>): Promise<void> {
  await eventually(async () => Object.keys(await running()).every((key) => key in before), {
    withinMs: 60_000,
    everyMs: 500,
    what: 'temporary instances to stop',
  });
  expect(await running(), indexes.map((one) => cluster.log(one)).join('\n')).toEqual(before);
}

/** Index of the host that runs the notes. */
async function notes(): Promise<number> {
  const [row] = await cluster.ps(0, 'notes');
  const index = indexes.find((one) => `h${one + 1}` === row?.host);
  if (index === undefined) throw new Error('the notes run nowhere');
  return index;
}

const note = '/srv/notes/kept';
const released = releasedCommits();

describe.each([
  ['first', released.at(0)],
  ['previous', released.at(-1)],
])('from the %s release', (release, commit) => {
  let before: Record<string, string>;

  beforeAll(() => startCluster(commit), 600_000);
  afterAll(() => cluster?.destroy());

  test(
    'hosts are upgraded one by one without recreating a container',
    { timeout: 600_000 },
    async () => {
      await allIsWell();
      cluster.bed.host(await notes()).writeFile(note, 'written under the old release\n');
      before = await running();
      expect(Object.keys(before)).toHaveLength(4);
      for (const index of [0, 1]) {
        await change(index, 'new');
        await allIsWell();
        await expectSameContainers(before);
      }
    },
  );

  test(
    'commands on the host that is still old do what was asked, and nothing else',
    { timeout: 600_000 },
    async () => {
      const old = 2;
      const same = (await cluster.apply(old, desired())).data as ApplyAnswer;
      expect([same.hash, same.plan?.steps]).toEqual([null, []]);
      await cluster.mustApply(old, desired(extra));
      await cluster.json(old, ['service', 'restart', 'more', '--wait']);
      await cluster.json(old, ['role', 'add', 'other', '--host', 'h1', '--wait']);
      await allIsWell();
      expect(await running(['more'])).toEqual(before);
      // Instances of the drained host come back; the others are left as they are.
      const kept = await notes();
      const name = `h${[0, 1].filter((index) => index !== kept)[0]! + 1}`;
      await cluster.json(old, ['host', 'drain', name, '--wait']);
      await cluster.json(old, ['host', 'undrain', name, '--wait']);
      await allIsWell();
      const others = (all: Record<string, string>) =>
        Object.fromEntries(Object.entries(all).filter(([key]) => !key.startsWith(name)));
      expect(others(await running(['more']))).toEqual(others(before));
      before = await running();
    },
  );

  test(
    'the last host is upgraded, then all go back: everything runs on, and nothing is lost',
    { timeout: 900_000 },
    async () => {
      await change(2, 'new');
      await allIsWell();
      await expectSameContainers(before);
      for (const index of indexes) {
        // The first release has one address per instance, and recreates a container that a rolling update gave another one.
        const recreated = release === 'first' ? await onSecondAddress(index) : [];
        await change(index, 'old');
        await allIsWell();
        for (const key of recreated)
          before[key] = await eventually(
            async () => {
              const id = (await running())[key];
              return id !== before[key] && id;
            },
            { withinMs: 30_000, everyMs: 250, what: `${key} to be recreated` },
          );
        await expectSameContainers(before);
      }
      const host = cluster.bed.host(await notes());
      expect(await host.mustExec(['cat', note])).toBe('written under the old release\n');
      await eventually(
        async () => (await cluster.ps(2)).every(({ state }) => state === 'running'),
        {
          withinMs: 30_000,
          what: 'everything runs',
        },
      );
    },
  );
});
