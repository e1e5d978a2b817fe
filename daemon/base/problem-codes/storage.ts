/** The codes of problems with storage and backups. */
import type { Group } from './problem-kind.ts';

export const storage = {
  'no-copy': {
    severity: 'alarm',
    // The first copy to a standby takes a while. Replicas that lag or fail are reported sooner.
    holdMs: 180_000,
    skipsDoctor: true,
    meaning:
      'No host could take over a replicated storage. This is [usually reported within 15 s](status.md#protection)',
    remedy: 'Fix the cause given for each replica',
  },
  'lost-writes': {
    severity: 'notice',
    meaning:
      'A failover continued with older data, and the finding says how old and which host has the missing writes. Or a host was removed with a [sole copy](storage.md#sole-copies), which is listed for a week',
    remedy: 'When that host returns, restore or discard its data',
  },
  'no-data-disk': {
    severity: 'notice',
    meaning: 'A storage lacks its recommended [data disk](storage.md#data-disks) on a host',
    remedy: 'Add the disk, or remove `dataDisk`',
  },
  'unreplicated-volume': {
    severity: 'warn',
    isAdvisory: true,
    meaning:
      'A service has written to an [image volume](storage.md#image-volumes) outside its storage, and cannot fail over',
    remedy: 'Set `imageVolumes: true`, or remove the volume',
  },
  'replica-differed': {
    severity: 'warn',
    meaning:
      'A replica [differed from its primary](storage.md#verifying-replicas), and was quarantined',
    remedy: 'Check both disks and the data, then discard the replica',
  },
  'not-verified': {
    severity: 'notice',
    meaning: 'Verification failed three times in a row, or a repaired replica differed again',
    remedy: '`trellis storage verify`',
  },
  'snapshots-fill-disk': {
    severity: 'warn',
    meaning: 'A nearly full disk has snapshots that only you may delete',
    remedy: 'Delete some, or free other space',
  },
  'set-aside': {
    severity: 'notice',
    meaning: 'Data was [quarantined](storage.md#quarantined-data)',
    remedy: 'Discard or restore it',
  },
  converted: {
    severity: 'notice',
    meaning: 'The files from before `storage convert` still use space',
    remedy: 'Discard them',
  },
  moved: {
    severity: 'notice',
    meaning: 'The files from before `storage move` still use space',
    remedy: 'Discard them',
  },
  'volume-waiting': {
    severity: 'alarm',
    holdMs: 30_000,
    meaning: 'An [iSCSI volume](block-storage.md#states) cannot start',
    remedy: '`trellis pool ls`',
  },
  'volume-degraded': {
    severity: 'warn',
    holdMs: 30_000,
    meaning: 'An iSCSI volume lacks a copy',
    remedy: '`trellis pool ls`',
  },
  'volume-unused': {
    severity: 'notice',
    holdMs: 60_000,
    isAdvisory: true,
    meaning: 'An iSCSI volume has unused copies',
    remedy: '`trellis pool ls`',
  },
  'pool-failed': {
    severity: 'warn',
    holdMs: 60_000,
    meaning: 'A pool is unusable',
    remedy: '`trellis pool ls`',
  },
} as const satisfies Group;

export const backups = {
  'backup-failed': {
    severity: 'warn',
    meaning: 'The last [backup](backups.md) failed, or removing old ones failed six times in a row',
    remedy: '`trellis backup run`',
  },
  'backup-unverified': {
    severity: 'alarm',
    meaning: 'The services of a project did not start on its [backup](forks.md#verifying-backups)',
    remedy: '`trellis backup verify`',
  },
  'backup-overdue': {
    severity: 'warn',
    // After an outage, a missed run starts within seconds.
    holdMs: 60_000,
    meaning: 'A backup is an hour late, or a day late while it runs',
    remedy: '`trellis backup run`',
  },
  'backup-paused': {
    severity: 'warn',
    // The reports of a new primary and of the last backup can arrive in either order.
    holdMs: 10_000,
    meaning: 'The backups of a storage are [paused](backups.md#paused-backups)',
    remedy: 'Follow the alert',
  },
  'backup-blocked': {
    severity: 'warn',
    // Hosts poll a directory every 10 s.
    holdMs: 15_000,
    meaning:
      'No host that could make the backup or the check has [the repository](backups.md#identity)',
    remedy: 'Follow the alert',
  },
  'repository-differs': {
    severity: 'warn',
    holdMs: 15_000,
    meaning:
      "A host has another repository in the repository's [directory](backups.md#directories)",
    remedy: 'Follow the alert',
  },
  'repository-copied': {
    severity: 'warn',
    // NFS can show an outdated directory for a minute.
    holdMs: 180_000,
    meaning: 'A host has a separate copy in that directory',
    remedy: 'Follow the alert',
  },
  'repository-check-failed': {
    severity: 'warn',
    meaning: 'The last check of a repository failed',
    remedy: '`trellis backup check`',
  },
  'repository-check-overdue': {
    severity: 'warn',
    holdMs: 60_000,
    meaning: 'A check is an hour late, or a day late while it runs',
    remedy: '`trellis backup check`',
  },
  'repository-missing': {
    severity: 'warn',
    meaning: 'A storage names a repository that does not exist',
    remedy: 'Add the repository',
  },
  'cluster-backup-failed': {
    severity: 'warn',
    // Longer than the first retries, so that a passing failure raises no alert.
    holdMs: 15_000,
    meaning: 'The [daily cluster backup](backups.md#daily-backups) failed',
    remedy: '`trellis backup cluster`',
  },
  'cluster-backup-overdue': {
    severity: 'warn',
    holdMs: 15_000,
    meaning: 'The last good cluster backup is over two days old',
    remedy: '`trellis backup cluster`',
  },
} as const satisfies Group;
