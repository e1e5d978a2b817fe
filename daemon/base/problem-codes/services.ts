/** The codes of problems with services, leases and deployments. */
import type { Group } from './problem-kind.ts';

export const servicesAndLeases = {
  'service-down': {
    severity: 'alarm',
    urgency: 'down',
    meaning: 'A service has failed, or has missed its [deadline](status.md#deadlines)',
    remedy: 'Fix the cause given in the alert',
  },
  'no-failover': {
    severity: 'warn',
    holdMs: 600_000,
    isLocal: true,
    meaning: 'A project has lost its [protection](status.md#protection), in some cases after 40 s',
    remedy: 'Follow the alert, or acknowledge the risk',
  },
  'slow-change': {
    severity: 'warn',
    // Longer than replacing one instance or rebooting a host takes.
    holdMs: 600_000,
    isLocal: true,
    meaning: 'A [rollout](rollouts.md#stalled-rollouts) makes no progress',
    remedy: '`trellis service rollout`',
  },
  stalled: {
    severity: 'warn',
    isLocal: true,
    meaning:
      'A copy, the removal of an instance or the start of a host has made no progress for ten minutes',
    remedy: '`trellis doctor` on that host',
  },
  'no-quorum': {
    severity: 'alarm',
    holdMs: 5_000,
    meaning: 'A majority of the voters is unreachable',
    remedy: 'Bring the hosts back, or [recover the quorum](../guides/recover-quorum.md)',
  },
  'distant-voters': {
    severity: 'notice',
    meaning:
      'A round trip to a voter takes over 100 ms, which is too long for the lease profile `fast`',
    remedy: 'Use the profile `wan`',
  },
  'all-failed': {
    severity: 'alarm',
    holdMs: 5_000,
    urgency: 'undone',
    meaning: 'Every live candidate declines a lease, although no operator stopped the service',
    remedy: 'Fix the failing service',
  },
  'unsafe-keep': {
    severity: 'alarm',
    isLocal: true,
    urgency: 'undone',
    meaning: 'A service with `onLoss: keep` runs without its lease',
    remedy: 'Bring the voters back, or stop the service',
  },
  zombie: {
    severity: 'alarm',
    holdMs: 10_000,
    urgency: 'undone',
    meaning: 'An instance runs on a host that does not hold its lease',
    remedy: 'Stop it on that host',
  },
  flapping: {
    severity: 'alarm',
    meaning:
      "A service's lease has moved more than three times in an hour without a command. Failed first starts do not count",
    remedy: '`trellis lease freeze`, then investigate',
  },
} as const satisfies Group;

export const deployments = {
  'deployment-held': {
    severity: 'warn',
    isAdvisory: true,
    skipsDoctor: true,
    statusField: 'deployments',
    meaning: 'A [deployment](deployments.md) would change data',
    remedy: 'Confirm it',
  },
  'deployment-unstable': {
    severity: 'warn',
    isAdvisory: true,
    skipsDoctor: true,
    statusField: 'deployments',
    meaning: 'A deployed service keeps crashing',
    remedy: 'Roll it back',
  },
  'git-failed': {
    severity: 'warn',
    isAdvisory: true,
    skipsDoctor: true,
    statusField: 'deployments',
    meaning: 'A [commit](../guides/deploy-from-git.md) failed to deploy',
    remedy: '`trellis git ls`',
  },
  'git-stalled': {
    severity: 'warn',
    isAdvisory: true,
    skipsDoctor: true,
    statusField: 'deployments',
    meaning: "A project's repository is not being followed",
    remedy: '`trellis git ls`',
  },
  'git-held': {
    severity: 'warn',
    isAdvisory: true,
    skipsDoctor: true,
    statusField: 'deployments',
    meaning: 'A direct edit holds back deployments from Git',
    remedy: '`trellis git ls`',
  },
  'project-not-isolated': {
    severity: 'notice',
    isAdvisory: true,
    skipsDoctor: true,
    meaning:
      'A project from before feature level 10 is not [isolated](firewall.md#isolation-of-projects)',
    remedy: '`trellis project isolate`',
  },
  'hotfix-unpromoted': {
    severity: 'notice',
    isAdvisory: true,
    skipsDoctor: true,
    meaning: 'A field was changed here, and the previous environment lacks the new value',
    remedy: '[Promote it back](../guides/promote-to-production.md)',
  },
  'promotion-disputed': {
    severity: 'warn',
    isAdvisory: true,
    skipsDoctor: true,
    meaning: 'Both sides of a partition promoted one change, and only one kept a field',
    remedy: 'Set the field again, or acknowledge it',
  },
} as const satisfies Group;
