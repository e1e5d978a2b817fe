/** Completes a deployment that no person watches. */
import type { Service } from '../../../crdt/objects.ts';
import { asClusterError, messageParts, reasonOf } from '../../errors.ts';
import { callOf } from '../call.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { waitForServices, watchMsDefault } from '../services/waiting.ts';

/**
 * Waits for services after an edit. Returns null if they run. If one fails, it undoes the edit, so that the whole project
 * returns to one version, and describes the result. Any other error is thrown, because the outcome is then open.
 */
export async function waitOrUndo(
  context: OperationContext,
  changed: readonly Service[],
  hash: string | null,
): Promise<string | null> {
  const node = nodeOf(context);
  const failureOf = async (): Promise<string | null> => {
    const services = changed.flatMap(({ name }) => (node.envView().services.has(name) ? name : []));
    try {
      await waitForServices(context, { services, timeoutMs: undefined, watchMs: watchMsDefault });
      return null;
    } catch (error) {
      const { code, details } = asClusterError(error);
      if (code !== 'SERVICE_FAILED' || details['isTemporary'] === true) throw error;
      return messageParts(asClusterError(error))[0]!;
    }
  };
  const failure = await failureOf();
  if (failure === null || hash === null) return failure;
  // That setting protects data that the new version has migrated.
  if (changed.some(({ update }) => update?.onFailure === 'halt'))
    return `its update settings forbid a rollback. Cause: ${failure}`;
  try {
    await context.remote(node.self.host, callOf('history/undo', { hash }));
    const again = await failureOf();
    return `the previous version ${again === null ? 'runs again' : `fails too: ${again}`}. Cause: ${failure}`;
  } catch (error) {
    context.signal.throwIfAborted();
    return `the rollback failed too: ${reasonOf(error)}. Cause: ${failure}`;
  }
}
