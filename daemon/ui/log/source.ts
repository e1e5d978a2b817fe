/** Fetches and streams the logs of a service or instance from the API. */
import { ApiError, callApi } from '../data/api.ts';
import type { LogSource, MissingOutput } from './feed.ts';
import { pageOf, type LogRow } from './rows.ts';
import type { Message, Params } from '../client/api.ts';

const sliceMsMax = 12;

/** The number of rows per page, divided evenly among the instances. */
const pageRows = 600;
const shareMin = 20;
const longPageRows = 5_000;
/** The maximum number of missed lines to fetch per instance after reconnecting. */
const caughtUpMax = 1_000;
/** The stream timeout. The host sends a heartbeat every 15 seconds. */
const silenceMsMax = 40_000;
/** The timeout for one page. Finding the first line far back in a large log can be slow. */
const pageMsMax = 60_000;

export interface LogChoice {
  readonly service: string;
  /** The selected instance, or null for all instances. */
  readonly instance: string | null;
  /** The container run to show: 0 for the latest, 1 for the one before it, or null for all. */
  readonly attempt: number | null;
}

type LogMessage = Message<'service/logs'>;

/** Creates the data source for a log. `instances` is the number of instances that share each page. */
export function sourceOf(choice: LogChoice, instances: number): LogSource {
  const { attempt } = choice;
  const count = choice.instance === null ? Math.max(1, instances) : 1;
  const share = (rows: number): number => Math.max(shareMin, Math.ceil(rows / count));
  const past: LogSource['past'] = async ({ isLong, ...span }, signal) => {
    const tail = share(isLong === true ? longPageRows : pageRows);
    const read = await readPast(choice, { ...span, tail }, signal).catch(ignoreNotFound);
    return { ...pageOf(read?.rows ?? [], tail), missing: read?.missing ?? [] };
  };
  const follow: LogSource['follow'] = async (after, { onBegin, onRow, onGap }, signal) => {
    const span = { follow: true, tail: caughtUpMax, after: Object.fromEntries(after) };
    const onData = yielding((message) => {
      if ('isGap' in message) onGap(message.at);
      else if (isRow(message)) onRow(message);
    });
    const options = { signal, idleMsMax: silenceMsMax, onOpen: onBegin, onData };
    await callApi('service/logs', { ...paramsOf(choice), ...span }, options).catch(ignoreNotFound);
  };
  // An earlier run of the container produces no new output, so there is nothing to stream.
  return attempt !== null && attempt > 0 ? { past } : { past, follow };
}

/** The web UI asks for text, so no message contains raw bytes. Gaps occur only while following. */
function isRow(message: LogMessage): message is LogRow {
  return 'at' in message;
}

/** A service that was just added and has no instances yet reports NOT_FOUND. Its log should simply appear empty. */
function ignoreNotFound(error: unknown): undefined {
  if (!(error instanceof ApiError && error.code === 'NOT_FOUND')) throw error;
}

/** Fetches past log rows, up to `tail` lines per instance. */
export async function readPast(
  choice: LogChoice,
  span: { readonly before?: string; readonly after?: string; readonly tail: number },
  signal: AbortSignal,
): Promise<{ readonly rows: readonly LogRow[]; readonly missing: readonly MissingOutput[] }> {
  const rows: LogRow[] = [];
  const onData = yielding((message) => {
    if (isRow(message)) rows.push(message);
  });
  const options = { signal, idleMsMax: pageMsMax, onData };
  const { failed } = await callApi('service/logs', { ...paramsOf(choice), ...span }, options);
  return { rows, missing: failed };
}

/** Makes a message handler yield to the browser regularly, so that the page stays responsive. */
function yielding(onMessage: (message: LogMessage) => void) {
  let sinceMs = performance.now();
  return (message: LogMessage): Promise<void> | undefined => {
    onMessage(message);
    if (performance.now() - sinceMs < sliceMsMax) return undefined;
    return new Promise((resume) => setTimeout(resume)).then(() => {
      sinceMs = performance.now();
    });
  };
}

function paramsOf({ service, instance, attempt }: LogChoice): Params<'service/logs'> {
  const run = { instance: instance ?? undefined, attempt: attempt ?? undefined };
  return { service, text: true, ends: true, ...run };
}
