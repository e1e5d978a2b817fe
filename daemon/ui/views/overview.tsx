/**
 * The overview: the projects, the problems that need attention, a cluster summary, the resource usage of the hosts, and
 * recent activity.
 */
import { useSignal } from '@preact/signals';
import type { Finding } from '../../answers/finding.ts';
import { keyOf } from '../activity/entry.ts';
import { recentActivity, type MergedEntry } from '../activity/minutes.ts';
import { cluster, openFindings, store } from '../data/store.ts';
import { Clock } from '../parts/age.tsx';
import { Card, DataTable } from '../parts/page.tsx';
import { Marks } from '../parts/marks.tsx';
import { Badge, Problem, StatusIcon } from '../parts/status.tsx';
import { QuorumStatus } from '../parts/quorum-status.tsx';
import { capitalizeMessage } from '../parts/format.ts';
import { statusLabel, toneOfHost, shownCondition, toneOfWork } from '../parts/tone.ts';
import { at } from '../route.ts';
import { counts } from '../services/status-format.ts';
import { findingColumns, FindingRow } from './finding-row.tsx';
import { byHealth, HostTable } from './host-table.tsx';
import { isServiceHealthy, serviceTotals } from '../../answers/health-classes.ts';
import { count } from '../../../crdt/listed.ts';
import { ExpandButton } from '../parts/buttons.tsx';
import { useAnswer } from '../data/requests.ts';
import { NewProjectLink } from '../parts/links.tsx';
import { ProjectCards } from '../projects/project-cards.tsx';
import { useProjects, type Summary } from '../projects/summary.tsx';
import {
  deploymentStates,
  deploymentUrl,
  personOf,
  titleOf,
} from '../projects/deployment-parts.tsx';

const findingsShown = 7;
const hostsShown = 8;
const projectsShown = 9;

export function Overview() {
  return (
    <>
      <Projects />
      <NeedsAttention />
      <FirstSteps />
      <Totals />
      <HostResources />
      <RecentActivity />
    </>
  );
}

/** Projects with a problem come first, and then those that were deployed last. */
function Projects() {
  const { all, problem } = useProjects();
  const hasProblem = ({ findings }: Summary): number => Number(findings.length > 0);
  const timeOf = ({ row }: Summary): string => row?.deployment?.at ?? '';
  const chosen = all.toSorted(
    (a, b) => hasProblem(b) - hasProblem(a) || timeOf(b).localeCompare(timeOf(a)),
  );
  const shown = new Set(chosen.slice(0, projectsShown));
  return (
    <>
      <div class="over-list">
        <h1>Overview</h1>
        <Verdict />
        <NewProjectLink />
      </div>
      <Problem text={problem} />
      {all.length > 0 && <ProjectCards projects={all.filter((one) => shown.has(one))} />}
      {all.length > projectsShown && <a href={at(['projects'])}>View all {all.length} projects</a>}
    </>
  );
}

function NeedsAttention() {
  const isAll = useSignal(false);
  const all = store.findings.all().toSorted(byUrgency);
  const open = all.filter(({ acknowledged }) => acknowledged === null);
  const seen = all.filter(({ acknowledged }) => acknowledged !== null);
  const shown = [
    ...(isAll.value ? open : open.slice(0, findingsShown)),
    ...seen.slice(0, findingsShown),
  ];
  if (all.length === 0) return null;
  return (
    <Card
      id="needs-attention"
      title={open.length === 0 ? 'Acknowledged' : `Needs attention (${open.length})`}
    >
      <DataTable label="Findings" columns={findingColumns} class="findings">
        {shown.map((finding) => (
          <FindingRow key={finding.id} finding={finding} />
        ))}
      </DataTable>
      {open.length > findingsShown && (
        <ExpandButton isOpen={isAll}>
          {isAll.value ? 'Show fewer' : `Show ${open.length - findingsShown} more`}
        </ExpandButton>
      )}
    </Card>
  );
}

/** Without an open finding, `trellis status` still fails for acknowledged problems and for work in progress. */
function Verdict() {
  const [open, all] = [openFindings().length, store.findings.all().length];
  const unready = store.services.all().filter((row) => !isServiceHealthy(row)).length;
  if (open > 0)
    return (
      <a href="#needs-attention">
        <Badge tone="warn" label={`${count(open, 'problem needs', 'problems need')} attention`} />
      </a>
    );
  if (unready > 0)
    return (
      <Badge tone="busy" label={`${count(unready, 'service is', 'services are')} not ready`} />
    );
  if (all > 0) return <Badge tone="idle" label={count(all, 'acknowledged problem')} />;
  if (cluster()?.ok === false) return <Badge tone="busy" label="Work is in progress" />;
  return <Badge tone="ok" label="Nothing needs attention" />;
}

function byUrgency(a: Finding, b: Finding): number {
  return (
    a.rank - b.rank || (b.since ?? '').localeCompare(a.since ?? '') || a.id.localeCompare(b.id)
  );
}

