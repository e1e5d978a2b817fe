/**
 * Runs twelve unmodified public Compose projects on three hosts. Each container is compared with the one that Docker
 * Compose creates from the same file. The images are mocks that exit if anything the real application needs is missing.
 * Projects that use the same port run in separate rounds.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { TestCluster } from '../testbed/cluster.ts';
import { PublicProjects } from '../testbed/projects-proof.ts';
import { availableOf, type ProjectName } from '../testbed/public-projects.ts';

const rounds = (
  [
    ['uptime-kuma', 'umami', 'paperless', 'netbox'],
    ['linkwarden', 'nextcloud', 'penpot', 'n8n'],
    ['dockprom', 'zulip'],
    ['local', 'voting-app'],
  ] satisfies ProjectName[][]
)
  .map(availableOf)
  .filter((names) => names.length > 0);

let cluster: TestCluster;
let projects: PublicProjects;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3 });
  projects = await PublicProjects.bring(cluster, rounds.flat());
}, 240_000);

afterAll(() => cluster?.destroy());

describe.each(rounds.map((names) => ({ names, title: names.join(', ') })))(
  '$title',
  { timeout: 400_000 },
  ({ names }) => {
    const applied = new Map<ProjectName, Promise<unknown>>();

    // Apply the projects concurrently, as several users would.
    beforeAll(() => {
      for (const name of names) {
        const output = projects.apply(name);
        output.catch(() => undefined);
        applied.set(name, output);
      }
    });

    afterAll(async () => {
      await cluster.bed.switch.healAll();
      await cluster.waitReady(3);
      for (const name of names) await projects.takeAway(name);
    }, 180_000);

    it.each(names)(
      '%s runs as its file specifies, and a second apply changes nothing',
      async (name) => {
        await applied.get(name);
        expect(await projects.differences(name)).toEqual([]);
        expect(await projects.apply(name)).toContain('no changes needed');
      },
    );

    it('all projects fail over with their data when their host is disconnected', () =>
      projects.cutOff(names));
  },
);
