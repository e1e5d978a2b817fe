/** Checks that a witness has received nothing. */
import type { VaultAnswer } from '../../plugins/secrets/operations/answers.ts';
import type { Run } from './run.ts';
import { hostsOf } from './setup.ts';
import { Violation } from './state.ts';
import type { CommandStep } from './steps.ts';

export async function checkWitness(run: Run, commands: readonly CommandStep[]): Promise<void> {
  const name = hostsOf(run.state.setup).find(({ hasRole }) => !hasRole)?.name;
  // These commands can turn it into a regular host, or leave it as the only one.
  const isChanged = commands.some(({ line }) => /^(role|host set|host remove|leave)\b/.test(line));
  if (name === undefined || isChanged) return;
  if ((await run.cluster.readDisk(name)).writes.length > 0)
    throw new Violation('Witness', `${name} has a replica`);
  if (!run.state.usable('prod').some((host) => host.name === name)) return;
  const vault = await run.operator.query<VaultAnswer>(name, 'secret vault');
  if (vault?.hosts.some((host) => host.name === name))
    throw new Violation('Witness', `${name} is a vault host`);
}
