/** Runs one model checker search: generates a verifier with Spin, compiles and runs it, and parses its report. */
import { spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import type { ModelRun } from './runs.ts';

export interface ModelResult {
  readonly run: ModelRun;
  readonly states: number;
  readonly transitions: number;
  /** The longest path from the initial state, in verifier steps. */
  readonly depth: number;
  readonly memoryMb: number;
  /** Duration of the search, excluding compilation. */
  readonly seconds: number;
  /** The assertion that failed, or null if none did. */
  readonly violation: string | null;
  /**
   * Whether the search visited every state without finding a violation. The verifier stores full states, not bitstate
   * or hash approximations.
   */
  readonly isComplete: boolean;
  readonly isAsExpected: boolean;
}

const memoryMbMax = 6_000;
/**
 * Maximum number of steps in one path. All our models stay far below it; a search that reaches it is reported as
 * incomplete.
 */
const depthMax = 1_000_000;
const outputBytesMax = 1 << 20;

/** Runs the search in a temporary directory. Throws if a tool fails or the search takes longer than `limitMs`. */
export async function searchModel(run: ModelRun, limitMs: number): Promise<ModelResult> {
  const dir = await mkdtemp(path.join(os.tmpdir(), 'trellis-model-'));
  const deadline = performance.now() + limitMs;
  const tool = (command: string, args: readonly string[]) =>
    output(command, args, dir, Math.max(1, deadline - performance.now()));
  try {
    const source = path.join(import.meta.dirname, `${run.model}.pml`);
    await tool('spin', [...run.defines.map((define) => `-D${define}`), '-a', source]);
    await tool('gcc', ['-w', ...compilerOptions(run), '-o', 'pan', 'pan.c']);
    // Without -E, the verifier reports a state with no enabled step as a deadlock. In these models, such a state is the
    // normal end of a run.
    const report = await tool('nice', [
      '-n',
      '10',
      './pan',
      '-E',
      '-n',
      `-m${depthMax}`,
      tableOption(run),
    ]);
    return readReport(run, report);
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

function compilerOptions(run: ModelRun): string[] {
  // For quick mutant runs, compiler optimization would take longer than the search itself.
  const level = run.isQuick && run.expects !== 'safe' ? '-O0' : '-O2';
  const options = [level, '-DSAFETY', '-DNOREDUCE', `-DMEMLIM=${memoryMbMax}`];
  return options;
}

/** Size of the hash table, as a power of two. */
function tableOption(run: ModelRun): string {
  return run.isQuick ? '-w22' : '-w26';
}

function readReport(run: ModelRun, report: string): ModelResult {
  const number = (pattern: RegExp) => {
    const found = pattern.exec(report)?.[1];
    if (found === undefined)
      throw new Error(`the verifier's report does not match ${pattern}:\n${report}`);
    return Number(found);
  };
  const broken = /assertion violated (.*) \(at depth/.exec(report)?.[1] ?? null;
  const errors = number(/errors: (\d+)/);
  // The verifier (pan) reports only in text that it ran out of memory, hit the depth limit or stopped early.
  const isCut = /not completed|too small|out of memory|aborting|interrupted/i.test(report);
  const isComplete = errors === 0 && !isCut;
  const violation = errors === 0 ? null : describeAssertion(broken);
  const isFound = broken !== null && (violation === 'reached') === (run.expects === 'reached');
  return {
    run,
    states: number(/^\s*([\d.e+]+) states, stored/m),
    transitions: number(/^\s*([\d.e+]+) transitions/m),
    depth: number(/depth reached (\d+)/),
    memoryMb: Math.round(number(/([\d.]+)\s+total actual memory usage/)),
    seconds: number(/elapsed time ([\d.e-]+) seconds/),
    violation,
    isComplete,
    isAsExpected: run.expects === 'safe' ? isComplete : isFound,
  };
}

/** Maps an assertion from a model, as Spin prints it, to a readable name. */
function describeAssertion(assertion: string | null): string {
  if (assertion === null) return 'error of another kind';
  if (assertion.includes('lacks')) return 'a write is lost';
  if (assertion.includes('ending')) return 'reached';
  if (assertion.includes('&&')) return 'two holders';
  if (assertion.includes('>newest')) return 'epoch does not rise';
  if (assertion.includes('newest<')) return 'reached';
  if (/auth\[[01]\]>0/.test(assertion)) return 'an epoch names two activations';
  return assertion;
}

function output(
  command: string,
  args: readonly string[],
  cwd: string,
  limitMs: number,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { cwd, stdio: ['ignore', 'pipe', 'pipe'] });
    let text = '';
    const keep = (chunk: Buffer) => {
      if (text.length < outputBytesMax) text += chunk.toString();
    };
    child.stdout.on('data', keep);
    child.stderr.on('data', keep);
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      child.kill('SIGKILL');
    }, limitMs);
    child.on('error', (error) => {
      clearTimeout(timer);
      reject(new Error(`${command} could not be started; install spin and gcc`, { cause: error }));
    });
    child.on('close', (status) => {
      clearTimeout(timer);
      if (isLate) reject(new Error(`${command} took longer than ${limitMs} ms:\n${text}`));
      else if (status !== 0) reject(new Error(`${command} exited with code ${status}:\n${text}`));
      else resolve(text);
    });
  });
}
