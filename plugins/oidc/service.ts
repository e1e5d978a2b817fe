/** Tells the secrets plugin which hosts log people in. */
import { signOnSecretPrefix, type Secret } from '../../crdt/files/secrets.ts';
import type { HostId } from '../../crdt/ids.ts';
import { memoized } from '../../crdt/memoized.ts';
import type { EnvView, HostView } from '../../crdt/model.ts';
import { isRented } from '../../crdt/rented-hosts.ts';
import { isWitness } from '../../crdt/witness-hosts.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

/** Any host may serve the web UI. Witnesses and rented hosts are less trusted, and get no keys. */
export function signsForPeople(host: HostView): boolean {
  return host.liveness !== 'left' && !isWitness(host) && !isRented(host);
}

const keysIn = memoized(({ secrets }: EnvView): readonly Secret[] =>
  [...secrets.values()].filter(({ name }) => name.startsWith(signOnSecretPrefix)),
);

export function signOnKeysOf(node: NodeApi, host: HostId): readonly Secret[] {
  const keys = keysIn(node.envView());
  const isSigner = (one: HostView): boolean => one.id === host && signsForPeople(one);
  return keys.length > 0 && node.hosts().some(isSigner) ? keys : [];
}
