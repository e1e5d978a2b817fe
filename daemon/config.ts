/**
 * Tuning parameters shared by the protocols and the reconciler. Each name includes its unit. `makeConfig` checks the
 * constraints between them and freezes the result, and tests and the simulator use it to override values.
 */
import { invariant } from './errors.ts';

export interface Config {
  /** The format version of all data that this release stores or sends. */
  readonly formatVersion: number;
  /** Maximum size of one network message between hosts. Larger messages are dropped and counted. */
  readonly frameBytesMax: number;
  /** Maximum size of a single configuration change, as encoded by Automerge. */
  readonly editBytesMax: number;
  /** Maximum size of one status record that a host publishes about itself. */
  readonly factBytesMax: number;
  /**
   * Maximum number of received configuration changes that may wait for something that they depend on, such as their
   * author's login record or an earlier change. Beyond this limit, the oldest are dropped and fetched again later.
   */
  readonly parkedMax: number;

  /** How often a host compares its state with one random connected peer to catch up on missed updates (anti-entropy). */
  readonly syncIntervalMs: number;
  /** Number of peers that a new record is pushed to when there are more than `floodPeersMax` peers. */
  readonly rumorFanout: number;
  /**
   * In a cluster with at most this many peers, the host that creates a record sends it to all peers, and each of them
   * relays it to `relayFanout` others.
   */
  readonly floodPeersMax: number;
  readonly relayFanout: number;

  readonly probeIntervalMs: number;
  readonly probeTimeoutMs: number;
  readonly indirectProbes: number;
  readonly suspicionTimeoutMsMin: number;
  readonly suspicionTimeoutMsMax: number;
  /**
   * How long the status that a dead host last published is retained. That status is ignored as soon as the host is
   * declared dead.
   */
  readonly deadFactRetentionMs: number;

  /**
   * Delay between detecting a dead host and restarting its non-exclusive services elsewhere. Each replacement host
   * waits a further `failoverRankStepMs` for every host that is preferred over it.
   */
  readonly failoverHoldDownMs: number;
  readonly failoverRankStepMs: number;
  /** Failover slows down if more than a third of the hosts (and more than one) become unreachable within this time. */
  readonly brakeWindowMs: number;
  readonly brakeFactor: number;
  /**
   * After a failover, the replacement instance is stopped once the instance on the original host has been healthy again
   * for this long.
   */
  readonly handBackHealthyMs: number;
  readonly movesPerSlotPerHourMax: number;

  readonly inventoryIntervalMs: number;
  readonly reconcileIntervalMs: number;
  readonly reconcileBackoffMsMin: number;
  readonly reconcileBackoffMsMax: number;

  readonly sessionMaxMs: number;
  readonly planBlobBytesMax: number;
  readonly eventsKeptMax: number;
  /** Minimum free disk space. Data such as an image layer is rejected if storing it would leave less than this. */
  readonly diskFloorBytes: number;
}

export const defaultConfig: Config = makeConfig({});

export function makeConfig(changes: Partial<Config>): Config {
  const config: Config = {
    formatVersion: 1,
    frameBytesMax: 4 << 20,
    editBytesMax: 2 << 20,
    factBytesMax: 256 << 10,
    parkedMax: 10_000,
    syncIntervalMs: 5_000,
    rumorFanout: 6,
    floodPeersMax: 16,
    relayFanout: 3,
    probeIntervalMs: 1_000,
    probeTimeoutMs: 400,
    indirectProbes: 3,
    suspicionTimeoutMsMin: 2_000,
    suspicionTimeoutMsMax: 8_000,
    deadFactRetentionMs: 72 * 3_600_000,
    failoverHoldDownMs: 3_000,
    failoverRankStepMs: 2_000,
    brakeWindowMs: 10_000,
    brakeFactor: 5,
    handBackHealthyMs: 5_000,
    movesPerSlotPerHourMax: 3,
    inventoryIntervalMs: 300_000,
    reconcileIntervalMs: 30_000,
    reconcileBackoffMsMin: 1_000,
    reconcileBackoffMsMax: 60_000,
    sessionMaxMs: 12 * 3_600_000,
    planBlobBytesMax: 16 << 20,
    eventsKeptMax: 64,
    diskFloorBytes: 256 << 20,
    ...changes,
  };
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
