/**
 * Points every field that refers to a resource at one that the project shop does not own. The fields come from the
 * field tables, so a new one fails the tests until it has a sample here.
 */
import type { Described } from '../../crdt/kinds/field.ts';
import { tableOf } from '../../crdt/kinds/kinds.ts';

export interface Sample {
  /** The object's fields in a desired-state file, as a YAML flow map without its braces. */
  readonly fields: string;
  readonly name?: string;
  /** What the refusal names. */
  readonly refusal: string;
  /** The same in the service `app` of a Compose file, and its top-level keys. Omitted if Compose has no such field. */
  readonly compose?: readonly [fields: string, top?: string];
  /** Set if the Compose file is refused before it becomes an edit. */
  readonly composeRefusal?: string;
  /** Set if `apply` refuses the file before it becomes an edit, because the project has its storage already. */
  readonly applyRefusal?: string;
}

const secret = '{{secret.blog.web.API_TOKEN}}';
const ofSecret = 'use secret blog.web.API_TOKEN';
const digest = `sha256:${'1'.repeat(64)}`;
const network = 'networks: { blog_default: { external: true } }';
const site = (fields: string, name = 'shop.example.test'): [string, string] => [
  'init: true',
  `x-trellis: { sites: { '${name}': { service: app, port: 80, ${fields} } } }`,
];

/** `file` is the hash of a file that the project blog mounts. The project shop has a grant for `*.example.test`. */
function samplesOf(file: string): Readonly<Record<string, Sample>> {
  const joins = (field: string, compose: string): Sample => ({
    fields: `${field}: 'with:blog-web'`,
    refusal: 'use service blog-web',
    compose: [`${compose}: 'container:blog-web'`],
    composeRefusal: 'not defined in this file',
  });
  return {
    'service name': { name: 'blog-new', fields: '', refusal: 'service blog-new' },
    'service image': {
      fields: 'image: blog-web',
      refusal: 'use image blog-web',
      compose: ['image: blog-web'],
    },
    'service imageVersion': {
      fields: `imageVersion: 'blog-web@${digest}'`,
      refusal: 'use image blog-web',
    },
    'service command': {
      fields: `command: ['${secret}']`,
      refusal: ofSecret,
      compose: [`command: ['${secret}']`],
    },
    'service env': {
      fields: "env: { A: '{{services.blog-web.host}}' }",
      refusal: 'use dependency blog-web',
      compose: ["x-trellis: { env: { A: '{{services.blog-web.host}}' } }"],
      composeRefusal: 'no service named blog-web',
    },
    'service health': {
      fields: `health: { exec: ['${secret}'] }`,
      refusal: ofSecret,
      compose: [`x-trellis: { health: { exec: ['${secret}'] } }`],
    },
    'service update.before': {
      fields: `update: { before: ['${secret}'] }`,
      refusal: ofSecret,
      compose: [`x-trellis: { spread: true, update: { before: ['${secret}'] } }`],
    },
    'service update.verify': {
      fields: `update: { verify: ['${secret}'] }`,
      refusal: ofSecret,
      compose: [`x-trellis: { update: { verify: ['${secret}'] } }`],
    },
    'service secrets': {
      fields: 'secrets: [blog.web.API_TOKEN]',
      refusal: ofSecret,
      compose: ['x-trellis: { secrets: [blog.web.API_TOKEN] }'],
    },
    'service files': {
      fields: 'files: [{ file: blog.ini, mount: /a.ini }]',
      refusal: 'use file blog.ini',
    },
    'service ports.host': {
      fields: "ports: ['8081:80']",
      refusal: 'use port 8081',
      compose: ["ports: ['8081:80']"],
    },
    'service dependsOn': { fields: 'dependsOn: [blog-web]', refusal: 'use dependency blog-web' },
    'service waitFor': { fields: 'waitFor: { blog-web: done }', refusal: 'use job blog-web' },
    'service restartWith': {
      fields: 'restartWith: [blog-web]',
      refusal: 'use dependency blog-web',
    },
    'service follows': {
      fields: 'follows: blog',
      refusal: 'use storage blog',
      compose: ["volumes: ['blog_data:/x']", 'volumes: { blog_data: { external: true } }'],
      composeRefusal: 'no files of blog_data',
    },
    'service mounts': {
      fields: `follows: shop, mounts: { /x: 'x:begin=${file}' }`,
      refusal: `file ${file}`,
    },
    'service carries': { fields: `carries: { /x: '${file}' }`, refusal: `file ${file}` },
    'service networkVolumes': {
      fields: `networkVolumes: { /x: '//nas/x cifs x-secret=${file}' }`,
      refusal: `file ${file}`,
    },
    'service hostPaths': {
      fields: "hostPaths: { /x: '/srv/trellis/blog:ro' }",
      refusal: 'use host path /srv/trellis/blog',
      compose: ["volumes: ['/srv/trellis/blog:/x:ro']"],
    },
    'service networks': {
      fields: 'networks: { blog.default: [app] }',
      refusal: 'use network blog.default',
      compose: ['networks: [blog_default]', network],
    },
    'service addresses': {
      fields:
        'networks: { blog.default: [app] }, addresses: { blog.default: 172.30.9.5 }, subnets: { blog.default: 172.30.9.0/24 }',
      refusal: 'use network blog.default',
    },
    'service subnets': {
      fields: 'networks: { shop.own: [app] }, subnets: { shop.own: 172.30.9.0/24 }',
      refusal: 'use network 172.30.9.0/24',
      compose: [
        'networks: [own]',
        'networks: { own: { ipam: { config: [{ subnet: 172.30.9.0/24 }] } } }',
      ],
    },
    'service networkMode': joins('networkMode', 'network_mode'),
    'service pidMode': joins('pidMode', 'pid'),
    'service ipcMode': joins('ipcMode', 'ipc'),
    'site name': {
      name: 'blog.example.test/login',
      fields: '',
      refusal: 'use domain blog.example.test/login',
      compose: site("tls: 'off'", 'blog.example.test/login'),
    },
    'site aliases': {
      fields: 'aliases: [old.example.test]',
      refusal: 'use domain old.example.test',
      compose: site("tls: 'off', aliases: [old.example.test]"),
    },
    'site service': { fields: 'service: blog-web', refusal: 'use service blog-web' },
    'site tls': {
      fields: 'tls: blog-cert',
      refusal: 'use certificate blog-cert',
      compose: site('tls: blog-cert'),
      composeRefusal: 'no certificate named blog-cert',
    },
    'site forwardAuth': {
      fields: "forwardAuth: 'http://blog-web:80/verify'",
      refusal: 'use service blog-web',
      compose: site("tls: 'off', forwardAuth: 'http://blog-web:80/verify'"),
    },
    'storage name': { name: 'blog2', fields: 'path: /srv/trellis/blog2', refusal: 'storage blog2' },
    'storage path': {
      fields: 'path: /srv/trellis/old',
      refusal: 'use storage path /srv/trellis/old',
    },
    'storage driver': {
      fields: 'driver: iscsi, size: 1Gi, exclusive: true',
      refusal: 'use storage driver iscsi',
      applyRefusal: 'the driver and the path of storage shop cannot change',
    },
    'secret name': { name: 'blog.new', fields: 'generate: 32', refusal: 'secret blog.new' },
  };
}

