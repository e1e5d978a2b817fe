/** The parts that all forms for adding or editing services share: the plan, and the buttons that compute and apply it. */
import { composeFieldPath } from '../../commands/views/compose-field-names.ts';
import { useEffect, useRef } from 'preact/hooks';
import type { ApplyAnswer } from '../../answers/desired.ts';
import { missingPermission } from '../data/permissions.ts';
import { notifyFailure, actionNotice } from '../actions/action.ts';
import { Plan, formatStepCount } from '../parts/plan.tsx';
import { Paragraph, Paragraphs, Problem, Warning, Warnings } from '../parts/status.tsx';
import { formatValue } from '../parts/format.ts';
import { sourceOf, type FilePlan, type Preview, type ApplyOptions } from './file-plan.ts';
import { replaceCliFlags } from './cli-flags.ts';
import {
  replicationLines,
  formatExistingStorage,
  formatUnusedFiles,
  splitNetworkGroups,
  formatUnseenImage,
} from '../../commands/views/format-notes.ts';
import {
  briefNotes,
  briefPlan,
  describeDifference,
  describeHandling,
  describeSurvival,
  type ProjectReport,
} from '../../commands/views/project-report.ts';
import { at, go } from '../route.ts';
import { missingIn } from './secrets.ts';
import { count, firstOf } from '../../../crdt/listed.ts';
import { submitting } from '../parts/forms.tsx';
import { Button } from '../parts/buttons.tsx';
import { useLifetime } from '../data/requests.ts';
import { Table } from '../parts/page.tsx';
import { addSite, type SiteChoice } from './project-fields.tsx';

const changesShown = 200;
const valueCharsMax = 80;

interface PlanPartProps {
  readonly plan: FilePlan;
  /** A fingerprint of the current form input. A plan that was computed for different input is hidden. */
  readonly of: string;
  /** If set, the reason why the form cannot be submitted yet. */
  readonly not?: string | undefined;
  readonly look: (more?: ApplyOptions) => void;
  /** The name of the action, such as 'Apply site.yaml'. */
  readonly title: string;
  /** The message to show on success. */
  readonly done: string;
  /** The domain to add to the project after it is applied. */
  readonly site?: SiteChoice | null;
  /** Discards the saved form input after the file has been applied. */
  readonly forget: () => void;
  /** Navigates to the next page after the file has been applied. Not called if the user has already left the form. */
  readonly leave: (answer: ApplyAnswer) => void;
}

export function PlanPart(props: PlanPartProps) {
  const { plan, of, not, look, title, done, site, forget, leave } = props;
  const looked = plan.looked.value;
  const isCurrent = looked?.of === of;
  const progress = plan.progress.value;
  const refusal = plan.refusal.value;
  const lifetime = useLifetime();
  const apply = async (): Promise<void> => {
    const answer = await plan.apply();
    if (answer !== null) {
      actionNotice.value = { text: done, hash: answer.hash };
      forget();
      if (site) void addSite(sourceOf(looked?.brought), site);
      if (!lifetime.aborted) leave(answer);
    } else if (lifetime.aborted) {
      const changed = 'The cluster has changed since the plan was computed.';
      notifyFailure(title, replaceCliFlags(plan.refusal.peek()?.text ?? changed));
    }
  };
  const isEmpty = looked !== null && hasNoChanges(looked.answer);
  const notNow = missingPermission('operator') ?? not;
  const place = useRef<HTMLElement>(null);
  // Scroll to the plan, which would otherwise appear off-screen below a long form.
  useEffect(() => {
    if (looked !== null) place.current?.scrollIntoView({ block: 'nearest' });
  }, [looked]);
  return (
    <section ref={place} class="plan-part" aria-label="Plan">
      {refusal !== null && refusal.errors.length === 0 && (
        <Problem text={replaceCliFlags(refusal.text)} />
      )}
      {refusal?.isStale === true && (
        <Button class="own-line" onClick={() => look({ overwrite: true })}>
          Overwrite changes
        </Button>
      )}
      {looked !== null && isCurrent && <PlanPreview looked={looked} look={look} site={site} />}
      <div class="buttons">
        <span role="status">
          {progress ?? notNow ?? (isCurrent && isEmpty ? 'No changes to apply.' : '')}
        </span>
        <button
          type="submit"
          class={isCurrent ? '' : 'main'}
          disabled={notNow !== undefined || progress !== null}
          title={notNow}
          onClick={submitting(look)}
        >
          Show plan
        </button>
        {looked !== null && isCurrent && !isEmpty && (
          <Button
            class="main"
            disabled={progress !== null || not !== undefined}
            onClick={() => void apply()}
          >
            {applyLabel(looked.answer)}
          </Button>
        )}
      </div>
    </section>
  );
}

