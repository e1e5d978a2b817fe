/** `trellis storage quarantined`, `files`, `cat` and `cp`: list quarantined data, and read it on the host that has it. */
import { needsAdmin } from '../../../crdt/privileges/host-paths.ts';
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { archiveIn, listFiles, readFileIn } from '../host/quarantined-files.ts';
import { quarantineCommands as commands } from '../quarantine/commands.ts';
import { findReadable, type QuarantineParams } from './find-quarantined.ts';
import type { FileChunk } from './storage-answers.ts';
import { storageRows } from './storage-rows.ts';
import { callOf, type TypedCall } from '../../../daemon/commands/call.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import { leaseWorld } from '../../../daemon/operations/leases/lease-commands.ts';
import { storageNotFound } from '../../../daemon/health/state/replicas.ts';

type Given = QuarantineParams & { readonly path: string };

const privilege = ({ name }: Given): string | null =>
  name.startsWith('/') && needsAdmin(name) ? `read data of the system directory ${name}` : null;

export const quarantineReadOperations: readonly Operation[] = [
  handle(commands['storage quarantined'], (context, given) => {
    const rows = storageRows(leaseWorld(context, given));
    const chosen = rows.filter(({ name }) => given.name === undefined || name === given.name);
    if (given.name !== undefined && chosen.length === 0) throw storageNotFound(given.name);
    return chosen.flatMap(({ name: storage, hosts }) =>
      hosts.flatMap(({ host, asides }) => asides.map((aside) => ({ storage, host, ...aside }))),
    );
  }),
  handle(commands['storage files'], {
    privilege,
    run: (context, given) => {
      const call = callOf('storage/files', { ...given, here: true });
      return onItsHost(context, given, call, (dir) => listFiles(dir, given.path));
    },
  }),
  handle(commands['storage cat'], {
    privilege,
    run: (context, given) =>
      onItsHost(context, given, callOf('storage/cat', { ...given, here: true }), async (dir) => {
        let bytes = 0;
        for await (const chunk of (given.tar ? archiveIn : readFileIn)(dir, given.path)) {
          context.signal.throwIfAborted();
          await context.io?.send({ bytes: chunk.toString('base64') } satisfies FileChunk);
          bytes += chunk.length;
        }
        return { bytes };
      }),
  }),
];

/** Runs `read` if this host has the quarantined data, and otherwise forwards the call to the host that has it. */
async function onItsHost<Answer>(
  context: OperationContext,
  given: Given,
  call: TypedCall<NoInfer<Answer> & { readonly host: string }>,
  read: (directory: string) => Promise<Answer>,
): Promise<Answer & { readonly host: string }> {
  const { host, directory } = findReadable(context, given);
  if (host.id !== nodeOf(context, given).self.host) {
    const io = call.command === 'cat' ? (context.io ?? undefined) : undefined;
    return await runOn(context, host, call, io).catch((error: unknown) => {
      throw explainOldRelease(error, host.name, directory);
    });
  }
  try {
    return { host: host.name, ...(await read(directory)) };
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    const reason = `cannot read ${given.path} in ${given.aside}: ${reasonOf(error)}`;
    const todo = `list the files with \`trellis storage files ${given.name} ${given.aside} --host ${host.name}\``;
    throw new ClusterError('CONFLICT', { reason, todo }, error);
  }
}

function explainOldRelease(error: unknown, host: string, directory: string): unknown {
  const isUnknownCall =
    error instanceof ClusterError &&
    ['NOT_FOUND', 'USAGE'].includes(error.code) &&
    error.details['kind'] !== 'quarantined data';
  if (!isUnknownCall) return error;
  const reason = `${host} runs a release that cannot read quarantined data`;
  const todo = `run \`trellis upgrade\`, or read the files in ${directory} on that host`;
  return new ClusterError('CONFLICT', { reason, todo }, error);
}
