/** Follows `nft monitor` to detect immediately when Trellis rules are deleted by a flush, a firewall reload or a user. */
import type { Machine } from './machine.ts';
import type { PluginContext } from '../../api.ts';
import { backoff } from '../../timers.ts';
import { startProgram, type StartedProgram } from '../../shared/start-program.ts';

const restartMsMin = 200;
const restartMsMax = 30_000;
/**
 * `nft monitor` misses events while it is starting, so the table is checked once after this delay, and again after
 * `listensAfterMsMax` in case the host is busy.
 */
const listensAfterMs = 300;
const listensAfterMsMax = 3_000;
const lineCharsMax = 1_000;

/** A wrapper that stops the monitor when its stdin closes, so that a killed daemon leaves no monitor behind. */
const script = 'exec 3<&0; (read _ <&3; kill 0) >/dev/null & exec "$@"';

/** Receives the highest handle of the deleted rules, or null if events may have been missed. */
type OnNews = (handle: number | null) => void;

export class Monitor {
  readonly #context: PluginContext;
  readonly #machine: Machine;
  readonly #deleted: RegExp;
  readonly #onNews: OnNews;
  #child: StartedProgram['child'] | null = null;
  #cancelTimer = (): void => {};
  #isWanted = false;
  #failures = 0;

  constructor(context: PluginContext, machine: Machine, table: string, onNews: OnNews) {
    this.#context = context;
    this.#machine = machine;
    this.#deleted = new RegExp(`^delete rule inet ${table} \\w+ handle (\\d+)`, 'gm');
    this.#onNews = onNews;
  }

  /** Starts monitoring. Safe to call more than once. */
  start(): void {
    if (this.#isWanted) return;
    this.#isWanted = true;
    this.#spawn();
  }

  stop(): void {
    this.#isWanted = false;
    this.#cancelTimer();
    this.#child?.stdin?.destroy();
    this.#child = null;
  }

  #spawn(): void {
    const words = [...this.#machine.enter, 'nft', 'monitor', 'destroy', 'rules'];
    const { child } = startProgram('/bin/sh', ['-c', script, 'sh', ...words], {
      stdio: ['pipe', 'pipe', 'ignore'],
      detached: true,
    });
    const startMs = this.#context.clock.monotonicMs();
    const ended = (): void => {
      child.stdin.destroy();
      if (this.#child !== child) return;
      this.#child = null;
      const hasLasted = this.#context.clock.monotonicMs() - startMs > restartMsMax;
      this.#failures = hasLasted ? 0 : this.#failures + 1;
      this.#later(backoff(this.#failures + 1, restartMsMin, restartMsMax), () => this.#spawn());
    };
    this.#child = child;
    child.on('error', ended).on('exit', ended);
    child.stdin.on('error', ended);
    let rest = '';
    child.stdout.setEncoding('utf8').on('data', (part: string) => {
      const text = rest + part;
      const end = text.lastIndexOf('\n') + 1;
      rest = text.slice(end, end + lineCharsMax);
      this.#handleOutput(text.slice(0, end));
    });
    for (const one of [child, child.stdin, child.stdout] as unknown as NodeJS.Timeout[])
      one.unref();
    this.#later(listensAfterMs, () => {
      this.#later(listensAfterMsMax, () => this.#onNews(null));
      this.#onNews(null);
    });
  }

  #handleOutput(lines: string): void {
    let highest = 0;
    for (const [, handle] of lines.matchAll(this.#deleted))
      highest = Math.max(highest, Number(handle));
    if (highest > 0) this.#onNews(highest);
    else if (lines.includes('lost some netlink events')) this.#onNews(null);
  }

  #later(afterMs: number, work: () => void): void {
    this.#cancelTimer();
    this.#cancelTimer = this.#context.timers.after(afterMs, work);
  }
}
