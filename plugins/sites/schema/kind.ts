/** Declares sites, which route a domain or TCP port on the load balancers to a service. */
import {
  flagOf,
  labelPattern,
  scalarText,
  valueOf,
  reportInvalid,
  type FieldReader,
} from '../../../crdt/file/field-reader.ts';
import { join } from '../../../crdt/file/file-tree.ts';
import { basicAuthError } from './basic-auth.ts';
import { includeError } from './include-lines.ts';
import {
  isAddressName,
  isWildcard,
  placeOfSite,
  readDomain,
  readSiteName,
} from '../../../crdt/addresses/site-name.ts';
import { pathMatches, siteProtocols, type Site, type SiteFlag, type SiteProtocol } from './site.ts';
import type { Form, Kind, Named, ObjectSpec } from '../../../crdt/kinds/field.ts';
import {
  isText,
  isTexts,
  mark,
  nameOf,
  oneLeaf,
  oneOf,
  time,
  checkedText,
} from '../../../crdt/kinds/forms.ts';
import { listForm, networksForm } from '../../../crdt/kinds/lists.ts';
import { parseAuthUrl } from '../../../crdt/addresses/auth-url.ts';
import { named, references } from '../../../crdt/privileges/references.ts';

export interface SiteSpec extends ObjectSpec, Omit<Site, keyof Named | SiteFlag> {
  readonly ignoreDomainRules?: boolean;
  readonly forks?: boolean;
  readonly keepAuthorization?: boolean;
  readonly isSticky?: boolean;
  readonly isPrefixStripped?: boolean;
}

export const sitesLevel = 6;
const aliasesMax = 20;

const port: Form<string> = {
  ...nameOf('port'),
  type: 'a port name or container port number',
  schema: { type: ['string', 'integer'] },
};

const tls: Form<string> = {
  ...nameOf('certificate'),
  type: 'acme, off, or the name of an uploaded certificate',
  schema: { type: ['string', 'boolean'] },
  read: (node, path, errors) => {
    const word = String(valueOf(node)).trim().toLowerCase();
    const isOn = flagOf(valueOf(node));
    if (isOn === false || word === 'none') return 'off';
    if (isOn === true || word === 'letsencrypt' || word === 'auto') return 'acme';
    return node.kind === 'scalar' && labelPattern.test(word)
      ? word
      : reportInvalid(node, path, errors, 'must be acme, off, or a name from `trellis cert ls`');
  },
};

const include: Form<string> = oneLeaf({
  type: 'a multiline string or a list of lines',
  schema: { type: ['string', 'array'], items: { type: 'string' } },
  read: (node, path, errors) => {
    const nodes = node.kind === 'list' ? node.items : [node];
    const lines = nodes.map((one) => scalarText(one, path, errors));
    if (lines.includes(undefined)) return undefined;
    const fault = includeError(lines.join('\n'));
    return fault === null ? lines.join('\n') : reportInvalid(node, path, errors, fault);
  },
  isGood: isText,
  fault: includeError,
});

const protocols = oneOf(siteProtocols);
const grpcProtocols: ReadonlyMap<unknown, SiteProtocol> = new Map([
  ['grpc', 'h2c'],
  ['grpcs', 'https'],
]);

const protocol: Form<SiteProtocol> = {
  ...protocols,
  schema: { enum: [...siteProtocols, ...grpcProtocols.keys()] },
  read: (node, ...rest) =>
    grpcProtocols.get(String(valueOf(node)).toLowerCase()) ?? protocols.read(node, ...rest),
};

const basicAuth = oneLeaf<readonly string[]>({
  type: 'a list of USER:HASH entries, or the contents of an htpasswd file',
  schema: { type: ['array', 'string'], items: { type: 'string' } },
  read: (node, path, errors) => {
    const entries = (node.kind === 'list' ? node.items : [node]).flatMap((item) =>
      item.kind === 'scalar' ? item.text.trim().split(/\s*\n\s*/) : [''],
    );
    const fault = basicAuthError(entries);
    return fault === null ? entries : reportInvalid(node, path, errors, fault);
  },
  isGood: isTexts,
  fault: basicAuthError,
});

const forwardAuth: Form<string> = {
  ...checkedText('a URL with the name of a service', (text) =>
    parseAuthUrl(text) === null ? 'must have the form http://SERVICE:PORT/path' : null,
  ),
  schema: { type: 'string' },
};

function readHeaderName(text: string): string | null {
  const isFraming = /^(connection|content.length|host|transfer.encoding)$/i.test(text);
  return /^[\w-]{1,64}$/.test(text) && !isFraming ? text : null;
}

/** A field that changes no container, and that any operator may set. A field that names something overrides `refersTo`. */
const routingOnly = { change: 'nothing', refersTo: 'none', privilege: 'none' } as const;

