/**
 * Implements `trellis events`. With `--json` it prints one array, or one event per line when following. `--around`
 * shows everything that happened near a given time.
 */
import type { EventRow } from '../../answers/overview.ts';
import { plainData } from '../../commands/plain-text.ts';
import { progressHooks, printAnswer } from '../show.ts';
import type { Run } from '../../commands/spec.ts';
import { count } from '../../../crdt/listed.ts';
import { maxFlag } from '../../commands/flags.ts';
import { formatState, when } from '../../commands/layout.ts';
import type { Style } from '../../commands/terminal.ts';
import { usageError } from '../../commands/lookup.ts';

export async function run(run: Run): Promise<void> {
  const { terminal, options } = run;
  const { verbose, ...params } = run.params;
  if (params['around'] !== undefined) return showEventsAround(run);
  const isFollowing = params['follow'] === true;
  const events: EventRow[] = [];
  const titles = options.isJson || verbose === true ? null : await leaseTitles(run);
  const print = (event: EventRow): void =>
    terminal.out(`${eventLine(plainData(event), terminal.style)}\n`);
  const max = Number(params['max'] ?? maxFlag.default);
  // Hidden events must not count toward the limit.
  const query = titles === null || isFollowing ? params : { ...params, max: maxFlag.max };
  await run.client.call('events/ls', query, {
    ...progressHooks(run),
    onData: (data) => {
      const event = titles === null ? (data as EventRow) : briefEvent(data as EventRow, titles);
      if (event === null) return;
      if (!isFollowing) events.push(event);
      else if (options.isJson) terminal.out(`${JSON.stringify(event)}\n`);
      else print(event);
    },
  });
  if (options.isJson && !isFollowing) printAnswer(run, events);
  else for (const event of events.slice(Math.max(0, events.length - max))) print(event);
}

async function leaseTitles({ client, params: { env } }: Run): Promise<ReadonlyMap<string, string>> {
  const rows = await client.call('lease/ls', { env });
  return new Map(rows.map(({ name, title }) => [name, title]));
}

async function showEventsAround(run: Run): Promise<void> {
  const { terminal, options, client } = run;
  const { around: at, env, verbose: _, ...others } = run.params;
  const [other] = Object.keys(others);
  if (other !== undefined)
    throw usageError(`--around cannot be combined with --${other}`, 'events');
  const answer = await client.call('cluster/moment', { at: String(at), env }, progressHooks(run));
  if (options.isJson) return printAnswer(run, answer);
  const { rows, leftOut, unheard } = plainData(answer);
  for (const { at: time, what, host, operator = '', severity, kind = what, text } of rows) {
    const event = { at: time, host: host ?? operator, seq: 0, severity, kind, text };
    terminal.out(`${eventLine(event, terminal.style)}\n`);
  }
  if (rows.length === 0) terminal.note('no events were recorded within 30 seconds of that time');
  if (leftOut > 0)
    terminal.note(
      `omitted ${count(leftOut, 'row')}; only those closest to the requested time are shown`,
    );
  for (const { host, reason } of unheard)
    terminal.note(`${host} ${reason}: only its most recent process exits are shown`);
}

/** What the events of a lease mean for the storage or service that needs it. */
const effects: ReadonlyMap<string, string> = new Map([
  ['lease.acquired', 'is now active on this host'],
  ['lease.forced', 'was forced to start on this host'],
  ['lease.released', 'is no longer active on this host'],
  ['lease.lost', 'was stopped, because this host lost contact with the others'],
  ['lease.taken', 'was forced to start on another host'],
]);

function eventLine(event: EventRow, style: Style): string {
  const severity = formatState(event.severity, style);
  return `${style.dim(when(event.at))}  ${event.host}  ${severity}  ${event.kind}  ${event.text}`;
}

/**
 * Describes an event of the lease protocol by its effect on services, or returns null if it is routine and has none.
 * `titles` maps the names of leases to titles such as 'storage shop'.
 */
function briefEvent(event: EventRow, titles: ReadonlyMap<string, string>): EventRow | null {
  const [group, action] = event.kind.split('.');
  if (group !== 'lease') return event.kind === 'names.changed' ? null : event;
  const kind = `placement.${action}`;
  const effect = effects.get(event.kind);
  if (effect === undefined) return event.severity === 'info' ? null : { ...event, kind };
  const lease = String(event.details?.['lease']);
  const [type] = lease.split('/');
  if (type !== 'storage' && type !== 'service')
    return event.severity === 'info' || type === 'planner' ? null : event;
  return { ...event, kind, text: `${titles.get(lease) ?? `a ${type}`} ${effect}` };
}
