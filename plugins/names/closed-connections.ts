/**
 * Makes the kernel forget the closed connections of a container that is about to end, before the engine does it.
 *
 * The kernel remembers a closed connection for two minutes. When a container ends, the engine reads the whole table and then deletes the
 * entries of its address, by the client's side. A client that has used one of those ports again in between, for another instance, loses its
 * translation in the middle of a request. conntrack deletes each entry as it reads it, which leaves next to no time for that.
 */
import { runTool } from '../shared/tools.ts';

/** Ended in order, and reset. */
const closedStates = ['TIME_WAIT', 'CLOSE'];

/** Never rejects: without the tool or the right, the engine does it. */
export async function forgetClosed(address: string, signal: AbortSignal): Promise<void> {
  for (const state of closedStates)
    await runTool('conntrack', ['-D', '-p', 'tcp', '--reply-src', address, '--state', state], {
      signal,
    });
}
