/** Test durations. Every run ends with a list of its slowest files, which you can use to update this file. */

/** Files that only `npm run test:full` runs, in addition to the test layers that `npm test` always skips. */
export const fullOnly: readonly string[] = [
  'test/conformance/compose/differential.test.ts',
  'test/conformance/docker/pre-rollout.test.ts',
  'test/conformance/docker/prune.test.ts',
  'test/conformance/docker/host-resources.test.ts',
  'test/conformance/docker/docker.test.ts',
  'test/conformance/docker/drift.test.ts',
  'test/conformance/docker/exclusive.test.ts',
  'test/conformance/docker/images.test.ts',
  'test/conformance/docker/output.test.ts',
  'test/conformance/docker/replacement.test.ts',
  'test/conformance/docker/container-resources.test.ts',
  'test/conformance/docker/volumes.test.ts',
  'test/conformance/firewall/closed.test.ts',
  'test/conformance/firewall/outgoing.test.ts',
  'test/conformance/firewall/packets.test.ts',
  'test/conformance/lease/deadman.test.ts',
  'test/conformance/lease/gate-health.test.ts',
  'test/conformance/lease/tampered.test.ts',
  'test/conformance/lease/traffic.test.ts',
  'test/conformance/notifications/mail.test.ts',
  'test/sim/notifications.test.ts',
  'test/conformance/storage/backups.test.ts',
  'test/conformance/storage/disks.test.ts',
  'test/page/stored-log.test.ts',
  'test/conformance/storage/hazards.test.ts',
  'test/conformance/storage/lost-primary.test.ts',
  'test/conformance/storage/mapped.test.ts',
  'test/conformance/storage/pools.test.ts',
  'test/conformance/storage/snapshot-changes.test.ts',
  'test/conformance/storage/snapshots.test.ts',
  'test/conformance/storage/storage.test.ts',
  'test/e2e/quick/joining.test.ts',
  'test/property/conflicts.test.ts',
  'test/property/dry-run.test.ts',
  'test/property/file-templates.test.ts',
  'test/property/plan/apply.test.ts',
  'test/property/plan/capacity.test.ts',
  'test/property/promotion.test.ts',
  'test/property/template-cost.test.ts',
  'test/sim/failover.test.ts',
  'test/sim/lease/scenarios/schedules.test.ts',
  'test/sim/membership.test.ts',
  'test/sim/replay.test.ts',
  'test/sim/swarm.test.ts',
  'test/unit/bootstrap/bundle.test.ts',
  'test/unit/bootstrap/programs.test.ts',
  'test/unit/bootstrap/run.test.ts',
  'test/unit/cli/examples.test.ts',
  'test/unit/compose/lost-values.test.ts',
  'test/unit/compose/published.test.ts',
  'test/unit/house/load.test.ts',
  'test/unit/lease/chain-orders.test.ts',
  'test/unit/links/links.test.ts',
  'test/unit/net/blob-transfer.test.ts',
  'test/unit/net/silent-cut.test.ts',
  'test/unit/node/approval.test.ts',
  'test/unit/operations/large-file.test.ts',
  'test/unit/promotion/changes.test.ts',
  'test/unit/promotion/failures.test.ts',
  'test/unit/schedule/times.test.ts',
];

/**
 * The approximate duration of jobs in the full run. It only determines their order, because a long job that starts last
 * would run alone at the end.
 */
const seconds: Readonly<Record<string, number>> = {
  'test/conformance': 1200,
  'test/e2e/quick': 450,
  'test/unit': 400,
  'test/page': 400,
  'test/property': 300,
  'test/sim': 400,
  'test/model': 60,
};

/** The durations of end-to-end test files, by their names in test/e2e. */
const e2eSeconds: Readonly<Record<string, number>> = {
  'machines.guest': 520,
  'real-databases': 440,
  'power-cut.guest': 300,
  rollout: 450,
  releases: 420,
  systemd: 420,
  jobs: 380,
  'debian-package': 500,
  logs: 170,
  'logs-systemd': 90,
  'backups-one-host': 60,
  promotion: 200,
  backups: 250,
  'backup-restore': 260,
  disaster: 210,
  'cluster-backup': 240,
  'upgrade-systemd': 360,
  'upgrade-power-cuts': 500,
  'site-options': 80,
  notifications: 370,
  metrics: 130,
  secrets: 240,
  'reboot-alerts': 150,
  'secrets-systemd': 160,
  accounts: 120,
  'floating-address': 170,
  servers: 240,
  tasks: 130,
  checks: 160,
  links: 90,
  'exclusive-processes': 300,
  database: 400,
  durability: 300,
  'compose-projects': 300,
  files: 270,
  'exclusive-safety': 240,
  guides: 240,
  sites: 240,
  voters: 240,
  compose: 220,
  'compose-ports': 40,
  'compose-secrets': 120,
  'compose-hosts': 150,
  'storage-snapshots': 200,
  'rollout-compose': 200,
  guards: 200,
  'rollout-failures': 180,
  images: 180,
  certificates: 180,
  credentials: 170,
  'bare-debian.guest': 170,
  'gate-v2.guest': 170,
  'guard-supervisors': 150,
  ports: 150,
  clones: 180,
  environments: 150,
  firewall: 140,
  'exclusive-changes': 140,
  'lost-holders': 130,
  'lease-commands': 120,
  'exclusive-partitions': 120,
  drain: 110,
  names: 110,
  singletons: 100,
  'exclusive-two-hosts': 90,
  'three-hosts': 90,
  partition: 90,
  'planned-stops': 80,
  privileges: 70,
  approval: 70,
  exclusive: 80,
  install: 80,
  failures: 70,
  'many-daemons': 70,
  'storage-local': 70,
  'web-ui-failures': 70,
  reboot: 70,
  upgrade: 70,
  commands: 60,
  hostile: 60,
  'web-ui-first-steps': 60,
  volumes: 60,
  addresses: 50,
  'two-hosts': 60,
  dev: 50,
  'exclusive-transition': 50,
  'exclusive-pause': 50,
  fence: 50,
  'quick/readme-tour': 50,
  'names-engine': 40,
  'removed-host': 40,
  testbed: 40,
  'daemon-in-container': 30,
  'operator-dispute': 30,
  growth: 30,
  'stolen-keys': 30,
  'guard-acquire': 10,
};

/**
 * Jobs in the full run that each keep about one core busy. When they run in parallel, they make each other miss
 * deadlines.
 */
const heavyJobs =
  /^test\/(unit|sim|property|e2e\/(debian-package|real-databases|compose-projects|compose|systemd|rollout|sites|power-cut\.guest|gate-v2\.guest)\.test\.ts)$/;

/**
 * Returns a job's CPU weight. A job that mostly waits has weight 1, and two cores can handle a total of 3. The browser
 * tests need both cores.
 */
export function weightOf(job: string): number {
  if (job === 'test/page') return 3;
  return heavyJobs.test(job) ? 2 : 1;
}

/** The assumed duration of an unlisted file. It is high so that the file starts early. */
const unknownSeconds = 350;

export function secondsOf(job: string): number {
  const name = job.replace(/^test\/e2e\/(.*)\.test\.ts$/, '$1');
  return seconds[job] ?? e2eSeconds[name] ?? unknownSeconds;
}
