/** The display state of a log view: what is selected, searched for and hovered. */
import type { ReadonlySignal, Signal } from '@preact/signals';
import type { LogRow } from './rows.ts';

export interface LogViewState {
  readonly service: string;
  /** The selected instance, or null for all instances. */
  readonly instance: string | null;
  /** Whether the log combines several instances, in which case each line shows its instance name. */
  readonly isMany: boolean;
  /** The row that is hovered or focused. */
  readonly active: Signal<LogRow | null>;
  /** The exact timestamp of the line that the URL links to, or null. */
  readonly at: string | null;
  readonly find: string;
  /** The current search match. */
  readonly current: ReadonlySignal<LogRow | null>;
  readonly onThen: (at: string) => void;
}
