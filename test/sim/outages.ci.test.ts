/** Checks on simulated machines what `status` says about data in and after an outage, and that its advice works. */
import { beforeAll, describe, expect, test } from 'vitest';
import { image } from '../explorer/projects.ts';
import { SimulatorThread, type StepOutput } from './machines/thread.ts';

const compose = (fields: string, more = ''): string =>
  `services:\n  app: { image: '${image}', restart: always, ${fields} }\n${more}`;
const volume = "volumes: ['data:/data']";
const rsync = 'x-trellis: { replication: rsync }';

const files = {
  '/root/pass': 'vk7qa-m2xdw-9hrtz-c4bne',
  '/root/shop/compose.yaml': compose(volume, 'volumes: { data: }'),
  '/root/blog/compose.yaml': compose(volume, `volumes: { data: }\n${rsync}`),
  '/root/web/compose.yaml': compose(''),
  '/root/api/compose.yaml': compose('', rsync),
  '/root/notes/compose.yaml': compose("volumes: ['/srv/media:/media']"),
  '/root/fast/compose.yaml': compose(
    `${volume}, deploy: { placement: { constraints: ['node.labels.disk == ssd'] } }`,
    'volumes: { data: }',
  ),
  '/srv/media/photo': 'photo',
};

const apply = (name: string, host = 'h1'): string =>
  `${host}: apply -f /root/${name}/compose.yaml --no-push --wait --timeout 60s --yes`;
const boot = (host: string): readonly string[] => [
  `${host}: power on`,
  'wait: 15s',
  `${host}: login --passphrase-file /root/pass`,
];
const stateless = ['web', 'api'];
const down = [...stateless.map((name) => `h1: down ${name} --yes`), 'wait: 15s'];

const phases = {
  setup: [
    'h1: init --name acme --role main --passphrase-file /root/pass',
    'h1: invite --role main --json',
    'h2: join',
    'h1: invite --witness --json',
    'h3: join',
    'h2: login --passphrase-file /root/pass',
    'h1: host set h1 disk=ssd',
    'wait: 20s',
  ],
  'full disk': [
    ...['shop', 'blog'].map((name) => `${apply(name)} --init-on h1`),
    'wait: 10s',
    'h2: fill disk',
    'wait: 40s',
    'h3: status',
    'h3: storage ls',
  ],
  'freed disk': [
    'h2: free disk',
    'wait: 20s',
    'h3: status',
    'h1: down shop --yes',
    'h1: down blog --yes',
  ],
  'no volumes': [...stateless.map((name) => `${apply(name)} --init-on h1`), 'wait: 5s'],
  'offline standby': [
    'h2: power off',
    'wait: 15s',
    ...down,
    ...stateless.map((name) => apply(name)),
    ...boot('h2'),
  ],
  'offline primary': [
    ...down,
    'h1: power off',
    'wait: 15s',
    ...stateless.map((name) => apply(name, 'h2')),
    ...boot('h1'),
  ],
  'all online': [...down, ...stateless.map((name) => apply(name)), ...down],
  pinned: [
    apply('notes'),
    apply('fast'),
    'wait: 5s',
    'h1: power off',
    'wait: 40s',
    'h3: status',
    'h3: service ls --json',
  ],
} satisfies Record<string, readonly string[]>;

let outputs: readonly StepOutput[];

beforeAll(async () => {
  await using thread = new SimulatorThread();
  const steps = Object.values(phases).flat();
  outputs = await thread.runScript({ hosts: ['h1', 'h2', 'h3'], files, steps });
}, 300_000);

function stepsOf(phase: keyof typeof phases, command: string): readonly StepOutput[] {
  const first = Object.values(phases).slice(0, Object.keys(phases).indexOf(phase)).flat().length;
  return outputs
    .slice(first, first + phases[phase].length)
    .filter(({ step }) => step.split(': ')[1]!.startsWith(command));
}

test('every step but `status` succeeds', () => {
  expect(outputs.filter(({ step, code }) => code !== 0 && !step.endsWith('status'))).toEqual([]);
});

describe('a project without volumes', () => {
  test.each(['all online', 'offline standby', 'offline primary'] as const)(
    'starts again after down: %s',
    (phase) => {
      const steps = stepsOf(phase, 'apply');
      expect(
        steps.map(({ code }) => code),
        steps.map(({ text }) => text).join('\n'),
      ).toEqual([0, 0]);
    },
  );
});

test('a standby with a full disk protects no project, although nothing is written', () => {
  const [status] = stepsOf('full disk', 'status');
  expect(status?.code).toBe(1);
  expect(status?.text).toContain('0 protected');
  for (const name of ['shop', 'blog'])
    expect(status?.text).toMatch(new RegExp(`free up space on the disk of \\S+/${name} on h2`));
  expect(stepsOf('full disk', 'storage ls')[0]?.text).toMatch(/h2 .*not eligible.* is full/);
  expect(stepsOf('freed disk', 'status')).toMatchObject([
    { code: 0, text: expect.stringContaining('2 protected') },
  ]);
});

test('a project that is tied to a failed host says why it stays there', () => {
  const { text } = stepsOf('pinned', 'status')[0]!;
  expect(text).toContain('notes stays on h1 because it mounts /srv/media');
  expect(text).toContain('bring h1 back online; if that host is lost, let another host run fast');
  expect(text.match(/bring h1 back online/g)).toHaveLength(1);
  expect(text).not.toMatch(/force-active|replica on/);
  const causes = stepsOf('pinned', 'service ls')[0]?.text;
  expect(causes).toMatch(/waiting for h1[^"]*notes stays on h1 because it mounts \/srv\/media/);
  expect(causes).toMatch(/waiting for h1[^"]*fast stays on h1 because h2[^"]*disk/);
});
