/** The types that the daemon uses to read container logs, run commands in containers, and manage images and volumes. */
import type { VolumeFact } from '../crdt/facts/instances-fact.ts';
import type { Hash } from '../crdt/ids.ts';

/** The daemon's interface to this host's container engine, implemented by the docker plugin. */
export interface ContainerRuntime {
  /**
   * Streams a container's output in chunks, oldest first. With `follow`, continues until the signal aborts or the
   * container exits.
   */
  logs(containerId: string, options: LogOptions): ExecSession['output'];
  /** Streams a container's output as complete lines with timestamps. */
  lines(
    containerId: string,
    options: Omit<LogOptions, 'sinceMs' | 'timestamps'>,
  ): AsyncIterable<OutputLine>;
  /**
   * Returns an instance's most recent log lines within a time range, oldest first. Includes any saved output of its
   * previous containers.
   */
  pastLines(
    of: {
      readonly instance: string;
      /** Empty if the instance currently has no container. */
      readonly containerId: string;
    },
    span: OutputSpan & { readonly tail: number; readonly signal: AbortSignal },
  ): Promise<readonly OutputLine[]>;
  /** Lists the known runs of an instance on this host, oldest first, including runs in its previous containers. */
  runs(instance: string): readonly InstanceRun[];
  /**
   * Returns the container's last start time by the engine's clock, even if it has exited since. Null if it never
   * started, or if it may be frozen because this host does not hold its lease.
   */
  startedAt(containerId: string): Promise<string | null>;
  exec(
    containerId: string,
    options: {
      command: readonly string[];
      /** Runs a built-in transfer instead of a program. `command` then has its path or port. */
      transfer?: 'download' | 'upload' | 'connect' | 'probe' | undefined;
      isTty: boolean;
      env?: readonly string[];
      /** The user to run the command as. Defaults to the container's user. */
      user?: string;
      workingDir?: string;
      signal: AbortSignal;
    },
  ): Promise<ExecSession>;
  /**
   * Copies a local image into the cluster's shared file store, from which other hosts can download it. Rejects with
   * IMAGE_UNAVAILABLE if the engine does not have the image and pulling is not allowed.
   */
  pushImage(
    reference: string,
    options: {
      signal: AbortSignal;
      /**
       * Whether to pull the image from its registry if the engine does not have it; 'always' pulls in any case.
       * Defaults to false.
       */
      mayPull?: boolean | 'always';
      /** The platform to pull the image for. Defaults to this host's platform. */
      platform?: string;
      onProgress: (what: string, doneBytes: number, totalBytes: number) => void;
    },
  ): Promise<{
    reference: string;
    manifest: Hash;
    imageId: string;
    sizeBytes: number;
    /** The image's platform, in the format that `imagePlatform` returns. */
    platform?: string | null;
    layers: readonly Hash[];
  }>;
  /** Lists the volumes in which this host's engine stores the data of images' VOLUME paths. See `VolumeFact`. */
  volumes(): Promise<readonly VolumeDetails[]>;
  /**
   * Deletes a volume and its contents. Rejects with NOT_FOUND if it does not exist, or with CONFLICT while a container
   * uses it.
   */
  removeVolume(name: string): Promise<void>;
  /** Takes the bind mounts whose file system has changed as they are now, and describes each change. */
  acceptHostPaths(isDryRun: boolean): Promise<readonly string[]>;
  /** Lists named, non-empty volumes that were not created by Trellis. */
  othersVolumes(): Promise<readonly UnmanagedVolume[]>;
  /** Returns the ID of a local image, or null if the engine does not have it. */
  localImageId(reference: string): Promise<string | null>;
  /**
   * Looks up an image in its registry without pulling it. Returns null if the registry does not make the image
   * available to this host, or does not respond. `onRefused` is told why if the registry wants other credentials.
   */
  atRegistry(
    reference: string,
    onRefused?: (reason: string) => void,
    isAnonymous?: boolean,
  ): Promise<RegistryImage | null>;
  /** Returns the credentials for an image's registry, and whether the engine would use it without verified TLS. */
  registryAccess(reference: string): Promise<RegistryAccess>;
  /**
   * Returns a local image's OS and CPU architecture, such as 'linux/arm64', or null if the image is missing or declares
   * none.
   */
  imagePlatform(reference: string): Promise<string | null>;
  runningImages(): Promise<readonly { readonly service: string; readonly builtMs: number }[]>;
  /** Returns the ports that a local image exposes, such as '8123/tcp'. Empty if the engine does not have the image. */
  imagePorts(reference: string): Promise<readonly string[]>;
  /**
   * Returns a local image's ports, volumes and labels, or null if the engine does not have the image. With `pull`, a
   * missing image is pulled first.
   */
  imageHints(
    reference: string,
    pull?: { readonly platform: string | undefined },
  ): Promise<ImageHints | null>;
  /** Whether a local image defines a health check, or null if the engine does not have the image. */
  imageHealth(reference: string): Promise<boolean | null>;
  /**
   * Returns the wall-clock time at which this host received an image that is stored in the cluster, or null if it is
   * unknown.
   */
  imageSinceMs(held: { readonly manifest: Hash }): Promise<number | null>;
  /**
   * Compares this host's image with the cluster's image of the same name. Comparing IDs is not enough, because engines
   * compute IDs differently. Returns 'other' if the images differ but are equally old or their order is unknown.
   */
  compareImage(
    reference: string,
    held: { readonly manifest: Hash; readonly imageId: string },
  ): Promise<'same' | 'older' | 'newer' | 'other'>;
  engine(): Promise<{
    state: 'ok' | 'absent' | 'hung';
    version?: string;
    apiVersion?: string;
    endpoint: string;
    /** The engine's data directory for images and containers, as a path in the engine's view of the host. */
    dataDir?: string;
    /** Problems of an engine that responds but lacks something that Trellis needs. */
    faults?: readonly EngineProblem[];
    reason?: string;
  }>;
}

