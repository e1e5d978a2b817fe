/** Reports an upgrade that has failed, awaits approval or is in progress. */
import type { UpgradeStatus } from './answers.ts';
import { latestUpgrade } from './request.ts';
import { upgradeStatus } from './status.ts';
import { objectRefs } from '../../daemon/base/problem.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import type { Check } from '../../daemon/health/check.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

function inState(node: NodeApi, state: UpgradeStatus['state']): readonly UpgradeStatus[] {
  if (latestUpgrade(node) === null) return [];
  return [upgradeStatus(node)].filter((status) => status.state === state);
}

function finder(state: UpgradeStatus['state']): Check['find'] {
  return (node) =>
    inState(node, state).map(({ id, summary, todo, hosts }) => ({
      subject: `upgrade ${id?.slice(0, 8)}`,
      objects: objectRefs(
        'host',
        hosts.filter((host) => host.state === 'failed'),
      ),
      text: summary,
      todo: todo ?? '',
    }));
}

export default defineHooks({
  checks: [
    { code: 'upgrade-failed', find: finder('failed') },
    { code: 'upgrade-approval', find: finder('awaiting-approval') },
  ],
  backgroundWork: (node) =>
    inState(node, 'running').map(({ summary }) => ({
      kind: 'upgrade',
      name: node.env,
      summary: 'Trellis is being upgraded',
      details: summary,
    })),
});
