/** The Logs view: searches the stored logs of all hosts. The filters are stored in the URL. */
import { useSignal } from '@preact/signals';
import type { StoredLogLine } from '../answers.ts';
import { at, route, setQuery } from '../../../daemon/ui/route.ts';
import { dayOf, formatTime } from '../../../daemon/ui/log/times.ts';
import { stripAnsi } from '../../../daemon/ui/log/ansi.ts';
import { useAnswer } from '../../../daemon/ui/data/requests.ts';
import type { Params } from '../../../daemon/ui/client/api.ts';
import { Badge, Problem } from '../../../daemon/ui/parts/status.tsx';
import { Choice, choicesOf, NameChoice } from '../../../daemon/ui/parts/filters.tsx';
import { PageHead, Table } from '../../../daemon/ui/parts/page.tsx';
import { Button } from '../../../daemon/ui/parts/buttons.tsx';

/** Keeps a long message from squeezing the other columns. */
const unsqueezed = { display: 'inline-block', width: 'max-content', maxWidth: '14rem' };
const filters: string[] = [
  'grep',
  'host',
  'service',
  'source',
  'boot',
  'level',
] satisfies (keyof Params<'log/search'>)[];
const levels = [
  ['warn', 'Warnings and errors'],
  ['error', 'Errors'],
] as const;
const hours = [
  ['1', 'Last hour'],
  ['24', 'Last 24 hours'],
  ['168', 'Last 7 days'],
] as const;

export default function Logs() {
  const { query } = route.value;
  const searches = useSignal(0);
  const params = {
    ...Object.fromEntries([...query].filter(([name]) => filters.includes(name))),
    ...(query.has('age') && { sinceMs: Number(query.get('age')) * 3_600_000 }),
  };
  return (
    <>
      <PageHead title="Logs" />
      <form
        class="filters"
        role="search"
        onSubmit={(event) => {
          event.preventDefault();
          setQuery({ grep: new FormData(event.currentTarget).get('grep') as string });
          searches.value++;
        }}
      >
        <input
          type="search"
          name="grep"
          class="filter"
          aria-label="Search logs"
          placeholder="Text to find"
          defaultValue={query.get('grep') ?? ''}
        />
        <NameChoice of="host" />
        <NameChoice of="service" />
        <Choice
          name="source"
          all="All sources"
          choices={choicesOf(['boot', 'event', 'kernel', 'syslog', 'trellis'])}
        />
        <Choice name="boot" all="All boots" choices={[]} />
        <Choice name="level" all="All levels" choices={levels} />
        <Choice name="age" all="Any time" choices={hours} />
        <button type="submit">Search</button>
      </form>
      <Results key={`${searches.value} ${query}`} params={params} />
    </>
  );
}

function Results({ params }: { readonly params: Params<'log/search'> }) {
  const cursors = useSignal<readonly string[]>([]);
  const { answer, problem } = useAnswer('log/search', {
    ...params,
    cursor: cursors.value.at(-1),
  });
  const { lines = [], notices = [], cursor = null } = answer.value ?? {};
  const none = cursor === null ? 'No matching lines.' : 'No matches among the newest lines.';
  return (
    <section class="card" aria-label="Search results">
      <Problem text={problem.value} />
      {notices.map(({ kind, text }) => (
        <p key={text}>
          <Badge tone="warn" label={kind === 'copy' ? 'Copy' : 'Incomplete'} /> {text}
        </p>
      ))}
      {lines.length === 0 && problem.value === null && (
        <p class="muted">{answer.value ? none : 'Searching…'}</p>
      )}
      <Table label="Log lines, newest first" rows={lines.toReversed()} by="id">
        {lineCells}
      </Table>
      <div class="buttons">
        {cursors.value.length > 0 && (
          <Button onClick={() => (cursors.value = cursors.value.slice(0, -1))}>Newer lines</Button>
        )}
        {cursor !== null && (
          <Button onClick={() => (cursors.value = [...cursors.value, cursor])}>Older lines</Button>
        )}
      </div>
    </section>
  );
}

function lineCells(line: StoredLogLine) {
  const filterBy = (name: 'host' | 'boot' | 'source') => (
    <a
      style={unsqueezed}
      href={at(['logs'], { ...Object.fromEntries(route.value.query), [name]: line[name] })}
    >
      {line[name]}
    </a>
  );
  return {
    Time: <time dateTime={line.at}>{`${dayOf(line.at)} ${formatTime(line.at)}`}</time>,
    Host: filterBy('host'),
    Boot: filterBy('boot'),
    Source: filterBy('source'),
    Details: (
      <span class="wrapped">
        {line.level === 'error' && <Badge tone="bad" label="Error" />}
        {line.level === 'warn' && <Badge tone="warn" label="Warning" />}{' '}
        <samp class="log-said">{stripAnsi(line.text)}</samp>
      </span>
    ),
  };
}
