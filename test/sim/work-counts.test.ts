/**
 * Counts the work of three whole simulated hosts. The counts are the same on every machine. If a feature needs more,
 * measure its cost with the benchmarks `apply-30` and `cpu-idle` before you raise a limit.
 */
import { expect, test } from 'vitest';
import { SimulatorThread } from './machines/thread.ts';

const services = Array.from(
  { length: 30 },
  (_, n) =>
    `  s${n}: { role: web, image: 'demo/web:1', count: { perRole: { min: 1, max: 1 } }, ports: [{ name: http, container: 80 }] }`,
);
const files = {
  '/root/pass': 'a long passphrase for tests',
  '/root/trellis.yaml': `apiVersion: trellis/v1\nroles: { web: {} }\nservices:\n${services.join('\n')}`,
};
const steps = [
  'h1: init --name test --role web --passphrase-file /root/pass',
  ...['h2', 'h3'].flatMap((host) => ['h1: invite --role web --json', `${host}: join`]),
  'wait: 20',
  'count',
  'h1: apply -f /root/trellis.yaml --no-push --yes',
  'wait: 15',
  'count',
  'h2: status',
  'wait: 30',
  'count',
  'wait: 60',
  'count',
];

const limits = {
  deployment: { evaluations: 38, renders: 44, messages: 270, engineCalls: 440, programs: 15 },
  'idle minute': { evaluations: 0, renders: 0, messages: 420, engineCalls: 50, programs: 0 },
};

test('deploying 30 services takes few passes, and an idle minute takes none', async () => {
  await using thread = new SimulatorThread();
  const timing = { timerStepMs: 10, startSpacingMs: 500 };
  const outputs = await thread.runScript({ hosts: ['h1', 'h2', 'h3'], files, steps, timing });
  expect(outputs.filter(({ code }) => code !== 0)).toEqual([]);
  const counts = outputs.filter(({ step }) => step === 'count').map(({ text }) => JSON.parse(text));
  expect(counts[1].engineCalls - counts[0].engineCalls).toBeGreaterThan(2 * services.length);
  for (const [phase, own] of Object.entries(limits)) {
    const [before, after] = counts.splice(0, 2);
    for (const [name, limit] of Object.entries(own))
      expect.soft(after[name] - before[name], `${name} per ${phase}`).toBeLessThanOrEqual(limit);
  }
});

/** Returns the work per changed storage, while `changed` of `total` storages are written to together. */
async function workPerChange(total: number, changed: number): Promise<(name: string) => number> {
  const lines = (fields: (name: string) => string) =>
    Array.from({ length: total }, (_, n) => `  p${n}: { role: web, ${fields(`p${n}`)} }`).join(
      '\n',
    );
  const placement = 'placement: { policy: order, hosts: [h1] }';
  const desired = `apiVersion: trellis/v1
storage:
${lines((name) => `path: /srv/${name}, driver: sync, exclusive: true, ${placement}`)}
services:
${lines((name) => `image: 'demo/web:1', follows: ${name}, mounts: { /data: data }`)}`;
  const rounds = Array.from({ length: 10 }, (_, round) => [
    ...Array.from({ length: changed }, (__, n) => `h1: write /srv/p${n}/data/log ${round}`),
    'wait: 3',
  ]);
  await using thread = new SimulatorThread();
  const outputs = await thread.runScript({
    hosts: ['h1', 'h2', 'h3'],
    files: { ...files, '/root/trellis.yaml': desired },
    steps: [
      ...steps.slice(0, 8),
      'wait: 60',
      'count',
      'wait: 30',
      'count',
      ...rounds.flat(),
      'count',
    ],
    timing: { timerStepMs: 10, startSpacingMs: 0 },
  });
  expect(outputs.filter(({ code }) => code !== 0)).toEqual([]);
  const [start, idle, end] = outputs
    .flatMap(({ step, text }) => (step === 'count' ? JSON.parse(text) : []))
    .slice(-3);
  return (name) => (end[name] - 2 * idle[name] + start[name]) / (rounds.length * changed);
}

test.each([
  { changed: 1, limits: { engineCalls: 1, programs: 9, messages: 23 } },
  { changed: 12, limits: { engineCalls: 0.1, programs: 5, messages: 10 } },
])(
  'changes to $changed of twelve storages are replicated without a pass over the plan',
  async ({ changed, limits: own }) => {
    const perChange = await workPerChange(12, changed);
    // A snapshot is taken and sent, and two standbys receive it.
    expect(perChange('programs')).toBeGreaterThanOrEqual(4);
    for (const [name, limit] of Object.entries({ evaluations: 0, renders: 0, ...own }))
      expect.soft(perChange(name), `${name} per change`).toBeLessThanOrEqual(limit);
  },
);
