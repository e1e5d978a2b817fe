/** Commands for managing sites, load balancers and certificates. */
import {
  booleanFlag,
  editsConfiguration,
  confirmDryRun,
  dryRunFlag,
  durationFlag,
  editFlags,
  expectedPlanFlag,
  expectedPlanParam,
  hostFlag,
  integerFlag,
  labelFlags,
  mutation,
  readOnlyAccess,
  stringFlag,
  timeoutFlag,
  waitFlag,
  stringsFlag,
} from '../../daemon/commands/flags.ts';
import * as views from './cli/views.ts';
import type {
  BalancerConfig,
  BalancerLook,
  BalancerRow,
  CertificatePutAnswer,
  CertificateRow,
  ManagedName,
  SiteAddAnswer,
  SiteDetails,
  SiteRow,
  TakeOverAnswer,
} from './operations/site-answers.ts';
import type { BalancerTrial } from './schema/balancer-fact.ts';
import { userNameRule, userPattern } from './schema/basic-auth.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { editView } from '../../daemon/commands/views/edits.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';

const word = { min: 1, max: 500 } as const;
const site = { name: 'SITE', param: 'site', complete: 'site', ...word } as const;
const certificate = { name: 'NAME', param: 'name', complete: 'cert', min: 1, max: 300 } as const;
const onHost = { ...hostFlag('Host to use (default: this host)'), value: 'HOST', min: 1 } as const;

const addFlags = [
  stringFlag(
    'domain',
    'SITE',
    "Address of the site: DOMAIN, DOMAIN/path, '*.DOMAIN', or :PORT for plain TCP",
    word,
  ),
  stringFlag('image', 'IMAGE', 'Create a new service from this image', {
    complete: 'image',
    ...word,
  }),
  stringFlag(
    'service',
    'NAME',
    "Service that handles the site's requests, or the name for the new service",
    { complete: 'service', isName: true },
  ),
  stringFlag('port', 'PORT', 'Port that the service listens on (optional if it declares only one)'),
  stringFlag('role', 'ROLE', 'Run the new service on hosts with this role', {
    complete: 'role',
    isName: true,
  }),
  integerFlag('count', 'N', 'Number of instances of the new service (default: one per host)', {
    min: 1,
    max: 1_000,
  }),
  stringFlag('health', 'PATH', "HTTP path for the new service's health check", word),
  {
    name: 'set-env',
    short: 'e',
    kind: 'pairs',
    value: 'K=V',
    param: 'environment',
    pairsOf: 'env',
    summary: 'Set an environment variable for the new service (repeatable)',
  },
  stringFlag(
    'lb',
    'ROLE',
    "Role of the hosts that load balance the site (default: lb, or else the service's role)",
    { complete: 'role', isName: true },
  ),
  stringFlag(
    'tls',
    'HOW',
    'TLS mode: acme (default), off, or the name of an uploaded certificate',
    { complete: ['acme', 'off'], ...word },
  ),
  stringsFlag(
    'alias',
    'DOMAIN',
    "Additional domain that redirects to the site (repeatable; 'none' removes all)",
    { param: 'aliases', ...word, countMax: 20 },
  ),
  stringsFlag(
    'allow',
    'NETWORK',
    "Allow only clients from this network (repeatable; 'none' removes the allowlist)",
    { ...word, countMax: 1_000 },
  ),
  booleanFlag('forks', 'Route each subdomain of a wildcard to the preview or fork of that name', {
    isOptional: true,
  }),
  booleanFlag('sticky', 'Enable sticky sessions, which keep each client on the same host', {
    isOptional: true,
  }),
  durationFlag(
    'request-timeout',
    'TIME',
    'Maximum time to wait for the service to respond (default: 60s)',
    { param: 'requestTimeoutMs', min: 1_000 },
  ),
  stringFlag(
    'protocol',
    'PROTOCOL',
    'Protocol that the service speaks: http (default), https, or h2c for gRPC',
    { complete: ['http', 'https', 'h2c'], ...word },
  ),
  stringFlag(
    'forward-auth',
    'URL',
    "Have http://SERVICE:PORT/path approve each request ('none' removes it)",
    word,
  ),
  stringsFlag(
    'auth-header',
    'NAME',
    "Another header to copy from its response (repeatable; 'none' removes all)",
    { param: 'authHeaders', ...word, countMax: 30 },
  ),
  stringsFlag(
    'basic-auth',
    'USER:HASH',
    "Require a password hashed with `site hash-password` (repeatable; 'none' removes all)",
    { param: 'credentials', ...word, countMax: 100 },
  ),
  booleanFlag('ignore-domain-rules', "Do not apply the access rules of the path's domain", {
    isOptional: true,
  }),
  stringFlag(
    'take-from',
    'PROJECT',
    'Move the site from this project or service to --service',
    word,
  ),
  booleanFlag('strip-prefix', "Remove the site's path prefix from requests", { isOptional: true }),
  { ...dryRunFlag, view: views.sitePlan },
  expectedPlanFlag,
  booleanFlag('no-wait', 'Do not wait for the site to respond'),
  timeoutFlag,
] as const;

