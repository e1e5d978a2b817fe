/** Settings of the docker plugin. All have defaults, and durations are in milliseconds. */

export const defaultDockerConfig = {
  /**
   * The engine endpoint in DOCKER_HOST format, such as 'unix:///run/docker.sock'. If null, uses DOCKER_HOST or
   * /var/run/docker.sock.
   */
  endpoint: null as string | null,
  /** Candidate /22 subnets for the bridge network, in order of preference. If empty, a built-in list is used. */
  subnets: [] as readonly string[],
  /** Whether the bridge network has no route to the outside. */
  isInternal: false,
  /** The timeout for an ordinary engine call, such as list, inspect or create. */
  callTimeoutMs: 15_000,
  /** The timeout for starting a container. */
  startTimeoutMs: 60_000,
  /** An image pull is aborted after this long without progress. */
  pullIdleTimeoutMs: 120_000,
  /** The interval between full scans of the engine, which supplement its event stream. */
  lookIntervalMs: 30_000,
  /** The interval between pings that check whether the engine is responding. */
  pingIntervalMs: 5_000,
  pingTimeoutMs: 4_000,
  /**
   * The longest time that `reconcile` blocks. Slow pulls and stops continue in the background and then request another
   * reconcile.
   */
  reconcileWaitMs: 3_000,
  /** How long an unused image managed by Trellis is kept. */
  imageGraceMs: 600_000,
};

export type DockerConfig = Readonly<typeof defaultDockerConfig>;
