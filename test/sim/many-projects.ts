/**
 * Runs many databases with two standbys each on simulated machines in three sites, and then powers one host off permanently.
 *
 *   node test/sim/many-projects.ts HOSTS PROJECTS
 */
import assert from 'node:assert/strict';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { image } from '../explorer/projects.ts';
import { SimulatorThread } from './machines/thread.ts';

export interface Spread {
  /** The numbers of copies that projects have, before and after the loss. */
  readonly copies: readonly number[];
  readonly sites: readonly number[];
  /** The most copies on one host, divided by the average. */
  readonly largestShare: number;
  readonly lostCopies: number;
  readonly newCopies: number;
  /** The copies that disappeared from hosts that were not lost. */
  readonly movedCopies: number;
}

const range = (length: number): readonly number[] => Array.from({ length }, (_, index) => index);
const siteOf = (host: string): number => Number(host.slice(1)) % 3;

/** A larger file would be parsed in a worker thread, which is not simulated. */
const batchSize = 250;
const pathOf = (batch: number): string => `/root/batch${batch}.yaml`;

function desiredState(projects: readonly number[]): string {
  const section = (fields: (name: string) => string): string =>
    projects.map((index) => `  p${index}: { role: main, ${fields(`p${index}`)} }`).join('\n');
  return `apiVersion: trellis/v1
storage:
${section((name) => `path: /srv/${name}, driver: sync, exclusive: true, standbys: 2`)}
services:
${section((name) => `image: '${image}', follows: ${name}, mounts: { /data: data }`)}`;
}

/** Returns the complete copies as `project host`. */
function copiesIn(text: string): ReadonlySet<string> {
  const rows = JSON.parse(text.split('\n').at(-1)!) as readonly StorageRow[];
  return new Set(
    rows.flatMap(({ name, hosts }) =>
      hosts.flatMap(({ host, state, isInSync }) =>
        state === 'active' || (state === 'replica' && isInSync) ? `${name} ${host}` : [],
      ),
    ),
  );
}

export async function runManyProjects(hostCount: number, projects: number): Promise<Spread> {
  const hosts = range(hostCount).map((index) => `h${index + 1}`);
  const batches = [...Map.groupBy(range(projects), (index) => Math.floor(index / batchSize))];
  const list = 'h1: storage ls --json';
  const steps = [
    `h1: init --name acme --role main --meta dc=s${siteOf('h1')} --passphrase-file /root/pass`,
    ...hosts
      .slice(1)
      .flatMap((host) => [
        `h1: invite --role main --meta dc=s${siteOf(host)} --json`,
        `${host}: join`,
      ]),
    'h1: env set standby-timeout 10s',
    'wait: 15s',
    ...batches.map(([batch]) => `h1: apply -f ${pathOf(batch)} --no-push --yes`),
    'wait: 40s',
    list,
    `${hosts.at(-1)}: power off`,
    'wait: 45s',
    list,
  ];
  const files = {
    '/root/pass': 'vk7qa-m2xdw-9hrtz-c4bne',
    ...Object.fromEntries(batches.map(([batch, own]) => [pathOf(batch), desiredState(own)])),
  };
  await using thread = new SimulatorThread();
  const outputs = await thread.runScript({ hosts, files, steps });
  for (const { step, code, text } of outputs) assert.equal(code, 0, `${step}\n${text}`);
  const [before, listed] = outputs
    .filter(({ step }) => step === list)
    .map(({ text }) => copiesIn(text));
  const isLost = (copy: string): boolean => copy.endsWith(` ${hosts.at(-1)}`);
  const after = new Set([...listed!].filter((copy) => !isLost(copy)));
  const states = [before!, after].map((all) => [...all].map((copy) => copy.split(' ')));
  const ofProjects = states.flatMap((all) =>
    range(projects).map((index) =>
      all.flatMap(([name, host]) => (name === `p${index}` ? host! : [])),
    ),
  );
  const onHosts = states.flatMap((all) => [...Map.groupBy(all, ([, host]) => host).values()]);
  return {
    copies: [...new Set(ofProjects.map(({ length }) => length))],
    sites: [...new Set(ofProjects.map((all) => new Set(all.map(siteOf)).size))],
    largestShare: Math.max(...onHosts.map(({ length }) => length)) / ((3 * projects) / hostCount),
    lostCopies: [...before!].filter(isLost).length,
    newCopies: after.difference(before!).size,
    movedCopies: [...before!.difference(after)].filter((copy) => !isLost(copy)).length,
  };
}

if (import.meta.main)
  console.log(await runManyProjects(Number(process.argv[2]), Number(process.argv[3])));
