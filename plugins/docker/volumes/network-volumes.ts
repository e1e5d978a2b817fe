/**
 * Manages NFS and CIFS volumes. Docker's local volume driver mounts one while a container that uses it is running.
 *
 * Docker normally fills an empty volume from the image when it creates the container. A standby host creates its
 * containers ahead of time, and would thus write to the share while the service is running on another host. So
 * containers are created with NoCopy, and a helper container triggers the copy right before the start.
 */
import type { MountSettings } from 'dockerode';
import {
  type NetworkVolume,
  networkVolumeProblem,
  networkVolumesOf,
  secretOf,
  shareName,
} from '../../../crdt/containers/network-volume.ts';
import { PluginError, type DesiredInstance, type PluginContext } from '../../api.ts';
import type { DeployedFiles } from './deployed-files.ts';
import type { Engine } from '../engine/engine.ts';
import { isUnreachable, reasonOf, conflict } from '../engine/errors.ts';
import { helperName, createHelper } from '../containers/helper-containers.ts';
import { type Self, label, shareMark, shortHash } from '../labels.ts';
import { discardContainer, listVolumes, removeVolume } from '../engine/calls.ts';

const fillTimeoutMs = 30_000;
/** Any call that touches a network volume can hang while its server is down. */
const mayBlock = { mayBlock: true };

type Mounted = NetworkVolume & { readonly target: string };

export class NetworkVolumes {
  hostName = 'this host';
  readonly #engine: Engine;
  readonly #self: Self;
  readonly #deployed: Pick<DeployedFiles, 'textOf'>;
  /**
   * Helper container names by volume. Reusing one name for all attempts keeps mounts of an unreachable server from
   * piling up.
   */
  readonly #helpers = new Map<string, string>();
  /** Copies in progress, by volume. Containers that share a volume may start together, but fill it one at a time. */
  readonly #filling = new Map<string, Promise<void>>();
  /** False once Docker is known to have no volume to remove. */
  #mayHaveVolumes = true;

  constructor(parts: { engine: Engine; context: PluginContext; deployed: DeployedFiles }) {
    this.#engine = parts.engine;
    this.#self = parts.context.self;
    this.#deployed = parts.deployed;
  }

