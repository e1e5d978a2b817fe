/** The keys of `trellis env set` for DNS, time and mail. */
import { readHostAddress } from '../../crdt/addresses/host-address.ts';
import {
  formatUpstream,
  parseUpstream,
  serverKinds,
  serverPointer,
  serversMax,
  type ServerKind,
} from './schema.ts';
import { serverRows } from './status.ts';
import { ClusterError, invalid } from '../../daemon/sdk/basics.ts';
import {
  nodeOf,
  assertRole,
  pollUntil,
  type OperationContext,
} from '../../daemon/sdk/operations.ts';
import { editSettings, settingItems, type EnvSetting } from '../../daemon/sdk/hooks.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';

const keys = ['role', 'upstream', 'local'] as const;
type Key = (typeof keys)[number];

const effects = {
  dns: ['dnsmasq', 'it answers only for the names of hosts and sites'],
  time: [
    'chrony, which replaces systemd-timesyncd and their own chrony settings',
    'the hosts agree on a time that may drift',
  ],
  mail: ['exim, unless they have another mail server', 'all mail waits in the queue'],
} as const;

export const serverSettings: Readonly<Record<string, EnvSetting>> = Object.fromEntries(
  serverKinds.flatMap((kind) => keys.map((key) => [`${kind}.${key}`, setting(kind, key)])),
);

function setting(kind: ServerKind, key: Key): EnvSetting {
  return {
    set: async (context, options, words) => {
      const node = nodeOf(context, options);
      const value = settingItems(words);
      validate(node, kind, key, value);
      const message = `environment ${node.env}: ${kind}.${key} ${words.join(' ')}`.slice(0, 500);
      // Unlike null, an empty list needs the same permission as any other value.
      const puts = [{ object: 'settings' as const, pointer: serverPointer(kind, key), value }];
      const warnings =
        key === 'role' ? value.flatMap((role) => roleWarnings(node, kind, role)) : [];
      const answer = await editSettings(context, options, { message, puts }, warnings);
      if (options.wait && options.dryRun !== true)
        await waitForServer(context, kind, options.timeoutMs);
      return answer;
    },
    show: ({ servers }) => {
      const server = servers?.find((one) => one.kind === kind);
      const upstream = server?.upstream.map((one) => formatUpstream(kind, one));
      return { role: [server?.role], local: server?.local, upstream }[key]?.join(' ') || undefined;
    },
  };
}

function validate(node: NodeApi, kind: ServerKind, key: Key, items: readonly string[]): void {
  const takes = (rule: string): ClusterError => invalid(`${kind}.${key} takes ${rule}`);
  if (items.length > (key === 'role' ? 1 : serversMax))
    throw takes(key === 'role' ? 'one role, or off' : `at most ${serversMax} servers`);
  for (const item of items) {
    const got = `or off; got ${JSON.stringify(item)}`;
    if (key === 'role') assertRole(node, item);
    else if (key === 'local' && readHostAddress(item) === null)
      throw takes(`IP addresses other than loopback, ${got}`);
    else if (parseUpstream(kind, item) === null)
      throw takes(
        `${kind === 'dns' ? '' : 'host names or '}IP addresses other than loopback, each with an optional :PORT, ${got}`,
      );
  }
}

function roleWarnings(node: NodeApi, kind: ServerKind, role: string): readonly string[] {
  const [program, alone] = effects[kind];
  const hasUpstream = node
    .envView()
    .servers?.some((one) => one.kind === kind && one.upstream.length > 0);
  return [
    `the hosts of role ${role} will install and run ${program}`,
    ...(hasUpstream === true ? [] : [`until you set ${kind}.upstream, ${alone}`]),
  ];
}

/** Waits until the server runs on all online hosts of its role. Throws SERVICE_FAILED or TIMED_OUT. */
async function waitForServer(
  context: OperationContext,
  kind: ServerKind,
  timeoutMs: number,
): Promise<void> {
  const hosts = () => serverRows(nodeOf(context)).find((row) => row.kind === kind)?.hosts ?? [];
  const todo = 'the change was saved; run `trellis server ls` to check its progress';
  await pollUntil(context, {
    timeoutMs,
    check: () =>
      hosts().some(({ state }) => state === 'installing' || state === 'starting') ? null : true,
    timedOut: () => ({ what: `starting the ${kind} server`, todo }),
  });
  const failed = hosts().find(({ state }) => state === 'failed');
  if (failed !== undefined)
    throw new ClusterError('SERVICE_FAILED', {
      reason: `on ${failed.name}, ${failed.reason}`,
      todo,
    });
}
