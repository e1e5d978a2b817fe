/**
 * Measures the memory of a web UI tab before and after an hour of changes. The hour is replayed without delay. It
 * consists of the messages that the daemon would send every 800 ms, built from real rows.
 */
import type { Browser, Page, Route } from 'playwright-core';
import { snapshotOf } from '../../daemon/health/live/snapshot.ts';
import type { LiveMessage, LiveService } from '../../daemon/answers/live.ts';
import type { EventRow } from '../../daemon/answers/overview.ts';
import { situationOf } from '../../daemon/health/situation.ts';
import { pageOf } from '../page/browser.ts';
import type { PageWorld } from '../page/world.ts';

const messages = 3_600_000 / 800;
/** Send many messages per stream, because the web UI waits before reconnecting after each one. */
const messagesPerStream = 100;
const eventsMax = 200;

export async function hourOfChanges({
  browser,
  world,
  base,
}: {
  readonly browser: Browser;
  readonly world: PageWorld;
  readonly base: string;
}): Promise<readonly [begin: number, end: number]> {
  const { page, go } = await pageOf(browser, { world, base });
  const hour = new Hour(world);
  await page.route('**/api/v1/cluster/live', (route) => hour.answer(route));
  await go('services');
  // The list is rendered in batches.
  await page
    .locator('.service-row')
    .nth(world.host(0).node.envView().services.size - 1)
    .waitFor();
  const begin = await megabytesOf(page);
  hour.begin();
  await hour.over;
  const end = await megabytesOf(page);
  await page.context().close();
  return [begin, end];
}

/** Returns the page's heap size after garbage collection. */
async function megabytesOf(page: Page): Promise<number> {
  const devtools = await page.context().newCDPSession(page);
  await devtools.send('HeapProfiler.collectGarbage');
  const { usedSize } = await devtools.send('Runtime.getHeapUsage');
  return usedSize / 2 ** 20;
}

/** Intercepts the web UI's live stream and replays an hour of changes. */
class Hour {
  readonly over: Promise<void>;
  readonly #snapshot: LiveMessage;
  #end = (): void => {};
  #hasStarted = false;
  #sentCount = 0;

  constructor(world: PageWorld) {
    this.over = new Promise((resolve) => (this.#end = resolve));
    const { node, leaseApi } = world.host(0);
    const rows = snapshotOf(node, situationOf(node, world.clock.wallMs(), leaseApi));
    const topics = Object.entries(rows).map(([topic, of]) => [topic, Object.fromEntries(of)]);
    const at = new Date().toISOString();
    this.#snapshot = {
      mark: 'hour.0',
      isWhole: true,
      at,
      set: Object.fromEntries(topics),
      gone: {},
    };
  }

  begin(): void {
    this.#hasStarted = true;
  }

  async answer(route: Route): Promise<void> {
    const { after } = route.request().postDataJSON();
    if (after === undefined) return sendMessages(route, [this.#snapshot]);
    if (!this.#hasStarted) return sendMessages(route, [this.#beat()]);
    if (this.#sentCount < messages)
      return sendMessages(
        route,
        Array.from({ length: messagesPerStream }, () => this.#next()),
      );
    this.#end();
    return sendMessages(route, [this.#beat()]);
  }

  #beat(): LiveMessage {
    return {
      mark: `hour.${this.#sentCount}`,
      isWhole: false,
      at: this.#snapshot.at,
      set: {},
      gone: {},
    };
  }

  #next(): LiveMessage {
    const number = ++this.#sentCount;
    const { at, set } = this.#snapshot;
    const services = Object.entries(set.services ?? {});
    const [name, row] = services[number % services.length] as [string, LiveService];
    const isUnhealthy = Math.floor(number / services.length) % 2 === 0;
    const condition = isUnhealthy ? 'unhealthy' : 'running';
    const cause = isUnhealthy
      ? `the health check of ${name}-0 is failing: HTTP 503 for / (${number})`
      : null;
    const marks = row.marks.map((mark) => ({ ...mark, condition }));
    const event: EventRow = {
      at,
      host: 'h1',
      seq: number,
      kind: 'note',
      severity: 'info',
      text: `change ${number}`,
    };
    return {
      ...this.#beat(),
      set: {
        services: { [name]: { ...row, condition, cause, marks } },
        events: { [`h1/${number}`]: event },
      },
      gone: { events: [`h1/${number - eventsMax}`] },
    };
  }
}

function sendMessages(route: Route, batch: readonly LiveMessage[]): Promise<void> {
  const lines = batch.map((data) => JSON.stringify({ type: 'data', data }));
  return route.fulfill({ contentType: 'application/x-ndjson', body: `${lines.join('\n')}\n` });
}
