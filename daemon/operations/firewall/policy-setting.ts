/**
 * `trellis env set firewall …`: sets the firewall policy and previews which connections each host would block and which
 * ports it would leave open.
 */
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import {
  countedHostsPointer,
  firewallDefaults,
  firewallPolicies,
  policyPointer,
} from '../../../crdt/firewall-settings.ts';
import type { FirewallPolicy } from '../../../crdt/firewall-settings.ts';
import { firewallLevel, firstLevel } from '../../../crdt/levels.ts';
import type { EnvView, HostView } from '../../../crdt/model.ts';
import { ClusterError, reasonOf } from '../../errors.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { EditAnswer } from '../edit-answers.ts';
import { runOn } from '../find-host.ts';
import { nodeOf } from '../member-access.ts';
import type { OperationContext } from '../operation.ts';
import type { EditOptions } from '../planning/planning.ts';
import { editFirewall } from './edit-firewall.ts';
import type { FirewallAnswer } from './firewall-answers.ts';

const counted = ['potential', 'actual'] as const;
/** How many hosts are queried concurrently, and how many in total. */
const askedAtOnce = 10;
const askedMax = 50;
const itemsShown = 10;

/**
 * Changes the firewall settings. `words` contains a policy, a host selection (potential or actual), or both. Throws
 * INVALID.
 */
export async function setFirewall(
  context: OperationContext,
  options: EditOptions,
  words: readonly string[],
): Promise<EditAnswer> {
  const node = nodeOf(context, options);
  const policy = firewallPolicies.find((one) => words.includes(one));
  const hosts = counted.find((one) => words.includes(one));
  if ([policy, hosts].filter((one) => one !== undefined).length !== words.length)
    throw new ClusterError('INVALID', {
      reason: `firewall is own, declared, closed or off, and potential or actual; not ${JSON.stringify(words.join(' '))}`,
    });
  const put = (pointer: string, word: string | undefined, usual: string): LeafPut[] =>
    word === undefined
      ? []
      : [{ object: 'settings', pointer, value: word === usual ? null : word }];
  const puts = [
    ...put(policyPointer, policy, firewallDefaults.policy),
    ...put(countedHostsPointer, hosts, firewallDefaults.hosts),
  ];
  const view = node.envView();
  const isNew = policy !== undefined && policy !== (view.firewall ?? firewallDefaults).policy;
  const warnings =
    (view.needs ?? firstLevel) < firewallLevel
      ? [`hosts close ports only after \`trellis env set level ${firewallLevel}\``]
      : isNew
        ? await consequencesOf(context, policy)
        : [];
  const message = `environment ${node.env}: firewall ${words.join(' ')}`;
  return editFirewall(context, options, { message, puts }, warnings);
}

/** Returns the firewall setting in the form that `env set` accepts, or nothing if it has its default value. */
export function shownFirewall({
  firewall = firewallDefaults,
}: EnvView): Readonly<Record<string, string>> {
  const words = `${firewall.policy}${firewall.hosts === 'actual' ? ' actual' : ''}`;
  return words === firewallDefaults.policy ? {} : { firewall: words };
}

async function consequencesOf(
  context: OperationContext,
  policy: FirewallPolicy,
): Promise<readonly string[]> {
  const node = nodeOf(context);
  if (policy === 'own') return [];
  if (policy === 'off')
    return [
      'everybody who reaches a host reaches its services then, also those with `allow`; sites keep theirs',
    ];
  const all = node.hosts().filter(({ env, liveness }) => env === node.env && liveness !== 'left');
  const lines: string[] = [];
  for (let at = 0; at < Math.min(all.length, askedMax); at += askedAtOnce) {
    const some = all.slice(at, at + askedAtOnce);
    lines.push(...(await Promise.all(some.map((host) => linesOf(context, host, policy)))).flat());
  }
  if (policy === 'closed')
    lines.push(
      'a host on which somebody could be locked out takes the rules back after a minute: log in anew, and if `trellis firewall show` says "on trial", run `trellis firewall keep`',
    );
  const look = `look with \`trellis firewall show --as ${policy} --host H\``;
  return all.length > askedMax
    ? [...lines, `${all.length - askedMax} more hosts were not asked; ${look}`]
    : lines;
}

async function linesOf(
  context: OperationContext,
  host: HostView,
  policy: FirewallPolicy,
): Promise<readonly string[]> {
  if (host.liveness === 'dead')
    return [`${host.name} does not answer, and follows when it is back`];
  let answer: FirewallAnswer;
  try {
    const call = { group: 'firewall', command: 'show', params: { as: policy } };
    answer = (await runOn(context, host, call)) as FirewallAnswer;
  } catch (error) {
    return [`${host.name} cannot say what it would refuse: ${reasonOf(error)}`];
  }
  const refused = answer.refused.map(({ from, to }) => `${from} to ${to}`);
  const taken = answer.rows
    .filter(({ kind }) => kind === 'taken-over')
    .map(({ port, askedBy }) => `${port} (${askedBy.replace('taken over: ', '')})`);
  return [
    ...(refused.length === 0
      ? []
      : [
          `${host.name} has seen connections that it refuses then: ${firstOf(refused, itemsShown)}; a service's callers name it in \`dependsOn\`, and others get in by \`trellis firewall allow PORT\` or the service's \`allow\``,
        ]),
    ...(taken.length === 0
      ? []
      : [
          `${host.name} leaves open what listens now: ${firstOf(taken, itemsShown)}; \`trellis firewall strike PORT\` closes one`,
        ]),
  ];
}
