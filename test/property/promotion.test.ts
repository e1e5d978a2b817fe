/** Makes random edits and promotions among three environments, through the real operations. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { PromoteAnswer } from '../../plugins/promotion/answers.ts';
import { makeChange } from '../../plugins/promotion/model/change.ts';
import { formatChangeFile, parseChangeFile } from '../../plugins/promotion/model/change-file.ts';
import { Chained } from '../page/chained.ts';
import { testSize } from '../run/test-size.ts';

const envs = ['dev', 'uat', 'prod'];
const steps = fc.array(
  fc.record({
    action: fc.constantFrom(
      'image',
      'variable',
      'count',
      'remove',
      'publish',
      'promote',
      'promote',
      'back',
    ),
    at: fc.constantFrom(0, 0, 1, 2),
    name: fc.constantFrom('a', 'b'),
    value: fc.nat(3),
    choice: fc.constantFrom('take', 'keep'),
  }),
  { minLength: 25, maxLength: 25 },
);
type Step = typeof steps extends fc.Arbitrary<(infer One)[]> ? One : never;

function servicesIn(chain: Chained, env: string) {
  const all = [...chain.view(env).services.values()];
  return Object.fromEntries(
    all.map(({ name, role, image, env: own, count }) => [name, { role, image, env: own, count }]),
  );
}

function travelingIn(chain: Chained, env: string): string[] {
  return Object.entries(servicesIn(chain, env)).flatMap(([name, one]) => [
    `services/${name}/image ${one.image}`,
    `services/${name}/env/X ${one.env['X']}`,
  ]);
}

async function edit(chain: Chained, env: string, { action, name, value }: Step): Promise<void> {
  const { [name]: current = { role: 'web', image: 'demo/app:0' }, ...others } = servicesIn(
    chain,
    env,
  );
  const edited = {
    ...current,
    ...(action === 'image' && { image: `demo/app:${value}` }),
    ...(action === 'variable' && { env: value === 0 ? {} : { X: String(value) } }),
    ...(action === 'count' && { count: { perRole: value } }),
  };
  await chain.apply(
    env,
    { services: action === 'remove' ? others : { ...others, [name]: edited } },
    { prune: true },
  );
}

async function publish(chain: Chained, env: string, name: string): Promise<boolean> {
  const { fieldCount } = await chain.call<{ fieldCount: number }>('change/show', { env });
  if (fieldCount > 0) await chain.call('change/publish', { env, name });
  return fieldCount > 0;
}

function check(run: (chain: Chained, all: Step[]) => Promise<void>): Promise<void> {
  const property = fc.property(steps, async (all) => {
    const chain = await Chained.make(envs.toReversed());
    try {
      await run(chain, all);
    } finally {
      await chain.world.stop();
    }
  });
  return fc.assert(property, { numRuns: testSize({ quick: 2, full: 25 }), endOnFailure: true });
}

const long = { timeout: 300_000 };

test(
  'a promotion overwrites nothing unseen without a choice, keeps sizes, and does nothing a second time',
  long,
  () =>
    check(async (chain, all) => {
      const seen = new Map(
        envs.map((env) => [
          env,
          new Set(['a', 'b'].map((name) => `services/${name}/env/X undefined`)),
        ]),
      );
      for (const [index, step] of all.entries()) {
        for (const env of envs) for (const one of travelingIn(chain, env)) seen.get(env)!.add(one);
        const pair = envs.slice(Math.min(step.at, 1)).slice(0, 2);
        const [from = '', env = ''] = step.action === 'back' ? pair.toReversed() : pair;
        if (step.action === 'publish') await publish(chain, envs[step.at]!, `c${index}`);
        else if (step.action !== 'promote' && step.action !== 'back')
          await edit(chain, envs[step.at]!, step);
        else {
          const [before, had] = [servicesIn(chain, env), travelingIn(chain, env)];
          const { questions } = await chain.promote({ from, env, dryRun: true });
          const choices = { take: [] as string[], keep: [] as string[] };
          for (const { kind, subject } of questions)
            choices[kind === 'conflict' ? step.choice : 'keep'].push(subject);
          await chain.force<PromoteAnswer>('cluster/promote', { from, env, ...choices });
          const lost = had.filter(
            (one) =>
              !travelingIn(chain, env).includes(one) &&
              !choices.take.some((path) => one.startsWith(path)),
          );
          // A change carries the values that its own environment had, which may be the third one.
          expect(
            lost.filter((one) => !envs.some((other) => other !== env && seen.get(other)!.has(one))),
          ).toEqual([]);
          // An operator who keeps a value has seen the one that it was chosen over.
          for (const one of travelingIn(chain, from))
            if (choices.keep.some((path) => one.startsWith(path))) seen.get(env)!.add(one);
          for (const [name, { count }] of Object.entries(servicesIn(chain, env)))
            expect(count).toEqual(before[name]?.count ?? count);
          expect((await chain.promote({ from, env })).hash).toBeNull();
        }
      }
    }),
);

test('promoting separately equals promoting together, and reverting undoes each change', long, () =>
  check(async (chain, all) => {
    const history: [string, string[]][] = [];
    for (const [index, step] of all.entries()) {
      await edit(chain, 'dev', step);
      if (!(await publish(chain, 'dev', `c${index}`))) continue;
      history.unshift([`c${index}`, travelingIn(chain, 'uat')]);
      await chain.promote({ env: 'uat' });
      expect(travelingIn(chain, 'uat')).toEqual(travelingIn(chain, 'dev'));
    }
    await chain.promote();
    expect(travelingIn(chain, 'prod')).toEqual(travelingIn(chain, 'uat'));
    for (const [name, before] of history) {
      await chain.call('change/revert', { names: [name], env: 'uat' });
      expect(travelingIn(chain, 'uat')).toEqual(before);
    }
  }),
);

test('a change keeps its ID through YAML and JSON, whatever text it contains', async () => {
  const text = fc.string({ unit: 'binary' });
  const leaf = fc.oneof(text, fc.integer(), fc.boolean(), fc.constant(null), fc.array(text));
  const fields = fc.array(
    fc.tuple(
      text.map((name) => `services/a/env/${name}`),
      fc.tuple(leaf, leaf),
    ),
  );
  await fc.assert(
    fc.property(fields, fc.constantFrom('yaml', 'json'), (entries, format) => {
      const change = makeChange('1.10', new Map(entries));
      expect(parseChangeFile(formatChangeFile(change, [], format), 'f')).toEqual([change]);
    }),
  );
});
