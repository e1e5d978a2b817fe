/** Runs the daily check and the automatic updates. Both call this host's own API. */
import { z } from 'zod';
import { firstOf } from '../../crdt/listed.ts';
import { reasonOf } from '../../daemon/errors.ts';
import type { HostContext } from '../../daemon/plugin.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';
import { isOpen, zoneOffset } from '../../daemon/sdk/schedule.ts';
import { announce } from '../notifications/service.ts';
import { defineState, StateFile } from '../shared/state.ts';
import {
  automationName,
  automationSecret,
  deployerOf,
  automationLogin,
  withDeploymentLease,
} from '../tokens/service.ts';
import { describeNews, describeUpdate, type OutdatedRow, type UpdateAnswer } from './answers.ts';
import type { AutoUpdate } from './schema.ts';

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
    { readonly atMs: number; readonly setup: string; readonly text: string }
  >();
  return async () => {
    for (const project of node.envView().autoUpdates?.keys() ?? []) {
      const { autoUpdates, secrets, gitProjects, storage } = node.envView();
      const [settings, before] = [autoUpdates?.get(project), last.get(project)];
      if (settings === undefined || !storage.has(project) || gitProjects?.get(project)?.paused)
        continue;
      if (!context.isSynced() || deployerOf(node)?.id !== node.self.host) return;
      const name = automationName('updates', node.env, project);
      const secret = automationSecret('token', name);
      const atMs = clock.monotonicMs();
      const setup = JSON.stringify([settings, secrets.get(secret)?.version]);
      if (before?.setup === setup && atMs - before.atMs < updateEveryMs) continue;
      const now = { wallMs: clock.wallMs(), offsetOf: zoneOffset };
      if (settings.window !== '' && !isOpen(settings.window, now)) continue;
      const answer = await update(context, project, settings, name).catch(reasonOf);
      const isUpdated = typeof answer !== 'string' && answer.updated.length > 0;
      const isQuiet = typeof answer !== 'string' && !isUpdated && answer.skipped.length === 0;
      const text =
        typeof answer === 'string' ? answer : isQuiet ? '' : describeUpdate(project, answer);
      const kind = isUpdated ? 'image.updated' : 'image.not-updated';
      if (isUpdated || (text !== '' && text !== before?.text))
        announce(node, kind, project, text.replaceAll('\n', '; '));
      last.set(project, { atMs, setup, text });
    }
  };
}

async function update(
  context: HostContext,
  project: string,
  { takesSnapshot }: AutoUpdate,
  name: string,
): Promise<UpdateAnswer> {
  const { client } = await automationLogin(context, name);
  return await withDeploymentLease(context, project, 600_000, ({ signal }) =>
    client.call('image/update', { project, noSnapshot: !takesSnapshot }, { signal }),
  );
}
