/** Reports clones and held or old hosts, and adds `env set host-lifetime`. */
import { formatDuration, parseDuration } from '../../crdt/durations.ts';
import { ClusterError } from '../../daemon/errors.ts';
import { objectRefs } from '../../daemon/health/problem.ts';
import { nodeOf } from '../../daemon/operations/member-access.ts';
import { defineHooks, type EnvSetting } from '../../daemon/operations/operation-hooks.ts';
import { editAndPlan } from '../../daemon/operations/planning/planning.ts';
import { cloneBeside, held, otherMachine, pastLifetime } from './problems.ts';
import { lifetimePointer } from './schema.ts';

const lifetimeMsMin = 3_600_000;

const kinds = [
  { code: 'host-clone', severity: 'alarm', finder: cloneBeside },
  { code: 'host-quarantined', severity: 'alarm', finder: otherMachine },
  { code: 'host-held', severity: 'notice', finder: held },
  { code: 'host-lifetime', severity: 'warn', isAdvisory: true, finder: pastLifetime },
] as const;

const hostLifetime: EnvSetting = {
  show: ({ hostLifetimeMs }) =>
    hostLifetimeMs === undefined ? undefined : formatDuration(hostLifetimeMs),
  set: (context, options, words) => {
    const text = words.join(' ');
    const value = text === 'off' ? null : (parseDuration(text) ?? 0);
    if (value !== null && value < lifetimeMsMin) {
      const reason = `host-lifetime takes a duration of at least 1h, such as 90d, or off; got ${JSON.stringify(text)}`;
      throw new ClusterError('INVALID', { reason });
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