interface PlanPreviewProps {
  readonly looked: Preview;
  readonly look: (more: ApplyOptions) => void;
  readonly site?: SiteChoice | null | undefined;
}

function PlanPreview({ looked, look, site }: PlanPreviewProps) {
  const { answer, brought, isOther } = looked;
  const report = brought.report?.(answer);
  const shown = report === undefined ? answer : { ...briefNotes(answer), secrets: [] };
  const notes = notesOf(shown);
  const details = notesOf(answer).filter((note) => !notes.includes(note));
  return (
    <div class="card plan">
      {isOther && (
        <Warning role="alert">
          The cluster has changed, so nothing was applied. Review the updated plan.
        </Warning>
      )}
      <Notes notes={brought.notes} />
      <Paragraphs texts={notes.map((note) => `${note}.`)} />
      <Absent looked={looked} look={look} />
      {answer.plan !== null && (
        <Plan plan={report === undefined ? answer.plan : briefPlan(answer.plan)} />
      )}
      {site && (
        <Paragraph text={`${site.domain} will lead to port ${site.port} of ${site.service}.`} />
      )}
      {report !== undefined && <ProjectReportPart report={report} />}
      {details.length > 0 && (
        <details>
          <summary>Secrets, images and replication</summary>
          <Paragraphs texts={details.map((note) => `${note}.`)} />
        </details>
      )}
      <Changes looked={looked} />
    </div>
  );
}

function hasNoChanges({ changes, more, pruned, plan, madeRole, secrets }: ApplyAnswer): boolean {
  const steps = (plan?.steps.length ?? 0) + (secrets?.length ?? 0);
  return changes.length + more + pruned.length + steps === 0 && madeRole === undefined;
}

/** Returns the label of the Apply button. It counts changed fields if the plan has no steps. */
function applyLabel({ plan, changes, more, secrets = [] }: ApplyAnswer): string {
  if (plan !== null && plan.steps.length > 0) return `Apply ${formatStepCount(plan)}`;
  return `Apply ${count(changes.length + more + secrets.length, 'change')}`;
}

/** Shows warnings about parts of the file that cannot be applied as written. */
export function Notes({ notes }: { readonly notes: readonly string[] }) {
  return <Warnings texts={notes.map(replaceCliFlags)} word="Note" hasCode />;
}

/**
 * Warns about objects that the file no longer defines. Objects created by CLI commands belong to no file and are never
 * listed.
 */
function Absent({ looked, look }: PlanPreviewProps) {
  const { absent, pruned } = looked.answer;
  if (pruned.length > 0)
    return <Warning>Will be permanently removed: {pruned.join(', ')}.</Warning>;
  if (absent.length === 0 || sourceOf(looked.brought) === 'command') return null;
  return (
    <Warning button={{ word: 'Remove missing objects', act: () => look({ prune: true }) }}>
      {absent.join(', ')} {absent.length === 1 ? 'is' : 'are'} no longer in the file but will not be
      removed.
    </Warning>
  );
}

