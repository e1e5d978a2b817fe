/** Runs a fixed list of steps on empty simulated machines, and records what each command prints. */
import { outputOf } from '../../explorer/operator.ts';
import { hostActions } from '../../explorer/steps.ts';
import { emptyBucket } from './restic.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import type { Script, StepOutput } from './thread.ts';
import { apiContexts } from './modules/api.ts';

export function runScript(script: Script): Promise<readonly StepOutput[]> {
  Error.stackTraceLimit = 0;
  const cluster = new SimulatedCluster(script.hosts.length, null);
  Object.assign(cluster.kernel, script.timing);
  return cluster.kernel.run(runSteps(cluster, script));
}

async function runSteps(cluster: SimulatedCluster, script: Script): Promise<readonly StepOutput[]> {
  for (const host of script.hosts) {
    await cluster.act(host, 'power on');
    for (const [path, text] of Object.entries(script.files)) cluster.writeFile(host, path, text);
  }
  const outputs: StepOutput[] = [];
  let piped = '';
  for (const step of script.steps) {
    const [host = '', rest = ''] = step.split(': ');
    const action = hostActions.find((one) => one === rest);
    let result = { code: 0, stdout: '', stderr: '' };
    if (host === 'wait') await cluster.wait(Number.parseFloat(rest) * 1_000);
    else if (host === 'crashes') result.stdout = cluster.crashes().join('\n');
    else if (host === 'count') result.stdout = JSON.stringify(await countWork(cluster));
    else if (step === 'empty the bucket') emptyBucket(cluster.kernel);
    else if (host === 'move' || host === 'copy') transfer(cluster, rest, host === 'move');
    else if (action !== undefined) await cluster.act(host, action);
    else if (/^(cat|write|mount) /.test(rest)) result = useFiles(cluster, host, rest.split(' '));
    else result = await cluster.trellis(host, rest.split(' '), piped);
    piped = result.stdout;
    outputs.push({ step, code: result.code, text: outputOf(result) });
  }
  return outputs;
}

/** Runs `cat PATH`, `write PATH TEXT`, or `mount SOURCE POINT`, which makes a bind mount that ends at a power cut. */
function useFiles(
  { kernel }: SimulatedCluster,
  host: string,
  [verb, path = '', ...words]: readonly string[],
): { code: number; stdout: string; stderr: string } {
  const { files, mounts } = [...kernel.machines].find(({ name }) => name === host)!;
  if (verb === 'write') files.put(path, words.join(' '));
  if (verb === 'mount') mounts.mount(['--bind', path, ...words]);
  const stdout = verb === 'cat' ? files.find(path)?.data.toString() : '';
  return { code: stdout === undefined ? 1 : 0, stdout: stdout ?? '', stderr: '' };
}

/** Copies or moves the files of a directory, given as `h1 /from h2 /to`. */
function transfer({ kernel }: SimulatedCluster, words: string, isMoved: boolean): void {
  const [source, from = '', target, to = ''] = words.split(' ');
  const filesOf = (host?: string) => kernel.machines.find(({ name }) => name === host)!.files;
  const files = filesOf(source);
  for (const [path, { kind, data }] of files.below(files.get(from), `${to}/`))
    if (kind === 'file') filesOf(target).put(path, data);
  if (isMoved) files.remove(from);
}

/** Returns the work that all hosts have done so far. */
async function countWork({ kernel }: SimulatedCluster): Promise<Record<string, number>> {
  const passes = { evaluations: 0, renders: 0 };
  for (const machine of kernel.machines) {
    await machine.process('daemon')?.sleep(0);
    const metrics = apiContexts.get(machine)!.metrics();
    const valueOf = (name: string) => metrics.find((one) => one.name === name)!.samples[0]!.value;
    passes.evaluations += valueOf('trellis_plan_evaluations_total');
    passes.renders += valueOf('trellis_renders_total');
  }
  return { ...kernel.counts, ...passes };
}
