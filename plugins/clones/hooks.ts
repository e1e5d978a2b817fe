/** Reports clones and held or old hosts, and adds `env set host-lifetime`. */
import { formatDuration, parseDuration } from '../../crdt/durations.ts';
import { invalid } from '../../daemon/base/errors.ts';
import { objectRefs } from '../../daemon/base/problem.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { defineHooks, type EnvSetting } from '../../daemon/operations/operation-hooks.ts';
import { lifetimePointer } from './schema.ts';
import { isHeld } from '../../crdt/held-hosts.ts';
import { isOnline, type HostView } from '../../crdt/model.ts';
import { sightingsOf } from './sightings.ts';
import { editAndPlan } from '../../daemon/operations/planning/planning.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { HostNote } from '../../daemon/answers/host.ts';

type Finder = (node: NodeApi, host: HostView, nowMs: number) => HostNote | null;

const cloneBeside: Finder = (node, host) => {
  const [first, ...more] = isOnline(host) ? sightingsOf(node, host) : [];
  if (first === undefined) return null;
  const others =
    more.length === 0 ? '' : `; more clones: ${more.map((one) => one.address).join(', ')}`;
  return {
    label: 'clone detected',
    text: `a clone of ${host.name} at ${first.address} (${first.hardware}) is quarantined; the original runs at ${host.address ?? 'an unknown address'} (${first.recorded})${others}`,
    todo: 'run `trellis host reid` on the clone to make it a separate host, or power it off',
  };
};

const otherMachine: Finder = (node, host) => {
  const [first] = isOnline(host) ? [] : sightingsOf(node, host);
  if (first === undefined) return null;
  return {
    label: 'quarantined',
    text: `${host.name} is quarantined: its disk started on another machine, at ${first.address} (${first.hardware}); it was at ${host.address ?? 'an unknown address'} (${first.recorded})`,
    todo: `run \`trellis host ack ${host.name}\` if it was repaired or moved, or \`trellis host reid\` on that machine if it is a copy`,
    ack: 'Confirm as the same host',
  };
};

const held: Finder = (_node, { name, meta }) => {
  if (!isHeld(meta)) return null;
  return {
    label: 'held',
    text: `${name} is held: it gets no roles, secrets or vote until an operator accepts it`,
    todo: `check it with \`trellis host show ${name}\`, then run \`trellis host ack ${name}\``,
    ack: 'Accept host',
  };
};

const pastLifetime: Finder = (node, { name, joinedAtWallMs = Infinity }, nowMs) => {
  const { hostLifetimeMs = Infinity } = node.envView();
  if (nowMs < joinedAtWallMs + hostLifetimeMs) return null;
  const joined = new Date(joinedAtWallMs).toISOString().slice(0, 10);
  return {
    label: 'rebuild due',
    text: `${name} is due for rebuilding: it joined on ${joined}, and the host lifetime is ${formatDuration(hostLifetimeMs)}`,
    todo: `run \`trellis host drain ${name}\`, then \`trellis leave\` on it; reinstall it and join it again`,
  };
};

const lifetimeMsMin = 3_600_000;

const kinds = [
  { code: 'host-clone', finder: cloneBeside },
  { code: 'host-quarantined', finder: otherMachine },
  { code: 'host-held', finder: held },
  { code: 'host-lifetime', finder: pastLifetime },
] as const;

const hostLifetime: EnvSetting = {
  show: ({ hostLifetimeMs }) =>
    hostLifetimeMs === undefined ? undefined : formatDuration(hostLifetimeMs),
  set: (context, options, words) => {
    const text = words.join(' ');
    const value = text === 'off' ? null : (parseDuration(text) ?? 0);
    if (value !== null && value < lifetimeMsMin) {
      const reason = `host-lifetime takes a duration of at least 1h, such as 90d, or off; got ${JSON.stringify(text)}`;
      throw invalid(reason);
    }
    const message = `environment ${nodeOf(context, options).env}: host-lifetime ${text}`;
    const puts = [{ object: 'settings', pointer: lifetimePointer, value }] as const;
    return editAndPlan(context, { ...options, noPlan: true }, { message, puts });
  },
};

export default defineHooks({
  settings: { 'host-lifetime': hostLifetime },
  hostNotes: (node, host, nowMs) => kinds.flatMap(({ finder }) => finder(node, host, nowMs) ?? []),
  checks: kinds.map(({ finder, ...check }) => ({
    ...check,
    find: (node, nowMs) =>
      node.hosts().flatMap((host) => {
        const found = finder(node, host, nowMs);
        if (found === null) return [];
        const { text, todo } = found;
        return { subject: host.name, objects: objectRefs('host', [host]), text, todo };
      }),
  })),
});
