/**
 * Compares the Compose reader with `docker compose config` on generated projects. Each case must mean the same to both,
 * or Trellis must report the difference with a file and line. Set COMPOSE_PROGRAM to use another Docker Compose binary,
 * and COMPOSE_SEED to change the seed.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runCommand } from '../../../bootstrap/local-cluster/run-command.ts';
import { readVariables } from '../../../crdt/compose/env-text.ts';
import { testSize } from '../../run/test-size.ts';
import { dockerCompose } from '../../testbed/docker-compose.ts';
import { read } from '../../unit/compose/project.ts';
import { generators } from './cases.ts';
import { composeMeaning, trellisMeaning } from './meaning.ts';
import type { ComposeConfig } from './meaning.ts';
import { composeFiles, filesOf } from './project.ts';
import type { NamedCase } from './project.ts';

const seed = Number(process.env['COMPOSE_SEED'] ?? 1);
const numRuns = testSize({ quick: 60, full: 200, soak: 1_000 });
/**
 * Matches the warnings that report a difference from Docker Compose. Other warnings, such as for an unset variable, do
 * not excuse one.
 */
const announced = /Docker Compose would reformat/;

let program = '';
let directory = '';
beforeAll(async () => {
  program = process.env['COMPOSE_PROGRAM'] ?? (await dockerCompose());
  directory = mkdtempSync(path.join(tmpdir(), 'trellis-compose-'));
}, 300_000);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/**
 * Returns Docker Compose's interpretation of each case that it accepts. If it rejects the project, the cases are
 * bisected.
 */
async function askCompose(cases: readonly NamedCase[]): Promise<[NamedCase, unknown][]> {
  for (const [name, text] of Object.entries(filesOf(cases)))
    writeFileSync(path.join(directory, name), text);
  const files = composeFiles.flatMap((name) => ['-f', path.join(directory, name)]);
  const { code, stdout } = await runCommand('env', [
    '-i',
    program,
    ...files,
    'config',
    '--format',
    'json',
  ]);
  if (code === 0) {
    // The output is itself a Compose file, so every $ is doubled.
    const config = JSON.parse(stdout.replaceAll('$$', '$')) as ComposeConfig;
    return cases.map((one) => [one, composeMeaning(config, one.id)]);
  }
  if (cases.length <= 1) return [];
  const half = cases.length >> 1;
  return [...(await askCompose(cases.slice(0, half))), ...(await askCompose(cases.slice(half)))];
}

/**
 * Returns Trellis's interpretation of a case. `reports` lists the positions of its errors and of warnings about
 * differences.
 */
function askTrellis(one: NamedCase): { meaning: unknown; reports: readonly string[] } {
  const beside = filesOf([one]);
  const { ok: variables, errors } = readVariables(beside['.env']!, {});
  const more = composeFiles
    .slice(1, one.layers.length)
    .map((fileName) => ({ fileName, text: beside[fileName]! }));
  const made = read(beside['compose.yaml']!, { beside, variables, more });
  const reports = [
    ...errors.map(({ file, line }) => `${file}:${line}`),
    ...made.places,
    ...made.warnedAt.filter((warning) => announced.test(warning)),
  ];
  return { meaning: trellisMeaning(made.services[`p-${one.id}`] ?? {}), reports };
}

test.each(Object.entries(generators))(
  'Trellis and Docker Compose agree on %s',
  async (_, generator) => {
    const cases = (await fc.sample(generator, { seed, numRuns })).map((one, i) => ({
      ...one,
      id: `s${i}`,
    }));
    const ours = new Map(cases.map((one) => [one, askTrellis(one)]));
    for (const { reports } of ours.values())
      for (const report of reports) expect(report).toMatch(/^[\w.]+:[1-9]\d*\b/);
    const compared = await askCompose(cases.filter((one) => ours.get(one)!.reports.length === 0));
    for (const [one, meaning] of compared)
      expect.soft(ours.get(one)!.meaning, `seed ${seed}: ${JSON.stringify(one)}`).toEqual(meaning);
    // Most cases must be compared, so that rejecting them cannot pass as agreement.
    expect(compared.length).toBeGreaterThan(numRuns / 2);
  },
);
