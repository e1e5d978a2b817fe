/**
 * Hostile names, paths, values and templates must be treated as plain text. Templates must terminate and access only
 * the data they are given.
 */
import { posix } from 'node:path';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseDesiredFile } from '../../crdt/file/desired-file.ts';
import type { ResolvedFile } from '../../crdt/files/model.ts';
import { contentOf } from '../../daemon/plan/files/file-content.ts';
import type { Content } from '../../daemon/plan/files/file-content.ts';
import { namesIn } from '../../daemon/plan/files/liquid.ts';

const making = { onChange: 'restart', mode: '0644', owner: 'root', drift: 'restore' } as const;

function filled(template: string, value = 'v', meta: Record<string, string> = {}): Content {
  const file: ResolvedFile = { name: 'one', template, ...making };
  const given = { values: [['a.b', value] as const], services: [], files: [file] };
  return contentOf(file, given, { env: 'prod', name: 'h1', meta });
}

const pieces = [
  '{{',
  '}}',
  '{%',
  '%}',
  'host.name',
  'raw',
  '&<>"\'',
  '$(id)',
  '`',
  '\\',
  '\n',
  '\r',
];
const pathPieces = [
  '/',
  '/',
  '..',
  '.',
  'etc',
  'a',
  'proc',
  ':',
  ',',
  ' ',
  '\n',
  '\0',
  '$(id)',
  'ä',
];
const joined = (parts: readonly string[]) =>
  fc.array(fc.constantFrom(...parts), { maxLength: 8 }).map((all) => all.join(''));
const hostileText = fc.oneof(joined(pieces), fc.string({ unit: 'grapheme' }));

test('inserts values and metadata verbatim', async () => {
  await fc.assert(
    fc.property(hostileText, hostileText, (value, dc) => {
      const content = filled('<{{ config.a.b }}|{{ host.meta.dc }}>', value, { dc });
      expect(content).toEqual({ text: `<${value}|${dc}>` });
    }),
  );
});

const inner =
  `constructor __proto__ prototype toString valueOf process env mainModule require global globals context opts liquid
  token file name length size first a b meta`.split(/\s+/);
const roots = ['config', 'host', 'services', 'forloop', 'empty', 'nil', 'list', 'this', ...inner];
const property = fc.constantFrom(...inner);
const reference = fc
  .tuple(
    fc.constantFrom(...roots),
    fc.array(
      fc.oneof(
        property.map((one) => `.${one}`),
        property.map((one) => `["${one}"]`),
      ),
      { maxLength: 3 },
    ),
  )
  .map(([root, rest]) => root + rest.join(''));
const aFile = fc.constantFrom(`"${import.meta.filename}"`, '"/etc/passwd"', '"package.json"');
const statement = fc.oneof(
  reference.map((one) => `{{ ${one} | default: "" }}`),
  reference.map((one) => `{{ ${one} | json }}`),
  reference.map((one) => `{% if ${one} %}{{ ${one} }}{% endif %}`),
  fc
    .tuple(fc.constantFrom('map', 'sort', 'where', 'sum'), property, property)
    .map(([filter, one, other]) => `{{ list | ${filter}: "${one}.${other}" | join }}`),
  fc.tuple(property, reference).map(([name, one]) => `{% assign ${name} = ${one} %}`),
  fc.tuple(property, reference).map(([name, one]) => `{{ ${one} | ${name} }}`),
  fc
    .tuple(fc.constantFrom('include', 'render', 'layout', ...inner), aFile)
    .map(([tag, file]) => `{% liquid ${tag} ${file} %}`),
);

test('gives a template no access to code, files or environment variables, and lets it change no prototype', async () => {
  const outside = /function|native code|root:|devDependencies|Hostile names|PATH|node_modules/;
  let texts = 0;
  await fc.assert(
    fc.property(fc.array(statement, { minLength: 1, maxLength: 2 }), (statements) => {
      const body = `{% assign list = "x,y" | split: "," %}{% for i in list %}${statements.join('')}{% endfor %}`;
      const content = filled(body);
      if ('text' in content) texts++;
      expect('text' in content ? content.text : '').not.toMatch(outside);
      expect(filled(body)).toEqual(content);
      expect(Object.keys(Object.prototype)).toEqual([]);
    }),
    { numRuns: 2_000 },
  );
  expect(texts).toBeGreaterThan(200);
});