  async mounts({ settings }: DesiredInstance): Promise<MountSettings[]> {
    return await Promise.all(networkVolumesOf(settings).map((one) => this.#mountOf(one, true)));
  }

  /** Copies the image's files into the instance's empty volumes. Call only on the host that is about to start it. */
  async fill({ settings }: DesiredInstance, imageId: () => Promise<string>): Promise<void> {
    for (const volume of networkVolumesOf(settings).filter(({ isNoCopy }) => !isNoCopy)) {
      const name = this.#nameOf(volume);
      const image = await imageId();
      while (this.#filling.has(name)) await this.#filling.get(name);
      const filled = this.#fillOne(volume, image).finally(() => this.#filling.delete(name));
      this.#filling.set(name, filled);
      await filled;
    }
  }

  /** Returns a clear error if a container did not start because of a mount, else null. */
  explain({ settings }: DesiredInstance, error: unknown): PluginError | null {
    const volumes = networkVolumesOf(settings);
    const reason = reasonOf(error);
    const named = volumes.find((volume) => reason.includes(this.#nameOf(volume)));
    if (named !== undefined) return this.#mountError([named], error);
    return volumes.length > 0 && this.#isTimeout(error) ? this.#mountError(volumes, error) : null;
  }

  /** Removes Docker's record of volumes that no instance or container uses. The files on the server are not deleted. */
  async keepOnly(instances: readonly DesiredInstance[]): Promise<void> {
    if (!this.#mayHaveVolumes) return;
    const wanted = instances.flatMap(({ settings }) => networkVolumesOf(settings));
    const names = new Set(wanted.map((volume) => this.#nameOf(volume)));
    const own = { label: [`${label.networkVolume}=${this.#self.hostId}`] };
    // List only unused volumes. Docker may access a mounted network volume when it lists it, which blocks while the
    // file server is down.
    const unused = await listVolumes(this.#engine, { ...own, dangling: ['true'] }, mayBlock);
    for (const { Name } of unused)
      if (!names.has(Name)) await removeVolume(this.#engine, Name, mayBlock);
    if (names.size === 0)
      this.#mayHaveVolumes = (await listVolumes(this.#engine, own, mayBlock)).length > 0;
  }

  async #fillOne(volume: Mounted, imageId: string): Promise<void> {
    const key = this.#nameOf(volume);
    const name = this.#helpers.get(key) ?? helperName(this.#self, 'begin');
    const Mounts = [await this.#mountOf(volume, false)];
    try {
      if (this.#helpers.has(key)) await discardContainer(this.#engine, name, mayBlock);
      this.#helpers.set(key, name);
      const options = { ...mayBlock, timeoutMs: fillTimeoutMs };
      const helper = { name, imageId, Mounts };
      await createHelper(this.#engine, `mount ${volume.device}`, helper, options);
    } catch (error) {
      if (isUnreachable(error) && !this.#isTimeout(error)) throw error;
      throw this.#mountError([volume], error);
    }
    await discardContainer(this.#engine, name, mayBlock);
    this.#helpers.delete(key);
  }

  async #mountOf(volume: Mounted, isNoCopy: boolean): Promise<MountSettings> {
    const { type, device, target, isReadOnly } = volume;
    const options = await this.#optionsOf(volume);
    this.#mayHaveVolumes = true;
    return {
      Type: 'volume',
      Source: this.#nameOf(volume),
      Target: target,
      ReadOnly: isReadOnly,
      VolumeOptions: {
        NoCopy: isNoCopy,
        Labels: { [label.cluster]: this.#self.clusterId, [label.networkVolume]: this.#self.hostId },
        DriverConfig: {
          Name: 'local',
          Options: { type, device, ...(options === '' ? {} : { o: options }) },
        },
      },
    };
  }

  /**
   * Returns a network volume's mount options. Options that are stored as a secret are validated here, because this is
   * the first place where their text is available.
   */
  async #optionsOf(volume: NetworkVolume): Promise<string> {
    const secret = secretOf(volume.options);
    if (secret === null) return volume.options;
    const options = await this.#deployed.textOf(secret);
    const problem = networkVolumeProblem({ ...volume, options });
    if (problem === null) return options;
    const reason = `${this.hostName} cannot mount ${describe(volume)}: ${problem}`;
    throw conflict(reason, 'fix `driver_opts`');
  }

  /**
   * Returns the volume's name, which includes a hash of its options because Docker cannot change the options of an
   * existing volume.
   */
  #nameOf(volume: NetworkVolume): string {
    const { clusterId, hostId } = this.#self;
    const options = shortHash(`${volume.type} ${volume.options}`);
    return `trellis-${clusterId.slice(0, 8)}-${hostId.slice(0, 4)}${shareMark(volume)}${options}`;
  }

  /**
   * Whether a mount timed out: the call failed although the engine responds to others, or the helper container of an
   * earlier attempt still exists.
   */
  #isTimeout(error: unknown): boolean {
    if (isUnreachable(error)) return this.#engine.state === 'ok';
    return /container name .* is already in use/.test(reasonOf(error));
  }

  /**
   * Builds a mount error. It has no `cause`, because Docker's message quotes the mount options, which may contain a
   * password.
   */
  #mountError(volumes: readonly NetworkVolume[], error: unknown): PluginError {
    const why = this.#isTimeout(error) ? 'timed out' : (reasonOf(error).split(': ').at(-1) ?? '');
    const todo = advice.find(([pattern]) => pattern.test(why))?.[1] ?? 'check `driver_opts`';
    const shares = volumes.map(describe).join(' or ');
    const reason = `${this.hostName} cannot mount ${shares}: ${why}`;
    return new PluginError('CONFLICT', { reason, todo }, `${reason}; ${todo}`);
  }
}

const advice: readonly (readonly [RegExp, string])[] = [
  [/no such device/, "install the kernel's nfs or cifs module on this host"],
  [/permission denied/, 'check the user name and password, and that the server allows this host'],
  [
    /not permitted/,
    'allow root to change file owners on the share, or mount the volume with `nocopy`',
  ],
  [/no such file/, 'check that the server exports this path'],
  [/timed out|refused|unreachable|no route|is down|in progress/, 'check that the server is up'],
  [
    /invalid argument|no such host/,
    "check the mount options, and set the server's address with `addr=`",
  ],
];

function describe(volume: NetworkVolume): string {
  return `${volume.type} volume ${shareName(volume)}`;
}
