/** `trellis env set outgoing.…`: restricts outgoing traffic, and names what would stop working. */
import { networkHint, readNetwork } from '../../../crdt/addresses/networks.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { invalid, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { EnvSetting } from '../../../daemon/operations/operation-hooks.ts';
import { orderingBalancers } from '../../sites/service.ts';
import { outgoingKeys, outgoingNetworksMax, trafficKinds } from '../schema/outgoing.ts';
import { isContainer } from '../../../crdt/containers/host-services.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import {
  assertRole,
  editSettings,
  settingItems,
} from '../../../daemon/operations/environments/edit-settings.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

type Key = (typeof outgoingKeys)[number];

export const outgoingSettings: Readonly<Record<string, EnvSetting>> = Object.fromEntries(
  outgoingKeys.map((key) => [`outgoing.${key}`, setting(key)]),
);

function setting(key: Key): EnvSetting {
  return {
    set: (context, options, words) => {
      const node = nodeOf(context, options);
      const value = settingItems(words).map((item) => parse(node, key, item));
      if (value.length > outgoingNetworksMax)
        throw invalid(`outgoing.${key} takes at most ${outgoingNetworksMax} values`);
      const isDenying = key === 'deny' && value.length > 0;
      if (isDenying && node.envView().firewall?.policy === 'off')
        refuse('the firewall is off', 'run `trellis env set firewall own` first');
      const message = `environment ${node.env}: outgoing.${key} ${words.join(' ')}`.slice(0, 500);
      // Unlike null, an empty list needs the same permission as any other value.
      const puts = [{ object: 'settings' as const, pointer: `/outgoing/${key}`, value }];
      const warnings = isDenying ? consequences(node, value) : [];
      return editSettings(context, options, { message, puts }, warnings);
    },
    show: ({ outgoing }) => (outgoing?.[key] ?? []).join(' ') || undefined,
  };
}

function parse(node: NodeApi, key: Key, item: string): string {
  if (key === 'role') assertRole(node, item);
  const value = {
    role: item,
    allow: readNetwork(item),
    deny: trafficKinds.find((kind) => kind === item),
  }[key];
  if (typeof value === 'string') return value;
  const expected = key === 'deny' ? 'dns, mail, all or off' : networkHint;
  throw invalid(`outgoing.${key} takes ${expected}; got ${JSON.stringify(item)}`);
}

function consequences(node: NodeApi, deny: readonly string[]): readonly string[] {
  const view = node.envView();
  const isAll = deny.includes('all');
  const lacks = (kind: string): boolean => (isAll || deny.includes(kind)) && !hasServer(view, kind);
  const named = (what: string, names: readonly string[]): string[] =>
    names.length === 0 ? [] : [`${what} ${firstOf([...new Set(names)])}`];
  const nameOf = ({ name }: { readonly name: string }): string => name;
  const broken = [
    ...(lacks('dns') ? ['DNS lookups'] : []),
    ...(lacks('time') ? ['time synchronization'] : []),
    ...(lacks('mail') ? ['sending mail'] : []),
  ];
  if (isAll) {
    const pulled = [...view.services.values()].flatMap((one) =>
      isContainer(one) && imageOf(one, view.images) === undefined ? one.image : [],
    );
    const channels = [...view.channels.values()].filter(({ type }) => type !== 'mail');
    const checks = [...view.checks.values()].filter(
      ({ url, enabled }) => url !== undefined && enabled !== false,
    );
    const hasOrders = orderingBalancers(node.planInputs()).size > 0;
    broken.push(
      ...named('pulling', pulled),
      ...(hasOrders ? ['ordering and renewing certificates'] : []),
      ...(view.siteSettings?.dnsRecords === 'on' ? ['updating DNS records'] : []),
      ...named('backups to', [...view.repositories.keys()]),
      ...named('notifications to', channels.map(nameOf)),
      ...named('the URL checks', checks.map(nameOf)),
      'installing packages',
    );
  }
  return [
    ...broken.map(
      (what) =>
        `${what} will fail unless the server is in an attached network or in outgoing.allow`,
    ),
    'a host that loses contact with the cluster, or that may depend on a VPN, reverts the rules after one minute: check `trellis firewall show`',
  ];
}

function hasServer({ servers = [] }: EnvView, kind: string): boolean {
  return servers.some(
    (one) =>
      one.kind === kind && (one.local.length > 0 || (one.role !== null && one.upstream.length > 0)),
  );
}