export default section('sites', {
  'site add': command({
    summary: 'Publish a site with its service, load balancers and certificate',
    about:
      'Shows the plan and the DNS records to create, asks for confirmation, and waits until the site responds. For an existing site, only the settings given as ' +
      'flags are changed. You can set the same fields in a file: see `trellis help file sites`.',
    ...editsConfiguration,
    positionals: [{ ...site, isOptional: true }],
    flags: [...addFlags, ...labelFlags],
    examples: [
      'trellis site add --domain shop.example.com --image demo/shop:3',
      'trellis site add example.com/api --service api --tls off',
      'trellis site add :5432 --service db --allow 10.0.0.0/8',
    ],
    audited: ['port', 'domain', 'aliases', 'allow'],
    answer: typed<SiteAddAnswer>(),
    view: views.siteAdded,
    confirm: async (run) => (await import('./cli/site-confirm.ts')).previewSiteAdd(run),
  }),
  'site hash-password': command({
    summary: "Hash a password for a site's basic authentication",
    about:
      'Prompts for the password or reads it from standard input, and prints USER:HASH for use with `site add --basic-auth` or the `basicAuth` field of a file.',
    ...readOnlyAccess,
    access: 'operator',
    positionals: [
      { name: 'USER', param: 'user', pattern: [userPattern, `must be ${userNameRule}`] },
    ],
    examples: ['trellis site hash-password ann'],
    answer: typed<{ readonly entry: string }>(),
    view: ({ entry }) => entry,
    handler: () => import('./cli/site-hash-password.ts'),
  }),
  'site ls': command({
    summary: 'List sites with their load balancers and certificates',
    ...readOnlyAccess,
    examples: ['trellis site ls'],
    answer: typed<readonly SiteRow[]>(),
    view: views.siteTable,
  }),
  'site show': command({
    summary: "Show a site's load balancers, traffic, certificates and DNS records",
    about: 'Request counts from other hosts are included only if you are logged in.',
    ...readOnlyAccess,
    positionals: [site],
    examples: ['trellis site show shop.example.com'],
    answer: typed<SiteDetails>(),
    view: views.siteDetails,
  }),
  'site rm': command({
    summary: 'Remove a site but keep its service running',
    about:
      "The site's certificate is kept until it expires. Run `trellis history undo` to restore the site, or `trellis service rm` to remove its service.",
    ...editsConfiguration,
    positionals: [site],
    flags: [...editFlags, ...labelFlags],
    examples: ['trellis site rm shop.example.com'],
    answer: typed<EditAnswer>(),
    view: editView,
    confirm: confirmDryRun,
  }),
  'site dns': command({
    summary: 'List the DNS records that Trellis sets for sites, and their state',
    about:
      "After `trellis env set dns.records on`, Trellis keeps the A and AAAA records of each site's domain and aliases pointing to its working load balancers.",
    ...readOnlyAccess,
    examples: ['trellis site dns'],
    answer: typed<readonly ManagedName[]>(),
    view: views.dnsTable,
  }),
  'site take-over': command({
    summary: "Replace a domain's existing DNS records with those that Trellis sets",
    about:
      'Shows the records to add and remove, and asks for confirmation. From then on, Trellis updates all A and AAAA records of the name. `trellis history undo` does not restore the previous records.',
    ...mutation('admin'),
    timeLimitMs: 90_000,
    positionals: [{ name: 'DOMAIN', param: 'domain', complete: 'site', ...word }],
    flags: [dryRunFlag],
    examples: ['trellis site take-over shop.example.com'],
    audited: ['domain'],
    answer: typed<TakeOverAnswer>(),
    view: views.takenOver,
    confirm: confirmDryRun,
  }),
  'lb show': command({
    summary: 'Show load balancers with their sites and any problems',
    ...readOnlyAccess,
    flags: [{ ...onHost, summary: 'Show only the load balancer on the given host' }],
    examples: ['trellis lb show'],
    answer: typed<readonly BalancerRow[]>(),
    view: views.balancerTable,
  }),
  'lb config': command({
    summary: 'Print the HAProxy configuration of a host',
    ...readOnlyAccess,
    // Not available to read-only operators, because custom haproxy lines in a site's configuration may contain
    // passwords.
    access: 'local',
    flags: [onHost],
    examples: ['trellis lb config --host h1'],
    otherEnv: 'forward',
    answer: typed<BalancerConfig>(),
    view: ({ text }) => text,
  }),
  'cert store': command({
    summary:
      "Store a certificate's key on this host, for `cert put` on a host of another environment",
    ...editsConfiguration,
    withoutEnv: true,
    positionals: [{ name: 'NAME', param: 'name', isName: true }],
    answer: typed<null>(),
  }),
  'lb look': command({
    summary:
      "Show whether haproxy is installed on this host, what uses the given ports, and a site's request counts",
    ...readOnlyAccess,
    withoutEnv: true,
    answer: typed<BalancerLook>(),
  }),
  'lb try': command({
    summary:
      "Validate sites' included lines or an administrator's configuration file with this host's haproxy",
    access: 'operator',
    privilege: 'depends',
    isMutation: false,
    withoutEnv: true,
    audited: ['adopted'],
    answer: typed<BalancerTrial>(),
  }),
  'lb adopt': command({
    summary: "Merge your own HAProxy configuration into a host's load balancer",
    about:
      'Trellis watches FILE (default: /etc/haproxy/haproxy.cfg) but never modifies it. It runs a copy with the additional lines shown in the plan, which replaces the ' +
      'HAProxy process that used the file. If HAProxy rejects a later edit, the last valid configuration stays active and an alert is raised.',
    ...editsConfiguration,
    privilege: 'depends',
    positionals: [{ name: 'FILE', param: 'file', isOptional: true, complete: 'file' }],
    flags: [
      onHost,
      booleanFlag('off', 'Stop using the adopted configuration'),
      dryRunFlag,
      timeoutFlag,
      { ...waitFlag, only: 'api' },
      expectedPlanParam,
    ],
    examples: ['trellis lb adopt', 'trellis lb adopt --host h2 --off'],
    audited: ['file'],
    answer: typed<EditAnswer>(),
    view: editView,
    confirm: confirmDryRun,
  }),
  'cert ls': command({
    summary: 'List certificates with their expiry dates, hosts and problems',
    ...readOnlyAccess,
    examples: ['trellis cert ls'],
    answer: typed<readonly CertificateRow[]>(),
    view: views.certificateTable,
  }),
  'cert put': command({
    summary: 'Upload or replace a certificate and its private key',
    about:
      'The files must contain the certificate, its CA chain and the private key in PEM format, in any order. A site selects it with `tls: NAME`. Uploaded certificates are not renewed automatically, but an alert is raised before they expire.',
    ...editsConfiguration,
    positionals: [
      { name: 'NAME', param: 'name', complete: 'cert', isName: true },
      { name: 'FILE', param: 'chain', isMany: true, complete: 'file' },
    ],
    flags: [timeoutFlag],
    examples: ['trellis cert put office chain.pem key.pem'],
    answer: typed<CertificatePutAnswer>(),
    view: views.certificateUploaded,
    handler: () => import('./cli/cert-put.ts'),
  }),
  'cert renew': command({
    summary: 'Renew the certificate for a domain now',
    about:
      "Certificates are renewed automatically, so use this only to retry after fixing a problem. Let's Encrypt issues at most five certificates per week for the same name.",
    ...editsConfiguration,
    positionals: [{ ...certificate, name: 'DOMAIN' }],
    flags: [timeoutFlag],
    examples: ['trellis cert renew shop.example.com'],
    answer: typed<CertificateRow>(),
    view: views.certificateRenewed,
  }),
  'cert rm': command({
    summary: 'Remove an uploaded certificate that no site uses',
    ...editsConfiguration,
    positionals: [certificate],
    flags: editFlags,
    examples: ['trellis cert rm office'],
    answer: typed<EditAnswer>(),
    view: editView,
    confirm: confirmDryRun,
  }),
});
