/** Formats the hardware of a host. */
import type { LiveHost } from '../../live/topics.ts';
import { size } from '../data/size.ts';

/** Returns the CPU count and memory size if the host has reported them, such as ['8 cores', '32 GB']. */
export function formatHardware({
  cores,
  memoryBytes,
}: Pick<LiveHost, 'cores' | 'memoryBytes'>): readonly string[] {
  return [
    ...(cores === null ? [] : [formatCores(cores)]),
    ...(memoryBytes === null ? [] : [size(memoryBytes)]),
  ];
}

export function formatCores(cores: number): string {
  return cores === 1 ? '1 core' : `${cores} cores`;
}