export const siteKind: Kind<Site, SiteSpec, 'sites'> = {
  section: 'sites',
  isRemovalHarmless: true,
  about:
    "Domains and ports that load balancers route to a service. A site's name is `DOMAIN`, `DOMAIN/path`, `'*.DOMAIN'`, or `':PORT'` for plain TCP.",
  countMax: 1_000,
  level: sitesLevel,
  readName: readSiteName,
  nameRefersTo: (name) => {
    const place = placeOfSite(name);
    // A path that an admin has set up does not give the project the rest of its domain.
    return [place.kind === 'tcp' ? ['port', String(place.port)] : ['domain', name]];
  },
  otherNames: {
    alias: 'aliases',
    auth: 'basicAuth',
    backend: 'service',
    cert: 'tls',
    certificate: 'tls',
    domains: 'aliases',
    https: 'tls',
    role: 'lb',
    scheme: 'protocol',
    ssl: 'tls',
    upstream: 'service',
  },
  fields: {
    service: {
      title: 'service',
      promotion: 'travels',
      about: "The service that handles the site's traffic, or `trellis` for Trellis itself.",
      example: 'site',
      form: nameOf('service'),
      isRequired: true,
      ...routingOnly,
      refersTo: named('service'),
    },
    port: {
      title: 'port',
      promotion: 'travels',
      about:
        "The service port to route to, by name or number. The service need not declare a number. Defaults to the service's only TCP port, or else the one named `http`.",
      example: 'http',
      form: port,
      ...routingOnly,
    },
    lb: {
      title: 'balancers',
      promotion: 'initial',
      about:
        "The role whose hosts serve the site as load balancers. Defaults to `lb` if any host has that role, or else the service's role.",
      example: 'edge',
      form: nameOf('role'),
      ...routingOnly,
      refersTo: named('role'),
    },
    tls: {
      title: 'certificate',
      promotion: 'initial',
      about:
        "The source of the site's certificate: `acme` to obtain and renew it automatically, `off` for plain HTTP, or the name of a certificate uploaded with `trellis cert put`. Defaults to the setting of other sites on the domain, or else `acme`.",
      example: "'off'",
      form: tls,
      ...routingOnly,
      refersTo: (text) => references('certificate', ['acme', 'off'].includes(text) ? null : text),
    },
    aliases: {
      title: 'aliases',
      promotion: 'stays',
      about: 'Additional domains that redirect to this site.',
      example: '[www.example.com]',
      form: listForm({ words: 'a domain', countMax: aliasesMax, read: readAlias }),
      ...routingOnly,
      refersTo: named('domain'),
    },
    allow: {
      title: 'allowed networks',
      promotion: 'initial',
      about:
        'The networks that may access the site. Other clients get status 403, or no connection on a TCP site. By default, a path has the networks of its domain, and other sites allow everyone.',
      example: '[10.0.0.0/8]',
      form: networksForm,
      ...routingOnly,
    },
    isSticky: {
      title: 'sticky sessions',
      promotion: 'travels',
      inFile: 'sticky',
      about:
        "Routes each client to the same host, using a cookie or, on a TCP site, the client's address. The instance within that host is still chosen at random.",
      example: 'true',
      form: mark,
      ...routingOnly,
    },
    near: {
      title: 'preferred hosts',
      promotion: 'travels',
      about: 'Makes each load balancer prefer the hosts that share its value of this metadata.',
      example: 'dc',
      form: nameOf('metadata key'),
      level: 7,
      ...routingOnly,
    },
    timeoutMs: {
      title: 'timeout',
      promotion: 'travels',
      inFile: 'timeout',
      about:
        'How long the service may be idle during a request. Defaults to 60s. WebSocket and TCP connections may be idle for a day, or for this timeout if it is longer.',
      example: '5m',
      form: time({ minMs: 1_000, maxMs: 7 * 86_400_000 }),
      ...routingOnly,
    },
    protocol: {
      title: 'backend protocol',
      promotion: 'travels',
      about:
        'The protocol between the load balancer and the service. `h2c` (or `grpc`): HTTP/2 without TLS. `https` (or `grpcs`): HTTP/1.1 or HTTP/2 over TLS, without verifying the certificate. Defaults to `http`.',
      example: 'h2c',
      form: protocol,
      level: 7,
      ...routingOnly,
    },
    basicAuth: {
      title: 'users and passwords',
      promotion: 'initial',
      about:
        'The users who may log in with HTTP basic authentication, each with a bcrypt or SHA-crypt hash from `trellis site hash-password`. By default, a path has the users of its domain, and other sites require no password.',
      example: "['ann:$2a$06$Zk0uQ1lS8wq3nV5tY7xB2eJ4hR6mC9pD1fG3kL5oN7sT9vX0zA2cW']",
      form: basicAuth,
      level: 7,
      ...routingOnly,
      isFreeText: true,
    },
    keepAuthorization: {
      title: 'Authorization header',
      promotion: 'travels',
      about:
        'Passes the `Authorization` header on to the service after `basicAuth` has checked it.',
      example: 'true',
      form: mark,
      level: 9,
      ...routingOnly,
    },
    forwardAuth: {
      title: 'forward authentication',
      promotion: 'initial',
      about:
        'The URL of a service, such as Authelia or oauth2-proxy, that must approve each request with a 2xx status.',
      example: 'http://site:80/verify',
      form: forwardAuth,
      level: 8,
      ...routingOnly,
      refersTo: (text) => references('service', parseAuthUrl(text)?.service),
    },
    authHeaders: {
      title: 'identity headers',
      promotion: 'initial',
      about:
        'Headers that the service gets only from the response of `forwardAuth`, in addition to those of Authelia, Authentik and oauth2-proxy.',
      example: '[X-User]',
      form: listForm({ words: 'the name of a header', countMax: 30, read: readHeaderName }),
      level: 8,
      ...routingOnly,
    },
    ignoreDomainRules: {
      title: 'inheritance of access rules',
      promotion: 'initial',
      about:
        'Keeps a site with a path from inheriting the access rules of its domain, so that only its own apply.',
      example: 'true',
      form: mark,
      level: 10,
      ...routingOnly,
    },
    isPrefixStripped: {
      title: 'path prefix stripping',
      promotion: 'travels',
      inFile: 'stripPrefix',
      about:
        "Strips the site's path from each request, so that the service behind `example.com/tool` sees `/tool/a` as `/a`.",
      example: 'true',
      form: mark,
      level: 7,
      ...routingOnly,
    },
    pathMatch: {
      title: 'path matching',
      promotion: 'travels',
      about:
        'Matches the path of `example.com/api` by its characters, and rejects other spellings. `prefix` also covers `/api.php`, and `subpaths` only the paths that start with `/api/`. By default, whole segments match.',
      example: 'prefix',
      form: oneOf(pathMatches),
      level: 9,
      ...routingOnly,
    },
    forks: {
      title: 'forks',
      promotion: 'initial',
      about:
        "On a wildcard site, routes each subdomain to the service's copy in the preview or fork of that name, and never to the service itself.",
      example: 'true',
      form: mark,
      level: 9,
      ...routingOnly,
    },
    include: {
      title: 'custom haproxy configuration',
      promotion: 'travels',
      about: "Custom configuration lines for the site's haproxy backend.",
      example: "'http-response set-header X-Frame-Options DENY'",
      form: include,
      change: 'nothing',
      isFreeText: true,
      refersTo: 'none',
      privilege: (detail: string) => [
        { what: 'adds configuration to haproxy, which reads files as root', detail },
      ],
    },
  },
  check: checkCombinations,
};

