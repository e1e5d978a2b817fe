/** Turns the protection verdicts into the alert `no-failover`, and into a check of `doctor`. */
import type { EnvView } from '../../../crdt/model.ts';
import { slowDeadlineMs, startDeadlineMs } from '../alerts/service-progress.ts';
import { good, resultOf, type CheckResult } from '../check-result.ts';
import { objectRefs, problemOf, type Problem } from '../../base/problem.ts';
import {
  formatProtectionTotals,
  noFailoverCode,
  type Protection,
  type ProtectionReason,
} from '../../answers/protection.ts';

/** Returns one problem for each subject that has a reason of one of these kinds. Stopped projects have none. */
export function failoverProblems(
  { services, storage }: EnvView,
  all: readonly Protection[],
  kinds: readonly ProtectionReason['kind'][],
): readonly Problem[] {
  const reasons = all.flatMap((one) => one.reasons.filter(({ kind }) => kinds.includes(kind)));
  if (reasons.length === 0) return [];
  const enabled = new Set(
    [...services.values()].flatMap((one) =>
      one.isEnabled ? [one.name, one.source, one.follows] : [],
    ),
  );
  return [...Map.groupBy(reasons, ({ subject }) => subject)]
    .filter(([subject]) => enabled.has(subject))
    .map(([subject, [first]]) => {
      const { kind, text, remedy } = first!;
      const isPreparing = kind === 'preparing';
      return problemOf(noFailoverCode, {
        subject,
        objects: objectRefs(storage.has(subject) ? 'storage' : 'service', [subject]),
        text: `${subject} ${text}`,
        todo: isPreparing ? `see \`trellis lease show ${subject}\`` : remedy,
        holdMs: kind === 'lost' ? startDeadlineMs : slowDeadlineMs,
      });
    });
}

/** Warns of unprotected projects, unless they could not be protected anyway because there is one host. */
export function protectionCheck(all: readonly Protection[]): CheckResult {
  const reasons = all.flatMap(({ state, reasons: [first] }) =>
    state === 'unprotected' && first?.code !== 'single-host' ? (first ?? []) : [],
  );
  if (reasons.length === 0) return good(formatProtectionTotals(all) ?? 'no projects');
  const shown = reasons.slice(0, reasonsShownMax);
  const { detail, ...result } = resultOf(
    shown.map(({ subject, text, remedy }) => ({
      severity: 'warn',
      text: `${subject} ${text}`,
      todo: remedy,
    })),
  );
  const more = reasons.length - shown.length;
  return {
    ...result,
    detail: more === 0 ? detail : `${detail}; \`trellis status\` lists ${more} more`,
  };
}

const reasonsShownMax = 3;
