/** Reports reboots and withheld secrets as alerts, and as notes about each host. */
import { count, listed } from '../../crdt/listed.ts';
import { objectRefs, type Symptom } from '../../daemon/base/problem.ts';
import type { Reboot } from './protocol/records.ts';
import type { ReleaseStatus } from './protocol/rules.ts';
import { bootStatuses, drainsDisabledHosts, type BootStatus } from './status.ts';
import { rebootText, withheldText } from './wording.ts';
import type { HostView } from '../../crdt/model.ts';
import { utcSecond } from '../../daemon/base/timestamps.ts';
import type { Check } from '../../daemon/health/check.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { HostNote } from '../../daemon/answers/host.ts';

/** How long the reboot of a host without volatile secrets is reported. */
const reportedMs = 3_600_000;
/** Hosts that reboot within this time of each other share an alert. */
const togetherMs = 600_000;

export const refusedCode = 'boot-refused';

export const rebootChecks: readonly Check[] = [
  { code: refusedCode, find: (node) => withheldHosts(node, 'alarm') },
  { code: 'host-disabled', find: (node) => withheldHosts(node, 'disabled') },
  { code: 'release-pending', find: (node) => withheldHosts(node, 'held') },
  { code: 'host-rebooted', find: rebooted },
];

function withheldHosts(node: NodeApi, kind: ReleaseStatus['withheld']): readonly Symptom[] {
  const statuses = [...bootStatuses(node).values()].filter(({ withheld }) => withheld === kind);
  const isDrained = statuses.length > 0 && drainsDisabledHosts(node);
  return statuses.map((status) => ({
    subject: status.host.name,
    objects: objectRefs('host', [status.host]),
    ...explanation(status, isDrained),
  }));
}

function explanation(status: BootStatus, isDrained: boolean): Pick<Symptom, 'text' | 'todo'> {
  const { text, todo } = withheldText(status.host.name, status)!;
  if (status.withheld !== 'disabled') return { text, todo };
  const drain = isDrained
    ? 'it is drained'
    : 'it is not drained, because too many hosts are disabled or offline';
  return { text: `${text}; ${drain}`, todo };
}

/** Returns a host's latest reboot, if that still needs an acknowledgment. */
function openReboot(status: BootStatus, nowMs: number): Reboot | undefined {
  return status.reboots.findLast(({ atMs }) => isAtRisk(status) || nowMs - atMs < reportedMs);
}

function isAtRisk({ reboots, policy }: BootStatus): boolean {
  return policy.hasVolatileSecrets && reboots.some(({ isCounted }) => isCounted);
}

function rebooted(node: NodeApi, nowMs: number): readonly Symptom[] {
  const open = [...bootStatuses(node).values()]
    .flatMap((status) => {
      const reboot = status.withheld === null ? openReboot(status, nowMs) : undefined;
      return reboot === undefined ? [] : { status, reboot };
    })
    .toSorted((a, b) => a.reboot.atMs - b.reboot.atMs);
  let startMs = -Infinity;
  const groups = Map.groupBy(open, ({ reboot: { atMs } }) =>
    atMs - startMs > togetherMs ? (startMs = atMs) : startMs,
  );
  return [...groups.values()].map((group) => {
    const [first, last] = [group[0]!, group.at(-1)!];
    const names = group.map(({ status }) => status.host.name);
    const unclean = group.flatMap(({ status, reboot }) => (reboot.isClean ? [] : status.host.name));
    const isSame = unclean.length === 0 || unclean.length === group.length;
    const how = `${isSame ? 'each' : listed(unclean)} ${unclean.length === 0 ? 'after' : 'without'}`;
    const together = {
      text: `${listed(names)} rebooted between ${utcSecond(first.reboot.atMs)} and ${utcSecond(last.reboot.atMs)}, ${how} a clean shutdown`,
      todo: `run \`trellis alert ack host-rebooted:${names[0]}\` if the cause is known`,
    };
    return {
      subject: first.status.host.name,
      objects: objectRefs('host', names),
      sinceWallMs: last.reboot.atMs,
      ...(group.length > 1 ? together : rebootWords(first.status, first.reboot)),
    };
  });
}

function rebootWords(status: BootStatus, last: Reboot): Pick<Symptom, 'text' | 'todo'> {
  const { host, reboots } = status;
  return {
    text: `${host.name} rebooted ${reboots.length > 1 ? `at least ${count(reboots.length, 'time')}, most recently ` : ''}${rebootText(last)}`,
    todo: `run \`trellis host ack ${host.name}\` if the cause is known${isAtRisk(status) ? '; otherwise its next reboot disables it' : ''}`,
  };
}

const labels = { alarm: 'secrets refused', disabled: 'disabled', held: 'awaiting approval' };

export function hostNotes(node: NodeApi, host: HostView, nowMs: number): readonly HostNote[] {
  const status = bootStatuses(node).get(host.id);
  if (status === undefined) return [];
  const ack = 'Acknowledge';
  if (status.withheld !== null)
    return [
      { label: labels[status.withheld], ...explanation(status, drainsDisabledHosts(node)), ack },
    ];
  const open = openReboot(status, nowMs);
  return open === undefined ? [] : [{ label: 'rebooted', ...rebootWords(status, open), ack }];
}
