/** The plugins of this release, by folder name. Run `npm run generate` after changing this list. */
export const plugins: readonly string[] = [
  'names', // Service names and port forwarding
  'sites', // Sites, load balancers and certificates
  'registry', // The image registry and the rendezvous under the cluster's own domain
  'storage', // Storage replication and snapshots
  'block', // Pools and iSCSI volumes
  'files', // Configuration values and files
  'firewall', // Port filtering
  'network', // The private network between hosts
  'address', // Floating addresses of roles
  'servers', // DNS, time and mail servers
  'clones', // Quarantine of copied hosts, and preparing disk images
  'reboots', // Reboot alerts, and one release of secrets per boot
  'secrets', // The vault and the delivery of secrets
  'logs', // The stored log of all hosts, and syslog
  'accounts', // Users, SSH keys and sudo on hosts
  'sysctls', // Kernel parameters of roles
  'backups', // Backups of storage with restic
  'notifications', // Notifications about findings
  'metrics', // The history of usage and availability, and metrics for Prometheus
  'tasks', // Commands on selected hosts
  'checks', // Checks of commands, files, logs, URLs, limits and hardware
  'capacity', // Autoscaling, rented hosts, and moving services
  'metal', // Network boot, installation, and A/B updates of the operating system
  'packages', // Templates, signed packages, and the shipped data services
  'links', // Promotion and management across clusters
  'cluster-backup', // Backup and restore of the configuration, operators and secrets
  'upgrade', // Rolling upgrades of Trellis itself
  'permissions', // What operators may use: host directories, and the limits of projects
  'tokens', // Access tokens for CI jobs and automatic deployments
  'oidc', // Single sign-on with OpenID Connect
  'deployments', // Findings about held and unstable deployments
  'git', // Deployment from Git repositories
  'updates', // Checks for new images, and automatic updates
  'forks', // Copies of projects for rehearsals, verified backups and previews
  'adopt', // Moving Compose projects in and out
  'transfer', // Copying files and forwarding ports to containers
  'variables', // The variables of a project, with their origins
  'promotion', // Changes, and their promotion between environments
];

/** The core calls these plugins directly, or plans with their objects. They cannot be removed. */
export const corePlugins: readonly string[] = [
  'storage',
  'block',
  'secrets',
  'files',
  'sites',
  'names',
  'network',
  'promotion',
  'docker',
  'host-services',
  'inventory',
];

/** These plugins import the daemon's own modules. Every other plugin, and so every new one, is limited to `daemon/sdk/`. */
export const builtInPlugins: readonly string[] = [
  ...corePlugins,
  'registry',
  'firewall',
  'clones',
  'reboots',
  'logs',
  'backups',
  'metrics',
  'tasks',
  'capacity',
  'metal',
  'packages',
  'links',
  'cluster-backup',
  'permissions',
  'tokens',
  'oidc',
  'deployments',
  'git',
  'updates',
  'forks',
  'adopt',
  'upgrade',
];
