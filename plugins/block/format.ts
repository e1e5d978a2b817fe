/** Text that the CLI, the web UI and messages share. */
import type { VolumeCopyRow } from './answers.ts';

const units = ['MiB', 'GiB', 'TiB'] as const;

/** Formats a size in the binary units in which volumes are declared. It rounds down. */
export function formatSize(bytes: number): string {
  const step = Math.max(0, Math.min(2, Math.floor(Math.log2(bytes || 1) / 10) - 2));
  return `${Math.floor((bytes / 1_024 ** (step + 2)) * 10) / 10} ${units[step]}`;
}

export function formatCopy({ pool, state, isOnline }: VolumeCopyRow): string {
  return `${pool} ${state}${isOnline ? '' : ' (offline)'}`;
}
