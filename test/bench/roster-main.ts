/**
 * Measures a host joining a cluster that has 10,000 edits signed under 1,000 revoked logins. Both hosts run in one
 * process, with in-memory frames and real signatures. Before that, it measures the roster's memory after a year of
 * daily logins on each of 20 hosts. Prints the results as JSON.
 */
import { performance } from 'node:perf_hooks';
import { hex } from '../../crdt/ids.ts';
import type { ObjectId } from '../../crdt/ids.ts';
import { knownLevel } from '../../crdt/levels.ts';
import { seal } from '../../crdt/records.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import { defaultConfig } from '../../daemon/base/config.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { silentLog } from '../../daemon/base/logger.ts';
import { systemRandom } from '../../daemon/base/random.ts';
import { Replica } from '../../daemon/replication/replica.ts';
import { Roster } from '../../daemon/replication/access/roster.ts';
import { packHashes } from '../../daemon/replication/access/authorization.ts';
import { decodeMessage } from '../../daemon/replication/wire.ts';
import { ClusterKit } from '../cluster-kit.ts';
import type { KitHost, KitSession } from '../cluster-kit.ts';

export interface RosterFigures {
  readonly joinMs: number;
  readonly edits: number;
  readonly records: number;
  readonly yearMegabytes: number;
  readonly yearRecords: number;
}

const logins = 1_000;
/**
 * Only this many logins make edits. Automerge gets slower with each new author, so using all of them would take
 * minutes.
 */
const editors = 250;
const editsPerLogin = 40;
const hostsOfYear = 20;
const daysOfYear = 365;

const kit = new ClusterKit(systemCrypto);
const hosts = [kit.host(0), kit.host(1)] as const;
const frames: { readonly to: number; readonly bytes: Uint8Array }[] = [];
const sessions = new Map<string, KitSession>();

function replicaOf(host: KitHost, index: number): Replica {
  const other = hosts[1 - index] as KitHost;
  return new Replica({
    clusterId: kit.clusterId,
    self: host.node,
    keys: host.keys,
    incarnation: 1,
    level: knownLevel,
    config: defaultConfig,
    ports: {
      clock: {
        monotonicMs: () => performance.now(),
        wallMs: () => Date.now(),
        setTimer: () => ({ cancel: () => {} }),
      },
      random: systemRandom,
      network: {
        send: (_, bytes) => void frames.push({ to: 1 - index, bytes }),
        onFrame: () => {},
        connected: () => (isJoined ? [other.node] : []),
        onPeer: () => {},
      },
      storage: {
        readLog: () => ({ records: [], damage: null }),
        append: (_, __, synced) => synced(),
        readFile: () => ({ bytes: null, damage: null }),
        writeFile: (_, __, synced) => synced(),
      },
      crypto: systemCrypto,
      log: silentLog,
    },
    signer: {
      sign: (id, bytes) => {
        const session = sessions.get(id);
        if (session === undefined) throw new ClusterError('LOGIN_REQUIRED', { action: 'an edit' });
        return session.keys.sign(bytes);
      },
      retire: () => {},
    },
    computePlan: () => {
      throw new Error('this benchmark does not plan');
    },
    desired: () => null,
    areHosts: () => true,
    onChange: () => {},
    onEvent: () => {},
  });
}

let isJoined = false;
const founding = [
  kit.authorityRecord,
  kit.operatorRecord,
  ...hosts.map((host) => kit.member(host)),
];

function revocationOf(session: KitSession, knew: ReturnType<Replica['knownOf']>): SignedBytes {
  const { id } = session.session;
  const { clusterId } = kit;
  const about = { subject: 'session', id, login: session.login, by: id, reason: 'over' } as const;
  return seal({ kind: 'removal', v: 1, clusterId, ...about, knew }, (bytes) =>
    session.keys.sign(bytes),
  );
}

/**
 * Measures the roster's memory. This must run first, because garbage from other work would be collected meanwhile and
 * lower the result.
 */
function measureYear(): Pick<RosterFigures, 'yearMegabytes' | 'yearRecords'> {
  const year: SignedBytes[] = [...founding];
  for (let login = 0; login < hostsOfYear * daysOfYear; login++) {
    const session = kit.session(hosts[0]);
    const chain = { [session.session.id]: [3, 'ab'.repeat(32)] as [number, string] };
    const knew = { records: packHashes([]), edits: { [`env/${kit.env}`]: chain } };
    year.push(session.record, revocationOf(session, knew));
  }
  const usedBefore = usedBytes();
  const roster = new Roster(kit.clusterId, systemCrypto);
  for (const record of year) roster.accept(record);
  roster.operators();
  roster.members();
  const used = usedBytes() - usedBefore + year.reduce((sum, record) => sum + record.length, 0);
  return { yearMegabytes: used / 2 ** 20, yearRecords: roster.records().size };
}

function usedBytes(): number {
  globalThis.gc?.();
  globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

const year = measureYear();
const old = replicaOf(hosts[0], 0);
for (const record of founding) old.addRoster(record);
for (let login = 0; login < logins; login++) {
  const session = kit.session(hosts[0]);
  sessions.set(session.session.id, session);
  old.roster.meet(session.record, { isGuest: false });
  for (let edit = 0; login < editors && edit < editsPerLogin; edit++) {
    const object = hex(systemCrypto.sha256(Buffer.from(`${login % 100}`))).slice(0, 16) as ObjectId;
    const puts = [{ object, pointer: `/env/K${edit}`, value: `${login}` }];
    old.edits.make(session.session, `env/${kit.env}`, { message: 'bench', puts }, () => {});
  }
  old.addRoster(revocationOf(session, old.knownOf({ login: hex(session.login) })));
}

frames.length = 0;
isJoined = true;
const start = performance.now();
const young = replicaOf(hosts[1], 1);
for (const record of founding) young.addRoster(record);
const replicas = [old, young] as const;
young.sync.onPeer(hosts[0].node, true);
for (let frame = frames.shift(); frame !== undefined; frame = frames.shift()) {
  const message = decodeMessage(kit.clusterId, frame.bytes);
  if ('rejected' in message || message.t === 'swim') continue;
  replicas[frame.to === 0 ? 0 : 1].onMessage(hosts[1 - frame.to]?.node ?? hosts[0].node, message);
}
const joinMs = performance.now() - start;
const edits = young.documents.entries(`env/${kit.env}`).length;

const figures: RosterFigures = {
  joinMs,
  edits,
  records: young.roster.records().size,
  ...year,
};
process.stdout.write(`${JSON.stringify(figures)}\n`);
