/** Implements `trellis token …`, and records when each token was last used on this host. */
import { z } from 'zod';
import commands, { type TokenRow } from './commands.ts';
import { compareText } from '../../crdt/codec.ts';
import { defineFact } from '../../crdt/facts/topic.ts';
import { hex } from '../../crdt/ids.ts';
import { reasonOf } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { defineState, StateFile } from '../../daemon/system/state.ts';
import { createToken, hasToken, localMember, members, revokeToken } from './records.ts';
import { isoTime } from '../../daemon/base/format-time.ts';
import { regularMembers } from '../../daemon/exclusive/members.ts';
import { handle } from '../../daemon/operations/handle.ts';
import { notFound } from '../../daemon/base/only-match.ts';
import { permissionList } from '../../daemon/operations/operators/permission-list.ts';
import { hostFactOf } from '../../daemon/health/state/host-rows.ts';
import { addressPort } from '../../daemon/net/format-address.ts';

/** The wall-clock time of each token's last use, by the start of its public key. */
const usesShape = z.object({ used: z.record(z.string(), z.int().min(0).max(8e15)) });
const usesTopic = defineFact('tokens', usesShape);
const usesState = defineState({
  name: 'uses.json',
  shape: usesShape,
  empty: { used: {} },
  ifDamaged: { report: 'tokens may be listed with an earlier last use' },
});

const keyChars = 12;
const precisionMs = 60_000;
const rememberedMax = 1_000;

export default definePlugin({
  operations: () => [
    handle(commands['token create'], async (context, { name, expiresMs, ...flags }) => {
      const node = nodeOf(context);
      const expiresAt = expiresMs && context.clock.wallMs() + expiresMs;
      const token = await createToken(context, name, {
        rights: permissionList(node, flags),
        expiresAt,
      });
      const addresses = regularMembers(node).flatMap((host) => {
        const { advertise, apiPort } = hostFactOf(node, host) ?? {};
        return advertise && apiPort ? addressPort(advertise, apiPort) : [];
      });
      return {
        name,
        token,
        host: addresses.slice(0, 3).join(','),
        expiresAt: expiresAt ? isoTime(expiresAt) : null,
      };
    }),
    handle(commands['token ls'], tokenRows),
    handle(commands['token rm'], async (context, { name }) => {
      if (!hasToken(context, name)) throw notFound('token', name);
      await revokeToken(context, name);
      return { name };
    }),
  ],
  host: (context) => {
    const { member, clock, log } = context;
    const file = new StateFile(usesState, context.statePlace('tokens'));
    members.set(member.node, member);
    const start = (): void => {
      let { used } = file.now;
      if (Object.keys(used).length > 0) member.node.publishFact(usesTopic, { used });
      member.tokens.onUse = (publicKey) => {
        const [key, nowMs] = [publicKey.slice(0, keyChars), Math.floor(clock.wallMs())];
        if (Math.abs(nowMs - (used[key] ?? 0)) < precisionMs) return;
        const latest = Object.entries({ ...used, [key]: nowMs }).toSorted((a, b) => b[1] - a[1]);
        used = Object.fromEntries(latest.slice(0, rememberedMax));
        member.node.publishFact(usesTopic, { used });
        file
          .replace({ used })
          .catch((error: unknown) => log.warn('tokens.not-saved', { reason: reasonOf(error) }));
      };
    };
    return {
      plugin: backgroundPlugin('tokens', { start, purge: () => file.remove() }),
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
    };
  },
});

function tokenRows(context: OperationContext): readonly TokenRow[] {
  const { node, roster } = localMember(context);
  const reports = node.allHosts().flatMap((host) => node.fact(usesTopic, host.node)?.value ?? []);
  const tokens = roster.operators().filter(({ isToken, group }) => isToken && group === undefined);
  return tokens
    .toSorted((a, b) => compareText(a.name, b.name))
    .map(({ name, publicKey, expiresAt }) => {
      const key = hex(publicKey);
      const usedMs = Math.max(0, ...reports.map(({ used }) => used[key.slice(0, keyChars)] ?? 0));
      return {
        name,
        rights: roster.rightsOf(key),
        expiresAt: expiresAt === undefined ? null : isoTime(expiresAt),
        isExpired: (expiresAt ?? Infinity) <= context.clock.wallMs(),
        lastUsedAt: usedMs === 0 ? null : isoTime(usedMs),
      };
    });
}
