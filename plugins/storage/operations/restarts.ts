/** Lets a command that stops a storage's services end only when they are back. */
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import {
  isInstanceReady,
  liveInstances,
  type LiveInstance,
} from '../../../daemon/health/state/live-instances.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import { isJob } from '../../../daemon/plan/render/render-settings.ts';
import { waitForRollouts } from '../../../daemon/operations/services/wait-for-rollouts.ts';

/** Runs `work`, which restarts the storage's services on `host`, and waits for the instances that were ready before. */
export async function withRestart<T>(
  context: OperationContext,
  { storage, host }: { readonly storage: Storage; readonly host: HostView },
  work: () => Promise<T>,
): Promise<T> {
  const node = nodeOf(context);
  const isWanted = ({ fact }: LiveInstance): boolean => {
    const service = node.envView().services.get(fact.service);
    return service?.follows === storage.name && service.isEnabled && !isJob(service);
  };
  const instances = (): readonly LiveInstance[] => liveInstances(node).filter(isWanted);
  await waitForRollouts(
    context,
    instances().map(({ fact }) => fact.service),
  );
  const before = instances().filter((one) => one.host.id === host.id && isInstanceReady(one.fact));
  const result = await work();
  // A report with the previous start time is from before the stop.
  const isBack = ({ fact: { instance, sinceMs } }: LiveInstance): boolean =>
    instances().some(
      ({ fact }) => fact.instance === instance && fact.sinceMs !== sinceMs && isInstanceReady(fact),
    );
  const pending = (): string[] =>
    before.filter((one) => isWanted(one) && !isBack(one)).map(({ fact }) => fact.service);
  if (pending().length === 0) return result;
  context.progress(`waiting for ${listed(pending())} to start again`);
  await pollUntil(context, {
    timeoutMs: undefined,
    check: () => pending().length === 0 || null,
    isProgressing: () =>
      instances().some(({ fact }) => fact.health === 'starting' && fact.reason === undefined),
    timedOut: () => ({
      what: `waiting for ${listed(pending())} to start again`,
      todo: `the change to ${storage.name} is complete; check \`trellis logs ${pending()[0]}\``,
    }),
  });
  return result;
}
