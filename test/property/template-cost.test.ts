/** No template may stall the daemon. Each must produce the same text or error every time, within the time budget. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { inlineBytesMax } from '../../crdt/files/model.ts';
import type { ResolvedFile } from '../../crdt/files/model.ts';
import { fileErrors } from '../../daemon/plan/files/file-errors.ts';
import { renderTemplate, namesIn } from '../../daemon/plan/files/liquid.ts';
import { withinBudget } from '../fuzz-budget.ts';
import { testSize } from '../run/test-size.ts';
import { hostOf, inputsOf, serviceOf } from './plan/plan-arbitraries.ts';

const config = Object.fromEntries(Array.from({ length: 2_000 }, (_, at) => [`v${at}`, `${at}`]));

function render(template: string): string {
  withinBudget(template, () => namesIn(template));
  const { content } = withinBudget(template, () => renderTemplate(template, { config }));
  return 'text' in content ? content.text : `error: ${content.fault}`;
}

const doubled = (name: string, seed: string, times: number): string =>
  `{% assign ${name} = "${seed}" %}{% for i in (1..${times}) %}{% assign ${name} = ${name} | append: ${name} %}{% endfor %}`;
const loop = (body: string): string => `{% for i in (1..20000) %}${body}{% endfor %}`;
const filling = (piece: string): string => piece.repeat((inlineBytesMax - 400) / piece.length);
const list = '{% assign list = (1..20000) %}';
const text = doubled('text', 'a', 18);
const pattern = `${doubled('half', 'a', 15)}{% assign pattern = half | append: "b" | append: half %}`;
const blanks = doubled('blanks', ' ', 18);

const expensive = {
  'contains on a range': `{% if ${'(1..400000) contains 0 or '.repeat(20)}false %}{% endif %}`,
  'contains on a string': `${text}${pattern}{% if text contains pattern %}{% endif %}`,
  'comparing lists': list + loop('{% if list == list or list < list %}{% endif %}'),
  'a long condition': loop(`{% if ${filling('1<2 and ')}true %}{% endif %}`),
  'many elsif': loop(`{% if false %}${filling('{%elsif nil%}')}{% endif %}`),
  'many when': loop(`{% case 0 %}{% when ${filling('1,')}1 %}{% endcase %}`),
  'when blank': `${blanks}{% case blanks %}${filling('{%when empty,blank%}')}{% endcase %}`,
  'many filters': loop(`{{ 1 ${filling('|abs')} }}`),
  'a long cycle': loop(`{% cycle ${filling('1,')}1 %}`),
  'a reversed loop': list + loop('{% for j in list reversed limit: 1 %}{% endfor %}'),
  'a loop over a group': loop('{% for j in config limit: 0 %}{% endfor %}'),
  'the size of a group': loop('{{ config.size }}'),
  'printing a list': list + loop('{{ list }}'),
  'a list as a key': list + loop('{{ config[list] | default: 1 }}'),
  sum: list + loop('{{ list | sum }}'),
  sort: list + loop('{% assign x = list | reverse | sort %}'),
  where: `{% for pair in config limit: 1 %}{% assign s = forloop | concat: forloop %}{% endfor %}${'{% assign s = s | concat: s %}'.repeat(10)}${loop('{% assign x = s | where: "length", 1 %}')}`,
  json: list + loop('{% assign x = list | json: 10 %}'),
  escape: doubled('s', '<', 18) + loop('{% assign x = s | escape %}'),
  url_encode: `{% assign s = "%" %}${loop('{% assign s = s | url_encode | append: s %}')}`,
  'a long pattern': `${text}${pattern}{{ text | remove: pattern }}`,
};

test.each(Object.entries(expensive))(
  'stops an expensive template at the work limit: %s',
  (_, template) => {
    expect(render(template)).toMatch(/^error: .*limit exceeded/);
  },
);

test.each([
  ['a range beyond 2^53', '{{ (9007199254740992..9007199254740994) | size }}', /^\d$/],
  ['a range in where', '{{ "a" | where: "a[(1..8000000)]" }}', /requires a property name/],
  [
    'splitting on spaces',
    `${blanks}{{ blanks | prepend: "a" | append: "b" | split: " " | join: "," }}`,
    /^a,b$/,
  ],
  ['empty lines in a comment', `{% # a${filling('\n')}# b %}ok`, /^ok$/],
  ['many variables', `{% if false %}{{ 1 | plus: ${filling('a,')}a }}{% endif %}ok`, /^ok$/],
  ['nested tags', `${'{% if 1 %}'.repeat(60)}${'{% endif %}'.repeat(60)}`, /nested more than 50/],
  ['nested brackets', `{{ ${'a['.repeat(60)}0${']'.repeat(60)} }}`, /nested more than 50/],
  ['enough brackets to overflow the stack', `{{ ${filling('[')} }}`, /nested more than 50/],
])('renders or rejects a template within the time budget: %s', (_, template, expected) => {
  expect(render(template)).toMatch(expected);
});

test('renders a large ordinary template within the limits', () => {
  const line =
    '{% if pair[0] contains "v" %}{{ pair[0] | upcase }}={{ pair[1] | json }}\n{% endif %}';
  expect(render(`{% for pair in config %}${line}{% endfor %}`).split('\n')).toHaveLength(2_001);
});

test('rejects a plan whose templates are too expensive in total', () => {
  const making = { onChange: 'restart', mode: '0644', owner: 'root', drift: 'restore' } as const;
  const file: ResolvedFile = { name: 'one', template: '{% assign a = (1..400000) %}', ...making };
  const faults = (services: number, hosts: number): readonly string[] => {
    const inputs = inputsOf(
      Array.from({ length: services }, (_, at) => ({
        ...serviceOf(at, {}),
        given: { values: [], services: [], files: [file] },
      })),
      Array.from({ length: hosts }, (_, at) => hostOf(at)),
    );
    return withinBudget(`${services} services`, () => fileErrors(inputs));
  };
  expect(faults(1, 100)).toEqual([]);
  expect(faults(100, 1)).toEqual([expect.stringContaining('exceed the total rendering limit')]);
});

const operand = fc.constantFrom(
  ...'list text blanks pattern config forloop empty blank nil i 0 -1 1e308 (1..9999) (i..list.size) "" "a.b" list[text]'.split(
    ' ',
  ),
  '" "',
);
const filter = fc.constantFrom(
  ...`append base64_decode base64_encode capitalize compact concat default escape first join json lstrip map plus remove remove_first
  replace replace_first reverse round sha256 size slice sort split strip sum truncate uniq url_decode url_encode where`.split(
    /\s+/,
  ),
);
const call = fc
  .tuple(filter, fc.array(operand, { maxLength: 2 }))
  .map(([name, args]) => ` | ${name}${args.length === 0 ? '' : `: ${args.join(', ')}`}`);
const value = fc.tuple(operand, fc.array(call, { maxLength: 2 })).map((all) => all.flat().join(''));
const operator = fc.constantFrom('==', '!=', '<', '>=', 'contains', 'and', 'or');
const statement = fc.oneof(
  value.map((one) => `{{ ${one} }}`),
  fc
    .tuple(fc.constantFrom('x', 'list', 'text'), value)
    .map(([name, one]) => `{% assign ${name} = ${one} %}`),
  fc.tuple(operand, operator, operand).map((all) => `{% if ${all.join(' ')} %}{% endif %}`),
  fc.tuple(operand, operand).map(([a, b]) => `{% case ${a} %}{% when ${b} %}{% endcase %}`),
  fc.tuple(operand, operand).map(([a, b]) => `{% for j in ${a} offset: ${b} %}{% endfor %}`),
  fc.tuple(operand, value).map(([a, b]) => `{% cycle ${a}: ${b} %}`),
);

test('renders generated templates over large values in time and with the same result twice', async () => {
  await fc.assert(
    fc.property(statement, (body) => {
      const template = list + text + pattern + blanks + loop(body);
      expect(render(template)).toBe(render(template));
    }),
    { seed: 33, numRuns: testSize({ quick: 5, full: 100, soak: 3_000 }), endOnFailure: true },
  );
}, 900_000);
