/** Runs public Compose files on minimal Debian machines that were set up only by the one-line join command. */
import { afterAll, beforeAll, it } from 'vitest';
import { BareCluster } from '../testbed/bare-cluster.ts';
import { machines, type Machine } from '../testbed/machines.ts';
import { PublicProjects } from '../testbed/projects-proof.ts';

const plainDebian = machines.find(({ suite }) => suite === 'trixie');
let cluster: BareCluster;

beforeAll(async () => {
  cluster = await BareCluster.join({ hosts: 3, machine: plainDebian as Machine });
}, 1_800_000);

afterAll(() => cluster?.destroy());

it('runs public Compose files unchanged on minimal hosts, and fails them over when their host is disconnected', async () => {
  const names = ['uptime-kuma', 'umami'] as const;
  const projects = await PublicProjects.bring(cluster, names);
  for (const name of names) await projects.apply(name);
  await projects.cutOff(names);
}, 600_000);