function readAlias(text: string): string | null {
  const domain = readDomain(text.replace(/^https?:\/\//i, '').replace(/\/$/, ''));
  return domain === null || isWildcard(domain) || isAddressName(domain) ? null : domain;
}

function checkCombinations(spec: Partial<SiteSpec>, { fields, path, errors }: FieldReader): void {
  const report = (field: string, words: string): void => {
    const at = fields.get(field)?.at;
    if (at !== undefined) errors.add(at, join(path, field), `${path}.${field} ${words}`);
  };
  const place = placeOfSite(spec.name ?? '');
  const tlsField = spec.tls === 'off' ? [] : ['tls'];
  if (place.kind === 'tcp')
    for (const field of [...tlsField, 'protocol', 'basicAuth', 'forwardAuth'])
      report(field, 'only applies to domains: a TCP site forwards traffic unchanged');
  if (
    spec.forks === true &&
    (place.kind === 'tcp' || place.path !== '' || !isWildcard(place.domain))
  )
    report('forks', "only applies to a wildcard site, such as '*.preview.example.com'");
  if (spec.isPrefixStripped === true && (place.kind === 'tcp' || place.path === ''))
    report('stripPrefix', 'only applies to a site with a path, such as example.com/tool');
  if (spec.ignoreDomainRules === true && (place.kind === 'tcp' || place.path === ''))
    report('ignoreDomainRules', 'only applies to a site with a path, such as example.com/hooks');
  if (place.kind === 'tcp' || place.path === '')
    report('pathMatch', 'only applies to a site with a path, such as example.com/tool');
  if (place.kind === 'tcp' || place.path !== '' || isWildcard(place.domain))
    report('aliases', 'only applies to a site that covers one entire domain');
}
