/** Sends this host's log to a syslog server over TCP. The log is the buffer while the server is unreachable. */
import { z } from 'zod';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { replaceFile } from '../../../daemon/system/atomic-file.ts';
import { gapLine, type Intake } from '../collect/intake.ts';
import type { SyslogServer } from '../schema.ts';
import { allSeries, type LogSeries } from '../service.ts';
import { decodeLine, isForAdmins } from '../store/line.ts';
import type { LogStore } from '../store/store.ts';
import { formatSyslog } from './format.ts';
import { defineState, readState } from '../../../daemon/system/state.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import type { StatePlace } from '../../api.ts';

export interface UpstreamOptions extends Pick<HostContext, 'timers'> {
  readonly place: StatePlace;
  readonly server: SyslogServer;
  readonly store: LogStore;
  readonly intake: Intake;
  readonly hostName: string;
  readonly messageId: string;
}

export const positionsFile = 'upstream.json';
const positionsState = defineState({
  name: positionsFile,
  shape: z.record(z.string(), z.object({ id: z.string(), bytes: z.number() })).nullable(),
  empty: null,
  ifDamaged: { report: 'syslog.upstream may have missed lines, which `trellis logs` still shows' },
});
const stallMs = 10_000;
const linesPerWrite = 500;

/** Forwards new lines, and rejects when the connection fails or the signal aborts. */
export async function forwardLog(options: UpstreamOptions, signal: AbortSignal): Promise<void> {
  const { store, server, intake, timers, place } = options;
  const path = (): string => join(store.dir, positionsFile);
  const saved = readState(positionsState, { ...place, stateDir: store.dir });
  const ends = allSeries.map((one) => [one, store.own[one].all().at(-1)] as const);
  const positions: Partial<Record<string, { id: string; bytes: number }>> =
    saved ?? Object.fromEntries(ends);
  await replaceFile(path(), JSON.stringify(positions));
  const socket = connect({ ...server, signal, keepAlive: true, keepAliveInitialDelay: stallMs });
  // The loop below throws the socket's error.
  socket.on('error', () => socket.destroy()).resume();
  socket.setTimeout(stallMs).on('timeout', () => {
    if (socket.connecting || socket.writableLength > 0) socket.destroy(new Error('timed out'));
  });
  try {
    await once(socket, 'connect');
    for (; socket.writable; await timers.sleep(1_000, signal)) {
      for (const series of allSeries) {
        const [files, from = { id: '', bytes: 0 }] = [store.own[series], positions[series]];
        for (const { id, bytes } of files.all().filter((one) => one.id >= from.id)) {
          const offset = id === from.id ? from.bytes : 0;
          if (offset >= bytes) continue;
          const previous = positions[series]?.id ?? id;
          // A damaged segment is reported as a gap.
          const data = await files.read(id, offset).catch(() => Buffer.alloc(0));
          await send(socket, options, series, data);
          if (data.length === 0 || files.get(previous) === undefined) {
            const reason = `syslog.upstream may have missed lines that are no longer in the ${series} log`;
            intake.append('system', gapLine({ source: 'trellis' }, reason));
          }
          positions[series] = { id, bytes: Math.max(bytes, offset + data.length) };
          await replaceFile(path(), JSON.stringify(positions));
        }
      }
    }
    throw socket.errored ?? new Error('the server closed the connection');
  } finally {
    socket.destroy();
  }
}

async function send(
  socket: Socket,
  { hostName, messageId, timers }: UpstreamOptions,
  series: LogSeries,
  data: Buffer,
): Promise<void> {
  const stored = data.toString().split('\n');
  for (let start = 0; start < stored.length; start += linesPerWrite) {
    const text = stored
      .slice(start, start + linesPerWrite)
      .flatMap((json) => (json.startsWith('[') ? (decodeLine(json) ?? []) : []))
      .filter(({ source }) => !isForAdmins(series, source) && !source.startsWith('metrics/'))
      .map((line) => formatSyslog(line, hostName, messageId))
      .join('');
    const error = await new Promise<Error | null | undefined>((done) => socket.write(text, done));
    await timers.pause(10);
    if (error || socket.errored) throw socket.errored ?? error;
  }
}
