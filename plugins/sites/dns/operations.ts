/** `trellis site dns | take-over`: lists the names whose records Trellis sets, and replaces foreign records. */
import { readDomain } from '../../../crdt/addresses/site-name.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { notFound } from '../../../daemon/base/only-match.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { memberOf, type Operation } from '../../../daemon/operations/operation.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import commands from '../commands.ts';
import { formatRecord } from './changes.ts';
import { dnsKey } from './manager.ts';
import { managedNames, managesRecords, sitesByName, updatingHost } from './status.ts';
import type { RecordChange } from './zone.ts';

export function dnsOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['site dns'], (context, given) => managedNames(memberOf(context, given))),
    handle(commands['site take-over'], async (context, given) => {
      const node = memberOf(context, given);
      const [name, { dryRun }] = [findName(node, given.domain), given];
      const { host, obstacle } = updatingHost(node);
      if (host === null) refuse(`cannot take over ${name}: ${obstacle}`, 'run `trellis status`');
      if (host.id !== node.self.host)
        return await runOn(context, host, callOf('site/take-over', { domain: name, dryRun }));
      const changes = await tools.plugin(dnsKey).takeOver(name, dryRun);
      return { plan: changes.map(formatChange) };
    }),
  ];
}

function findName(node: NodeApi, typed: string): string {
  if (!managesRecords(node))
    refuse('Trellis does not set DNS records', 'run `trellis env set dns.records on` first');
  const name = readDomain(typed) ?? typed;
  if (!sitesByName(node).has(name)) throw notFound('domain', name, 'trellis site dns');
  return name;
}

function formatChange({ action, record }: RecordChange): string {
  const text = `${record.name} ${formatRecord(record)}`;
  if (action === 'set-ttl') return `set the TTL of ${text} to ${record.ttl} s`;
  return `${action} ${text}${record.isProxied === true ? ' (proxied)' : ''}`;
}
