/** Cuts the power of the host that deploys, and holds the Deployment check: after the recovery, every deployment ends. */
import type { HistoryRow } from '../../daemon/answers/history.ts';
import type { DeploymentRow } from '../../daemon/answers/deployment.ts';
import { powerOff } from './faults.ts';
import type { Run } from './run.ts';
import { Violation } from './state.ts';
import type { Phase } from './steps.ts';

const pollMs = 250;
const waitMsMax = 45_000;

/** Waits until the newest deployment of `shop` is in a phase, and powers its host off. Returns false if it never is. */
export async function cutDeployer(run: Run, phase: Phase): Promise<boolean> {
  const { cluster, state } = run;
  for (
    const untilMs = cluster.nowMs() + waitMsMax;
    cluster.nowMs() < untilMs;
    await run.wait(pollMs)
  ) {
    const deployer = await cluster.deployer?.(state.usable('prod').map(({ name }) => name));
    const host = state.host(deployer?.name ?? '');
    if (host?.hasDaemon !== true) return false;
    // An image update builds nothing, and has no record while it looks for images.
    const isLooking = phase === 'building' && deployer?.isAskingRegistry === true;
    if (!isLooking && !(await isIn(run, host.name, phase))) continue;
    run.print(`${host.name}: power off`);
    await powerOff(run, [host]);
    return true;
  }
  return false;
}

async function isIn(run: Run, host: string, phase: Phase): Promise<boolean> {
  const [{ state } = { state: '' }] = await deploymentsOf(run, host, 'shop');
  if (phase === 'building') return state === 'queued' || state === 'building';
  if (phase !== 'undoing') return state === phase;
  if (state !== 'rolling-out') return false;
  const history = (await run.operator.query<HistoryRow[]>(host, 'history')) ?? [];
  return (
    history
      .find(({ message }) => /^(apply|update|revert)/.test(message))
      ?.message.startsWith('revert') === true
  );
}

async function deploymentsOf(
  { operator }: Run,
  host: string,
  project: string,
): Promise<readonly DeploymentRow[]> {
  return (await operator.query<DeploymentRow[]>(host, `project deployments ${project}`)) ?? [];
}

export async function checkDeployments(run: Run): Promise<void> {
  const { cluster, state } = run;
  const host = state.usable('prod')[0]?.name;
  // The extra `git` always has another deployment, and simulated hosts never serve a site.
  const hasSite = state.setup.projects[0]!.features.includes('site');
  if (host === undefined || !state.hasOtherVersions || hasSite) return;
  for (const untilMs = cluster.nowMs() + waitMsMax; ; await run.wait(2_000)) {
    const rows = await deploymentsOf(run, host, 'shop');
    const open = rows.find((row) => ['queued', 'building', 'rolling-out'].includes(row.state));
    if (open === undefined) return;
    if (cluster.nowMs() >= untilMs)
      throw new Violation('Deployment', `a deployment does not end: ${JSON.stringify(open)}`);
  }
}
