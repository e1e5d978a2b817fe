/** Reports each failing check as one finding, and adds to `host show`. */
import { listed } from '../../crdt/listed.ts';
import { describeSystem, failingChecks, type CheckStatus, type HostResult } from './status.ts';
import { objectRefs, defineHooks, withheldOn, type Symptom } from '../../daemon/sdk/hooks.ts';
import { alertsOfAll, type NodeApi } from '../../daemon/sdk/cluster.ts';

const code = 'check-failed';
/** Further failing checks are notices, so that they leave room for other alerts. */
const alertsMax = 20;

function nextStep(
  { check: { name, form, service, logSource } }: CheckStatus,
  { host, result }: HostResult,
): string {
  if (result.current !== result.accepted)
    return `review the changes with \`trellis check diff ${name}\`, then run \`trellis check accept ${name}\``;
  if (form === 'log')
    return `read the lines with \`trellis logs ${service ?? `--source ${logSource}`} --host ${host.name}\`; the check passes again after a quiet hour`;
  return `fix the cause, then run \`trellis check run ${name}\`, which also shows details`;
}

function symptomOf(status: CheckStatus): Symptom {
  const { check, failing } = status;
  const { online = [], silent = [] } = Object.groupBy(failing, ({ host }) =>
    host.liveness === 'dead' ? 'silent' : 'online',
  );
  const names = (list: readonly HostResult[]): string => listed(list.map(({ host }) => host.name));
  const first = online[0] ?? silent[0]!;
  const parts: string[] = [];
  if (online.length > 0) parts.push(`is failing on ${names(online)}`);
  if (silent.length > 0)
    parts.push(`is unknown on ${names(silent)} (offline), where it last failed`);
  const isShared = failing.every(({ result }) => result.reason === first.result.reason);
  return {
    subject: check.name,
    objects: objectRefs('check', [check]),
    text: `check ${check.name} ${parts.join(' and ')}: ${first.result.reason}${isShared ? '' : ` (${first.host.name})`}`,
    todo: nextStep(status, first),
    sinceWallMs: Math.max(...failing.map(({ result }) => result.sinceMs)),
  };
}

/** A disk that filled up before the check noticed has its own alert. */
function withoutFullDisks(node: NodeApi, status: CheckStatus): CheckStatus {
  if (status.check.name !== 'disk') return status;
  const alerts = alertsOfAll(node).filter(({ alert }) => alert.id.startsWith('host-fault:disk '));
  const isReported = ({ host, result }: HostResult): boolean =>
    alerts.some((one) => one.host.id === host.id && one.alert.sinceWallMs <= result.sinceMs);
  return { ...status, failing: status.failing.filter((one) => !isReported(one)) };
}

/** A built-in check affects `status` only once the configuration names it. */
function alerting(failing: readonly CheckStatus[]): readonly CheckStatus[] {
  const isBad = ({ check }: CheckStatus): number => Number(check.severity === 'bad');
  return failing
    .filter(({ check }) => check.isConfigured)
    .toSorted((a, b) => isBad(b) - isBad(a))
    .slice(0, alertsMax);
}

export default defineHooks({
  checks: [
    {
      code,
      find: (node) =>
        alerting(failingChecks(node)).map((status) => ({
          ...symptomOf(status),
          severity: status.check.severity === 'bad' ? 'alarm' : 'warn',
        })),
    },
    {
      code,
      isNotice: true,
      find: (node) => {
        const all = failingChecks(node);
        const raised = alerting(all);
        return all
          .flatMap((status) => (raised.includes(status) ? [] : withoutFullDisks(node, status)))
          .flatMap((status) => (status.failing.length === 0 ? [] : symptomOf(status)));
      },
    },
  ],
  hostNotes: (node, host) => {
    const reason = host.liveness === 'alive' ? withheldOn(node, host) : undefined;
    if (reason === undefined) return [];
    const todo = `run \`trellis check ls --host ${host.name}\``;
    return [{ label: 'unchecked', text: `${host.name} ${reason}, so it gets no new work`, todo }];
  },
  hostDetails: describeSystem,
});
