/** Finds the volumes that would have no complete copy on an online host without a given host. */
import type { HostView } from '../../crdt/model.ts';
import { blockRecords, blockTopic, noBlockFact, type BlockFact, type Volume } from './records.ts';
import { isNeeded } from './status.ts';
import type { CopySurvey, SoleCopy } from '../../daemon/operations/data/copy-survey.ts';

export async function soleVolumeCopies(
  host: HostView,
  survey: CopySurvey,
): Promise<readonly SoleCopy[]> {
  const { pools, volumes } = blockRecords(survey.node.envView());
  const isHere = ({ pool }: Volume['copies'][number]): boolean => pools.get(pool)?.host === host.id;
  const stored = [...volumes].filter(([, { copies }]) => copies.some(isHere));
  if (stored.length === 0) return [];
  const [status, statuses] = await Promise.all([survey.own(blockTopic), survey.others(blockTopic)]);
  const isOnline = status.ageMs === null;
  const own = status.value ?? noBlockFact;
  const others = statuses.map(({ value }) => value ?? noBlockFact);
  return stored.flatMap(([name, volume]): SoleCopy[] => {
    const ids = volume.copies.filter(isHere).map(({ id }) => id);
    if (own.copies.some(({ id, isFresh }) => ids.includes(id) && isFresh)) return [];
    const complete = completeCopies(name, volume, isOnline ? [own, ...others] : others, own);
    if (others.some((fact) => hasUsableCopy(fact, complete))) return [];
    const isUsed = isNeeded(survey.node, name, volume);
    const save = isUsed
      ? `run \`trellis storage repair ${name}\`, and wait until \`trellis pool ls\` shows a second complete copy`
      : `delete it with \`trellis pool discard ${name}\``;
    return [
      {
        what: `iSCSI volume ${name}`,
        details: 'no other online host has a complete copy',
        todo: isOnline ? save : `bring ${host.name} back online`,
        ...(isUsed &&
          isOnline &&
          ids.some((id) => complete.includes(id)) && { isServedToOthers: true }),
      },
    ];
  });
}

/** The host that has the volume mounted knows which copies are complete. Otherwise the latest history on a copy does. */
function completeCopies(
  name: string,
  { copies }: Volume,
  current: readonly BlockFact[],
  own: BlockFact,
): readonly string[] {
  const [user] = current
    .flatMap(({ volumes }) => volumes.filter((one) => one.name === name && one.isMounted))
    .toSorted((a, b) => b.epoch - a.epoch);
  const [newest] = [own, ...current]
    .flatMap((fact) => fact.copies.filter(({ id }) => copies.some((one) => one.id === id)))
    .toSorted((a, b) => b.generation - a.generation);
  return user?.complete ?? newest?.attached ?? [];
}

function hasUsableCopy({ pools, copies }: BlockFact, complete: readonly string[]): boolean {
  return copies.some(
    ({ id, pool }) =>
      complete.includes(id) && pools.some(({ name, error }) => name === pool && error === ''),
  );
}
