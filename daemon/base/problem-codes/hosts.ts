/** The codes of problems with hosts. */
import type { Group } from './problem-kind.ts';

export const hosts = {
  'host-fault': {
    severity: 'alarm',
    isLocal: true,
    skipsDoctor: true,
    // A container engine that is still starting has not created its firewall rules yet.
    holdMs: 15_000,
    urgency: 'hosts',
    meaning:
      "The daemon cannot repair something: Docker's packet filter rules were deleted, a port is in use, a tool is missing, a plugin has not started, a state file is damaged, a site fails, or (after 5 s) a data disk is full or read-only",
    remedy: '`trellis doctor` on that host',
  },
  'daemon-down': {
    severity: 'alarm',
    // Hosts that are not voters learn of the host's leases only every 6 s, and see them expired in between.
    clearMs: 8_000,
    urgency: 'hosts',
    meaning:
      "A daemon has been unreachable for 5 s while its guard holds leases. After 30 s, only the planner's lease and those with `onDaemonDown: move` are moved",
    remedy: 'Start the daemon',
  },
  'gate-fault': {
    severity: 'alarm',
    // A guard that has just started has not tested yet whether it can freeze containers.
    holdMs: 5_000,
    isLocal: true,
    urgency: 'hosts',
    meaning: 'A host cannot fence exclusive services, so it starts none',
    remedy: '`trellis doctor` on that host',
  },
  'voter-forgot': {
    severity: 'alarm',
    isLocal: true,
    urgency: 'hosts',
    meaning: "A voter's lease log is damaged, so it has stopped voting",
    remedy:
      'Check the disk. A quorum of the others adds the voter again; without one, use `env force-voters`',
  },
  'plugin-error': {
    severity: 'alarm',
    isLocal: true,
    urgency: 'hosts',
    meaning:
      'A task or check fails because of a bug, and is retried at least every 30 s. A failing check keeps its alerts, and finds no new ones',
    remedy: 'Undo the change that triggered it, and report the log entry `plugin.error`',
  },
  'check-failed': {
    severity: 'warn',
    skipsDoctor: true,
    urgency: 'graded',
    meaning: 'A [check](checks.md) fails',
    remedy: 'Follow the finding',
  },
  'removed-host': {
    severity: 'warn',
    meaning: 'A removed host still runs, and is told to stop its services',
    remedy: 'Power it off, or run `trellis leave` on it',
  },
  'host-clone': {
    severity: 'alarm',
    meaning: "A machine has booted from a member's disk, beside the original",
    remedy: 'See [Quarantine](../guides/clone-a-host.md#if-a-machine-is-quarantined)',
  },
  'host-quarantined': {
    severity: 'alarm',
    meaning: 'Such a machine runs in place of the original',
    remedy: 'The same',
  },
  'host-held': {
    severity: 'notice',
    meaning: 'A host gets no roles, secrets or vote until it is accepted',
    remedy: '`trellis host ack`',
  },
  'host-lifetime': {
    severity: 'warn',
    isAdvisory: true,
    meaning: 'A host is older than `env set host-lifetime` allows',
    remedy: 'Drain, remove and rebuild it',
  },
  'host-rebooted': {
    severity: 'warn',
    isAdvisory: true,
    skipsDoctor: true,
    meaning: 'A host has rebooted unannounced',
    remedy: '[Acknowledge it](../guides/acknowledge-reboots.md)',
  },
  'host-disabled': {
    severity: 'alarm',
    meaning: 'A host is disabled, and gets no secrets',
    remedy: 'The same',
  },
  'release-pending': {
    severity: 'warn',
    meaning: 'A rebooted host waits for the release of its secrets',
    remedy: 'The same',
  },
  'boot-refused': {
    severity: 'alarm',
    meaning: 'A host was refused its secrets',
    remedy: 'The same',
  },
  'stale-guard-version': {
    severity: 'warn',
    holdMs: 60_000,
    isLocal: true,
    meaning: 'A guard runs another version than its daemon',
    remedy: 'Restart the guard',
  },
  'old-release': {
    severity: 'warn',
    // A daemon that has just started does not know the versions of the other hosts yet.
    holdMs: 10_000,
    meaning: "A host's release is older than its environment requires",
    remedy: '[Upgrade](../guides/upgrade.md) that host',
  },
  'upgrade-failed': {
    severity: 'warn',
    meaning: 'An upgrade or its rollback has stopped',
    remedy: 'See [If an upgrade fails](../guides/upgrade.md#if-an-upgrade-fails)',
  },
  'upgrade-approval': {
    severity: 'notice',
    meaning: 'An upgrade waits for a second operator',
    remedy: 'Approve it',
  },
  renting: {
    severity: 'warn',
    holdMs: 30_000,
    meaning:
      'A cloud provider fails, or a [rented machine](../guides/scale-automatically.md) cannot be released',
    remedy: '`trellis capacity show`',
  },
  'renting-stopped': {
    severity: 'warn',
    meaning: 'Renting has stopped after repeated failures, until you acknowledge this',
    remedy: '`trellis capacity show`',
  },
  netboot: {
    severity: 'warn',
    holdMs: 10_000,
    meaning: 'A [provisioner](bare-metal.md) cannot answer',
    remedy: '`trellis hw ls`',
  },
  'machine-conflict': {
    severity: 'warn',
    meaning: 'Two machines got one name or address',
    remedy: '`trellis hw ls`',
  },
  'mirror-incomplete': {
    severity: 'warn',
    holdMs: 60_000,
    meaning: 'A provisioner cannot fetch all files of a system',
    remedy: '`trellis mirror check`',
  },
  'system-update-failed': {
    severity: 'warn',
    meaning: 'A host rolled its system update back',
    remedy: '`trellis system ls`',
  },
  'system-update-stalled': {
    severity: 'warn',
    holdMs: 900_000,
    meaning: 'A host stays offline during its system update',
    remedy: '`trellis system ls`',
  },
  'system-age': {
    severity: 'notice',
    isAdvisory: true,
    meaning: "A host's system is older than `maxAge`",
    remedy: '`trellis system ls`',
  },
} as const satisfies Group;
