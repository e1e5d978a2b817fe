/** A host that has just joined knows the members, but neither the configuration nor their data until one responds. */
import type { NodeApi } from '../node-api.ts';
import type { Clock } from '../base/ports.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { Timers } from '../../plugins/timers.ts';

const firstContactMsMax = 5_000;

export function hasHeardFromOthers(node: Pick<NodeApi, 'self' | 'facts'>): boolean {
  return node.facts(hostTopic).some(({ owner }) => owner !== node.self.node);
}

/** Resolves to false if no other host responds within a few seconds. */
export async function waitForFirstContact(node: NodeApi, clock: Clock): Promise<boolean> {
  if (hasHeardFromOthers(node)) return true;
  const heard = Promise.withResolvers<boolean>();
  const stopListening = node.onChange(() => {
    if (hasHeardFromOthers(node)) heard.resolve(true);
  });
  const timers = new Timers(clock);
  return await timers.within(firstContactMsMax, heard.promise, () => false).finally(stopListening);
}
