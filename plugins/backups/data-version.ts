/** Identifies the data in a backup, in restic's tags and in the hosts' records. */
import type { BackupData } from './answers.ts';

export interface DataVersion extends Omit<BackupData, 'at'> {
  readonly atMs: number;
}

export function backupDataOf({ atMs, ...data }: DataVersion): BackupData {
  return { ...data, at: new Date(atMs).toISOString() };
}

/** Returns 'EPOCH.VERSION' for display, or '-' if the data has no version. */
export function versionText(data: BackupData | undefined): string {
  return data === undefined || data.epoch === 0 ? '-' : `${data.epoch}.${data.version}`;
}

export function formatDataVersion({ storageId, epoch, version, atMs, host }: DataVersion): string {
  return [storageId, epoch, version, Math.round(atMs), host].join(':');
}

export function parseDataVersion(text: string): DataVersion | null {
  const match = /^(\w{1,32}):(\d{1,15}):(\d{1,15}):(\d{1,14}):(\w{0,8})$/.exec(text);
  if (match === null) return null;
  const [, storageId = '', epoch, version, atMs, host = ''] = match;
  return { storageId, epoch: Number(epoch), version: Number(version), atMs: Number(atMs), host };
}
