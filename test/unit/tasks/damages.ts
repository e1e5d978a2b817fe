import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

const writing = (text: string) => (path: string) => {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
};

/** The ways in which a state file can be damaged. */
export const damages: [string, (path: string) => void][] = [
  ['truncated', writing('{"v":')],
  ['wrong', writing('{"other":1}')],
  ['a directory', (path) => mkdirSync(path, { recursive: true })],
];
