/**
 * Detects which CPU architectures this kernel can run by executing test programs, because a container cannot see its
 * host's emulators. Each architecture has a tiny program that exits with a known code.
 */
import { chmod, writeFile, mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { programOutput } from '../../daemon/system/start-program.ts';

const exitCode = 42;
const runMsMax = 2_000;

interface Kind {
  /** The ELF `e_machine` value. */
  readonly machine: number;
  readonly bits: 32 | 64;
  readonly isBigEndian?: true;
  readonly flags?: number;
  /** Machine code, in hex, that calls exit(42). */
  readonly code: string;
}

const kinds: ReadonlyMap<string, Kind> = new Map<string, Kind>([
  ['amd64', { machine: 62, bits: 64, code: 'bf2a000000 b83c000000 0f05' }],
  ['386', { machine: 3, bits: 32, code: 'bb2a000000 b801000000 cd80' }],
  ['arm64', { machine: 183, bits: 64, code: '400580d2 a80b80d2 010000d4' }],
  ['arm', { machine: 40, bits: 32, flags: 0x05000000, code: '2a00a0e3 0170a0e3 000000ef' }],
  ['ppc64le', { machine: 21, bits: 64, flags: 2, code: '01000038 2a006038 02000044' }],
  ['riscv64', { machine: 243, bits: 64, code: '1305a002 9308d005 73000000' }],
  ['s390x', { machine: 22, bits: 64, isBigEndian: true, code: 'a729002a 0a01' }],
]);

/** Returns the emulated architectures. Null if even the native program (`own`) cannot run from the temporary directory. */
export async function probeArchitectures(own: string): Promise<readonly string[] | null> {
  const prefix = path.join(tmpdir(), 'trellis-processors-');
  await using dir = await mkdtempDisposable(prefix).catch(() => null);
  if (dir === null) return null;
  const names: string[] = [];
  // Run the programs one at a time, because the kernel refuses to execute a file that a forked process still has open
  // for writing.
  for (const [name, kind] of kinds)
    if (await runs(path.join(dir.path, name), kind)) names.push(name);
  return names.includes(own) ? names.filter((name) => name !== own) : null;
}

async function runs(file: string, kind: Kind): Promise<boolean> {
  await writeFile(file, programOf(kind));
  await chmod(file, 0o700);
  // If the kernel cannot execute the file, it is run as a shell script instead. With this PATH the shell finds no
  // commands, so it cannot produce the expected exit code.
  const dir = path.dirname(file);
  const options = { cwd: dir, env: { PATH: dir }, timeout: runMsMax };
  return (await programOutput(file, [], options)).code === exitCode;
}

/** Builds a complete ELF executable with one segment. */
function programOf({ bits, machine, isBigEndian, flags = 0, ...rest }: Kind): Buffer {
  const code = Buffer.from(rest.code.replaceAll(' ', ''), 'hex');
  const isWide = bits === 64;
  const [headerBytes, segmentBytes] = isWide ? [64, 56] : [52, 32];
  const startsAt = headerBytes + segmentBytes;
  const loadedAt = 0x10000;
  const out: Buffer[] = [];
  const put = (bytes: 2 | 4 | 8, ...values: readonly number[]): void => {
    for (const value of values) {
      const piece = Buffer.alloc(bytes);
      // All values here fit in four bytes.
      const at = bytes === 8 && isBigEndian === true ? 4 : 0;
      if (isBigEndian === true) piece.writeUIntBE(value, at, Math.min(bytes, 4));
      else piece.writeUIntLE(value, at, Math.min(bytes, 4));
      out.push(piece);
    }
  };
  const word = isWide ? 8 : 4;
  out.push(Buffer.from([0x7f, 0x45, 0x4c, 0x46, isWide ? 2 : 1, isBigEndian === true ? 2 : 1, 1]));
  out.push(Buffer.alloc(9));
  put(2, 2, machine);
  put(4, 1);
  put(word, loadedAt + startsAt, headerBytes, 0);
  put(4, flags);
  put(2, headerBytes, segmentBytes, 1, 0, 0, 0);
  const bytes = startsAt + code.length;
  const readAndRun = 5;
  put(4, 1);
  if (isWide) put(4, readAndRun);
  put(word, 0, loadedAt, loadedAt, bytes, bytes);
  if (!isWide) put(4, readAndRun);
  put(word, 0x1000);
  return Buffer.concat([...out, code]);
}
