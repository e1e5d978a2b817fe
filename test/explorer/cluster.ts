/** What the explorer needs from simulated or real hosts. Hosts are named h1, h2 and so on, and begin powered off. */
import type { Edit } from './edits.ts';
import type { Project } from './projects.ts';
import type { HostAction } from './steps.ts';

/** A command that takes longer is killed, as an operator would interrupt it. */
export const commandMsMax = 150_000;
/** A file here keeps the storage plugin from starting, because it needs a directory. */
export const brokenPluginPath = '/var/lib/trellis/plugins/storage/bin';
export const socketPath = '/run/trellis/trellis.sock';
export const membershipPath = '/var/lib/trellis/cluster.json';

export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Reply {
  /** The host whose instance responded. */
  readonly host: string;
  /** All writes in the data that the instance reads. A write is acknowledged if its own reply contains it. */
  readonly writes: readonly string[];
  /** The content of the instance's secret. Only simulated databases report it. */
  readonly password?: string | undefined;
  /** The edits of the instance's files and image. Only simulated databases have any. */
  readonly edits?: readonly Edit[];
}

export interface Disk {
  readonly isMember: boolean;
  /** Whether a volume has the file of the service `notes`. */
  readonly hasNotes?: boolean;
  /** The writes in all copies on the disk, including replicas and quarantined data. */
  readonly writes: readonly string[];
}

export interface ContainerState {
  readonly id: string;
  readonly name: string;
  readonly service: string;
  readonly imageId: string;
  readonly isRunning: boolean;
  readonly startedAt: string;
}

export interface Cluster {
  /** Whether `jump` and the simulated extras work. Real test hosts share the clock of their machine. */
  readonly canJump: boolean;
  nowMs(): number;
  /** The hosts' wall clock, if it is not that of this machine. */
  wallMs?(): number;
  wait(delayMs: number): Promise<void>;
  trellis(
    host: string,
    args: readonly string[],
    input?: string,
    token?: string,
  ): Promise<CommandResult>;
  /** Calls an operation that has no command, on the host's socket. */
  call(host: string, operation: string, params: object, token?: string): Promise<CommandResult>;
  /** Runs a shell script. Only real hosts can do that. */
  shell?(host: string, script: string): Promise<CommandResult>;
  /** Moves the tag of the projects' image to a new build. It needs the extra `registry`. */
  publishImage(edits?: readonly Edit[]): Promise<void>;
  /** Moves the tag in a host's engine to the latest build, as a local build does. It needs the extra `sharing`. */
  pullImage(host: string): Promise<void>;
  /** Adds a commit with these files of `shop` to its repository. Only simulated hosts have one. */
  pushCommit?(files: Readonly<Record<string, string>>): void;
  /** Returns the host that deploys from Git and updates images, as the first of these hosts sees it. Only simulated hosts can tell. */
  deployer?(
    hosts: readonly string[],
  ): Promise<{ readonly name: string; readonly isAskingRegistry: boolean } | null>;
  writeFile(host: string, path: string, text: string): void;
  act(host: string, action: HostAction): Promise<void>;
  /** Cuts these hosts off from the others, but not from the client. An empty list heals the network. */
  isolate(hosts: readonly string[]): Promise<void>;
  /** Sets the wall clocks of all hosts forward. */
  jump(byMs: number): void;
  /** Makes the daemons' timers fire later, as on overloaded hosts. Only simulated hosts can do that. */
  slowDown?(): void;
  /** Sends a write, or only reads if it is null, to a project's database through a host. Null if nothing responds. */
  request(host: string, project: Project, write: string | null): Promise<Reply | null>;
  /** Lists the containers in the engine of a host that is on. */
  containers(host: string): Promise<readonly ContainerState[]>;
  /** Reads a host's disk, even while the host is off. */
  readDisk(host: string): Promise<Disk>;
  /** Describes the Trellis processes that have crashed. */
  crashes(): readonly string[];
}
