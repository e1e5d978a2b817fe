/** What a quarantined machine does: it reports to a member until an operator decides what it is. */
import { randomBytes } from 'node:crypto';
import { hex } from '../../crdt/ids.ts';
import { reasonOf } from '../../daemon/base/errors.ts';
import type { QuarantineContext } from '../../daemon/process/plugin.ts';
import { contactsState } from './contacts.ts';
import {
  reportBytes,
  reportEveryMs,
  withdrawn,
  type ReportAnswer,
  type Report,
} from './protocol.ts';
import { clonesTopic } from './sightings.ts';
import { readState } from '../../daemon/system/state.ts';
import { stopContainers } from '../../daemon/exclusive/stop-containers.ts';
import { formatHardware, readHardware } from '../../daemon/store/hardware.ts';
import { needsQuarantine, readMachine } from '../../daemon/store/machine-file.ts';
import { postToPeer } from '../../daemon/trust/join-client.ts';

/** Containers are stopped again at this interval, because the engine may start them late in the boot. */
const stopEveryMs = 30_000;
const answerMsMax = 5_000;

/** Reports until the context's timers stop. Returns a function that withdraws the report. */
export function startReporting(context: QuarantineContext): () => void {
  const { store, clock, timers, log, machine } = context;
  const { hostId: host, keyPair } = store.identity;
  const { caPem, peers } = readState(contactsState, { stateDir: store.pluginDir(clonesTopic) });
  const hardware = readHardware();
  const report = {
    host,
    machine: randomBytes(8).toString('hex'),
    hardware: formatHardware(hardware),
    recorded: formatHardware(readMachine(store.stateDir)?.hardware ?? hardware),
  };
  let failures = 0;
  let stoppedAtMs = -Infinity;

  async function send(sent: Report): Promise<Partial<ReportAnswer>> {
    const peer = peers[failures % peers.length];
    if (peer === undefined) return {};
    const body = { ...sent, signature: hex(keyPair.sign(reportBytes(sent))) };
    try {
      const options = { caPem, signal: timers.timeout(answerMsMax) };
      return (await postToPeer(options, peer, '/api/v1/machine/report', body)) as ReportAnswer;
    } catch (error) {
      const level = failures++ < peers.length ? 'warn' : 'debug';
      log[level]('quarantine.report-failed', { peer, reason: reasonOf(error) });
      return {};
    }
  }

  async function round(): Promise<void> {
    const { isConfirmed, isOriginalRunning } = await send(report);
    if (timers.stopped.aborted) return;
    // The hardware is read again, because cloud-init or a network driver may have been late.
    if (isConfirmed === true || !needsQuarantine(readMachine(store.stateDir)))
      return machine.resume();
    timers.after(reportEveryMs, round);
    if (isOriginalRunning !== true || clock.monotonicMs() - stoppedAtMs < stopEveryMs) return;
    stoppedAtMs = clock.monotonicMs();
    await stopContainers(log, host);
  }

  timers.after(0, round);
  // Withdraw, or a machine that starts as the host would briefly be reported as its own clone.
  return () => void send({ ...report, machine: withdrawn });
}
