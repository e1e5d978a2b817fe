/** Runs the everyday commands on a Compose project, and checks that their output stays short and free of jargon. */
import { beforeAll, describe, expect, test } from 'vitest';
import { image } from '../explorer/projects.ts';
import { SimulatorThread, type StepOutput } from './machines/thread.ts';

const compose = (greeting: string): string => `services:
  web: { image: '${image}', restart: always, ports: ['8080:80'], environment: { GREETING: ${greeting} } }
  db: { image: '${image}', restart: always, volumes: ['data:/data'] }
volumes: { data: }`;

const files = {
  '/root/pass': 'vk7qa-m2xdw-9hrtz-c4bne',
  '/root/shop/compose.yaml': compose('Hello'),
  '/root/shop/next.yaml': compose('Welcome'),
};

/** Each step has the most lines that it may print to a pipe, and its exit code unless that is 0. */
const budgets: readonly (readonly [step: string, linesMax: number, code?: number])[] = [
  ['h1: init --name acme --role main --passphrase-file /root/pass', 11],
  ['h1: invite --role main', 4],
  ['h1: invite --role main --json', 1],
  ['h2: join', 3],
  ['h1: invite --role main --json', 1],
  ['h3: join', 3],
  ['h3: login --passphrase-file /root/pass', 2],
  ['wait: 20s', 0],
  ['h1: host ls', 4],
  ['h1: plan -f /root/shop/compose.yaml', 16],
  ['h1: apply -f /root/shop/compose.yaml --no-push --wait', 14],
  ['h1: ps', 3],
  ['h1: status', 1],
  ['h1: findings', 1],
  ['h1: project ls', 2],
  ['h1: service ls', 3],
  ['h1: storage ls', 4],
  ['h1: logs shop-web', 0],
  ['h1: diff -f /root/shop/next.yaml', 1, 1],
  ['h1: apply -f /root/shop/next.yaml --no-push --wait', 6],
  ['h1: apply -f /root/shop/next.yaml --no-push', 1],
  // One line names the snapshot that has the data from before the rollout.
  ['h1: service rollback shop-web --wait', 7],
  ['h1: project restart shop --wait', 8],
  ['h1: project stop shop --wait', 6],
  ['h1: project start shop --wait', 6],
  ['h3: project move shop h2 --yes', 5],
  ['h1: project move blog h2 --yes', 1, 4],
  ['wait: 5s', 0],
  ['h1: host drain h2 --yes --wait', 6],
  ['h1: project move shop h2 --yes', 1, 3],
  ['h1: service scale shop-web 2', 3],
  ['h1: site add :8190 --service shop-web --dry-run', 8],
  ['h1: events', 50],
  ['h1: history', 10],
  // Six checks do not pass, because simulated machines lack programs such as iptables.
  ['h1: doctor', 13, 1],
  ['h1: down shop --overwrite --yes', 7],
];

let outputs: readonly StepOutput[];

beforeAll(async () => {
  await using thread = new SimulatorThread();
  const steps = budgets.map(([step]) => step);
  outputs = await thread.runScript({ hosts: ['h1', 'h2', 'h3'], files, steps });
}, 300_000);

describe('the output for a Compose project', () => {
  for (const [index, [step, linesMax, code = 0]] of budgets.entries())
    test(`has at most ${linesMax} lines and no jargon in step ${index + 1}, ${step}`, () => {
      const { text, code: actual } = outputs[index]!;
      expect(actual, text).toBe(code);
      expect(text === '' ? 0 : text.split('\n').length, text).toBeLessThanOrEqual(linesMax);
      expect(text).not.toMatch(/\b(lease|epoch|voter|guard|level)s?\b/i);
    });

  test('lists a move among the events', () => {
    const events = outputs.find(({ step }) => step === 'h1: events');
    expect(events?.text).toMatch(/h2 .*storage shop is now active/);
  });
});