export interface LogOptions {
  follow: boolean;
  tail?: number;
  sinceMs?: number;
  /** A timestamp in the format that `startedAt` returns. */
  since?: string;
  timestamps?: boolean;
  signal: AbortSignal;
}

/** Metadata in which an image declares how it should be run. */
export interface ImageHints {
  /** Exposed ports, such as '8123/tcp'. */
  readonly ports: readonly string[];
  readonly volumes: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  /** The image's `USER`. Omitted or empty for root. */
  readonly user?: string;
}

export interface EngineProblem {
  readonly text: string;
  readonly todo: string;
}

export interface RegistryAccess {
  /** 'USER:PASSWORD' */
  readonly login: string | null;
  readonly isInsecure: boolean;
}

export interface RegistryImage {
  /** The 'sha256:…' digest of the registry's manifest for this name, covering all platforms. */
  readonly digest: string;
  /** The platforms that the registry reports, such as 'linux/amd64'. */
  readonly platforms: readonly string[];
}

export interface OutputLine {
  readonly stream: 'stdout' | 'stderr';
  /** The line's exact timestamp by the engine's clock (see `daemon/base/timestamps.ts`). */
  readonly at: string;
  /** The line without its line feed. Invalid UTF-8 is replaced, and terminal escape sequences are kept. */
  readonly text: string;
  /** The number of bytes cut from an overlong line, whose text then ends with '…'. */
  readonly leftOutBytes?: number;
}

/** A time range of exact timestamps. Both bounds are exclusive, and null means unbounded. */
export interface OutputSpan {
  readonly after: string | null;
  readonly before: string | null;
}

/** One run of an instance's process, from start to exit. Times are exact timestamps. */
export interface InstanceRun {
  /** The start time, or null if the start was not observed. */
  readonly startedAt: string | null;
  /** The exit time, which is later than the run's last output. Null while the process is running. */
  readonly endedAt: string | null;
  /** The exit code, or null if the process is still running or the code is unknown. */
  readonly exitCode: number | null;
  /** A human-readable outcome, such as 'exit code 1' or 'stopped by Trellis'. */
  readonly text: string;
  /** Set if Trellis stopped the process, which does not count as a failure. */
  readonly isOwn?: true;
}

export interface VolumeDetails extends VolumeFact {
  /** The volume's size, or null if the engine does not report it. */
  readonly bytes: number | null;
}

export interface UnmanagedVolume {
  readonly name: string;
  /** The directory that contains the volume's files, as a path in the engine's view of the host. */
  readonly directory: string;
  /** The Docker Compose project and the volume's name in its Compose file. Null if Compose did not create the volume. */
  readonly project: string | null;
  readonly volume: string | null;
}

export interface ExecSession {
  /** The command's output. With a TTY, all output is reported as 'stdout'. */
  readonly output: AsyncIterable<{ stream: 'stdout' | 'stderr'; bytes: Uint8Array }>;
  /**
   * Writes to the command's input and resolves when it can accept more. Callers that await this lose no data, however
   * slowly the command reads.
   */
  write(bytes: Uint8Array): Promise<void>;
  /** Closes the command's input and leaves its output open. */
  end(): void;
  resize(columns: number, rows: number): Promise<void>;
  /** Resolves to the exit code after the output has ended. */
  exitCode(): Promise<number>;
}
