/** Where the copies of data are, and what their hosts report. */
export { withCopySets } from '../exclusive/copy-sets.ts';
export {
  isOfEarlierRun,
  rememberedNumbers,
  storageFactFilter,
  storageFactOf,
  storageFilesOf,
  storageLease,
} from '../exclusive/storage-facts.ts';
export { askOtherHosts, type CopySurvey, type SoleCopy } from '../operations/data/copy-survey.ts';
export {
  assertReplicated,
  findStorage,
  mayRunStorage,
  methodIn,
  newestReport,
  placementOf,
  reportsOn,
  requirePrimary,
  servicesOn,
  snapshotProblems,
  storageNotFound,
  type HostReport,
} from '../health/state/replicas.ts';
export { formatSpan, mayHaveHadRole } from '../health/state/storage-copies.ts';
export { instanceOf, tiesToHost } from '../plan/data/volume-data.ts';
export { servicesAffecting, updateLabel } from '../plan/rollout/migrations.ts';
