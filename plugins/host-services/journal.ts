/** Serves `trellis logs` for systemd units. The container ID of a service without a container is its `image`. */
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { hostServiceOf } from '../../crdt/containers/host-services.ts';
import type { ContainerRuntime, OutputLine, LogOptions } from '../container-runtime.ts';
import { timestampFromMs, timestampFromSeconds } from '../../daemon/base/timestamps.ts';
import { hasSystemd } from '../shared/unit.ts';
import { mustRunTool } from '../../daemon/system/tools.ts';
import { startProgram } from '../../daemon/system/start-program.ts';
import { conflict } from '../docker/engine/errors.ts';

const isContainerId = (id: string): boolean => hostServiceOf(id) === null;

export function withJournal(runtime: ContainerRuntime): ContainerRuntime {
  return {
    ...runtime,
    logs: (id, options) => (isContainerId(id) ? runtime.logs(id, options) : chunks(id, options)),
    lines: (id, options) => (isContainerId(id) ? runtime.lines(id, options) : lines(id, options)),
    pastLines: async (of, span) => {
      if (isContainerId(of.containerId)) return runtime.pastLines(of, span);
      const { after, before, tail, signal } = span;
      const found: OutputLine[] = [];
      const flags = ['--reverse', ...(before === null ? [] : [`--until=${journalTime(before)}`])];
      for await (const line of read(of.containerId, flags, signal)) {
        if (found.length >= tail || line.at <= (after ?? '')) break;
        if (line.at !== before) found.push(line);
      }
      return found.toReversed();
    },
    startedAt: async (id) => (isContainerId(id) ? await runtime.startedAt(id) : null),
    exec: async (id, options) => {
      if (isContainerId(id)) return await runtime.exec(id, options);
      throw conflict(`${id} has no container`, 'run the command on a host with `trellis task run`');
    },
  };
}

async function* chunks(id: string, options: LogOptions): ReturnType<ContainerRuntime['logs']> {
  for await (const { stream, at, text } of lines(id, options))
    yield {
      stream,
      bytes: Buffer.from(options.timestamps === true ? `${at} ${text}\n` : `${text}\n`),
    };
}

function lines(
  id: string,
  { follow, tail, since, sinceMs, signal }: LogOptions,
): AsyncIterable<OutputLine> {
  const from = since ?? (sinceMs === undefined ? undefined : timestampFromMs(sinceMs));
  const flags = [`--lines=${tail ?? 'all'}`, ...(follow ? ['--follow'] : [])];
  return read(id, from === undefined ? flags : [...flags, `--since=${journalTime(from)}`], signal);
}

function journalTime(timestamp: string): string {
  return `${timestamp.slice(0, 26).replace('T', ' ')} UTC`;
}

async function* read(
  id: string,
  flags: readonly string[],
  signal: AbortSignal,
): AsyncGenerator<OutputLine> {
  const { kind, target } = hostServiceOf(id)!;
  if (kind !== 'systemd' || !hasSystemd()) return;
  // The journal does not know aliases, such as mysql.service for MariaDB.
  const unit = (await mustRunTool('systemctl', ['show', '--value', '-p', 'Id', target])).trim();
  const args = [
    `--unit=${unit || target}`,
    '--all',
    '--output=json',
    '--output-fields=MESSAGE',
    ...flags,
  ];
  const { child } = startProgram('journalctl', args, { stdio: ['ignore', 'pipe', 'ignore'] });
  await once(child, 'spawn');
  try {
    for await (const line of createInterface({ input: child.stdout, signal })) {
      // A message that is not printable text comes as a list of bytes.
      const entry = JSON.parse(line) as Record<string, string | number[] | undefined>;
      const at = timestampFromSeconds(
        String(entry['__REALTIME_TIMESTAMP']).replace(/\d{6}$/, '.$&'),
      );
      yield { stream: 'stdout', at, text: Buffer.from(entry['MESSAGE'] ?? '').toString() };
    }
  } finally {
    child.kill();
  }
}
