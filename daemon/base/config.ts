/**
 * Tuning parameters shared by the protocols and the reconciler. Each name includes its unit. `makeConfig` checks the
 * constraints between them and freezes the result, and tests and the simulator use it to override values.
 */
import { invariant } from './errors.ts';

const defaults = {
  /** Maximum size of one network message between hosts. Larger messages are dropped and counted. */
  frameBytesMax: 4 << 20,
  /** Maximum size of a single configuration change, as encoded by Automerge. */
  editBytesMax: 2 << 20,
  /** Maximum size of one status record that a host publishes about itself. */
  factBytesMax: 256 << 10,
  /**
   * Maximum number of received configuration changes that may wait for something that they depend on, such as their
   * author's login record or an earlier change. Beyond this limit, the oldest are dropped and fetched again later.
   */
  parkedMax: 10_000,

  /** How often a host compares its state with one random connected peer to catch up on missed updates (anti-entropy). */
  syncIntervalMs: 5_000,
  /** Number of peers that a new record is pushed to when there are more than `floodPeersMax` peers. */
  rumorFanout: 6,
  /**
   * In a cluster with at most this many peers, the host that creates a record sends it to all peers, and each of them
   * relays it to `relayFanout` others.
   */
  floodPeersMax: 16,
  relayFanout: 3,
  /** A larger cluster forwards status records at most this often, because all hosts report a new plan at once. */
  relayIntervalMs: 50,
  /** It also evaluates changes in batches, because both their rate and the cost of each grow with the number of hosts. */
  batchMsPerHost: 1,

  probeIntervalMs: 1_000,
  probeTimeoutMs: 400,
  indirectProbes: 3,
  suspicionTimeoutMsMin: 2_000,
  suspicionTimeoutMsMax: 8_000,
  /**
   * How long the status that a dead host last published is retained. That status is ignored as soon as the host is
   * declared dead.
   */
  deadFactRetentionMs: 72 * 3_600_000,

  /**
   * Delay between detecting a dead host and restarting its non-exclusive services elsewhere. Each replacement host
   * waits a further `failoverRankStepMs` for every host that is preferred over it.
   */
  failoverHoldDownMs: 3_000,
  failoverRankStepMs: 2_000,
  /** The first replacement host waits only this long if the dead host's operating system does not respond either. */
  machineProbeMs: 500,
  /** Failover slows down if more than a third of the hosts (and more than one) become unreachable within this time. */
  brakeWindowMs: 10_000,
  brakeFactor: 5,
  /**
   * After a failover, the replacement instance is stopped once the instance on the original host has been healthy again
   * for this long.
   */
  handBackHealthyMs: 5_000,
  movesPerSlotPerHourMax: 3,

  reconcileIntervalMs: 30_000,
  reconcileBackoffMsMin: 1_000,
  reconcileBackoffMsMax: 60_000,

  sessionMaxMs: 12 * 3_600_000,
  planBlobBytesMax: 16 << 20,
  eventsKeptMax: 64,
  /** Minimum free disk space. Data such as an image layer is rejected if storing it would leave less than this. */
  diskFloorBytes: 256 << 20,
};

export type Config = Readonly<typeof defaults>;

export const defaultConfig: Config = makeConfig({});

export function makeConfig(changes: Partial<Config>): Config {
  const config: Config = { ...defaults, ...changes };
  invariant(
    config.probeTimeoutMs < config.probeIntervalMs,
    'the probe timeout must be shorter than the probe interval',
  );
  invariant(
    config.suspicionTimeoutMsMin <= config.suspicionTimeoutMsMax,
    'the minimum suspicion timeout must not exceed the maximum',
  );
  invariant(
    config.editBytesMax < config.frameBytesMax,
    'the maximum size of a configuration change must be below the maximum size of a network message',
  );
  invariant(
    config.factBytesMax < config.frameBytesMax,
    "the maximum size of a host's status record must be below the maximum size of a network message",
  );
  return Object.freeze(config);
}
