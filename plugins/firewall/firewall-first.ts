/**
 * Makes plugins that open ports wait until the firewall has processed the rules for those ports. Plugins run
 * concurrently, so a new port could otherwise be briefly open to everyone. The wait is limited, so that a hung firewall
 * cannot keep services from running.
 */
import type { DesiredView, RunningPlugin } from '../api.ts';
import type { DesiredRule } from './schema/desired.ts';
import { isOff } from './host/policy.ts';
import type { Timers } from '../timers.ts';
import { withReconcile } from '../../daemon/process/reconcile/reconciler.ts';

const waitMsMax = 10_000;

export class FirewallFirst {
  readonly #timers: Timers;
  readonly #onPassed: () => void;
  /**
   * The ports with source restrictions that the firewall has already processed, or null if no firewall plugin is
   * running.
   */
  #passed: ReadonlySet<string> | null = null;
  #cancelLimit: (() => void) | null = null;
  #isOverdue = false;

  /** `onPassed` is called when the waiting plugins may run. */
  constructor(timers: Timers, onPassed: () => void) {
    this.#timers = timers;
    this.#onPassed = onPassed;
  }

  firewall(running: RunningPlugin): RunningPlugin {
    this.#passed = new Set();
    return withReconcile(running, async (view, signal) => {
      try {
        return await running.reconcile(view, signal);
      } finally {
        if (view.isEarly !== true) this.#pass(view);
      }
    });
  }

  /** Wraps a plugin so that it waits for the firewall. `kinds` lists the kinds of ports that the plugin opens. */
  opener(running: RunningPlugin, kinds: readonly DesiredRule['kind'][]): RunningPlugin {
    return withReconcile(running, async (view, signal) => {
      const isAhead = restrictedRules(view).some(
        (rule) => kinds.includes(rule.kind) && this.#passed?.has(keyOf(rule)) === false,
      );
      if (!isAhead || this.#isOverdue || view.isEarly === true)
        return await running.reconcile(view, signal);
      this.#cancelLimit ??= this.#timers.after(waitMsMax, () => {
        this.#isOverdue = true;
        this.#onPassed();
      });
      return { changes: [], failures: [], pending: ['waiting for the firewall'] };
    });
  }

  #pass(view: DesiredView): void {
    this.#passed = new Set(restrictedRules(view).map(keyOf));
    this.#isOverdue = false;
    if (this.#cancelLimit === null) return;
    this.#cancelLimit();
    this.#cancelLimit = null;
    this.#onPassed();
  }
}

function restrictedRules({ firewall }: DesiredView): readonly DesiredRule[] {
  if (firewall === undefined || isOff(firewall)) return [];
  return firewall.rules.filter(({ from }) => from !== undefined);
}

function keyOf({ protocol, port, at = '' }: DesiredRule): string {
  return `${at} ${port}/${protocol}`;
}
