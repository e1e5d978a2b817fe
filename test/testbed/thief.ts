/**
 * Simulates an attacker who has copied a member's state directory and an operator's login. It signs every kind of
 * record that these keys could once sign, sends the records to a member, and prints whether the connection was
 * accepted. Run it inside a testbed host whose daemon is stopped: `node thief.ts '{"host":"10.44.0.1",...}'`.
 */
import { readFileSync } from 'node:fs';
import { TrellisDocument } from '../../crdt/document/document.ts';
import { hex, unhex } from '../../crdt/ids.ts';
import type { ClusterId, NodeId, ObjectId } from '../../crdt/ids.ts';
import { consentBytes, seal } from '../../crdt/records.ts';
import type { AnyRecord, SignedBytes } from '../../crdt/records.ts';
import { defaultConfig } from '../../daemon/base/config.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { silentLog } from '../../daemon/base/logger.ts';
import type { KeyPair } from '../../daemon/base/ports.ts';
import { systemRandom } from '../../daemon/base/random.ts';
import { encodeMessage } from '../../daemon/replication/wire.ts';
import { createInvite } from '../../daemon/trust/invites.ts';
import { sessionIdOf } from '../../daemon/trust/identity.ts';
import { PeerNetwork } from '../../daemon/net/peer-network.ts';

export interface StolenKeys {
  readonly clusterId: string;
  /** The ID of the host that the keys belong to. */
  readonly hostId: string;
  /** The paths of the copied `host.key` and of a saved login. */
  readonly hostKey: string;
  readonly login: string;
  /** The address of the member that receives the signed records. */
  readonly host: string;
  readonly port: number;
  readonly node: string;
  /** Another member, which the attacker tries to remove. */
  readonly victim: string;
  /** The ID of an invitation that has no uses left. */
  readonly invite: string;
}

const stolen = JSON.parse(process.argv[2] ?? '{}') as StolenKeys;
const clusterId = stolen.clusterId as ClusterId;
const head = { v: 1, clusterId };
const seed = unhex(readFileSync(stolen.hostKey, 'utf8').split(' ')[0] ?? '') ?? new Uint8Array();
const hostKeys = systemCrypto.keyPair(seed);
const kept = JSON.parse(readFileSync(stolen.login, 'utf8')) as { seed: string; record: string };
const loginKeys = systemCrypto.keyPair(unhex(kept.seed) ?? new Uint8Array());
const sessionKeys = systemCrypto.keyPair(systemRandom.bytes(32));
const session = sessionIdOf(sessionKeys.publicKey);

function signed(record: AnyRecord, keys: KeyPair): SignedBytes {
  return seal(record, (bytes) => keys.sign(bytes));
}

/** Returns a record that admits an uninvited host, signed with the stolen host key. */
function admission(): SignedBytes {
  const keys = systemCrypto.keyPair(systemRandom.bytes(32));
  const hostId = hex(systemRandom.bytes(16));
  const invite = stolen.invite;
  const record: AnyRecord = {
    ...head,
    kind: 'member',
    hostKey: keys.publicKey,
    hostId,
    name: 'mallory',
    env: 'prod',
    roles: [],
    meta: {},
    invite,
    admittedBy: hostKeys.publicKey,
    consent: keys.sign(consentBytes({ clusterId, hostId, hostKey: keys.publicKey, invite })),
    admittedAt: 1,
  };
  return signed(record, hostKeys);
}

function edit(): SignedBytes {
  const object = 'ab'.repeat(8) as ObjectId;
  const puts = [
    { object, pointer: '/kind', value: 'role' },
    { object, pointer: '/name', value: 'mallory' },
  ];
  const change = new TrellisDocument(null).edit(session, 'mallory', puts)?.change;
  const record: AnyRecord = {
    ...head,
    kind: 'envelope',
    doc: 'env/prod',
    epoch: { n: 0, id: '' },
    session,
    seq: 1,
    prev: '',
    clusterHeads: [],
    change: change ?? new Uint8Array(),
    message: 'mallory',
    at: Date.now(),
  };
  return signed(record, sessionKeys);
}

const sessionRecord = signed(
  {
    ...head,
    kind: 'session',
    login: new Uint8Array(Buffer.from(kept.record, 'base64')),
    sessionKey: sessionKeys.publicKey,
    host: stolen.hostId,
    startedAt: Date.now(),
  },
  loginKeys,
);
const invitation = createInvite({
  clusterId,
  session,
  sign: (bytes) => sessionKeys.sign(bytes),
  env: 'prod',
  roles: [],
  uses: 9,
  ttlMs: 3_600_000,
  nowWallMs: Date.now(),
});
const removal = { ...head, kind: 'removal', by: session, reason: 'mallory' } as const;
const records = [
  sessionRecord,
  invitation.record,
  signed({ ...removal, subject: 'member', id: stolen.victim }, sessionKeys),
  signed(
    {
      ...head,
      kind: 'operator',
      publicKey: systemCrypto.keyPair(systemRandom.bytes(32)).publicKey,
      name: 'mallory',
      seq: 0,
      isFirst: false,
      signedBy: session,
      rights: [{ right: 'admin' }],
    },
    sessionKeys,
  ),
  admission(),
];

const network = new PeerNetwork({
  seed,
  clusterId,
  listen: ['/ip4/0.0.0.0/tcp/0'],
  isMember: () => true,
  addressesOf: () => [`/ip4/${stolen.host}/tcp/${stolen.port}`],
  nameOf: () => null,
  roster: () => [stolen.node as NodeId],
  log: silentLog,
  config: defaultConfig,
  random: systemRandom,
});
const connected = Promise.withResolvers<boolean>();
network.onPeer((_, is) => is && connected.resolve(true));
await network.start();
const timer = setInterval(() => {
  if (network.counters().dialsFailed >= 3) connected.resolve(false);
}, 50);
const isLetIn = await connected.promise;
clearInterval(timer);
if (isLetIn) {
  network.send(
    stolen.node as NodeId,
    encodeMessage(clusterId, { t: 'push', r: records, e: [edit()] }),
  );
  // The response to this call confirms that everything sent before it has arrived.
  await network.call(stolen.node as NodeId, new Uint8Array(1)).catch(() => null);
}
process.stdout.write(`${JSON.stringify({ isLetIn })}\n`);
process.exit(0);
