/**
 * Records in `machine.json` which machine the state directory belongs to. The daemon and the guard both check it before
 * they use their keys, because a copy of a voter's disk would otherwise vote a second time.
 */
import { copyFileSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { bootIdPath } from '../../crdt/facts/boot-id.ts';
import { reasonOf } from '../base/errors.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import { guardStateFiles } from '../lease/guard-start.ts';
import type { Log } from '../base/ports.ts';
import { writeFileDurablySync } from './durable.ts';
import { isSameMachine, mergeHardware, readHardware, type Hardware } from './hardware.ts';
import { readText } from './latest-file.ts';

export interface MachineRecord {
  readonly hardware: Hardware;
  /** The boot in which the hardware was last accepted. Hardware that changes during a boot is the same machine. */
  readonly bootId: string;
  /** Whether the cluster's feature level allows a member to be quarantined. */
  readonly isEnforced?: boolean;
  /** Set once this machine was found running beside another one with the same key. */
  readonly isDuplicate?: boolean;
  /** Set by `prepare-image`. Every later boot is then another machine. */
  readonly isImage?: boolean;
}

const fileName = 'machine.json';
export const damagedMachineFile = `${fileName}.damaged`;

/** Returns null if the file is missing or corrupt. The hardware is then recorded again. */
export function readMachine(stateDir: string): MachineRecord | null {
  const record = jsonOrNull(readText(join(stateDir, fileName))) as Partial<MachineRecord> | null;
  const isValid = typeof record?.bootId === 'string' && Array.isArray(record.hardware?.macs);
  return isValid ? (record as MachineRecord) : null;
}

/** Throws DISK_FULL. */
export function updateMachine(stateDir: string, changes: Partial<MachineRecord>): void {
  const before = readMachine(stateDir);
  const text = JSON.stringify({ ...(before ?? currentMachine()), ...changes });
  if (text !== JSON.stringify(before))
    writeFileDurablySync(join(stateDir, fileName), Buffer.from(text));
}

/** Returns a record that makes the state directory belong to this machine, whatever it belonged to before. */
export function currentMachine(): MachineRecord {
  const bootId = readText(bootIdPath(process.env))?.trim() ?? '';
  return { hardware: readHardware(), bootId, isDuplicate: false, isImage: false };
}

/** Whether the state directory was copied or moved here from another machine. */
export function isOtherMachine(record: MachineRecord | null): boolean {
  if (record === null) return false;
  if (record.isDuplicate === true) return true;
  const { hardware, bootId } = currentMachine();
  if (bootId === record.bootId) return false;
  return record.isImage === true || !isSameMachine(record.hardware, hardware);
}

/** Whether a member with this record must not use its keys. */
export function needsQuarantine(record: MachineRecord | null): boolean {
  return record?.isEnforced === true && isOtherMachine(record);
}

/** Accepts the current hardware. A full disk does not keep the daemon from starting. */
export function recordMachine(stateDir: string, log: Log): void {
  const before = readMachine(stateDir);
  const now = currentMachine();
  try {
    if (before === null && existsSync(join(stateDir, fileName))) {
      log.warn('machine.record-damaged', { file: fileName });
      copyFileSync(join(stateDir, fileName), join(stateDir, damagedMachineFile));
    }
    if (before === null || isOtherMachine(before)) updateMachine(stateDir, now);
    else if (before.isImage !== true)
      updateMachine(stateDir, { ...now, hardware: mergeHardware(before.hardware, now.hardware) });
  } catch (error) {
    log.warn('machine.not-recorded', { error: reasonOf(error) });
  }
}

/**
 * Deletes the guard's key and desired state, so that a guard that starts afterwards neither votes nor acquires leases.
 * The daemon recreates both when it starts as a member. Returns whether there was anything to delete.
 */
export function disarmGuard(leaseDir: string): boolean {
  const files = [guardStateFiles.key, 'desired.json'].map((name) => join(leaseDir, name));
  const found = files.filter((file) => existsSync(file));
  for (const file of found) rmSync(file, { force: true });
  return found.length > 0;
}
