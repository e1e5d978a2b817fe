/** One row of the "Needs attention" table: a problem, its age, the last log line and the suggested fix. */
import type { Finding } from '../../answers/finding.ts';
import { callApi } from '../data/api.ts';
import { useLoaded, useRequest } from '../data/requests.ts';
import { store } from '../data/store.ts';
import { isEnd } from '../log/rows.ts';
import { readPast } from '../log/source.ts';
import { Age } from '../parts/age.tsx';
import { Badge, Problem, Reason } from '../parts/status.tsx';
import { Row } from '../parts/page.tsx';
import { lastLineBeforeExit } from '../parts/line-before-exit.ts';
import { OperatorButton, Button } from '../parts/buttons.tsx';
import { toneOfWork } from '../parts/tone.ts';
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
  const { problem, attempt } = useRequest();
  // Offer logs only if the problem is with a service itself. For host or quorum problems, the logs of affected services
  // do not help.
  const service = objects[0]?.kind === 'service' ? objects[0] : undefined;
  const isOpen = route.value.query.get('log') === finding.id;
  const place = linkFor(finding);
  const acknowledge = (): void => void attempt(() => callApi('alert/ack', { id: finding.id }));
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
            <Button
              aria-expanded={isOpen}
              onClick={() => setQuery({ ...logNames, log: isOpen ? null : finding.id })}
            >
              {isOpen ? 'Hide logs' : 'Logs'}
            </Button>
          )}
          {place !== null && (
            <a class="button" href={place.address} aria-label={`${place.word}: ${subject}`}>
              {place.word}
            </a>
          )}
          {acknowledged === null && (
            <OperatorButton aria-label={`Acknowledge: ${subject}`} onClick={acknowledge}>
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
function linkFor(finding: Finding): { readonly word: string; readonly address: string } | null {
  const { kind, objects } = finding;
  if (kind === 'conflict') return { word: 'Resolve', address: at(['changes']) };
  if (kind === 'plan') return { word: 'Review plan', address: at(['changes']) };
  const [first] = objects;
  if (first?.kind === 'secret')
    return { word: 'View', address: at(['secrets'], { find: first.name }) };
  if (first?.kind === 'site') return { word: 'View', address: at(['sites'], { site: first.name }) };
  if (first?.kind === 'project') return { word: 'View', address: at(['projects', first.name]) };
  if (first?.kind === 'check') return { word: 'View', address: at(['checks']) };
  if (first?.kind === 'host') return { word: 'View', address: at(['hosts', first.name]) };
  return first?.kind === 'service' ? { word: 'View', address: at(['services', first.name]) } : null;
}

/** Fetch several lines, because the last one may be empty. */
const linesAsked = 5;

/**
 * Shows the last log line of a failing service, so that the cause is visible without a click. The line is reloaded when
 * the reported problem changes.
 */
function LastLine({ service, of }: { readonly service: string; readonly of: string }) {
  // Ignore API errors here. The service's page explains why the log is unavailable.
  const { data, problem } = useLoaded((signal) => lastLineOf(service, signal), [service, of]);
  return data === null || problem !== null ? null : <p class="output">{data}</p>;
}

/** Returns the last log line of the failing instance, or null if there is no output. */
async function lastLineOf(service: string, signal: AbortSignal): Promise<string | null> {
  const { marks = [] } = store.services.row(service) ?? {};
  const tones = marks.map(({ condition }) => toneOfWork(condition));
  const failing = marks.find(
    ({ host }, i) => host !== null && ['bad', 'warn'].includes(tones[i] ?? ''),
  );
  // If only healthy instances are running, for example because the missing one could not be placed on any host, their
  // output does not explain the problem.
  if (failing === undefined && tones.includes('ok')) return null;
  const choice = { service, instance: failing?.slot ?? null };
  const read = async (attempt: number | null) =>
    (await readPast({ ...choice, attempt }, { tail: linesAsked }, signal)).rows;
  const newest = await read(null);
  // An instance in a crash loop may have written more lines since its restart, so read the log of its previous run
  // instead.
  const hasRestarted =
    failing !== undefined && toneOfWork(failing.condition) === 'bad' && !newest.some(isEnd);
  return (hasRestarted ? lastLineBeforeExit(await read(1)) : null) ?? lastLineBeforeExit(newest);
}
