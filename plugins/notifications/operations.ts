/** `trellis channel …`. */
import { pointerOf } from '../../crdt/document/leaves.ts';
import { commandSource, objectToLeaves } from '../../crdt/kinds/object.ts';
import { listed } from '../../crdt/listed.ts';
import { mailRelays } from '../servers/service.ts';
import type { ChannelAdded, ChannelTest } from './answers.ts';
import commands from './commands.ts';
import {
  channelsMax,
  combinationError,
  isMailAddress,
  secretOf,
  type ChannelSpec,
} from './schema.ts';
import { urlError, urlExamples } from './schema/channel-types.ts';
import { senderKey } from './sender.ts';
import { activeChannels, channelRow, onlineSenders, setupError } from './status.ts';
import { ClusterError, invalid, reasonOf, definedFields } from '../../daemon/sdk/basics.ts';
import {
  nodeOf,
  assertRole,
  editAndPlan,
  objectIds,
  tryDocument,
  callOf,
  handle,
  runOn,
  type Operation,
  type OperationContext,
  type ParamsOf,
  type HostTools,
} from '../../daemon/sdk/operations.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';
import { removalPuts } from '../../daemon/sdk/daemon.ts';

type AddParams = ParamsOf<(typeof commands)['channel add']>;

export function channelOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['channel ls'], (context, given) => {
      const node = nodeOf(context, given);
      return activeChannels(node)
        .map((one) => channelRow(node, one))
        .toSorted((a, b) => a.name.localeCompare(b.name));
    }),
    handle(commands['channel add'], (context, given) => add(context, tools, given)),
    handle(commands['channel test'], (context, given) =>
      test(context, tools, given.name, given.host),
    ),
    handle(commands['channel rm'], (context, given) => {
      const puts = removalPuts(nodeOf(context, given).envView(), 'channel', given.name);
      const message = `remove channel ${given.name}`;
      return editAndPlan(context, { ...given, actions: [message] }, { message, puts });
    }),
  ];
}

function refuse(reason: string | null): void {
  if (reason !== null) throw invalid(reason);
}

function specOf(node: NodeApi, given: AddParams): ChannelSpec {
  const { name, type, to = [], from, severity, afterMs, repeatMs, role } = given;
  const { channels } = node.envView();
  const known = channels.get(name);
  if (known !== undefined && known.source !== commandSource)
    refuse(`channel ${name} belongs to ${known.source}; change it in that file`);
  if (known !== undefined && known.type !== type)
    refuse(`channel ${name} has the type ${known.type}; run \`trellis channel rm ${name}\` first`);
  if (known === undefined && channels.size >= channelsMax)
    refuse(`the limit is ${channelsMax} channels; remove one with \`trellis channel rm\``);
  if (role !== undefined) assertRole(node, role);
  const wrong = [...to, from].find((one) => one !== undefined && !isMailAddress(one));
  if (wrong !== undefined)
    refuse(`'${wrong}' is not a single mail address such as ops@example.com`);
  const recipients = to.length > 0 ? [...new Set(to)] : undefined;
  const fields = { type, to: recipients, from, severity, afterMs, repeatMs, role };
  const spec = { name, ...definedFields(fields) };
  refuse(combinationError(spec)?.replaceAll(/`(\w+)`/g, '--$1') ?? null);
  return spec;
}

async function add(
  context: OperationContext,
  tools: HostTools,
  given: AddParams,
): Promise<ChannelAdded> {
  const node = nodeOf(context, given);
  const { name, type, dryRun } = given;
  const spec = specOf(node, given);
  const known = node.envView().channels.get(name);
  const object = known?.id ?? objectIds(context, node)('channel', name);
  const previous = known === undefined ? [] : [...objectToLeaves('channel', known).keys()];
  const leaves = new Map([
    ...previous.map((pointer) => [pointer, null] as const),
    ...objectToLeaves('channel', { ...spec, source: commandSource }),
  ]);
  const puts = [
    ...[...leaves].map(([pointer, value]) => ({ object, pointer, value })),
    { object: 'names' as const, pointer: pointerOf('channel', name), value: object },
  ];
  const edit = { message: `${known === undefined ? 'add' : 'change'} channel ${name}`, puts };
  const secretValue = given.secretUrl?.trim() ?? '';
  if (secretValue !== '') refuse(urlError(type, secretValue));
  const options = { dryRun, wait: false, timeoutMs: 0, actions: [edit.message] };
  if (dryRun) return await editAndPlan(context, options, edit);
  tryDocument(context, edit);
  const secret = secretOf(spec);
  const hasRelay = type === 'mail' && mailRelays(node).length > 0;
  if (secretValue !== '')
    await context.remote(node.self.host, callOf('secret/put', { name: secret, secretValue }));
  else if (!node.envView().secrets.has(secret) && !hasRelay)
    refuse(
      `the channel needs a URL such as ${urlExamples[type]}; enter it at the prompt or on standard input`,
    );
  const answer = {
    ...(await editAndPlan(context, options, edit)),
    ...(secretValue !== '' && { storedIn: secret }),
  };
  if (given.noTest) return answer;
  if (activeChannels(node).some((one) => one.name === name))
    return { ...answer, test: await test(context, tools, name) };
  const pending = `the channel is not active until its plan is applied; run \`trellis plan\`, and then \`trellis channel test ${name}\``;
  return { ...answer, warnings: [...(answer.warnings ?? []), pending] };
}

async function test(
  context: OperationContext,
  tools: HostTools,
  name: string,
  only?: string,
): Promise<ChannelTest> {
  const node = nodeOf(context);
  const channel = activeChannels(node).find((one) => one.name === name);
  if (channel === undefined)
    throw new ClusterError('NOT_FOUND', { kind: 'channel', name, list: 'trellis channel ls' });
  const setup = setupError(node, channel);
  if (setup !== null) return { deliveredBy: null, errors: [`${name}: ${setup}`] };
  const all = onlineSenders(node, channel);
  const senders = all.filter((one) => only === undefined || one.name === only);
  if (senders.length === 0)
    refuse(`the online senders of ${name} are ${listed(all.map((one) => one.name))}`);
  const errors: string[] = [];
  for (const host of senders) {
    let failures: readonly string[];
    if (host.id === node.self.host) {
      context.progress(`sending a test message from ${host.name}`);
      const reason = await tools.plugin(senderKey).test(channel);
      failures = reason === null ? [] : [`${host.name}: ${reason}`];
    } else {
      // The sender may not have received a change that was made a moment ago.
      const plan = node.committedPlan()!.pointerHash;
      const hasPlan = (): boolean => !node.spread(plan).missing.includes(host.id);
      await context.timers.poll({ everyMs: 100, timeoutMs: 5_000 }, hasPlan);
      failures = await runOn(context, host, callOf('channel/test', { name, host: host.name })).then(
        (answer) => answer.errors,
        (error: unknown) => [`${host.name}: ${reasonOf(error)}`],
      );
    }
    if (failures.length === 0) return { deliveredBy: host.name, errors };
    errors.push(...failures);
  }
  return { deliveredBy: null, errors };
}
