/** `trellis live`: streams the current state of the cluster and then every change, for the web UI and other API clients. */
import { ClusterError } from '../../base/errors.ts';
import { LiveTable } from '../../health/live/live-table.ts';
import { instancesIn, snapshotOf, type Snapshot } from '../../health/live/snapshot.ts';
import type { LiveMessage } from '../../answers/live.ts';
import type { NodeApi } from '../../node-api.ts';
import { systemRandom } from '../../base/random.ts';
import type { InstanceRow } from '../../answers/service.ts';
import { findHost } from '../find-host.ts';
import { isoTime } from '../../base/format-time.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { withValuesHidden } from '../history/conflicts.ts';
import { ioOf } from '../logs/logs.ts';
import { RowCache } from '../../health/state/row-cache.ts';
import { situationOf, type Situation } from '../../health/situation.ts';
import { monitoringCommands as commands, liveTopics } from '../../commands/core/monitoring.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { ProjectFilter } from '../../health/live/project-filter.ts';

const followersMax = 64;
/** The heartbeat interval. A subscriber that misses three heartbeats considers this host down. */
const heartbeatMs = 3_000;
/** How often to poll the instances of the service or host that a subscriber is viewing. */
const instancesPollMs = 1_000;

/**
 * The kinds of live data that a wall display may receive. They are limited because anyone who sees the display's URL
 * can use it.
 */
const displayTopics = ['cluster', 'findings', 'services', 'hosts'] as const;

export const liveOperations: readonly Operation[] = [handle(commands.live, follow)];

interface Shared {
  readonly table: LiveTable;
  /** The cluster state from which the streamed rows were last computed. */
  seen: Pick<Situation, 'everywhere'>;
  /** A random ID of this daemon run. Cursors from an earlier run are not valid. */
  readonly run: string;
}

const tables = new WeakMap<NodeApi, Shared>();

function sharedOf(node: NodeApi, { clock, leases }: OperationContext): Shared {
  const known = tables.get(node);
  if (known !== undefined) return known;
  const memory = new RowCache();
  const read = (): Snapshot => {
    const seen = situationOf(node, clock.wallMs(), leases, memory);
    made.seen = seen;
    return snapshotOf(node, seen, memory);
  };
  const table = new LiveTable(clock, node, read);
  const run = Buffer.from(systemRandom.bytes(6)).toString('hex');
  const made: Shared = { table, seen: { everywhere: [] }, run };
  tables.set(node, made);
  return made;
}

function withConflictsHidden(set: LiveMessage['set']): LiveMessage['set'] {
  if (set.conflicts === undefined) return set;
  const rows = Object.entries(set.conflicts).map(
    ([id, row]) => [id, withValuesHidden(row)] as const,
  );
  return { ...set, conflicts: Object.fromEntries(rows) };
}

async function follow(
  context: OperationContext,
  given: ParamsOf<typeof commands.live>,
): Promise<null> {
  const node = nodeOf(context, given);
  const host = given.host === undefined ? undefined : findHost(node, given.host);
  const shared = sharedOf(node, context);
  if (shared.table.followers >= followersMax)
    throw new ClusterError('BUSY', { max: followersMax, what: 'live streams' });
  const { io } = ioOf(context);
  const isDisplay = context.caller.display !== undefined;
  const topics = isDisplay ? displayTopics : (given.topics ?? liveTopics);
  let woken = Promise.withResolvers<void>();
  const unfollow = shared.table.follow(() => woken.resolve());
  // A send to a client that has stopped reading may never end, so the loop cannot be relied on to unsubscribe.
  context.signal.addEventListener('abort', () => {
    unfollow();
    woken.resolve();
  });
  try {
    const own =
      isDisplay || (given.service === undefined && host === undefined)
        ? null
        : instanceChanges(shared, { service: given.service, host: host?.name });
    const filter = context.scope && new ProjectFilter(context.scope.projects);
    // A new filter does not know which rows the subscriber has.
    let seen = filter ? null : changeOf(given.after, shared.run);
    let sentAtMs = Number.NEGATIVE_INFINITY;
    while (!context.signal.aborted) {
      const rows = shared.table.since(seen, topics);
      const instances = own?.() ?? null;
      const nowMs = context.clock.monotonicMs();
      if (!rows.isEmpty || instances !== null || nowMs - sentAtMs >= heartbeatMs) {
        const set = context.isViewer === true ? withConflictsHidden(rows.set) : rows.set;
        const changes = {
          set: instances === null ? set : { ...set, instances: instances.set },
          gone: instances === null ? rows.gone : { ...rows.gone, instances: instances.gone },
        };
        await io.send({
          mark: `${shared.run}.${rows.change}`,
          isWhole: rows.isWhole,
          at: isoTime(context.clock.wallMs()),
          ...(filter?.apply(changes, node.envView()) ?? changes),
        } satisfies LiveMessage);
        sentAtMs = nowMs;
      }
      seen = rows.change;
      const pauseMs = own === null ? heartbeatMs : instancesPollMs;
      await context.timers.within(pauseMs, woken.promise, () => null);
      woken = Promise.withResolvers();
    }
    return null;
  } finally {
    unfollow();
  }
}

/** Parses a cursor into a sequence number, or returns null if the stream must start with a full snapshot. */
function changeOf(mark: string | undefined, run: string): number | null {
  const [of, change] = mark?.split('.') ?? [];
  return of === run && /^\d{1,15}$/.test(change ?? '') ? Number(change) : null;
}

/**
 * Tracks the instances of the service or host that a subscriber is viewing. It reports all of them at first, and then
 * only changes.
 */
function instanceChanges(
  shared: Shared,
  of: Parameters<typeof instancesIn>[1],
): () => { readonly set: Record<string, InstanceRow>; readonly gone: string[] } | null {
  let known: ReadonlyMap<string, string> | null = null;
  return () => {
    const now = instancesIn(shared.seen, of);
    const texts = new Map([...now].map(([id, row]) => [id, JSON.stringify(row)]));
    const changed = [...now].filter(([id]) => known?.get(id) !== texts.get(id));
    const gone = [...(known?.keys() ?? [])].filter((id) => !now.has(id));
    const isSame = known !== null && changed.length + gone.length === 0;
    known = texts;
    return isSame ? null : { set: Object.fromEntries(changed), gone };
  };
}
