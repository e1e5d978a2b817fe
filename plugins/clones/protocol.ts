/** The report that a quarantined machine sends to a member over HTTPS. It is the only use that it makes of its key. */
import type { Sighting } from './sightings.ts';

export const reportEveryMs = 3_000;

/** The machine ID with which a machine withdraws its earlier reports. */
export const withdrawn = '';

export type Report = Omit<Sighting, 'address'>;

export interface ReportAnswer {
  /** Whether another machine is connected to the cluster as this host. */
  readonly isOriginalRunning: boolean;
  /** Whether an operator has confirmed this machine, so that it may act as the host. */
  readonly isConfirmed: boolean;
}

/** Returns the bytes that the machine signs. Without a signature, anyone could raise an alarm. */
export function reportBytes({ host, machine, hardware, recorded }: Report): Uint8Array {
  return Buffer.from(JSON.stringify(['trellis machine report', host, machine, hardware, recorded]));
}
