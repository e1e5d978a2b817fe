/** One row of the "Needs attention" table: a problem, its age, the last log line and the suggested fix. */
import { useSignal } from '@preact/signals';
import type { Finding } from '../../live/topics.ts';
import { ApiError, call } from '../data/api.ts';
import { Age } from '../parts/age.tsx';
import { Badge } from '../parts/badge.tsx';
import { Row } from '../parts/data-table.tsx';
import { LastLine } from '../parts/last-line.tsx';
import { Problem } from '../parts/problem.tsx';
import { Reason } from '../parts/reason.tsx';
import { OperatorButton } from '../parts/operator-button.tsx';
import { at, route, setQuery } from '../route.ts';
import { logNames, ServiceLog } from './service-log.tsx';

/**
 * Matches a problem description that starts with a verb, such as 'is down', and needs the resource's name in front to
 * form a sentence.
 */
const predicate = /^(?:is|are|was|has|have|cannot|does) /;

export const findingColumns = ['Resource', 'Status', 'Details', 'Age', 'Actions'];

export function FindingRow({ finding }: { readonly finding: Finding }) {
  const { severity, subject, text, todo, since, acknowledged, objects } = finding;
  const problem = useSignal<string | null>(null);
  // Offer logs only if the problem is with a service itself. For host or quorum problems, the logs of affected services
  // do not help.
  const service = objects[0]?.kind === 'service' ? objects[0] : undefined;
  const isOpen = route.value.query.get('log') === finding.id;
  const place = linkFor(finding);
  const acknowledge = async (): Promise<void> => {
    try {
      await call('alert/ack', { id: finding.id });
      problem.value = null;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      problem.value = error.message;
    }
  };
  return (
    <Row
      class={acknowledged === null ? '' : 'seen'}
      cells={[
        <b>{subject}</b>,
        acknowledged === null ? (
          <Badge tone={severity} label={severity === 'bad' ? 'Critical' : 'Warning'} />
        ) : (
          <Badge tone="idle" label="Acknowledged" />
        ),
        <>
          <Reason text={predicate.test(text) ? `${subject} ${text}` : text} todo={todo} />
          {service !== undefined && severity === 'bad' && (
            <LastLine service={service.name} of={text} />
          )}
          <Problem text={problem.value} />
        </>,
        since !== null && <Age of={since} />,
        <div class="buttons">
          {service !== undefined && (
            <button
              type="button"
              aria-expanded={isOpen}
              onClick={() => setQuery({ ...logNames, log: isOpen ? null : finding.id })}
            >
              {isOpen ? 'Hide logs' : 'Logs'}
            </button>
          )}
          {place !== null && (
            <a class="button" href={place.address} aria-label={`${place.word}: ${subject}`}>
              {place.word}
            </a>
          )}
          {acknowledged === null && (
            <OperatorButton
              aria-label={`Acknowledge: ${subject}`}
              onClick={() => void acknowledge()}
            >
              Acknowledge
            </OperatorButton>
          )}
        </div>,
      ]}
      expanded={
        service !== undefined &&
        isOpen && (
          <section aria-label={`Logs of ${service.name}`}>
            <ServiceLog service={service.name} />
          </section>
        )
      }
    />
  );
}

/** Returns a link to the page where a problem can be resolved, or null if the user must run the suggested CLI command. */
function linkFor({
  kind,
  objects,
}: Finding): { readonly word: string; readonly address: string } | null {
  if (kind === 'conflict') return { word: 'Resolve', address: at(['changes']) };
  if (kind === 'plan') return { word: 'Review plan', address: at(['changes']) };
  const [first] = objects;
  if (first?.kind === 'host') return { word: 'View', address: at(['hosts', first.name]) };
  return first?.kind === 'service' ? { word: 'View', address: at(['services', first.name]) } : null;
}
