/**
 * The Protection check: if any host still calls a project protected a minute after the last step, its primary loses
 * power, and all of its services must then run again without a command.
 */
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import type { Client } from './client.ts';
import { powerOff } from './faults.ts';
import { outputOf } from './operator.ts';
import { untilRecovered } from './recovery.ts';
import type { Run } from './run.ts';
import { Violation } from './state.ts';

const reportedWithinMs = 60_000;
const failoverMsMax = 60_000;

export async function checkProtection(run: Run): Promise<void> {
  const { cluster, state, operator } = run;
  await Promise.all(run.background);
  await run.wait(Math.max(0, run.changedMs + reportedWithinMs - cluster.nowMs()));
  const claimed: Client[] = [];
  for (const client of run.clients)
    if (client.isServed && (await isCalledProtected(run, client))) claimed.push(client);
  const primaryOf = ({ project }: Client): string | undefined => state.primaries.get(project);
  const lost = state.hosts.find(({ name }) => claimed[0] && name === primaryOf(claimed[0]));
  if (lost === undefined) return;
  const affected = claimed.filter((client) => primaryOf(client) === lost.name);
  run.print(`${lost.name}: power off, because its projects are called protected`);
  run.unsettledUntilMs = Number.POSITIVE_INFINITY;
  await powerOff(run, [lost]);
  for (const client of affected) {
    const others = state.usable(lost.env).filter((one) => one.isIsolated === lost.isIsolated);
    const asked = others[0]?.name;
    const problem =
      asked === undefined
        ? 'no other host is left'
        : await untilRecovered(run, client, asked, failoverMsMax);
    if (problem === null) continue;
    const status = asked === undefined ? '' : `\n${outputOf(await operator.run(asked, 'status'))}`;
    const claim = `${client.project.name} was called protected, but after the loss of ${lost.name}`;
    throw new Violation('Protection', `${claim}, ${problem}${status}`);
  }
  run.unsettledUntilMs = cluster.nowMs();
}

async function isCalledProtected({ state, operator }: Run, { project }: Client): Promise<boolean> {
  for (const host of state.usable(state.envOf(project))) {
    const { protection = [] } = (await operator.query<StatusAnswer>(host.name, 'status')) ?? {};
    if (protection.some((one) => one.project === project.name && one.state === 'protected'))
      return true;
  }
  return false;
}
