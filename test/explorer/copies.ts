/** The Copies check: a project has three copies, or one on each host of a smaller role, in as many sites as possible. */
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import type { Client } from './client.ts';
import type { Run } from './run.ts';
import { copiesPerProject, largeLayouts } from './setup.ts';

/** Returns those of the hosts whose disks have all of the project's writes. */
export async function hostsWithAllWrites(
  run: Run,
  { writes }: Client,
  hosts: readonly string[],
): Promise<readonly string[]> {
  const found: string[] = [];
  for (const name of hosts)
    if (writes.isOnDisks((await run.cluster.readDisk(name)).writes)) found.push(name);
  return found;
}

/** Returns null once the project has its copies on some of these hosts, and on no more, or else what is wrong. */
export async function untilCopiesAreSpread(
  run: Run,
  client: Client,
  hosts: readonly string[],
  limitMs: number,
): Promise<string | null> {
  const untilMs = run.cluster.nowMs() + limitMs;
  for (;;) {
    const problem = await problemOf(run, client, hosts);
    if (problem === null || run.cluster.nowMs() >= untilMs) return problem;
    await run.wait(250);
  }
}

async function problemOf(
  run: Run,
  client: Client,
  hosts: readonly string[],
): Promise<string | null> {
  const { name } = client.project;
  const rows = await run.operator.query<StorageRow[]>(hosts[0]!, 'storage ls');
  const listed = (rows?.find((row) => row.name === name)?.hosts ?? []).flatMap(
    ({ host, state, hasFiles }) =>
      state === 'unknown' || (state === 'absent' && hasFiles === null) ? [] : host,
  );
  const complete = await hostsWithAllWrites(run, client, listed);
  if (listed.length !== copiesPerProject || complete.length !== copiesPerProject)
    return `${name} has copies on ${listed.join()}, and all writes on ${complete.join()}`;
  const sitesOf = (names: readonly string[]): number =>
    new Set(names.map((one) => run.state.host(one)?.site)).size;
  return sitesOf(listed) < Math.min(copiesPerProject, sitesOf(hosts))
    ? `the copies of ${name} on ${listed.join()} are in too few sites`
    : null;
}

/** Lets the generator aim at standbys. */
export async function findCopies({ state, operator }: Run): Promise<void> {
  const [host] = state.usable('prod');
  if (host === undefined || !largeLayouts.some((one) => one === state.setup.layout)) return;
  const rows = await operator.query<StorageRow[]>(host.name, 'storage ls');
  state.copies = rows?.find(({ name }) => name === 'shop')?.hosts.map((one) => one.host) ?? [];
}
