/** Derives the state of an upgrade from the request and the hosts' own reports. Every host computes the same. */
import { count } from '../../crdt/listed.ts';
import type { HostView } from '../../crdt/model.ts';
import { isOpen, type UpgradeRow, type UpgradeStatus } from './answers.ts';
import { formatBuild, isSwitching, upgradeFactOf, versionOf, type UpgradeFact } from './builds.ts';
import { awaitsApproval, latestUpgrade, type Upgrade } from './request.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export interface Member {
  readonly host: HostView;
  readonly fact: UpgradeFact | null;
}

/** Returns the environment's hosts: those of the upgrade in the order of their turns, and then the others by name. */
export function membersInOrder(node: NodeApi, upgrade: Upgrade | null): readonly Member[] {
  const turns = new Map([...(upgrade?.targets.keys() ?? [])].map((id, index) => [id, index]));
  const turnOf = ({ id }: HostView): number => turns.get(id) ?? turns.size;
  return envMembers(node)
    .toSorted((a, b) => turnOf(a) - turnOf(b) || a.name.localeCompare(b.name))
    .map((host) => ({ host, fact: upgradeFactOf(node, host) }));
}

export function upgradeStatus(node: NodeApi): UpgradeStatus {
  const upgrade = latestUpgrade(node);
  const members = membersInOrder(node, upgrade);
  const turn = members.findIndex(
    ({ fact }) => fact?.step?.request === upgrade?.id && isSwitching(fact?.step),
  );
  const hosts = members.map((member, index): UpgradeRow => {
    const row = rowOf(node, member, upgrade);
    if (turn < 0 || member.fact !== null || row.target === null) return row;
    // A daemon that has just restarted has no reports from the others. But a host switches only when those before it
    // are done, and the rest are waiting.
    return index < turn
      ? { ...row, state: 'done', details: '', build: row.target }
      : { ...row, state: 'waiting' };
  });
  const included = hosts.filter(({ target }) => target !== null);
  if (upgrade === null || included.length === 0)
    return { id: null, state: 'none', summary: 'no upgrade is in progress', todo: null, hosts };
  // Undoing a request brings back the one before it, which hosts that have moved on do not run again.
  const isOutdated = members.some(
    ({ host, fact }) => upgrade.targets.has(host.id) && (fact?.step?.atMs ?? 0) > upgrade.atMs,
  );
  const isCanceled = upgrade.isCanceled || isOutdated;
  const overall = describe(node, { ...upgrade, isCanceled }, included);
  const settled = (row: UpgradeRow): UpgradeRow =>
    overall.state !== 'running' && ['preparing', 'waiting'].includes(row.state)
      ? { ...row, state: 'unchanged', details: '' }
      : row;
  return { id: upgrade.id, ...overall, hosts: hosts.map(settled) };
}

function describe(
  node: NodeApi,
  upgrade: Upgrade,
  rows: readonly UpgradeRow[],
): Pick<UpgradeStatus, 'state' | 'summary' | 'todo'> {
  const what = upgrade.isRollback ? 'rollback' : 'upgrade';
  const finished = rows.filter(({ state }) => state === 'done' || state === 'unchanged').length;
  const progress = `${finished} of ${count(rows.length, 'host')} done`;
  const failed = rows.find(({ state }) => state === 'failed');
  if (finished === rows.length)
    return { state: 'done', summary: `the ${what} is complete: ${progress}`, todo: null };
  if (upgrade.isCanceled)
    return { state: 'canceled', summary: `the ${what} was canceled with ${progress}`, todo: null };
  if (failed !== undefined)
    return {
      state: 'failed',
      summary: `the ${what} stopped with ${progress}, because it failed on ${failed.name}, which runs ${failed.build}: ${failed.details}`,
      todo: `check \`journalctl -u trellis -u trellis-upgrade\` on ${failed.name} and run the ${what} again, or give it up with \`trellis upgrade cancel\``,
    };
  if (awaitsApproval(node, upgrade))
    return {
      state: 'awaiting-approval',
      summary: `the ${what} requested by ${upgrade.operator} awaits approval`,
      todo: `have a second operator review \`trellis upgrade status\` and run \`trellis upgrade approve ${upgrade.id}\``,
    };
  return { state: 'running', summary: `the ${what} is in progress: ${progress}`, todo: null };
}

function rowOf(node: NodeApi, member: Member, upgrade: Upgrade | null): UpgradeRow {
  const { host, fact } = member;
  const target = upgrade?.targets.get(host.id);
  return {
    name: host.name,
    build: fact === null ? versionOf(node, host) : formatBuild(fact),
    guard: fact?.guard ?? null,
    installedBy: fact?.installedBy ?? null,
    previous: fact?.previous == null ? null : formatBuild(fact.previous),
    target: target === undefined ? null : formatBuild(target),
    ...(upgrade === null || target === undefined
      ? { state: 'unchanged', details: '' }
      : progressOf(member, upgrade)),
  };
}

function progressOf(
  { host, fact }: Member,
  { id }: Upgrade,
): Pick<UpgradeRow, 'state' | 'details'> {
  const step = fact?.step;
  const offline = host.liveness === 'dead' ? 'the host is not responding' : null;
  if (step?.request !== id) {
    const earlier = isSwitching(step) ? 'finishing an earlier upgrade' : '';
    return { state: 'preparing', details: offline ?? earlier };
  }
  if (step.state === 'done' && fact?.content !== step.content)
    return { state: 'unchanged', details: 'another build was installed afterward' };
  const isFinal = step.state === 'done' || step.state === 'failed';
  return { state: step.state, details: isFinal ? step.details : (offline ?? step.details) };
}

/**
 * Returns null if this host may switch now. Otherwise returns the reason why it may not, which is empty if it is simply
 * not this host's turn. No host switches until all have the build, so a bundle that one of them cannot get or run
 * changes nothing.
 */
export function turnBlocker(node: NodeApi, upgrade: Upgrade): string | null {
  const members = membersInOrder(node, upgrade);
  const own = members.findIndex(({ host }) => host.id === node.self.host);
  const others = members.filter((_, index) => index !== own);
  const stateOf = ({ fact }: Member) => (fact?.step?.request === upgrade.id ? fact.step.state : '');
  const isPrepared = (one: Member): boolean =>
    !upgrade.targets.has(one.host.id) || ['waiting', 'done'].includes(stateOf(one));
  const before = members.slice(0, own);
  if (!others.every(isPrepared) || before.some((one) => stateOf(one) !== 'done')) return '';
  const down = before.find(({ host }) => host.liveness !== 'alive');
  if (down !== undefined) return `${down.host.name} has stopped responding since its switch`;
  const busy = others.find(({ host, fact }) => host.liveness !== 'dead' && isSwitching(fact?.step));
  return busy === undefined ? null : `${busy.host.name} is finishing an earlier upgrade`;
}

export function bundlesInUse(node: NodeApi): readonly string[] {
  const upgrade = latestUpgrade(node);
  if (upgrade === null || !isOpen(upgradeStatus(node))) return [];
  return [...upgrade.targets.values()].flatMap(({ blob }) => blob ?? []);
}
