/**
 * Shows a plan in the same layout as the CLI: a summary, warnings and one row per service. The individual steps are in
 * a collapsed section.
 */
import { count } from '../../../crdt/listed.ts';
import { formatPlacementReason } from '../../../crdt/placement-reasons.ts';
import type { PlanAnswer } from '../../answers/edit.ts';
import { stepVerb } from '../../commands/views/format-steps.ts';
import { Badge, Warning, Warnings } from './status.tsx';
import { capitalize, capitalizeMessage, sentence } from './format.ts';
import { Table } from './page.tsx';

const stepsShown = 100;
const servicesShown = 100;

type Step = PlanAnswer['steps'][number];

interface PlanProps {
  readonly plan: PlanAnswer;
}

/** `effects` lists consequences of the action that are not steps of the plan. */
export function Plan({ plan, effects = [] }: PlanProps & { readonly effects?: readonly string[] }) {
  const { steps, warnings, unplaceable, summary, powers = [] } = plan;
  return (
    <div class="plan">
      <Warnings texts={powers.map(capitalizeMessage)} tone="bad" word="Privileged" />
      <Warnings texts={effects} />
      {steps.length + effects.length + (plan.services?.length ?? 0) === 0 && (
        <p>No instances will be started, stopped or moved.</p>
      )}
      {steps.length > 0 && Boolean(summary) && <p>{sentence(summary)}</p>}
      <Warnings texts={warnings.map(capitalizeMessage)} hasCode />
      <Changed plan={plan} />
      {unplaceable.map(({ service, slot, perHost }) => (
        <Warning key={`${service}-${slot}`} tone="bad" word="Cannot be placed">
          No host can run {service}-{slot}
          {perHost.length > 0 &&
            `: ${perHost.map(({ host, reason }) => `${host} ${formatPlacementReason(reason)}`).join(' · ')}`}
        </Warning>
      ))}
    </div>
  );
}

function Changed({ plan: { steps, services, unchanged = 0, interrupts } }: PlanProps) {
  if (steps.length + (services?.length ?? 0) === 0) return null;
  // Older hosts return only the plan's individual steps, without a summary for each service.
  if (services === undefined) return <Steps steps={steps} />;
  const still = new Set(interrupts.flatMap((one) => (one.standsStill ? one.service : [])));
  return (
    <>
      <Table label="Changed services" rows={services} max={servicesShown} by="name">
        {({ name, what, how }) => ({
          Service: <b>{name}</b>,
          Change: (
            <>
              {capitalize(what)} {still.has(name) && <Badge tone="warn" label="Causes downtime" />}
            </>
          ),
          Details: capitalizeMessage(how),
        })}
      </Table>
      {unchanged > 0 && (
        <p class="muted">{count(unchanged, 'service is', 'services are')} unchanged.</p>
      )}
      {steps.length > 0 && (
        <details>
          <summary>{formatStepCount({ steps })} in detail</summary>
          <Steps steps={steps} />
        </details>
      )}
    </>
  );
}

function Steps({ steps }: Pick<PlanAnswer, 'steps'>) {
  return (
    <Table label="Steps" rows={steps} max={stepsShown}>
      {(step) => ({
        Step: (
          <>
            <b>{capitalize(stepVerb(step))}</b> {nameOf(step)}
          </>
        ),
        Host: formatStepHost(step),
        Reason: capitalizeMessage(step.reason),
      })}
    </Table>
  );
}

function nameOf({ object, service, slot }: Step): string {
  return object === 'storage' ? `storage ${service}` : `${service}-${slot}`;
}

function formatStepHost({ from, host, lease }: Step): string {
  if (host === '') return lease === undefined ? '' : `Holder of ${lease}`;
  return from === undefined ? host : `${from} → ${host}`;
}

/** Formats the number of steps in a plan, such as '4 steps'. */
export function formatStepCount({ steps }: Pick<PlanAnswer, 'steps'>): string {
  return count(steps.length, 'step');
}
