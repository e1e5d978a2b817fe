import { onTestFinished } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { Chained, shop } from '../../page/chained.ts';
import { fakeTerminal } from '../cli/terminal.ts';
import type { CallHooks } from '../../../daemon/commands/client.ts';

/** Returns a chain in which every environment runs the service `shop`, which came as the change v1. */
export async function deployed(envs = ['prod', 'staging']): Promise<Chained> {
  const chain = await Chained.make(envs);
  onTestFinished(() => chain.world.stop());
  const [first = '', ...later] = [...new Set(envs)].toReversed();
  await chain.apply(first, { services: { shop } });
  await chain.call('change/publish', { name: 'v1', env: first });
  for (const env of later) await chain.promote({ env });
  chain.world.pass(20_000);
  return chain;
}

export function withShop(fields: object, others: object = {}): object {
  return { services: { shop: { ...shop, ...fields }, ...others } };
}

/** Runs the CLI on the first host. With `answers`, it has a terminal on which they are typed. */
export async function cli(chain: Chained, line: string, answers?: string[]) {
  const asked: string[] = [];
  const ask = async (question: string) => (asked.push(question), answers?.shift() ?? '');
  const terminal = Object.assign(fakeTerminal({}), {
    isInTty: answers !== undefined,
    ask,
    askSecret: ask,
  });
  const client = {
    call: (name: string, params: object, hooks?: CallHooks) =>
      chain.call(name, params, { control: { progress: (text) => hooks?.onProgress?.(text) } }),
    open: () => Promise.reject(new Error('no streams')),
  };
  const exit = await runCli(line.split(' '), terminal, () => client);
  return { exit, asked, out: terminal.stdout(), error: terminal.stderr() };
}
