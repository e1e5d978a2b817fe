/** Finds out which repository this host has at a location, and records that for `identity.ts`. */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hash32 } from '../../../crdt/hash32.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { secretSource } from '../../api.ts';
import { orNull } from '../../../daemon/base/system-calls.ts';
import { problemOf } from '../restic/errors.ts';
import type { Restic, ResticOptions } from '../restic/restic.ts';
import { secretsOf, type Repository, type RepositorySpec } from '../schema/kind.ts';
import { isDirectory } from '../schema/location.ts';
import { lacks, unavailable, type Identity, type IdentityRecord } from './identity.ts';
import type { TaskRecords } from './records.ts';
import { checkKey, identityOf } from './status.ts';
import { selfHost } from '../../../daemon/member/self.ts';

const readEveryMs = 10_000;
/** A mount whose server is down blocks for as long as it is. */
const readMsMax = 10_000;
/** How often restic is run again for a repository that it could not find or open. */
const retryMs = 600_000;

type Hashes = Pick<IdentityRecord, 'configHash' | 'snapshotsHash'>;

export class RepositoryProbe {
  readonly #context: HostContext;
  readonly #records: TaskRecords;
  readonly #resticFor: (repository: RepositorySpec) => Promise<Restic>;
  /** At most one read per directory is pending, because a blocked one occupies a thread. */
  readonly #reads = new Map<string, Promise<Hashes | null>>();
  /** For each repository, the circumstances of its last poll, and of the last one that ran restic. */
  readonly #polls = new Map<string, { atMs: number; cause?: string }>();

  constructor(
    context: HostContext,
    records: TaskRecords,
    resticFor: (repository: RepositorySpec) => Promise<Restic>,
  ) {
    this.#context = context;
    this.#records = records;
    this.#resticFor = resticFor;
  }

  /** Includes what this host has not published yet. */
  identity(repository: Repository): Identity {
    const own = this.#records.get(checkKey(repository));
    return identityOf(this.#context.member.node, repository, own);
  }

  /** Rejects unless this host has the repository that the name refers to. */
  async verify(repository: Repository, options: ResticOptions): Promise<void> {
    const { node } = this.#context.member;
    await this.look(repository, options).catch((error: unknown) => {
      if (problemOf(error) !== 'password' || !lacks(this.identity(repository), node.self.host))
        throw error;
    });
    const identity = this.identity(repository);
    if (lacks(identity, node.self.host)) throw unavailable(repository, identity, [selfHost(node)]);
  }

  /** Returns the ID of the repository at the location, or null. The name refers to the first one that is found. */
  async look(repository: Repository, options: ResticOptions): Promise<string | null> {
    const { id, hashes } = await this.#read(repository);
    const note = (seen: string, seenId = ''): void =>
      this.#note(repository, { seen, seenId, ...hashes });
    try {
      const found = id === undefined ? await this.#open(repository, options) : id;
      note(found === null ? 'none' : 'present', found ?? '');
      return found;
    } catch (error) {
      if (isDirectory(repository))
        note(problemOf(error) === 'password' ? 'wrongPassword' : 'present');
      throw error;
    }
  }

  /** Makes the name refer to the repository with this ID. */
  async replace(repository: Repository, repositoryId: string): Promise<void> {
    const generation = this.identity(repository).chosen.generation + 1;
    const foundMs = this.#context.clock.wallMs();
    this.#records.update(checkKey(repository), { repositoryId, generation, foundMs });
    await this.#records.flush();
  }

  /** Keeps this host's record current. A server is contacted only while the ID is unknown, or a host does not find it. */
  poll(repository: Repository, { chosen, lacking, reports }: Identity): void {
    const { clock, log, timers } = this.#context;
    const key = checkKey(repository);
    if (chosen.repositoryId !== '') this.#records.update(key, chosen);
    const isLocal = isDirectory(repository);
    if (!isLocal && chosen.repositoryId !== '' && lacking.length === 0) return;
    const nowMs = clock.monotonicMs();
    const last = this.#polls.get(key) ?? { atMs: -Infinity };
    if (nowMs - last.atMs < readEveryMs) return;
    this.#polls.set(key, last);
    last.atMs = Infinity;
    const update = async (): Promise<void> => {
      const { id, hashes } = await this.#read(repository);
      const secrets = secretsOf(repository)
        .map((name) => this.#context.find(secretSource)!.credential(name))
        .map((secret) => secret?.text && secret.version);
      const others = isLocal ? [] : [...new Set(reports.map(({ seenId }) => seenId))].toSorted();
      const cause = [hashes.configHash, secrets, others, Math.floor(nowMs / retryMs)].join();
      if (id === undefined && cause === last.cause) return;
      last.cause = cause;
      await this.look(repository, { signal: timers.stopped, mayInstall: false });
    };
    void update()
      .catch((error: unknown) => log.debug('backup.not-probed', { key, reason: reasonOf(error) }))
      .finally(() => (last.atMs = clock.monotonicMs()));
  }

  /** Whether the location is a directory that has a repository, whichever it is. */
  async hasFiles({ url }: RepositorySpec): Promise<boolean> {
    return (await this.#hashes(url)) !== null;
  }

  async #open(repository: Repository, options: ResticOptions): Promise<string | null> {
    const { identify } = await import('../restic/actions.ts');
    return await identify(await this.#resticFor(repository), options);
  }

  #note(repository: Repository, sighting: Partial<IdentityRecord>): void {
    const { chosen } = this.identity(repository);
    const { seenId = '' } = sighting;
    const isFirst = chosen.repositoryId === '' && seenId !== '';
    const first = { repositoryId: seenId, foundMs: this.#context.clock.wallMs() };
    this.#records.update(checkKey(repository), { ...sighting, ...(isFirst ? first : chosen) });
  }

  /** `id` is undefined if only restic can tell it. A directory needs no restic once any host has opened its `config`. */
  async #read(repository: Repository): Promise<{ id?: string | null; hashes: Partial<Hashes> }> {
    if (!isDirectory(repository)) return { hashes: {} };
    const hashes = await this.#hashes(repository.url);
    if (hashes === null) return { id: null, hashes: { configHash: 0, snapshotsHash: 0 } };
    const same = this.identity(repository).reports.find(
      ({ configHash, seenId }) => configHash === hashes.configHash && seenId !== '',
    );
    return same === undefined ? { hashes } : { id: same.seenId, hashes };
  }

  #hashes(url: string): Promise<Hashes | null> {
    const pending =
      this.#reads.get(url) ??
      hashesIn(url)
        .catch((error: unknown) => {
          if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
            this.#context.log.debug('backup.not-read', { url, reason: reasonOf(error) });
          return null;
        })
        .finally(() => this.#reads.delete(url));
    this.#reads.set(url, pending);
    return this.#context.timers.within(readMsMax, pending, () => null);
  }
}

async function hashesIn(directory: string): Promise<Hashes> {
  const configHash = hash32(await readFile(join(directory, 'config'), 'latin1'));
  // A repository that was copied from a bucket has no empty directories.
  const names = (await orNull(readdir(join(directory, 'snapshots')))) ?? [];
  return { configHash, snapshotsHash: hash32(names.toSorted().join()) };
}
