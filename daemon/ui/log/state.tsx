/** Shows the status of a log view, including warnings when the stream is interrupted or some output is missing. */
import { StatusIcon } from '../parts/status-icon.tsx';
import type { FeedState, LogFeed } from './feed.ts';

const words: Readonly<Record<FeedState, string>> = {
  opening: 'Loading logs…',
  live: '',
  quiet: 'No instance is running. New output will appear here.',
  past: '',
  over: '',
};

export function LogState({ feed }: { readonly feed: LogFeed }) {
  const problem = feed.problem.value ?? feed.pageError.value;
  const missing = feed.missing.value;
  const isBehind = feed.state.value === 'past' && feed.isFollowing.value;
  const state = isBehind ? 'Loading the latest lines…' : words[feed.state.value];
  return (
    <div class="log-state" role="status">
      {problem !== null && (
        <p class="warning">
          <StatusIcon tone="warn" word="Warning" />
          <span>
            {feed.problem.value === null
              ? `Could not load more lines: ${problem}`
              : `The log stream was interrupted: ${problem}. Retrying…`}
          </span>
        </p>
      )}
      {problem === null && state !== '' && <p class="muted">{state}</p>}
      {missing.map(({ instance, host, reason }) => (
        <p key={`${host}/${instance}`} class="warning">
          <StatusIcon tone="unknown" word="Missing" />
          <span>
            Logs are unavailable for {instance} on {host}: {reason}
          </span>
        </p>
      ))}
    </div>
  );
}
