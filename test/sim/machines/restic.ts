/** Simulates restic with one repository on a server outside the cluster, and others in directories. There are no locks, and only `--keep-last` counts. */
import { current, systemError, type Kernel } from './kernel.ts';
import type { Invocation } from './programs.ts';
import { listFiles, updateFiles, type Entry } from './rsync.ts';

interface Snapshot {
  readonly id: string;
  readonly time: string;
  readonly tags: readonly string[];
  readonly entries: readonly Entry[];
}

interface Repository {
  readonly id: string;
  readonly passwords: Set<string | undefined>;
  snapshots: readonly Snapshot[];
}

/** Long enough for a fault to interrupt a transfer. */
const transferMs = 1_000;
const repositories = new WeakMap<Kernel, Repository>();
/** The contents of the snapshots in directories, which have only an empty file for each. */
const stored = new WeakMap<Kernel, Map<string, Snapshot>>();

export function emptyBucket(kernel: Kernel): void {
  repositories.delete(kernel);
}

function newId(): string {
  return Buffer.from(current().kernel.random.bytes(32)).toString('hex');
}

function onServer(isCreated: boolean, password: string | undefined): Repository {
  const { kernel, machine } = current();
  if (kernel.isolated.has(machine)) throw systemError('Fatal', 'dial tcp: i/o timeout');
  if (isCreated && !repositories.has(kernel))
    repositories.set(kernel, { id: newId(), passwords: new Set([password]), snapshots: [] });
  const repository = repositories.get(kernel);
  if (repository === undefined) throw systemError('Fatal', 'repository does not exist');
  return repository;
}

/** Its password cannot be changed. */
function inDirectory(path: string, isCreated: boolean, password: string | undefined): Repository {
  const {
    kernel,
    machine: { files },
  } = current();
  const [config, names] = [`${path}/config`, `${path}/snapshots`];
  if (isCreated && files.find(config) === null)
    files.put(config, JSON.stringify([newId(), password]));
  if (files.find(config) === null)
    throw systemError('Fatal', `unable to open config file: stat ${config}: no such file`);
  const [id, key] = JSON.parse(files.get(config).data.toString()) as [string, string];
  const all = stored.get(kernel) ?? new Map<string, Snapshot>();
  stored.set(kernel, all);
  return {
    id,
    passwords: new Set([key]),
    get snapshots() {
      return [...all.values()].filter((one) => files.find(`${names}/${one.id}`) !== null);
    },
    set snapshots(snapshots) {
      files.remove(names);
      for (const one of snapshots) {
        all.set(one.id, one);
        files.put(`${names}/${one.id}`, '');
      }
    },
  };
}

function open({ args, env }: Invocation): Repository {
  const { RESTIC_PASSWORD: password, RESTIC_REPOSITORY: url = '' } = env;
  const isCreated = args[0] === 'init';
  const repository = url.startsWith('/')
    ? inDirectory(url, isCreated, password)
    : onServer(isCreated, password);
  if (!repository.passwords.has(password))
    throw systemError('Fatal', 'wrong password or no key found');
  return repository;
}

export async function restic(invocation: Invocation): Promise<number | string> {
  const { args, cwd } = invocation;
  const [command, line, time] = [args[0], args.join(' '), new Date().toISOString()];
  if (command === 'backup' || command === 'restore') await invocation.work(transferMs);
  const repository = open(invocation);
  const tags = [...line.matchAll(/--tag[= ](\S+)/g)].flatMap(([, list]) => list!.split(','));
  const tagged = repository.snapshots.filter((one) => tags.every((tag) => one.tags.includes(tag)));
  const named = tagged.filter(({ id }) => args.includes(id) || args.includes(id.slice(0, 8)));
  switch (command ?? '') {
    case 'cat':
      return JSON.stringify({ id: repository.id });
    case 'init':
    case 'check':
      return 0;
    case 'key':
      repository.passwords.add((await invocation.input()).trim());
      return 0;
    case 'snapshots':
      return JSON.stringify(tagged);
    case 'backup': {
      const entries = listFiles(cwd) ?? [];
      if (entries.length === 0) throw systemError('Fatal', 'snapshot is empty');
      const id = newId();
      repository.snapshots = [...repository.snapshots, { id, time, tags, entries }];
      return JSON.stringify({ message_type: 'summary', snapshot_id: id });
    }
    case 'forget': {
      const kept = Number(/--keep-last=(\d+)/.exec(line)?.[1] ?? Infinity);
      if (args.includes('--dry-run')) return JSON.stringify([{ remove: tagged.slice(0, -kept) }]);
      repository.snapshots = repository.snapshots.filter((one) => !named.includes(one));
      return 0;
    }
    case 'stats':
      return JSON.stringify({ total_size: JSON.stringify(named).length });
    case 'restore':
      if (named[0] === undefined) throw systemError('Fatal', 'no matching ID found');
      return updateFiles(args.at(-1)!, named[0].entries);
    default:
      throw new Error(`restic ${line} is not simulated`);
  }
}
