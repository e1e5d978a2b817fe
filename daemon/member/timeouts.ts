/** The timeouts for other daemons and the container engine, which TRELLIS_TIMEOUT_FACTOR lengthens for slow hosts or networks. Leases have their own profiles. */
import { defaultDockerConfig, type DockerConfig } from '../../plugins/docker/config.ts';
import { type Config, defaultConfig, makeConfig } from '../base/config.ts';
import { ClusterError } from '../base/errors.ts';
import { defaultLimits, type NetworkLimits } from '../net/limits.ts';
import { timeoutFactor, timeoutFactorMax } from '../base/timeout-factor.ts';

/** Throws USAGE if the factor is invalid. */
export function scaledTimeouts(text?: string): {
  readonly config: Config;
  readonly limits: Partial<NetworkLimits>;
  readonly engine: Partial<DockerConfig>;
} {
  const factor = timeoutFactor(text);
  if (factor === null)
    throw new ClusterError('USAGE', {
      reason: `TRELLIS_TIMEOUT_FACTOR must be a whole number from 1 to ${timeoutFactorMax}`,
      command: 'daemon',
    });
  const scaled = <Name extends string>(
    values: Record<NoInfer<Name>, number>,
    ...names: Name[]
  ): object => Object.fromEntries(names.map((name) => [name, factor * values[name]]));
  return {
    config: makeConfig(
      scaled(
        defaultConfig,
        'probeIntervalMs',
        'probeTimeoutMs',
        'machineProbeMs',
        'suspicionTimeoutMsMin',
        'suspicionTimeoutMsMax',
        'relayIntervalMs',
        'batchMsPerHost',
      ),
    ),
    engine: scaled(
      defaultDockerConfig,
      'pingIntervalMs',
      'pingTimeoutMs',
      'callTimeoutMs',
      'startTimeoutMs',
    ),
    limits: scaled(
      defaultLimits,
      'handshakeMsMax',
      'dialTimeoutMs',
      'writeStallMs',
      'unansweredMs',
      'verifyMs',
      'streamStepMs',
      'blobChunkMs',
    ),
  };
}
