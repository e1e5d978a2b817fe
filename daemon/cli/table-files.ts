/** Commands about files. */
import type { Command } from './spec.ts';

export const filesCommands: readonly Command[] = [];
