/** Commands for managing sites, load balancers and certificates. */
import type { Command, Flag, Positional } from './spec.ts';
import { dryRunFlag, editFlags, seenPlanFlag, waitFlags } from './table-cluster.ts';

const site: Positional = { name: 'SITE', param: 'site', complete: 'site' };
const certificate: Positional = { name: 'NAME', param: 'name', complete: 'cert' };
const timeoutFlag = waitFlags.filter(({ name }) => name === 'timeout');
const hostFlag: Flag = {
  name: 'host',
  kind: 'string',
  value: 'HOST',
  summary: 'which host; default: this one',
  complete: 'host',
};

const confirm: NonNullable<Command['confirm']> = async (run) =>
  (await import('./confirm.ts')).whatDryRunSays(run);

const addFlags: readonly Flag[] = [
  {
    name: 'domain',
    kind: 'string',
    value: 'SITE',
    summary: "DOMAIN, DOMAIN/path, '*.DOMAIN', or :PORT for plain TCP",
  },
  {
    name: 'image',
    kind: 'string',
    value: 'IMAGE',
    summary: 'make a new service of this image',
    complete: 'image',
  },
  {
    name: 'service',
    kind: 'string',
    value: 'NAME',
    summary: 'the service that answers, or the name of the new one',
    complete: 'service',
  },
  {
    name: 'port',
    kind: 'string',
    value: 'PORT',
    summary: 'on which the program listens; default: its only one',
  },
  {
    name: 'role',
    kind: 'string',
    value: 'ROLE',
    summary: 'hosts that run the new service',
    complete: 'role',
  },
  {
    name: 'count',
    kind: 'integer',
    value: 'N',
    summary: 'instances of the new service; default: one on each host',
  },
  {
    name: 'health',
    kind: 'string',
    value: 'PATH',
    summary: 'path at which the new service is checked',
  },
  {
    name: 'set-env',
    short: 'e',
    kind: 'pairs',
    value: 'K=V',
    param: 'environment',
    pairsOf: 'env',
    summary: 'variable of the new service; may be repeated',
  },
  {
    name: 'lb',
    kind: 'string',
    value: 'ROLE',
    summary: 'hosts that carry the site; default: role lb, else those of the service',
    complete: 'role',
  },
  {
    name: 'tls',
    kind: 'string',
    value: 'HOW',
    summary: 'acme (default), off, or an uploaded certificate',
    complete: ['acme', 'off'],
  },
  {
    name: 'alias',
    kind: 'strings',
    value: 'DOMAIN',
    param: 'aliases',
    summary: 'redirected to the site; may be repeated; none: no longer any',
  },
  {
    name: 'allow',
    kind: 'strings',
    value: 'NETWORK',
    summary: 'let only these in; may be repeated; none: no longer a list',
  },
  { name: 'sticky', kind: 'boolean', summary: 'send a visitor to the same host again' },
  {
    name: 'request-timeout',
    kind: 'duration',
    value: 'TIME',
    param: 'requestTimeoutMs',
    summary: 'how long the service may be silent; default 60s',
  },
  {
    name: 'protocol',
    kind: 'string',
    value: 'PROTOCOL',
    summary: 'protocol of the service: http (default), https, or h2c for gRPC',
    complete: ['http', 'https', 'h2c'],
  },
  {
    name: 'basic-auth',
    kind: 'strings',
    value: 'USER:HASH',
    param: 'credentials',
    summary: 'require a password, see `site hash-password`; may be repeated; none: remove it',
  },
  { name: 'strip-prefix', kind: 'boolean', summary: "remove the site's path from requests" },
  { ...dryRunFlag, view: 'sitePlan' },
  seenPlanFlag,
  { name: 'no-wait', kind: 'boolean', summary: 'return before the site answers' },
  ...timeoutFlag,
];

