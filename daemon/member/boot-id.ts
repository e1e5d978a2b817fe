import { readFileSync } from 'node:fs';
import { bootIdPath } from '../../crdt/facts/boot-id.ts';

/** Reads the kernel's boot ID, which changes on every boot. */
export function readBootId(): string {
  try {
    return readFileSync(bootIdPath(process.env), 'utf8').trim();
  } catch {
    // The boot ID is unavailable, for example outside Linux. Reboots then go undetected, and `trellis doctor` shows an
    // empty boot ID.
    return '';
  }
}