function Changes({ looked: { answer, brought } }: { readonly looked: Preview }) {
  const { changes, more } = answer;
  const isCompose = brought.inFile !== undefined;
  const total = changes.length + more;
  if (total === 0) return null;
  return (
    <details>
      <summary>{count(total, 'changed field')}</summary>
      <ul class="changes">
        {changes.slice(0, changesShown).map(({ path, from, to }) => (
          <li key={path}>
            <code>{isCompose ? composeFieldPath(path) : path}</code>{' '}
            <span>
              {from !== null && <>{formatValue(from, valueCharsMax)} → </>}
              {to === null ? <span class="muted">not set</span> : formatValue(to, valueCharsMax)}
            </span>
          </li>
        ))}
      </ul>
      {total > changesShown && <p class="muted">{total - changesShown} more</p>}
    </details>
  );
}

/**
 * Builds notes about side effects of applying a file that the plan does not list, such as storage that will no longer
 * be used.
 */
function notesOf(answer: ApplyAnswer): readonly string[] {
  const { stopped, unused, foreign, madeRole } = answer;
  const { apart = [], settled = [], unseenImages = [], replication = [] } = answer;
  return [
    ...(madeRole === undefined
      ? []
      : [`Role ${madeRole.name} will be created and assigned to ${madeRole.hosts.join(', ')}`]),
    ...(answer.costs ?? []),
    ...(answer.secrets ?? []).map((name) => `Secret ${name} will get a new value`),
    ...unused.map(formatUnusedFiles),
    ...splitNetworkGroups(apart).map(
      ({ services, networks }) =>
        `${services} share ${networks} only while they run on the same host`,
    ),
    ...settled.map(formatExistingStorage),
    ...replicationLines(replication),
    ...unseenImages.map(formatUnseenImage),
    ...stopped.map((name) => `${name} is stopped and will remain stopped until you start it`),
    ...foreign.map(
      ({ object, source, fields }) =>
        `${object} belongs to ${source} and keeps the fields that this file omits: ${fields.join(', ')}`,
    ),
  ];
}

/**
 * Navigates to the project, or to the log of the only service of another file. `source` identifies the applied
 * file. It is '' or `command` if the services do not belong to a project.
 */
export function openAppliedServices({ changes, plan, outline }: ApplyAnswer, source: string): void {
  const named = [
    ...changes.flatMap(({ path }) => /^services\/([^/]+)\//.exec(path)?.[1] ?? []),
    ...(plan?.steps ?? []).flatMap(({ object, service }) => (object === 'storage' ? [] : service)),
  ];
  const services = [...new Set(named)];
  const [only] = services;
  if (only === undefined) go(at(['services']));
  else if (outline !== undefined && source !== '') go(at(['projects', source]));
  else if (services.length === 1 || source === '' || source === 'command')
    go(at(['services', only], { to: 'log' }));
  else go(at(['projects', source]));
}

/** Returns the reason why text from a draft cannot be applied until the user enters its secrets again. */
export function missingSecrets(text: string): string | undefined {
  const missing = missingIn(text);
  if (missing.length === 0) return undefined;
  return `Enter ${missing.join(', ')} again: secrets are not saved in drafts`;
}

/** Shows a Compose project's data, whether it survives the loss of a host, and its differences from Docker Compose. */
function ProjectReportPart({ report }: { readonly report: ProjectReport }) {
  const obstacles = report.survival.obstacles.map(({ message, remedy }) => `${message} ${remedy}`);
  return (
    <>
      <Table label="Data" rows={report.data} by={['handling', 'mount']}>
        {(row) => ({
          Mount: <b>{row.mount}</b>,
          Data: describeHandling(row),
          Services: firstOf(row.services),
        })}
      </Table>
      <Paragraph text={describeSurvival(report)} />
      <Warnings texts={obstacles} hasCode />
      {report.differences.length > 0 && <p>Differences from Docker Compose:</p>}
      <Warnings texts={report.differences.map(describeDifference)} word="Note" hasCode />
    </>
  );
}
