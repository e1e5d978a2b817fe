/** `npm run soak`: runs the explorer on real hosts. See README.md. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { explore, formatFailure } from '../explorer/explore.ts';
import { Generator } from '../explorer/generator.ts';
import type { Setup } from '../explorer/setup.ts';
import { parseSequences, sourceOf, type StepSource } from '../explorer/steps.ts';
import { RealCluster } from './real-cluster.ts';

const usage = `npm run soak -- [FLAGS]: Run generated commands and faults on real hosts, and check that no write is lost

  --minutes N    Begin new seeds for N minutes (default 60; 120 with --endurance)
  --seed S       Start at seed S (default: derived from the current time)
  --replay FILE  Run the sequences in FILE instead
  --endurance    Keep one deployment under load instead, and check its resource usage
`;
const logDir = 'dist/soak';

const { values: options } = parseArgs({
  options: {
    minutes: { type: 'string' },
    seed: { type: 'string', default: String(Math.floor(Date.now() / 1_000)) },
    replay: { type: 'string' },
    endurance: { type: 'boolean' },
    help: { type: 'boolean', short: 'h' },
  },
});
const minutes = Number(options.minutes ?? (options.endurance === true ? 120 : 60));
assert(minutes > 0, '--minutes must be a positive number');
assert(Number.isSafeInteger(Number(options.seed)), '--seed must be a whole number');

const totals = { sequences: 0, steps: 0, acknowledged: 0, lost: 0 };
const failures: string[] = [];

function stamped(text: string): string {
  return `${new Date().toISOString().slice(11, 23)} ${text}`;
}

/** Runs one sequence on new hosts. Its output is always saved, and the hosts' logs if it fails. */
async function runOne(name: string, setup: Setup, source: StepSource): Promise<void> {
  const dir = `${logDir}/${name}`;
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  const print = (line: string): void => {
    appendFileSync(`${dir}/output.log`, `${stamped(line)}\n`);
    if (line.startsWith('> ')) console.log(stamped(line));
  };
  console.log(stamped(`${name}: cluster ${[setup.layout, ...setup.extras].join(' ')}`));
  let failure: string | null = null;
  try {
    await using cluster = await RealCluster.create(setup);
    const result = await explore(cluster, setup, source, print).finally(() =>
      cluster.saveLogs(dir),
    );
    totals.steps += result.sequence.steps.length;
    totals.acknowledged += result.writes.acknowledged;
    totals.lost += result.writes.lost;
    if (result.violation !== null) failure = formatFailure(name, result);
  } catch (error) {
    failure = `# ${name}: the test itself failed: ${String(error).replaceAll('\n', '\n# ')}`;
  }
  totals.sequences++;
  console.log(stamped(failure === null ? `${name} passed` : `${name} FAILED\n${failure}`));
  if (failure === null) return;
  failures.push(failure);
  writeFileSync(`${dir}/sequence.txt`, `${failure}\n`);
}

async function main(): Promise<void> {
  if (options.replay === undefined) {
    const untilMs = Date.now() + minutes * 60_000;
    for (let seed = Number(options.seed); Date.now() < untilMs; seed++) {
      const generator = new Generator(seed);
      await runOne(`seed-${seed}`, generator.setup, (state) => generator.next(state));
    }
  } else {
    for (const [index, one] of parseSequences(readFileSync(options.replay, 'utf8')).entries())
      await runOne(`replay-${index + 1}`, one.setup, sourceOf(one));
  }
  for (const failure of failures) console.log(`\n${failure}`);
  const { sequences, steps, acknowledged, lost } = totals;
  console.log(
    `\n${sequences - failures.length} passed, ${failures.length} failed; ${steps} steps; ${acknowledged} writes, of which ${lost} were lost by a crash or with consent; the logs are in ${logDir}`,
  );
  process.exitCode = failures.length === 0 ? 0 : 1;
}

if (options.help === true) process.stdout.write(usage);
else if (options.endurance === true)
  await (await import('./endurance.ts')).endure(minutes, options.seed);
else await main();
