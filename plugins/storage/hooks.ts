/** Makes storage appear in `status`, `findings`, the alerts and the map. */
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { dataDiskProblems } from './operations/problems.ts';
import { lostWriteProblems, unconfirmedWrites } from './operations/lost-writes.ts';
import { quarantineProblems } from './operations/quarantined-data.ts';
import {
  replicaProblems,
  storageProgress,
  storageReplicas,
} from './operations/replica-problems.ts';
import { snapshotSpaceProblems } from './operations/problems.ts';
import { storageRows } from './operations/storage-rows.ts';
import { unreplicatedVolumeProblems } from './operations/unreplicated-volumes.ts';
import { differenceProblems, unverifiedProblems } from './operations/problems.ts';
import { mountNotes, soleStorageCopies, soleImageVolumes } from './operations/sole-copies.ts';

export default defineHooks({
  checks: [
    {
      code: 'no-copy',
      severity: 'alarm',
      // The first copy to a standby host takes a while. Replicas that lag or fail are reported sooner.
      holdMs: 180_000,
      skipsDoctor: true,
      find: (node) => replicaProblems(storageReplicas(node)),
    },
    { code: 'lost-writes', severity: 'notice', find: lostWriteProblems },
    { code: 'no-data-disk', severity: 'notice', find: dataDiskProblems },
    {
      code: 'unreplicated-volume',
      severity: 'warn',
      isAdvisory: true,
      find: unreplicatedVolumeProblems,
    },
    { code: 'replica-differed', severity: 'warn', find: differenceProblems },
    { code: 'not-verified', severity: 'notice', find: unverifiedProblems },
    { code: 'snapshots-fill-disk', severity: 'warn', find: snapshotSpaceProblems },
    { code: 'set-aside', severity: 'notice', find: quarantineProblems },
  ],
  soleCopies: async (host, survey) => [
    ...(await soleStorageCopies(host, survey)),
    ...(await soleImageVolumes(host, survey)),
  ],
  unconfirmedWrites,
  previewLeave: mountNotes,
  backgroundWork: storageProgress,
  storageOnMap: (world) =>
    storageRows(world)
      // Skip data left over from deleted storage. It belongs to no role, so the map has no place for it.
      .filter(({ id }) => id !== '')
      .map(({ name, role, driver, shared, active, hosts }) => {
        const activeOn = active ?? hosts.find(({ state }) => state === 'active')?.host ?? null;
        const others = hosts
          .filter(({ host }) => host !== activeOn)
          .map(({ host, state, hasFiles, isInSync, isAlive }) => ({
            host,
            hasFiles: state === 'replica' || hasFiles === true,
            isInSync: isInSync && isAlive,
          }));
        const kind = shared ? 'shared' : driver === 'local' ? 'local' : 'copied';
        return { name, role, kind, activeOn, others };
      }),
});
