/** Shows the state of the vault, and implements the calls with which other hosts use this host's vault files. */
import { z } from 'zod';
import { secretBytesMax } from '../../../crdt/files/secrets.ts';
import { memberOf, type Operation } from '../../../daemon/operations/operation.ts';
import { Limiter } from '../../docker/queues.ts';
import commands from '../commands.ts';
import { createEntry } from '../vault/entry.ts';
import { secretStoreKey } from '../vault/secret-store.ts';
import { hostStatuses, vaultState, type HostStatus } from '../vault/status.ts';
import type { VaultAnswer } from './answers.ts';
import { vaultHosts } from '../service.ts';
import { isOnline } from '../../../crdt/model.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';

/** More than the number of empty values that fit into one of the batches that hosts send. */
const valuesPerCallMax = 2_000;
/** New values are unused until their edit is written, so this leaves room for two of the largest changes. */
const unusedMax = { count: 10_000, bytes: 128 << 20 };

const name = z.string().max(200);
const value = z.base64().max(Math.ceil(secretBytesMax / 3) * 4);
const bytesOf = (text: string): Uint8Array => Buffer.from(text, 'base64');

export function vaultOperations(tools: HostTools): readonly Operation[] {
  // Concurrent calls would all pass the limit before any of them has stored its values.
  const storing = new Limiter(1);
  return [
    handle(commands['secret vault'], (context, given) => {
      const node = memberOf(context, given);
      const statuses = hostStatuses(node);
      const current = vaultHosts(node, context.leases) ?? [];
      const holders = statuses.flatMap(({ host, stored }) => (stored > 0 ? host : []));
      const all = new Map([...current, ...holders].map((host) => [host.id, host]));
      const hosts = [...all.values()].map((host): VaultAnswer['hosts'][number] => {
        const status = statuses.find((one) => one.host.id === host.id);
        return {
          name: host.name,
          state: isOnline(host) ? stateOf(status) : 'offline',
          stored: status?.stored ?? 0,
          isFormer: current.length > 0 && !current.some(({ id }) => id === host.id),
          reason: status?.reason ?? '',
        };
      });
      return {
        state: vaultState(statuses),
        hosts: hosts.toSorted((a, b) => (a.name < b.name ? -1 : 1)),
      };
    }),
    handle(commands['secret store'], {
      params: {
        secrets: z
          .array(z.object({ name, salt: z.base64().length(44), value, isVolatile: z.boolean() }))
          .max(valuesPerCallMax),
      },
      run: async (_context, { secrets }) => {
        const entries = secrets.map((one) =>
          createEntry(one.name, bytesOf(one.value), bytesOf(one.salt)),
        );
        const volatile = new Set(
          entries.flatMap(({ id }, i) => (secrets[i]?.isVolatile ? id : [])),
        );
        await storing.run(() => tools.plugin(secretStoreKey).add(entries, volatile, unusedMax));
        return entries.map(({ id }) => id);
      },
    }),
    handle(commands['secret compare'], {
      params: {
        secrets: z
          .array(z.object({ name, version: z.string().max(32), value }))
          .max(valuesPerCallMax),
      },
      run: (_context, { secrets }) =>
        secrets.map((one) =>
          tools.plugin(secretStoreKey).hasValue(one.version, bytesOf(one.value)),
        ),
    }),
  ];
}

function stateOf(status: HostStatus | undefined): 'open' | 'closed' | 'incomplete' {
  if (status === undefined) return 'open';
  return status.locked > 0 ? 'closed' : status.lacking.length > 0 ? 'incomplete' : 'open';
}
