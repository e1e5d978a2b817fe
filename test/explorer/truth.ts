/**
 * The Truth check: every host reports a database that the client could not use for a minute, no connected host reports
 * one that it could use, and the displayed lag of a replica is not below the true one.
 */
import type { Finding } from '../../daemon/answers/finding.ts';
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { checkAdvice } from './advice.ts';
import type { Client } from './client.ts';
import { outputOf } from './operator.ts';
import type { Run } from './run.ts';
import { Violation, type HostState } from './state.ts';

const reportedWithinMs = 60_000;
/** The accuracy that the manual gives for the lag, and one step of a slow daemon's timers. */
const lagMarginMs = 3_500;
/** A raised alert must still be there after this time. */
const recheckMs = 10_000;

export async function checkStatus(run: Run): Promise<void> {
  const { cluster, state, operator } = run;
  await Promise.all(run.background);
  const beganMs = cluster.nowMs();
  for (const delayMs of [reportedWithinMs, recheckMs]) {
    await run.wait(delayMs);
    for (const client of run.clients) await checkProject(run, client, beganMs);
    if (run.clients.every(({ isServed }) => isServed)) break;
  }
  const [host] = state.usable('prod');
  if (host !== undefined)
    await checkAdvice(run, host, (await operator.query<Finding[]>(host.name, 'findings')) ?? []);
}

async function checkProject(run: Run, client: Client, beganMs: number): Promise<void> {
  const { state, operator } = run;
  const env = state.envOf(client.project);
  const name = `${client.project.name}-db`;
  const isConnected = state
    .members(env)
    .every((one) => !one.isOn || (one.hasDaemon && !one.isIsolated));
  for (const host of state.usable(env)) {
    const status = await operator.query<StatusAnswer>(host.name, 'status');
    const row = status?.services.find((one) => one.name === name);
    if (status === null || row?.enabled !== true) continue;
    const finding = status.findings?.find(({ down }) => down?.includes(name));
    const hasAlert = finding?.objects.some(({ kind }) => kind === 'alert') === true;
    const isReported =
      !status.ok && row.state === 'down' && finding?.severity === 'bad' && hasAlert;
    const isOut = run.cluster.nowMs() - Math.max(client.servedMs, beganMs) >= reportedWithinMs;
    const isSteady = run.cluster.nowMs() - client.interruptedMs >= recheckMs;
    const output = outputOf(await operator.run(host.name, 'status'));
    if (isOut && !isReported)
      throw new Violation('Truth', `${name} is down, but ${host.name} says:\n${output}`);
    if (isSteady && isConnected && row.state === 'down')
      throw new Violation('Truth', `${name} works, but ${host.name} says:\n${output}`);
    if (isSteady) await checkLag(run, client, host);
  }
}

async function checkLag(run: Run, { project, writes }: Client, host: HostState): Promise<void> {
  const askedMs = run.cluster.nowMs();
  const rows = await run.operator.query<StorageRow[]>(host.name, 'storage ls');
  for (const copy of rows?.find(({ name }) => name === project.name)?.hosts ?? []) {
    if (copy.state !== 'replica' || !copy.isAlive || copy.lagMs === null) continue;
    const lagMs = writes.lagMs((await run.cluster.readDisk(copy.host)).writes, askedMs);
    if (lagMs > copy.lagMs + lagMarginMs)
      throw new Violation(
        'Truth',
        `${host.name} shows ${project.name} on ${copy.host} ${copy.lagMs} ms behind, but it is ${Math.round(lagMs)} ms behind`,
      );
  }
}
