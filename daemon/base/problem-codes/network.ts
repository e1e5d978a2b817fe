/** The codes of problems with the network, monitoring, secrets and access. */
import type { Group } from './problem-kind.ts';

export const networkAndMonitoring = {
  tunnel: {
    severity: 'alarm',
    holdMs: 30_000,
    skipsDoctor: true,
    meaning:
      'A host has no [tunnel](../guides/private-network.md), its port is blocked, or the MTU is too large',
    remedy: '`trellis network show`',
  },
  'encryption-switch': {
    severity: 'warn',
    holdMs: 300_000,
    skipsDoctor: true,
    meaning: '`env set network.encrypt` was interrupted',
    remedy: 'Run it again',
  },
  'floating-address': {
    severity: 'alarm',
    holdMs: 10_000,
    meaning:
      'A [floating address](../guides/floating-address.md) has no holder or several, or is in use elsewhere',
    remedy: '`trellis address ls`',
  },
  'dns-failing': {
    severity: 'warn',
    holdMs: 30_000,
    meaning:
      "A site's [DNS records](sites.md#dns-records) cannot be updated: the provider fails or limits requests, or no host has the secret and a quorum",
    remedy: '`trellis site dns`',
  },
  'dns-foreign': {
    severity: 'warn',
    isAdvisory: true,
    skipsDoctor: true,
    meaning: "A site's domain has DNS records that Trellis did not create, and leaves alone",
    remedy: '`trellis site take-over DOMAIN`',
  },
  'server-settings': {
    severity: 'warn',
    holdMs: 30_000,
    meaning:
      "A [server's](../guides/dns-time-and-mail.md) role has no hosts, mail has no upstream, or DNS is open to anyone",
    remedy: 'Follow the alert',
  },
  'log-role-empty': {
    severity: 'warn',
    holdMs: 30_000,
    meaning: 'No host has the role for [logs](logs.md) or syslog',
    remedy: 'Give a host the role',
  },
  'channel-failing': {
    severity: 'warn',
    holdMs: 30_000,
    meaning: 'No sender can deliver to a [notification channel](notifications.md)',
    remedy: 'Fix it, then `trellis channel test`',
  },
} as const satisfies Group;

export const secretsAndAccess = {
  'secret-unset': {
    severity: 'warn',
    meaning:
      'A secret has no value. Services that [wait for secrets](secrets.md#waiting-for-secrets) raise no `service-down`',
    remedy: 'Set it',
  },
  'vault-closed': {
    severity: 'warn',
    holdMs: 10_000,
    meaning: 'Hosts need secrets, and the vault is closed',
    remedy: 'Open it',
  },
  'secret-missing': {
    severity: 'warn',
    holdMs: 10_000,
    meaning: 'A host lacks a secret',
    remedy: 'Follow the alert',
  },
  'secret-unsaved': {
    severity: 'warn',
    holdMs: 10_000,
    meaning: 'A host cannot save its secrets, so it would need the vault after a reboot',
    remedy: 'Free space, or repair the disk',
  },
  'path-overlap': {
    severity: 'notice',
    skipsDoctor: true,
    meaning: 'A program or pool is in a directory that operators may use',
    remedy: 'Move it',
  },
  'foreign-resource': {
    severity: 'notice',
    isAdvisory: true,
    skipsDoctor: true,
    meaning:
      'A project uses a domain, image, service or storage that it does not [own](operators.md#owners)',
    remedy: 'Grant it',
  },
  'late-signature': {
    severity: 'alarm',
    meaning: 'Something was signed with a [revoked](operators.md#revocation) login',
    remedy: 'Follow the alert',
  },
  'approval-bypass': {
    severity: 'alarm',
    isLocal: true,
    meaning:
      'Where [approval](../guides/require-approval.md) is required, an operator used `--override`, or added or promoted an operator',
    remedy: 'Check that it was agreed, and acknowledge it',
  },
  'disputed-operators': {
    severity: 'alarm',
    meaning: 'Two operators removed each other',
    remedy: '`trellis operator recover --without NAME`',
  },
} as const satisfies Group;
