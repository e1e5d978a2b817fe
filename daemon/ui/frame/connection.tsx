/**
 * The connection bar. It shows which host the web UI is connected to, how many hosts that host can reach, and whether
 * the data is current.
 */
import { effect } from '@preact/signals';
import { nowMs } from '../data/clock.ts';
import { duration } from '../parts/format.ts';
import { exportDrafts } from '../data/drafts.ts';
import { streamError, lastUpdateMs } from '../data/live.ts';
import { root } from '../data/base-path.ts';
import { cluster } from '../data/store.ts';
import { StatusIcon } from '../parts/status.tsx';
import { peersInEnvironment } from './environments.ts';
import { count } from '../../../crdt/listed.ts';
import { dependOn } from '../data/depend-on.ts';
import { identity, hasAccess } from '../data/permissions.ts';

/** Data older than this is considered stale. The host sends a message every three seconds. */
const freshMs = 6_000;

/** Returns the age of the data if it is stale, or null if it is current. */
function staleMs(): number | null {
  dependOn(nowMs);
  if (lastUpdateMs.value === null) return null;
  const ageMs = Date.now() - lastUpdateMs.value;
  return streamError.value !== null || ageMs > freshMs ? ageMs : null;
}

// Gray out stale data rather than hiding it, because the last known state is still useful.
effect(() => {
  document.documentElement.classList.toggle('stale', staleMs() !== null);
});

/** The connection status bar. Set `isOnWall` on a wall display (a read-only status screen) to omit the buttons. */
export function Connection({ isOnWall = false }: { readonly isOnWall?: boolean }) {
  const known = cluster();
  const ageMs = staleMs();
  const error = streamError.value;
  if (identity.value !== null && !hasAccess.value) return null;
  if (known === undefined)
    return (
      <div class="connection" role="status">
        <StatusIcon tone={error === null ? 'busy' : 'warn'} />
        {error === null ? 'Connecting…' : `${location.host}: ${error.message}`}
      </div>
    );
  if (ageMs !== null) return <Lost ageMs={ageMs} isOnWall={isOnWall} />;
  const isAlone = known.quorum.mode === 'none' || known.hosts === 1;
  const reachable = `${known.hostsSeen} of ${count(known.hosts, 'host')} reachable`;
  const isComplete = known.hostsSeen === known.hosts;
  if (known.quorum.has || isAlone)
    return (
      <div class={isComplete && !isOnWall ? 'connection calm' : 'connection'} role="status">
        <StatusIcon tone={isComplete ? 'ok' : 'warn'} />
        <span>
          Connected to {known.host}
          <span class="separator"> · </span>
          {reachable}
          {!isAlone && [<span class="separator"> · </span>, 'Quorum OK']}
        </span>
      </div>
    );
  return (
    <div class="connection warn" role="status">
      <StatusIcon tone="warn" />
      <span>
        <b>
          No quorum on {known.host} ({reachable}).
        </b>{' '}
        Changes made here are saved and will be merged when the hosts reconnect. Exclusive services
        stop on this side of the network, because they require a quorum.
      </span>
    </div>
  );
}

/**
 * Shown when the connection is lost. It links to other hosts instead of switching automatically, because the user may
 * have to accept the other host's TLS certificate in the browser.
 */
function Lost({ ageMs, isOnWall }: { readonly ageMs: number; readonly isOnWall: boolean }) {
  const known = cluster();
  const host = known?.host ?? location.host;
  const peers = known === undefined ? [] : peersInEnvironment(known);
  const { text: drafts, areTooLong } = exportDrafts();
  const { search } = location;
  // Remove any reverse proxy prefix, because the links point directly at the other hosts.
  const pathname = location.pathname.slice(root.length);
  const fragment = drafts === null ? '' : `#${new URLSearchParams({ drafts })}`;
  return (
    <div class="connection warn" role="status">
      <StatusIcon tone="warn" />
      <span>
        <b>
          {streamError.value === null ? `No updates from ${host}.` : `${host} is not responding.`}
        </b>{' '}
        Last update {duration(ageMs)} ago. Reconnecting…
        {areTooLong && ' Your unsaved input is too long to transfer to another host.'}
      </span>
      {(isOnWall ? [] : peers.slice(0, 3)).map((peer) => (
        <a
          key={peer.host}
          class="button"
          href={`https://${peer.address}${pathname}${search}${fragment}`}
        >
          Open {peer.host}
        </a>
      ))}
    </div>
  );
}
