import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { knownLevel, levelPut } from '../../../crdt/levels.ts';
import { seal, type AnyRecord } from '../../../crdt/records.ts';
import { kit, World } from '../replication/replicas.ts';

export const first = 'a'.repeat(16) as ObjectId;

/** Creates a cluster with Ben, an operator, logged in on the first host, and Anna, an admin, on the last. */
export async function cluster(hosts = 1, level = knownLevel, right = {}, more = {}) {
  const world = new World(hosts);
  const [peer, last] = [world.peer(0), world.peer(hosts - 1)];
  const anna = last.login();
  const record: AnyRecord = {
    v: 1,
    clusterId: kit.clusterId,
    kind: 'operator',
    publicKey: kit.otherOperator('ben').publicKey,
    name: 'ben',
    seq: 0,
    isFirst: false,
    signedBy: anna.session.id,
    rights: [{ right: 'operator', env: 'prod', ...right }],
    ...more,
  };
  for (const one of [anna.record, seal(record, (bytes) => anna.keys.sign(bytes))])
    last.replica.addRoster(one);
  await last.edit(anna, [levelPut(level)]);
  world.rounds(2);
  const ben = peer.login(kit.session(peer.host, { operator: kit.otherOperator('ben') }));
  return {
    world,
    anna,
    ben,
    operator: (puts: LeafPut[]) => peer.edit(ben, puts),
    admin: (puts: LeafPut[]) => last.edit(anna, puts),
    /** Signs an edit without checking permissions, as an older release or a modified daemon would. */
    unchecked: (puts: LeafPut[]) => {
      peer.replica.addRoster(ben.record);
      const sign = (bytes: Uint8Array) => ben.keys.sign(bytes);
      const edit = { message: 'test', puts };
      peer.replica.documents.create({
        doc: 'env/prod',
        edit,
        session: ben.session.id,
        sign,
        wallMs: 0,
      });
    },
    leaves: (index: number) =>
      Object.fromEntries(world.peer(index).replica.documents.document('env/prod').leaves(first)),
  };
}
