/**
 * Implements `trellis live`, which prints one line for each change until interrupted. With `--json`, it prints the raw
 * messages.
 */
import type { LiveMessage, LiveRows, Topic } from '../../answers/live.ts';
import { plainData } from '../../commands/plain-text.ts';
import { progressHooks } from '../show.ts';
import type { Run } from '../../commands/spec.ts';

export async function run(run: Run): Promise<void> {
  const { terminal, options, params } = run;
  await run.client.call('cluster/live', params, {
    ...progressHooks(run),
    onData: (data) => {
      if (options.isJson) terminal.out(`${JSON.stringify(data)}\n`);
      else
        for (const line of formatMessage(plainData(data) as LiveMessage)) terminal.out(`${line}\n`);
    },
  });
}

const texts: { readonly [T in Topic]: (row: LiveRows[T]) => string } = {
  cluster: ({ host, hostsSeen, hosts }) => `${host} can reach ${hostsSeen} of ${hosts} hosts`,
  findings: ({ subject, text }) => `needs attention: ${subject}: ${text}`,
  services: ({ name, running, desired, condition, cause }) =>
    `service ${name}: ${running} of ${desired} running, ${cause ?? condition}`,
  hosts: ({ name, state }) => `host ${name} is ${state}`,
  leases: ({ title, holder }) => `lease of ${title}: ${holder ?? 'no holder'}`,
  conflicts: ({ subject, pointer }) => `conflict: ${subject} ${pointer}`,
  events: ({ host, text }) => `${host}: ${text}`,
  instances: ({ instance, host, condition, cause }) =>
    `instance ${instance} on ${host}: ${cause ?? condition}`,
};

function formatMessage({ at, set, gone }: LiveMessage): string[] {
  // Use each event's own timestamp, because the first message also contains old events.
  const happened = Object.values(set.events ?? {}).map((event) =>
    withTime(event.at, texts.events(event)),
  );
  const topicsIn = (rows: object): Topic[] =>
    (Object.keys(rows) as Topic[]).filter((topic) => topic !== 'events');
  const changed = topicsIn(set).flatMap((topic) =>
    Object.values(set[topic] ?? {}).map(texts[topic] as (row: unknown) => string),
  );
  const over = topicsIn(gone).flatMap((topic) =>
    (gone[topic] ?? []).map((id) => `${topic}: ${id} was removed`),
  );
  return [...happened, ...[...changed, ...over].map((line) => withTime(at, line))];
}

function withTime(at: string, text: string): string {
  return `${at.slice(11, 19)}  ${text}`;
}
