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
  firewallLevel,
  type FirewallPolicy,
} from '../schema/settings.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { EnvView, HostView } from '../../../crdt/model.ts';
import { reasonOf, invalid, refuse } from '../../../daemon/base/errors.ts';
import { firstOf, listed } from '../../../crdt/listed.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { FirewallAnswer } from '../host/report-types.ts';
import { takenOverProgram } from '../../../crdt/older-reasons.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import { editSettings } from '../../../daemon/operations/environments/edit-settings.ts';
import type { EditOptions } from '../../../daemon/operations/planning/planning.ts';

const counted = ['potential', 'actual'] as const;
/** How many hosts are queried concurrently, and how many in total. */
const askedAtOnce = 10;
const askedMax = 50;
const itemsShown = 10;

interface Preview {
  readonly warnings: readonly string[];
  /** The hosts that were checked and have seen no connection that they would block. */
  readonly unaffected?: readonly string[];
}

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
    throw invalid(
      `firewall takes a policy (own, declared, closed or off), a host selection (potential or actual), or both; got ${JSON.stringify(words.join(' '))}`,
    );
  const put = (pointer: string, word: string | undefined, usual: string): LeafPut[] =>
    word === undefined
      ? []
      : [{ object: 'settings', pointer, value: word === usual ? null : word }];
  const puts = [
    ...put(policyPointer, policy, firewallDefaults.policy),
    ...put(countedHostsPointer, hosts, firewallDefaults.hosts),
  ];
  if (policy === 'off' && (node.envView().outgoing?.deny.length ?? 0) > 0)
    refuse(
      'the firewall restricts outgoing traffic',
      'run `trellis env set outgoing.deny off` first',
    );
  const { warnings, unaffected = [] } = await consequencesOf(context, policy);
  const message = `environment ${node.env}: firewall ${words.join(' ')}`;
  const answer = await editSettings(context, options, { message, puts }, warnings);
  if (options.dryRun !== true || unaffected.length === 0) return answer;
  const note = `no recent connection would be blocked on ${listed(unaffected, itemsShown)}`;
  return { ...answer, plan: [...(answer.plan ?? []), note] };
}

/** Returns the firewall setting in the form that `env set` accepts, or nothing if it has its default value. */
export function shownFirewall({ firewall = firewallDefaults }: EnvView): string | undefined {
  const words = `${firewall.policy}${firewall.hosts === 'actual' ? ' actual' : ''}`;
  return words === firewallDefaults.policy ? undefined : words;
}

async function consequencesOf(
  context: OperationContext,
  policy?: FirewallPolicy,
): Promise<Preview> {
  const node = nodeOf(context);
  const { needs = firstLevel, firewall = firewallDefaults } = node.envView();
  const raise = `trellis env set level ${firewallLevel}`;
  if (needs < firewallLevel)
    return { warnings: [`the firewall is enabled only after \`${raise}\``] };
  if (policy === undefined || policy === firewall.policy || policy === 'own')
    return { warnings: [] };
  if (policy === 'off')
    return {
      warnings: [
        'anyone who can reach a host can then reach its published ports, including those with `allow`, and the services outside isolated projects; sites keep their own allowlists',
      ],
    };
  const all = node.hosts().filter(({ liveness }) => liveness !== 'left');
  const previews: Preview[] = [];
  for (let at = 0; at < Math.min(all.length, askedMax); at += askedAtOnce) {
    const some = all.slice(at, at + askedAtOnce);
    previews.push(...(await Promise.all(some.map((host) => previewHost(context, host, policy)))));
  }
  const lines = previews.flatMap(({ warnings }) => warnings);
  if (policy === 'closed')
    lines.push(
      'if the new rules could lock you out of a host, that host reverts them after one minute: open a new SSH session and, if `trellis firewall show` reports "on trial", run `trellis firewall keep`',
    );
  const look = `check them with \`trellis firewall show --as ${policy} --host H\``;
  if (all.length > askedMax)
    lines.push(`${all.length - askedMax} more hosts were not checked; ${look}`);
  return { warnings: lines, unaffected: previews.flatMap(({ unaffected = [] }) => unaffected) };
}

async function previewHost(
  context: OperationContext,
  host: HostView,
  policy: FirewallPolicy,
): Promise<Preview> {
  if (host.liveness === 'dead')
    return {
      warnings: [`${host.name} is not responding and will apply the policy when it is back online`],
    };
  let answer: FirewallAnswer;
  try {
    answer = await runOn(context, host, callOf('firewall/show', { as: policy }));
  } catch (error) {
    return {
      warnings: [`could not check which connections ${host.name} would block: ${reasonOf(error)}`],
    };
  }
  const refused = answer.refused.map(({ from, to }) => `${from} to ${to}`);
  const taken = answer.rows
    .filter(({ kind }) => kind === 'taken-over')
    .map(({ port, askedBy }) => `${port} (${takenOverProgram(askedBy)})`);
  const warnings: string[] = [];
  if (refused.length > 0)
    warnings.push(
      `${host.name} has seen connections that it would block: ${firstOf(refused, itemsShown)}; to allow them, add the target service to \`dependsOn\` of each service that connects to it, and admit other clients with \`trellis firewall allow PORT\` or the service's \`allow\` setting`,
    );
  if (taken.length > 0)
    warnings.push(
      `${host.name} will leave these listening ports open: ${firstOf(taken, itemsShown)}; close one with \`trellis firewall close PORT\``,
    );
  return { warnings, unaffected: refused.length === 0 ? [host.name] : [] };
}
