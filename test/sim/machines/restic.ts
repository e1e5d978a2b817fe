/** Simulates restic with one repository on a server outside the cluster. There are no locks, and only `--keep-last` counts. */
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
  readonly passwords: Set<string | undefined>;
  snapshots: readonly Snapshot[];
}

/** Long enough for a fault to interrupt a transfer. */
const transferMs = 1_000;
const repositories = new WeakMap<Kernel, Repository>();

function open({ args, env }: Invocation): Repository {
  const { kernel, machine } = current();
  const password = env['RESTIC_PASSWORD'];
  if (kernel.isolated.has(machine)) throw systemError('Fatal', 'dial tcp: i/o timeout');
  if (args[0] === 'init' && !repositories.has(kernel))
    repositories.set(kernel, { passwords: new Set([password]), snapshots: [] });
  const repository = repositories.get(kernel);
  if (repository === undefined) throw systemError('Fatal', 'repository does not exist');
  if (!repository.passwords.has(password))
    throw systemError('Fatal', 'wrong password or no key found');
  return repository;
}

export async function restic(invocation: Invocation): Promise<number | string> {
  const { args, cwd } = invocation;
  const { kernel } = current();
  const [command, line, time] = [args[0], args.join(' '), new Date().toISOString()];
  if (command === 'backup' || command === 'restore') await invocation.work(transferMs);
  const repository = open(invocation);
  const tags = [...line.matchAll(/--tag[= ](\S+)/g)].flatMap(([, list]) => list!.split(','));
  const tagged = repository.snapshots.filter((one) => tags.every((tag) => one.tags.includes(tag)));
  const named = tagged.filter(({ id }) => args.includes(id) || args.includes(id.slice(0, 8)));
  switch (command ?? '') {
    case 'init':
    case 'cat':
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
      const id = Buffer.from(kernel.random.bytes(32)).toString('hex');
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
