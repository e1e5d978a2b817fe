/** Tests that the difference of a change set leaves nothing out. */
import { expect, test } from 'vitest';
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import { localValue, type Transition } from '../../../plugins/promotion/model/fields.ts';
import { describeFields } from '../../../plugins/promotion/operations/diff.ts';

const web = 'services/shop-web';
const base = new Map<string, LeafValue>([
  [web, true],
  [`${web}/source`, 'shop'],
  [`${web}/role`, 'main'],
  [`${web}/image`, 'web:1'],
]);
const image = (digit: string) => [digit.repeat(64), `sha256:${digit.repeat(64)}`, 7];

/** A variable changes too, so that Compose syntax always has something to show. */
async function shown(path: string, step: Transition, isHidden = false): Promise<string> {
  const fields = new Map<string, Transition>([
    [`${web}/env/MODE`, ['slow', 'fast']],
    [path, step],
  ]);
  const { diff = [] } = await describeFields(base, fields, isHidden);
  return diff.flatMap(({ object, action, lines }) => [`${object} ${action}`, ...lines]).join('\n');
}

test.each<[string, Transition, string]>([
  [`${web}/carries/~1etc~1app.conf`, [null, 'a'.repeat(64)], '+     /etc/app.conf: aaaa'],
  [
    `${web}/command`,
    [
      ['run', 'a'],
      ['run', 'b'],
    ],
    '  command:\n    - run\n-   - a\n+   - b',
  ],
  [`${web}/env/SENDER`, [null, localValue], '+   SENDER: (set in each environment)'],
  [`${web}/publish/p80`, [null, localValue], '+ # publish.p80: (set in each environment)'],
  [`${web}/role`, ['main', 'edge'], '+   role: edge'],
  [`${web}/imageVersion`, [null, `web:1@sha256:${'b'.repeat(64)}`], '@sha256:bbbb'],
  [`${web}/isExclusive`, [null, true], '+   exclusive: true'],
  [web, [true, null], 'service shop-web removed\n- image: web:1'],
  ['images/web:1', [image('a'), image('b')], 'fast\n- # image ID aaaaaaaaaaaa\n+ # image ID bbbb'],
  ['images/other:1', [null, image('c')], 'image other:1 added\n+ # image ID cccc'],
  ['roles/edge', [null, true], 'role edge added'],
  ['files/app.ini/content', ['a\nb\nc\n', 'a\nx\nc\n'], '  content: |\n-   b\n+   x'],
  ['services/unknown/image', ['a:1', 'a:2'], 'service unknown changed\n- image: a:1\n+ image: a:2'],
])('shows %s', async (path, step, expected) => {
  const text = await shown(path, step);
  expect(text).toContain(expected);
  expect(text).toContain('environment:');
});

test.each(['files/app.ini/content', 'services/unknown/env/KEY'])(
  'hides %s from viewers',
  async (path) => {
    const text = await shown(path, ['slow', 'fast'], true);
    expect(text).not.toMatch(/slow|fast/);
    expect(text.match(/has changed/g)).toHaveLength(2);
  },
);
