/** Runs the daily check and the automatic updates. Both call this host's own API. */
import { z } from 'zod';
import { firstOf } from '../../crdt/listed.ts';
import { asClusterError, reasonOf } from '../../daemon/base/errors.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { announce } from '../notifications/service.ts';
import { defineState, StateFile } from '../../daemon/system/state.ts';
import {
  automationName,
  automationSecret,
  deployerOf,
  automationLogin,
  withDeploymentLease,
} from '../tokens/service.ts';
import { describeNews, type OutdatedRow } from './answers.ts';
import type { AutoUpdate } from './schema.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { TypedClient } from '../../daemon/commands/client.ts';
import { heldDeployment, openDeployment } from '../../daemon/operations/deployments/deployments.ts';
import { isOpen } from '../../daemon/plan/schedule/windows.ts';
import { zoneOffset } from '../../daemon/base/time-zones.ts';

const dayMs = 86_400_000;
/** Less than a day, so that the time of an update does not drift out of a daily window. */
const updateEveryMs = dayMs / 2;

export const checkState = defineState({
  name: 'check.json',
  shape: z.object({ checkedMs: z.number(), reported: z.array(z.string()) }),
  empty: { checkedMs: 0, reported: [] },
  ifDamaged: 'recompute',
});

/** Sends one summary, unless the last check was less than a day ago or had found all of it. */
export async function checkDaily(
  node: Pick<NodeApi, 'emit'>,
  file: StateFile<typeof checkState.empty>,
  nowMs: number,
  check: () => Promise<readonly OutdatedRow[]>,
): Promise<void> {
  const { checkedMs, reported: known } = file.now;
  if (Math.abs(nowMs - checkedMs) < dayMs) return;
  await file.save({ checkedMs: nowMs });
  const rows = (await check()).filter((row) => describeNews(row) !== '');
  const reported = rows.map(({ image, movedTo, newerTags }) =>
    [image, movedTo, ...newerTags].join(),
  );
  if (reported.every((one) => known.includes(one))) return;
  const lines = [...new Set(rows.map((row) => `${row.image} (${describeNews(row)})`))];
  const text = `updates are available for ${firstOf(lines, 5)}; see \`trellis image outdated\``;
  announce(node, 'image.outdated', 'images', text);
  await file.save({ reported });
}

/** Returns a function that updates the projects that are due, one after another. It never rejects. */
export function automaticUpdates(context: HostContext): () => Promise<void> {
  const { member, clock } = context;
  const { node } = member;
  const last = new Map<
    string,
    {
      readonly atMs: number;
      readonly setup: string;
      readonly text: string;
      readonly confirmed: string | undefined;
    }
  >();
  return async () => {
    for (const project of node.envView().autoUpdates?.keys() ?? []) {
      const { autoUpdates, secrets, gitProjects, storage } = node.envView();
      const [settings, before] = [autoUpdates?.get(project), last.get(project)];
      if (settings === undefined || !storage.has(project)) continue;
      if (!context.isSynced() || deployerOf(node)?.id !== node.self.host) return;
      const name = automationName('updates', node.env, project);
      const secret = automationSecret('token', name);
      const atMs = clock.monotonicMs();
      if (openDeployment(node, project)?.operator === name) {
        await underLease(context, project, name, (client, signal) =>
          client.call('project/finish-deployment', { project }, { signal }),
        ).catch((error: unknown) =>
          context.log.info('updates.unfinished', { project, reason: reasonOf(error) }),
        );
        continue;
      }
      if (gitProjects?.get(project)?.paused) continue;
      const held = heldDeployment(node, project, 'image-update');
      const confirmed = held?.result?.state === 'confirmed' ? held.id : before?.confirmed;
      const setup = JSON.stringify([settings, secrets.get(secret)?.version]);
      const now = { wallMs: clock.wallMs(), offsetOf: zoneOffset };
      const isDue =
        (before?.setup !== setup || atMs - before.atMs >= updateEveryMs) &&
        (settings.window === '' || isOpen(settings.window, now));
      // A person who confirms an update waits for it.
      if (!isDue && confirmed === before?.confirmed) continue;
      const text = await update(context, project, settings, name);
      if (text !== '' && text !== before?.text) announce(node, 'image.not-updated', project, text);
      // A confirmed update that could not even begin, for example without a quorum, is tried again.
      const handled = isConfirmed(node, project) ? undefined : confirmed;
      last.set(project, { atMs, setup, text, confirmed: handled });
    }
  };
}

/** Whether a person has confirmed a held update, which has neither been applied nor failed since. */
function isConfirmed(node: NodeApi, project: string): boolean {
  return heldDeployment(node, project, 'image-update')?.result?.state === 'confirmed';
}

/** Returns why images were not updated, unless a deployment reports that itself. */
async function update(
  context: HostContext,
  project: string,
  { takesSnapshot }: AutoUpdate,
  name: string,
): Promise<string> {
  const { node } = context.member;
  return await underLease(context, project, name, async (client, signal) => {
    const failConfirmed = (error: string): Promise<unknown> =>
      client.call(
        'project/finish-deployment',
        { project, error: error.slice(0, 1_500) },
        { signal },
      );
    const params = { project, noSnapshot: !takesSnapshot };
    const answer = await client.call('image/update', params, { signal }).catch(async (error) => {
      if (!isConfirmed(node, project)) throw error;
      await failConfirmed(reasonOf(error));
      return { updated: [], skipped: [] };
    });
    if (isConfirmed(node, project))
      await failConfirmed(
        ['the confirmed update is no longer available', ...answer.skipped].join('; '),
      );
    return answer.updated.length > 0 ? '' : answer.skipped.join('; ');
  }).catch((error: unknown) =>
    ['DEPLOYMENT_HELD', 'DEPLOYMENT_FAILED', 'REHEARSAL_FAILED'].includes(
      asClusterError(error).code,
    )
      ? ''
      : reasonOf(error),
  );
}

async function underLease<T>(
  context: HostContext,
  project: string,
  name: string,
  work: (client: TypedClient, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { client } = await automationLogin(context, name);
  return await withDeploymentLease(context, project, 600_000, ({ signal }) => work(client, signal));
}
