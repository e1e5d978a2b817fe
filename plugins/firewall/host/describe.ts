/** Gathers the host data for a firewall report, either for the active rules or for a preview of a policy. */
import type { DesiredFirewall } from '../schema/desired.ts';
import { connectionsOf } from './connections.ts';
import type { ActiveRules, Parts } from './reconciler.ts';
import { listenersOf, sshPortsOf } from './listeners.ts';
import { policyOf } from './policy.ts';
import { countsOf, droppingChains } from './counters.ts';
import { blockedCallerRows, rowsOf, type ReportInput, refusedRows } from './report.ts';
import type { FirewallReport } from './report-types.ts';
import { filterOf } from './verdict.ts';
import { unmanagedListeners, buildAllowlist } from './allowlist.ts';
import { orNone } from './machine.ts';

type Listed = Pick<FirewallReport, 'rows' | 'refused' | 'others' | 'sshPorts'>;

export async function describeActive(
  parts: Parts,
  desired: DesiredFirewall,
  active: ActiveRules | null,
): Promise<Listed> {
  const { context, machine, state, table } = parts;
  const sshPorts = await orNone(context, sshPortsOf(machine));
  const local = active?.local ?? { ...parts.inspector.known(desired), sshPorts };
  const policy = active?.policy ?? policyOf(desired, local);
  const isTried = active?.trial != null && active.trial.leftMs() > 0;
  const found: ReportInput = {
    desired: active?.desired ?? desired,
    // Add the SSH ports for the report. The policy itself includes them only when one of its rules could block them.
    policy: {
      ...policy,
      neverClosed: [...new Set([...policy.neverClosed, ...(active?.kept == null ? sshPorts : [])])],
    },
    local: { ...local, sshPorts: [...local.sshPorts, ...sshPorts] },
    allowlist: (isTried ? active.trial?.allowlist : active?.kept) ?? null,
    isClosing: active !== null,
    taken: state.now.taken ?? [],
    listeners: await orNone(context, listenersOf(machine)),
    opened: state.now.opened,
    counts: active === null ? {} : await countsOf(machine, table.name),
  };
  const others = machine.hasRight ? await orNone(context, droppingChains(machine)) : [];
  return { rows: rowsOf(found), refused: blockedCallerRows(found), others };
}

/**
 * Previews the effect of a firewall policy. Rejects with TOOL_MISSING or COMMAND_FAILED instead of returning an
 * incomplete, misleading preview.
 */
export async function describePreview(parts: Parts, desired: DesiredFirewall): Promise<Listed> {
  const { context, machine, state } = parts;
  const sshPorts = await orNone(context, sshPortsOf(machine));
  const local = { ...parts.inspector.known(desired), sshPorts };
  const policy = policyOf(desired, local);
  const listeners = await listenersOf(machine);
  const taken = state.now.taken ?? unmanagedListeners(listeners, policy);
  const allowlist = desired.policy === 'closed' ? buildAllowlist(taken, desired.hostPorts) : null;
  const isClosing = desired.policy !== 'off';
  const { opened } = state.now;
  const found = { desired, policy, local, allowlist, isClosing, taken, listeners, opened };
  const admits = filterOf(policy, allowlist, local.interfaces);
  const seen = isClosing ? await connectionsOf(machine, null) : [];
  const blocked = seen.filter((one) => !admits(one));
  return { rows: rowsOf(found), refused: refusedRows(found, blocked), others: [], sshPorts };
}