export const siteCommands: readonly Command[] = [
  {
    words: ['site', 'add'],
    section: 'sites',
    summary: 'add a site: service, balancers and certificate in one plan',
    about:
      'Shows the plan with the DNS records to set, asks, and waits until the site answers. For a site that exists it changes what ' +
      'the flags say. It writes the same fields as a file does: `trellis help file sites`.',
    positionals: [{ ...site, isOptional: true }],
    flags: addFlags,
    examples: [
      'trellis site add --domain shop.example.com --image demo/shop:3',
      'trellis site add example.com/api --service api --tls off',
      'trellis site add :5432 --service db --allow 10.0.0.0/8',
    ],
    call: 'site/add',
    view: 'siteAdded',
    confirm: async (run) => (await import('./site-confirm.ts')).whatSiteAddDoes(run),
  },
  {
    words: ['site', 'hash-password'],
    section: 'sites',
    summary: 'hash a password for the basic authentication of a site',
    about:
      'Asks for the password, or reads it from standard input, and prints USER:HASH for `site add --basic-auth` or for `basicAuth` in a file.',
    positionals: [{ name: 'USER', param: 'user' }],
    examples: ['trellis site hash-password ann'],
    call: 'site/hash-password',
    view: 'passwordHashed',
    handler: () => import('./handlers/site-hash-password.ts'),
  },
  {
    words: ['site', 'ls'],
    section: 'sites',
    summary: 'list sites with their balancers and certificates',
    examples: ['trellis site ls'],
    call: 'site/ls',
    view: 'siteLs',
  },
  {
    words: ['site', 'show'],
    section: 'sites',
    summary: 'one site: balancers, requests, checks, certificates and DNS records',
    about: 'Requests of other hosts are counted only for somebody who is logged in.',
    positionals: [site],
    examples: ['trellis site show shop.example.com'],
    call: 'site/show',
    view: 'siteShow',
  },
  {
    words: ['site', 'rm'],
    section: 'sites',
    summary: 'remove a site; its service goes on',
    about:
      'Its certificate is kept while it is valid. `trellis history undo` brings the site back, and `trellis service rm` removes its service.',
    positionals: [site],
    flags: editFlags,
    examples: ['trellis site rm shop.example.com'],
    call: 'site/rm',
    view: 'edited',
    confirm,
  },
  {
    words: ['lb', 'show'],
    section: 'sites',
    summary: 'the balancers, what each carries, and what is wrong there',
    flags: [{ ...hostFlag, summary: 'only this one' }],
    examples: ['trellis lb show'],
    call: 'lb/show',
    view: 'lbShow',
  },
  {
    words: ['lb', 'config'],
    section: 'sites',
    summary: 'print the configuration of haproxy on a host',
    flags: [hostFlag],
    examples: ['trellis lb config --host h1'],
    call: 'lb/config',
    view: 'lbConfig',
  },
  {
    words: ['lb', 'adopt'],
    section: 'sites',
    summary: 'let the balancer of a host carry your own configuration of haproxy too',
    about:
      'FILE, by default /etc/haproxy/haproxy.cfg, stays yours and is watched. Our copy of it gets the lines that the plan shows, and the ' +
      'haproxy that ran it makes way. An edit that haproxy refuses leaves the last good one in force, and raises an alert.',
    positionals: [{ name: 'FILE', param: 'file', isOptional: true, complete: 'file' }],
    flags: [
      hostFlag,
      { name: 'off', kind: 'boolean', summary: 'end it' },
      dryRunFlag,
      ...timeoutFlag,
    ],
    examples: ['trellis lb adopt', 'trellis lb adopt --host h2 --off'],
    call: 'lb/adopt',
    view: 'edited',
    confirm,
  },
  {
    words: ['cert', 'ls'],
    section: 'sites',
    summary: 'list certificates: until when they hold, who has them, and why one is missing',
    examples: ['trellis cert ls'],
    call: 'cert/ls',
    view: 'certLs',
  },
  {
    words: ['cert', 'put'],
    section: 'sites',
    summary: 'upload a certificate with its key, or replace one',
    about:
      'The files hold the certificate, those of its authority and the key, as PEM and in any order. A site uses it by `tls: NAME`. Nobody renews it: an alert comes before it runs out.',
    positionals: [certificate, { name: 'FILE', param: 'chain', isMany: true, complete: 'file' }],
    flags: timeoutFlag,
    examples: ['trellis cert put office chain.pem key.pem'],
    call: 'cert/put',
    view: 'certPut',
    handler: () => import('./handlers/cert-put.ts'),
  },
  {
    words: ['cert', 'renew'],
    section: 'sites',
    summary: 'order the certificate of a domain now',
    about:
      "Certificates renew themselves. This is for after a fault was mended; Let's Encrypt issues five a week for one name.",
    positionals: [{ ...certificate, name: 'DOMAIN' }],
    flags: timeoutFlag,
    examples: ['trellis cert renew shop.example.com'],
    call: 'cert/renew',
    view: 'certRenewed',
  },
  {
    words: ['cert', 'rm'],
    section: 'sites',
    summary: 'remove an uploaded certificate that no site uses',
    positionals: [certificate],
    flags: editFlags,
    examples: ['trellis cert rm office'],
    call: 'cert/rm',
    view: 'edited',
    confirm,
  },
];
