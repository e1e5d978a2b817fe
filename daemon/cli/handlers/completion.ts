/** Implements `trellis completion SHELL`. */
import { ClusterError } from '../../errors.ts';
import { completionScript } from '../completion-scripts.ts';
import type { Run } from '../spec.ts';

export function run({ params, terminal }: Run): Promise<number> {
  const script = completionScript(String(params['shell']));
  if (script === null) {
    const reason = `completion is not available for ${String(params['shell'])}: the supported shells are bash, zsh and fish`;
    return Promise.reject(new ClusterError('USAGE', { reason, command: 'completion' }));
  }
  terminal.out(script);
  return Promise.resolve(0);
}