function Totals() {
  const services = store.services.all();
  const hosts = store.hosts.all();
  const { quorum } = cluster() ?? {};
  const offline = hosts.filter(({ state }) => toneOfHost(state) === 'warn').length;
  const summary = services.length === 0 ? 'No services yet' : serviceTotals(services);
  const hostTotals = counts([hosts.length - offline, 'online'], [offline, 'offline']);
  return (
    <section class="totals" aria-label="Summary">
      <a class="card" href={at(['services'])}>
        <h2>Services</h2>
        <Marks
          label={summary}
          marks={services.map((row) => ({
            id: row.name,
            tone: toneOfWork(shownCondition(row)),
            text: `${row.name}: ${row.cause ?? row.condition}`,
          }))}
        />
        <span>{summary}</span>
      </a>
      <a class="card" href={at(['hosts'])}>
        <h2>Hosts</h2>
        <Marks
          label={hostTotals}
          marks={hosts.map(({ id, name, state }) => ({
            id,
            tone: toneOfHost(state),
            text: `${name}: ${statusLabel(state)}`,
          }))}
        />
        <span>{hostTotals}</span>
      </a>
      {quorum !== undefined && quorum.mode !== 'none' && (
        <div class="card">
          <h2>Failover</h2>
          <QuorumStatus quorum={quorum} />
        </div>
      )}
    </section>
  );
}

function HostResources() {
  const hosts = store.hosts.all().toSorted(byHealth);
  return (
    <Card
      id="host-resources"
      title="Host resources"
      beside={
        hosts.length > hostsShown && <a href={at(['hosts'])}>View all {hosts.length} hosts</a>
      }
    >
      <HostTable hosts={hosts.slice(0, hostsShown)} />
    </Card>
  );
}

/**
 * The setup checklist for a new cluster. Steps are checked off automatically, and the list disappears when all are
 * done.
 */
function FirstSteps() {
  const hosts = store.hosts.all();
  const steps = [
    {
      isDone: store.services.all().length > 0,
      word: 'Deploy a project',
      path: ['services', 'new'],
      command: 'trellis apply -f compose.yaml',
      why: 'from a Git repository, a template, a Compose file or an image',
    },
    {
      isDone: hosts.length > 1,
      word: 'Invite a host',
      path: ['hosts', 'invite'],
      command: 'trellis invite',
      why: 'so that services can fail over',
    },
    {
      isDone: hosts.length > 1 && hosts.every(({ roles }) => roles.length > 0),
      word: 'Assign a role to every host',
      path: ['hosts'],
      command: 'trellis role add ROLE --host HOST',
      why: 'to choose which services run on it',
    },
  ];
  if (steps.every(({ isDone }) => isDone)) return null;
  return (
    <Card id="first-steps" title="Getting started">
      <ol class="new-cluster">
        {steps.map(({ isDone, word, path, command, why }) => (
          <li key={word}>
            <StatusIcon tone={isDone ? 'ok' : 'idle'} word={isDone ? 'Done' : 'To do'} />
            <span>
              <span>
                {isDone ? word : <a href={at(path)}>{word}</a>}, {why}
              </span>
              <code class="muted">{command}</code>
            </span>
          </li>
        ))}
      </ol>
    </Card>
  );
}

const activityShown = 8;

function RecentActivity() {
  const { answer, problem } = useAnswer(
    'history/ls',
    { max: 2 * activityShown },
    cluster()?.newestEdit ?? null,
  );
  const entries = recentActivity(store.events.all(), answer.value ?? [], activityShown);
  return (
    <Card
      id="recent-activity"
      title="Recent activity"
      beside={<a href={at(['activity'])}>View all</a>}
    >
      <Problem text={problem.value} />
      {entries.length === 0 && <p class="muted">No activity yet.</p>}
      <ul class="feed">
        {entries.map(({ row, hosts }) => (
          <FeedLine key={keyOf(row)} row={row} hosts={hosts} />
        ))}
      </ul>
    </Card>
  );
}

function FeedLine({ row, hosts }: Pick<MergedEntry, 'row' | 'hosts'>) {
  const deployment = row.edit?.deployment;
  // Activity has the whole text, with its details and hashes.
  const [gist = row.text] = /^.{40,}?(?=[:;]\s)/.exec(row.text) ?? [];
  const text = capitalizeMessage(gist).replaceAll(/\b([0-9a-f]{8})[0-9a-f]{32,56}\b/g, '$1');
  return (
    <li>
      <Clock of={row.at} />
      {deployment ? (
        <span class="clipped">
          <a href={deploymentUrl(deployment.project, deployment.number)}>
            {deployment.project} #{deployment.number}
          </a>{' '}
          {deploymentStates[deployment.state].label.toLowerCase()}: {titleOf(deployment)}
        </span>
      ) : (
        <span class="clipped" title={text}>
          {text}
        </span>
      )}
      <small class="clipped">
        {deployment ? personOf(deployment) : (row.operator ?? hosts.join(', '))}
      </small>
    </li>
  );
}
