import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { architecturesOf } from '../../../crdt/containers/platforms.ts';
import { emulatedArchitectures } from '../../../plugins/shared/emulators.ts';
import { probeArchitectures } from '../../../plugins/shared/architecture-probe.ts';

let root: string;
beforeEach(() => (root = mkdtempSync(path.join(tmpdir(), 'trellis-emulators-'))));
afterEach(() => rmSync(root, { recursive: true, force: true }));

const write = (name: string, text: string): void => {
  mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
  writeFileSync(path.join(root, name), text);
};

test('lists the CPU architectures that have an enabled binfmt emulator', async () => {
  const directory = 'proc/sys/fs/binfmt_misc';
  write(`${directory}/status`, 'enabled\n');
  write(
    `${directory}/qemu-aarch64`,
    'enabled\ninterpreter /usr/bin/qemu-aarch64-static\nflags: F\n',
  );
  write(`${directory}/qemu-riscv64`, 'disabled\n');
  expect(await emulatedArchitectures(root)).toEqual(['arm64']);
});

test("probes architectures by running binaries inside a container, where the host's emulators are not visible", async () => {
  const tried = () => Promise.resolve(['arm64']);
  expect(await emulatedArchitectures(root, tried)).toEqual([]);
  write('.dockerenv', '');
  expect(await emulatedArchitectures(root, tried)).toEqual(['arm64']);
  expect(await emulatedArchitectures(root, () => Promise.resolve(null))).toBe(null);
});

test('omits the native architecture from probe results, and returns null if even native binaries fail', async () => {
  const [own] = architecturesOf(process.arch);
  const found = await probeArchitectures(own);
  expect(found).not.toBe(null);
  expect(found).not.toContain(own);
  expect(await probeArchitectures('no processor')).toBe(null);
});
