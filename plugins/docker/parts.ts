import type { DockerConfig } from './config.ts';
import type { EngineParts } from './engine/engine.ts';
import type { PreviousIdentity } from './containers/previous-identity.ts';
import type { Gates } from './exclusive/gates.ts';
import type { HostPaths } from './containers/host-paths.ts';
import type { HostsFiles } from './network/hosts-files.ts';
import type { Images } from './images/images.ts';
import type { LastExits } from './status/last-exits.ts';
import type { Network } from './network/network.ts';
import type { RunHistory } from './status/run-history.ts';
import type { ContainerResources } from './containers/container-resources.ts';
import type { TrialRecords } from './rollout/trial-records.ts';
import type { StartOrder } from './containers/start-order.ts';
import type { Volumes } from './volumes/volumes.ts';
import type { PortForwarding } from '../routes-api.ts';

/** The parts that `plugin.ts` creates for the reconciler and the observer. Each class picks those that it needs. */
export interface BaseParts extends EngineParts {
  readonly config: DockerConfig;
  readonly network: Network;
  readonly previousIdentity: PreviousIdentity;
  readonly images: Images;
  readonly hosts: HostsFiles;
  readonly hostPaths: HostPaths;
  readonly resources: ContainerResources;
  readonly volumes: Volumes;
  readonly startOrder: StartOrder;
  readonly gates: Gates;
  readonly lastExits: LastExits;
  readonly history: RunHistory;
  readonly forwarding: () => PortForwarding | null;
  readonly onNewAddresses?: (() => Promise<void>) | undefined;
  readonly trials: TrialRecords;
  readonly onChange: () => void;
  readonly seen: () => SeenState;
}

export interface SeenState {
  isRunning(containerId: string): boolean;
  /** Whether the container has passed its health check and would therefore receive traffic. */
  isKnownWell(containerId: string): boolean;
}
