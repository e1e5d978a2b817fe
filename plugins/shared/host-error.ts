import { PluginError, type ItemFailure } from '../api.ts';
import { conflict } from './network-rules.ts';
import { reasonOf } from '../../daemon/base/errors.ts';

/** Creates an error for a host problem, with the reason and next step that users see. */
export function hostError(reason: string, todo: string): PluginError {
  return new PluginError('CONFLICT', { reason, todo }, reason);
}

export function hostFailure(item: string, error: unknown): ItemFailure {
  const todo = error instanceof PluginError ? error.details['todo'] : undefined;
  const usual = 'run `trellis doctor` on that host; Trellis retries automatically';
  return conflict(item, reasonOf(error), typeof todo === 'string' ? todo : usual);
}
