/** The Restore check: a restored service has every write that the backup claims to have, and none from after the backup. */
import type { RestoreAnswer } from '../../plugins/backups/restore/commands.ts';
import type { Run } from './run.ts';
import { Violation } from './state.ts';

interface Restore {
  /** The command, with the backup that its dry run chose. */
  readonly line: string;
  /** The operator consents to losing the writes from this time on. */
  readonly lostFromMs: number;
  /** To be called after the command has succeeded. */
  check(output: string): Promise<void>;
}

/** A backup of a live directory can include the writes that are made while it runs. */
const backupMsMax = 2_000;

/** Returns null for any other command, and if there is nothing to restore. */
export async function planRestore(run: Run, host: string, line: string): Promise<Restore | null> {
  if (!line.startsWith('backup restore ')) return null;
  const answer = await run.operator.query<RestoreAnswer>(host, `${line} --dry-run`);
  const client = run.clients.find(({ project }) => project.name === answer?.name);
  if (answer === null || client === undefined) return null;
  const { id, at, data } = answer.backup;
  const since = (fromMs: number) => client.history.filter(({ wallMs }) => wallMs >= fromMs);
  const later = since(Date.parse(at) + backupMsMax);
  return {
    line: line.includes('--from ') ? line : `${line} --from ${id}`,
    lostFromMs: since(Date.parse(data?.at ?? at))[0]?.atMs ?? run.cluster.nowMs(),
    check: async (output) => {
      await client.probe(false);
      const kept = later.find((write) => client.lastReply?.writes.includes(write.id));
      if (client.isServed && kept !== undefined)
        throw new Violation('Restore', `${kept.id} is newer than backup ${id}, but is still there`);
      if (!output.includes('have the previous data') && run.background.size === 0)
        client.writes.undone = later.map((write) => write.id);
    },
  };
}
