/** Describes changed checks in a plan, and keeps new work from hosts that have not passed a required check. */
import { firstOf } from '../../crdt/listed.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { checksIn, isOnHost } from './definitions.ts';
import { checksTopic } from './report.ts';
import type { CheckSpec } from './schema/kind.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { definePlanHooks, explainObjects } from '../../daemon/sdk/plan.ts';

function hostsOf(check: CheckSpec, { hosts }: PlanInputs): readonly string[] {
  return hosts.flatMap((host) => (isOnHost(check, host) ? host.name : [])).toSorted();
}

function warningsOf(inputs: PlanInputs | null): readonly string[] {
  return (inputs?.checks ?? []).flatMap((check) => {
    const { name, service, enabled } = check;
    if (enabled === false) return [];
    if (hostsOf(check, inputs!).length === 0)
      return `check ${name} runs on no host: compare its \`role\` and \`where\` with \`trellis host ls\``;
    const isKnown = service === undefined || inputs!.services.some((one) => one.name === service);
    return isKnown ? [] : `check ${name} watches the service ${service}, which does not exist`;
  });
}

export default definePlanHooks({
  withholds: (inputs, host, fact) => {
    const open = checksIn(inputs).find((check) => {
      if (check.required !== true || !isOnHost(check, host)) return false;
      const { passedBoot } = fact(checksTopic)?.results[check.id] ?? {};
      return !passedBoot || passedBoot !== fact(hostTopic)?.bootId;
    });
    return open && `has not passed the required check ${open.name}`;
  },
  explain: (before, after) =>
    explainObjects('check', before?.checks, after.checks, {
      added: (check) =>
        check.enabled === false ? 'disabled' : `on ${firstOf(hostsOf(check, after)) || 'no host'}`,
    }),
  warnings: (before, after) => {
    const known = new Set(warningsOf(before));
    return warningsOf(after).filter((text) => !known.has(text));
  },
});