test.each([
  ['{% for i in (1..999999999) %}{% endfor %}', 'limit exceeded'],
  [
    '{% assign n = (1..999) %}{% for a in n %}{% for b in n %}{% for c in n %}x{% endfor %}{% endfor %}{% endfor %}',
    /steps|limit exceeded/,
  ],
  [
    '{% assign s = "xx" %}{% for i in (1..60) %}{% assign s = s | append: s %}{% endfor %}',
    'limit exceeded',
  ],
  [
    '{% assign s = "xx" %}{% for i in (1..60) %}{% capture s %}{{ s }}{{ s }}{% endcapture %}{% endfor %}',
    'there is no tag "capture"',
  ],
  [`{% for i in (1..2000) %}${'x'.repeat(1_000)}{% endfor %}`, 'the output exceeds 1 MB'],
  ['{% if true %}'.repeat(5_000), /./],
  ['{{ "now" | date: "%s" }}', 'there is no filter date'],
  ['{{ "a,b" | split: "," | sample }}', 'there is no filter sample'],
])(
  'rejects a template that would not terminate or would differ between hosts (%#)',
  (template, words) => {
    expect(filled(template)).toEqual({ fault: expect.stringMatching(words) });
  },
);

test('lists the external variables that loops and conditions use, but not their local ones', () => {
  const template = `{% for pair in config.a %}{{ forloop.index }} {{ pair[0] }}={{ pair[1] }}{% endfor %}
{% if host.meta.dc %}far{% else %}near{% endif %} {{ host.meta.rack | default: "none" }}`;
  expect(filled(template)).toEqual({ text: '1 b=v\nnear none' });
  expect(namesIn(template)).toEqual({
    names: [
      { parts: ['config', 'a'], line: 1 },
      { parts: ['host', 'meta', 'dc'], line: 2 },
      { parts: ['host', 'meta', 'rack'], line: 2 },
    ],
  });
});

test('accepts only names and paths that cannot escape to another location', async () => {
  const path = fc.oneof(
    joined(pathPieces).map((one) => `/${one}`),
    fc.constant('/etc/a'),
  );
  const name = fc.oneof(
    joined(pathPieces),
    fc.constantFrom('a', 'a.b', 'constructor', '__proto__'),
  );
  let accepted = 0;
  await fc.assert(
    fc.property(name, path, path, (file, mount, onHost) => {
      const text = JSON.stringify({
        apiVersion: 'trellis/v1',
        files: { [file]: { content: 'x', path: onHost, role: 'web' } },
        services: { shop: { role: 'web', image: 'demo/shop:1', files: [{ file, mount }] } },
      });
      const read = parseDesiredFile(text, 'site.json');
      if (!('ok' in read)) return;
      accepted++;
      const [kept] = read.ok.configFiles ?? [];
      expect(posix.dirname(posix.join('/given', kept?.name ?? ''))).toBe('/given');
      for (const one of [kept?.path ?? '', read.ok.services[0]?.files?.[0]?.mount ?? '']) {
        expect(posix.normalize(one)).toBe(one);
        expect(one).toMatch(/^\/(?!proc(\/|$))[^\s:,$\0]+$/);
      }
    }),
    { numRuns: 1_000 },
  );
  expect(accepted).toBeGreaterThan(30);
});

test.each([
  ['config.a.b', 'false', 'no'],
  ['config.a.b', 'true', 'yes'],
  ['config.a.b == false', 'false', 'yes'],
  ['config.a.b == "false"', 'false', 'yes'],
  ['config.a.b == true', 'true', 'yes'],
  ['config.a.b == 4', '4', 'yes'],
  ['config.a.b != 4', '4', 'no'],
  ['config.a.b > 10', '9', 'no'],
  ['config.a.b == empty', '', 'yes'],
])('evaluates the condition `%s` with the value %j to %s', (condition, value, answer) => {
  const template = `{% if ${condition} %}yes{% else %}no{% endif %} {{ config.a.b }}`;
  expect(filled(template, value)).toEqual({ text: `${answer} ${value}` });
});
