/**
 * The setup checklist for a new cluster. Steps are checked off automatically, and the list disappears when all are
 * done.
 */
import { store } from '../data/store.ts';
import { StatusIcon } from '../parts/status-icon.tsx';
import { at } from '../route.ts';

export function FirstSteps() {
  const hosts = store.hosts.all();
  const steps = [
    {
      isDone: store.services.all().length > 0,
      word: 'Add a service',
      path: ['services', 'new'],
      command: 'trellis apply -f compose.yaml',
      why: 'from an image or an existing Compose file',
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
    <section class="card" aria-labelledby="first-steps">
      <h2 id="first-steps">Getting started</h2>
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
    </section>
  );
}
