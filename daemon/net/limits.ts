/** The limits that the peer network enforces, and the counters that it reports. */

/** The initial counters. Each network counts in its own copy. */
export const zeroCounters = {
  bytesSent: 0,
  bytesReceived: 0,
  /** The number of frames dropped because a slow peer's queue was full. */
  framesDroppedFull: 0,
  /** The number of frames dropped because there was no connection to the recipient. */
  framesDroppedUnconnected: 0,
  framesDroppedTooLarge: 0,
  /** The number of connections rejected because their key does not belong to a cluster member. */
  strangersRefused: 0,
  /** The number of connections rejected before authentication because of a concurrency or rate limit. */
  connectionsLimited: 0,
  /** The number of handshakes that failed or timed out, for example because of garbage input or port scans. */
  handshakesFailed: 0,
  /**
   * The number of times that a member used another cluster's protocol or an incompatible version, or sent a malformed
   * frame.
   */
  protocolErrors: 0,
  /** The number of streams rejected because a member exceeded its limit of concurrent streams. */
  streamsRefused: 0,
  dials: 0,
  dialsFailed: 0,
  connections: 0,
};

export type MutableCounters = typeof zeroCounters;
export type NetworkCounters = Readonly<MutableCounters>;

export const defaultLimits = {
  /** The maximum size of one peer's send queue. Beyond this, the oldest frames are dropped. */
  queuedBytesPerPeerMax: 16 << 20,
  /** The limits on inbound connections that have not authenticated yet, in total and per address. */
  unprovenMax: 256,
  unprovenPerAddressMax: 16,
  handshakeMsMax: 5_000,
  /**
   * The limits on new inbound connections per second from one address, for unknown addresses and for known member
   * addresses.
   */
  connectionsPerSecondMax: 10,
  knownConnectionsPerSecondMax: 250,
  connectionsPerMemberMax: 8,
  connectionsMax: 4_000,
  /**
   * The timeout for dialing one address, from the first packet to the end of the handshake. This takes about six round
   * trips.
   */
  dialTimeoutMs: 4_000,
  dialsParallelMax: 16,
  redialMsMin: 250,
  redialMsMax: 15_000,
  /** The peer is considered lost if the socket accepts no data for this long. */
  writeStallMs: 10_000,
  /** A session is closed if a sent frame gets no response for this long. The peer is pinged after a third of this time. */
  unansweredMs: 9_000,
  /**
   * A session is pinged after `quietMs` without incoming traffic, and closed after `silentMs`. This is checked every
   * `sweepMs`.
   */
  quietMs: 25_000,
  silentMs: 45_000,
  sweepMs: 1_500,
  /** The timeout for the ping that is sent after a local address change. */
  verifyMs: 2_000,
  /** A connection is closed after being idle for this long, unless it is the main connection to a member. */
  idleConnectionMs: 60_000,
  /**
   * The maximum number of concurrent streams from one peer, for each of remote calls, message streams and file
   * transfers.
   */
  streamsPerPeerMax: 64,
  /** The timeout for opening a stream, for its request, and for the response to a request for a file. */
  streamStepMs: 10_000,
  /** The maximum wait between two chunks of a file. A slower source is abandoned in favor of another one. */
  blobChunkMs: 15_000,
  blobHashesMax: 1_000,
  blobChunkBytes: 128 << 10,
  /**
   * The bandwidth limit for images and files sent to all peers combined. The default leaves a fifth of a gigabit link
   * for other traffic.
   */
  blobBytesPerSecondMax: 96 << 20,
};

export type NetworkLimits = Readonly<typeof defaultLimits>;
