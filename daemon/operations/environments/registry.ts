/** `trellis env create`, `env chain` and `env rm`: which environments exist, and in which order. */
import type { Edit } from '../../../crdt/document/leaves.ts';
import {
  chainPut,
  clusterDoc,
  environmentPut,
  environmentsLevel,
  environmentsMax,
  linkNames,
  registeredEnvironments,
  storedChain,
} from '../../../crdt/environments.ts';
import { firstLevel, knownLevel, newEnvironmentPuts } from '../../../crdt/levels.ts';
import { environmentCommands as commands } from '../../commands/core/environments.ts';
import { ClusterError, invalid, refuse } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { editDocument } from '../edit-document.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { assertExists, assertLatest } from './access.ts';
import type { ChainAnswer, EnvCreated } from '../../answers/env.ts';
import { levelRefused } from './env.ts';
import { seedEnvironment } from '../../../plugins/promotion/operations/seed.ts';

export const registryOperations: readonly Operation[] = [
  handle(commands['env create'], create),
  handle(commands['env chain'], setChain),
  handle(commands['env rm'], remove),
];

async function create(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['env create']>,
): Promise<EnvCreated> {
  const { name, before, empty } = given;
  const node = nodeOf(context);
  assertLatest(node, 'create an environment');
  const isRestored = checkName(node, name, empty);
  const chain = chainWith(node, given);
  const level = clusterLevel(node);
  const edit = { message: `create environment ${name}`, puts: [environmentPut(name, true)] };
  const answer = { name, ...(await write(context, edit, chain, given.dryRun)) };
  if (given.dryRun) return { ...answer, notes: [] };
  if (isRestored)
    return { ...answer, notes: [`${name} has the configuration that it had when it was removed`] };
  const created = context.at(name);
  await editDocument(created, { ...edit, puts: newEnvironmentPuts(level) });
  const notes = before === undefined || empty ? [] : await seedEnvironment(created, before);
  return { ...answer, notes };
}

/** Throws if the name cannot be used. Returns whether it is that of a removed environment. */
function checkName(node: NodeApi, name: string, mustBeEmpty: boolean): boolean {
  const reader = node.reader(clusterDoc);
  const registered = registeredEnvironments(reader);
  const todo = 'choose another name';
  if (node.environments().includes(name)) refuse(`environment ${name} already exists`, todo);
  if (linkNames(reader).includes(name)) refuse(`${name} is the name of a link`, todo);
  if (registered.has(name) && mustBeEmpty)
    refuse(
      `the removed environment ${name} still has its configuration`,
      `omit --empty, or ${todo}`,
    );
  if (!registered.has(name) && registered.size >= environmentsMax)
    refuse(
      `a cluster can have at most ${environmentsMax} environments, including removed ones`,
      'reuse one of their names',
    );
  return registered.has(name);
}

function chainWith(
  node: NodeApi,
  { name, before, after }: ParamsOf<(typeof commands)['env create']>,
): readonly string[] {
  if (before !== undefined && after !== undefined)
    throw invalid('use either --before or --after, not both');
  const chain = node.chain().length === 0 ? [node.env] : node.chain();
  const neighbor = before ?? after;
  if (neighbor === undefined) return chain;
  assertExists(node, neighbor);
  if (!chain.includes(neighbor))
    refuse(`environment ${neighbor} is not in the chain`, 'add it with `trellis env chain`');
  return chain.toSpliced(chain.indexOf(neighbor) + (before === undefined ? 1 : 0), 0, name);
}

/** Returns the highest feature level that all hosts support. Throws if one of them cannot keep environments apart. */
function clusterLevel(node: NodeApi): number {
  const hosts = node.allHosts().filter(({ liveness }) => liveness !== 'left');
  const behind = hosts.filter(({ level = firstLevel }) => level < environmentsLevel);
  if (behind.length > 0) throw levelRefused(environmentsLevel, behind);
  // The environment's own level is what stops its hosts from being downgraded later.
  const { env, needs: level = firstLevel } = node.envView();
  if (level < environmentsLevel)
    throw new ClusterError('LEVEL_TOO_LOW', {
      field: 'a second environment',
      needs: environmentsLevel,
      env,
      level,
    });
  return Math.min(knownLevel, ...hosts.map((host) => host.level ?? firstLevel));
}

async function setChain(
  context: OperationContext,
  { names, dryRun }: ParamsOf<(typeof commands)['env chain']>,
): Promise<ChainAnswer> {
  const node = nodeOf(context);
  assertLatest(node, 'change the chain');
  clusterLevel(node);
  const links = linkNames(node.reader(clusterDoc));
  for (const name of names) if (!links.includes(name)) assertExists(node, name);
  if (new Set(names).size < names.length)
    throw invalid('the chain can list each environment only once');
  if (!names.includes(node.env))
    throw invalid(`the chain must include ${node.env}, the environment of this host`);
  const message = `set the chain to ${names.join(', ')}`.slice(0, 500);
  return await write(context, { message, puts: [] }, names, dryRun);
}

async function remove(
  context: OperationContext,
  { name, dryRun }: ParamsOf<(typeof commands)['env rm']>,
): Promise<ChainAnswer> {
  const node = nodeOf(context);
  assertExists(node, name);
  assertLatest(node, 'remove an environment');
  const hosts = node
    .at(name)
    .hosts()
    .map((host) => host.name);
  if (hosts.length > 0)
    refuse(
      `environment ${name} still has hosts: ${hosts.join(', ')}`,
      `run \`trellis leave\` on each of them, or \`trellis host remove HOST --env ${name}\``,
    );
  const chain = storedChain(node.reader(clusterDoc)).filter((one) => one !== name);
  const edit = { message: `remove environment ${name}`, puts: [environmentPut(name, false)] };
  return await write(context, edit, chain, dryRun);
}

async function write(
  context: OperationContext,
  { message, puts }: Edit,
  names: readonly string[],
  dryRun: boolean,
): Promise<ChainAnswer> {
  const chain = names.length > 1 ? names : [];
  if (dryRun) return { chain, plan: [message, `chain: ${chain.join(' → ') || 'none'}`] };
  // Registering the environments that have hosts keeps them listed after their last host has gone.
  const hosts = nodeOf(context).allHosts();
  const inhabited = new Set(hosts.map(({ env }) => env));
  const registered = [...inhabited].map((env) => environmentPut(env, true));
  await editDocument(
    context,
    { message, puts: [...registered, ...puts, chainPut(names)] },
    clusterDoc,
  );
  return { chain };
}
