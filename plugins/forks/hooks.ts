/** Takes part in deployments, `logs` and `exec`, and reports backups on which a project does not start. */
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import type { Check } from '../../daemon/health/check.ts';
import { forkable } from './forkable.ts';
import { rehearse, start } from './operations/deployments.ts';
import { instancesOfForks, liveForks, verificationOf } from './service.ts';
import { assertLevel } from './operations/launch.ts';

const unverified: Check['find'] = (node) =>
  [...node.envView().storage.values()].flatMap((storage) => {
    const last = storage.backup && verificationOf(node, storage);
    if (last?.error == null) return [];
    const { name } = storage;
    return {
      subject: name,
      objects: [{ kind: 'project', name }] as const,
      text: `${last.backup === null ? 'the backup' : `backup ${last.backup}`} of ${name} failed its verification: ${last.error}`,
      todo: `fix the cause, and run \`trellis backup run ${name}\` and \`trellis backup verify ${name}\``,
    };
  });

export default defineHooks({
  checks: [{ code: 'backup-unverified', find: unverified }],
  forks: {
    list: liveForks,
    instances: instancesOfForks,
    requireLevel: assertLevel,
    forkable,
    start,
    rehearse: async (context, deployment, log) => {
      const settings = context.node?.envView().forkSettings?.get(deployment.project);
      if (!(context.editing?.rehearse ?? (deployment.isAsked || settings?.rehearse))) return null;
      return await rehearse(context, deployment, log);
    },
  },
});