/** Every project may use every role and backup repository. */
const shared = ['service role', 'site lb', 'storage role', 'storage backup.repository'];

function referringFields(parts: Described, above = ''): string[] {
  return Object.entries(parts).flatMap(([key, { refersTo, form }]) => {
    if (refersTo === 'parts') return referringFields(form.parts ?? {}, `${above}${key}.`);
    return refersTo === 'none' ? [] : above + key;
  });
}

/** Returns one case for each field of the kinds that a project can own. Throws if a field has no sample. */
export function foreignReferences(file: string) {
  const samples = samplesOf(file);
  return (['service', 'site', 'storage', 'secret'] as const).flatMap((kind) =>
    ['name', ...referringFields(tableOf(kind).fields)]
      .map((field) => `${kind} ${field}`)
      .filter((field) => !shared.includes(field))
      .map((field) => {
        const sample = samples[field];
        if (sample === undefined) throw new Error(`${field} needs a sample`);
        return { field, kind, ...sample };
      }),
  );
}

export type ForeignReference = ReturnType<typeof foreignReferences>[number];

/** Returns a desired-state file of the project shop with the sample, whose fields replace the usual ones. */
export function fileWith({ kind, name, fields }: ForeignReference, image: string): string {
  const usual = {
    service: ['shop-new', 'role: main', `image: '${image}'`],
    site: ['shop.example.test', 'service: shop-app', 'port: 80', "tls: 'off'"],
    storage: ['shop', 'role: main', 'path: /srv/trellis/shop'],
    secret: ['shop.new'],
  }[kind];
  const kept = usual.slice(1).filter((one) => !fields.startsWith(`${one.split(':')[0]}:`));
  const all = [...kept, fields].filter(Boolean).join(', ');
  return `apiVersion: trellis/v1\n${tableOf(kind).section}:\n  '${name ?? usual[0]}': { ${all} }\n`;
}
