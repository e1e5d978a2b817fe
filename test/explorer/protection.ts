/**
 * The Protection check: if any host still calls a project protected a minute after the last step, its primary loses
 * power, with its whole site if the project is said to survive that. All of its services must then run again without a
 * command.
 */
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import type { Client } from './client.ts';
import { powerOff } from './faults.ts';
import { outputOf } from './operator.ts';
import { untilRecovered, servicesDown } from './recovery.ts';
import type { Run } from './run.ts';
import { Violation } from './state.ts';
import type { Protection } from '../../daemon/answers/protection.ts';

const reportedWithinMs = 60_000;
const failoverMsMax = 60_000;

export async function checkProtection(run: Run): Promise<void> {
  const { cluster, state, operator } = run;
  await Promise.all(run.background);
  await run.wait(Math.max(0, run.changedMs + reportedWithinMs - cluster.nowMs()));
  const claims = new Map<Client, readonly Protection[]>();
  for (const client of run.clients)
    claims.set(client, client.isServed ? await claimsOf(run, client) : []);
  const claimed = run.clients.filter((client) => claims.get(client)!.length > 0);
  const primaryOf = ({ project }: Client): string | undefined => state.primaries.get(project);
  const lost = state.hosts.find(({ name }) => claimed[0] && name === primaryOf(claimed[0]));
  if (lost === undefined) return;
  const affected = claimed.filter((client) => primaryOf(client) === lost.name);
  const isSiteLost = affected.every((client) =>
    claims.get(client)!.some(({ survivesSite }) => survivesSite),
  );
  const hosts = isSiteLost
    ? state.members(lost.env).filter(({ site, isOn }) => isOn && site === lost.site)
    : [lost];
  // A migration that the operator broke fails on every host.
  const broken: string[] = [];
  for (const { project } of affected)
    for (const { name } of await servicesDown(run, lost.name, project.name))
      if (name === `${project.name}-migrate`) broken.push(name);
  const names = hosts.map(({ name }) => name).join(', ');
  run.print(`${names}: power off, because the projects there are called protected`);
  run.unsettledUntilMs = Number.POSITIVE_INFINITY;
  await powerOff(run, hosts);
  for (const client of affected) {
    const others = state.usable(lost.env).filter((one) => one.isIsolated === lost.isIsolated);
    const asked = others[0]?.name;
    const problem =
      asked === undefined
        ? 'no other host is left'
        : await untilRecovered(run, client, asked, failoverMsMax, broken);
    if (problem === null) continue;
    const status = asked === undefined ? '' : `\n${outputOf(await operator.run(asked, 'status'))}`;
    const claim = `${client.project.name} was called protected, but after the loss of ${names}`;
    throw new Violation('Protection', `${claim}, ${problem}${status}`);
  }
  run.unsettledUntilMs = cluster.nowMs();
}

/** Returns the verdicts of the hosts that call the project protected. */
async function claimsOf(
  { state, operator }: Run,
  { project }: Client,
): Promise<readonly Protection[]> {
  const claims: Protection[] = [];
  for (const host of state.usable(state.envOf(project))) {
    const { protection = [] } = (await operator.query<StatusAnswer>(host.name, 'status')) ?? {};
    claims.push(
      ...protection.filter((one) => one.project === project.name && one.state === 'protected'),
    );
  }
  return claims;
}
