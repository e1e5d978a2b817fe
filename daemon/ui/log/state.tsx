/** Shows the status of a log view, including warnings when the stream is interrupted or some output is missing. */
import { Sign } from '../parts/sign.tsx';
import type { FeedState, LogFeed } from './feed.ts';

const words: Readonly<Record<FeedState, string>> = {
  opening: 'Reading the log…',
  live: '',
  quiet: 'Nothing runs that could write more now. What comes next appears here.',
  past: '',
  over: '',
};

export function LogState({ feed }: { readonly feed: LogFeed }) {
  const trouble = feed.trouble.value ?? feed.turnTrouble.value;
  const missing = feed.missing.value;
  const isBehind = feed.state.value === 'past' && feed.isFollowing.value;
  const state = isBehind ? 'Reading the newest lines…' : words[feed.state.value];
  return (
    <div class="log-state" role="status">
      {trouble !== null && (
        <p class="warning">
          <Sign tone="warn" word="Warning" />
          <span>
            {feed.trouble.value === null
              ? `Other lines did not come: ${trouble}`
              : `The log stands still: ${trouble}. Trying again.`}
          </span>
        </p>
      )}
      {trouble === null && state !== '' && <p class="muted">{state}</p>}
      {missing.map(({ instance, host, reason }) => (
        <p key={`${host}/${instance}`} class="warning">
          <Sign tone="unknown" word="Missing" />
          <span>
            Not here: {instance} on {host}, {reason}
          </span>
        </p>
      ))}
    </div>
  );
}
