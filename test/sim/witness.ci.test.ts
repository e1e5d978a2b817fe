/** Follows the guide for two servers and a witness on simulated machines. */
import { expect, test } from 'vitest';
import { SimulatorThread } from './machines/thread.ts';

const files = {
  '/root/pass': 'a long passphrase for tests',
  '/root/shop/compose.yaml': `
services:
  db: { image: 'demo/db:1', volumes: ['data:/data'], environment: { DB_PASSWORD: a-secret-value } }
volumes: { data: {} }`,
};

const steps: readonly (readonly [step: string, output?: RegExp, code?: number])[] = [
  ['h1: init --name test --passphrase-file /root/pass'],
  ['h1: invite --json'],
  ['h2: join'],
  ['h1: invite --witness --role web', /a witness has no roles/, 2],
  ['h1: env set voters h1 --yes'],
  ['h1: invite --witness', /env set voters auto/],
  ['h1: env set voters auto --yes'],
  ['h1: invite --witness --json', /sh -s -- --witness/],
  ['h3: join'],
  ['wait: 20'],
  ['h3: login --passphrase-file /root/pass'],
  ['h3: apply -f /root/shop/compose.yaml --no-push --yes --wait --secret DB_PASSWORD'],
  ['h1: role show main', /h1, h2 \(2 online/],
  ['h1: invite --witness --json', /"roles": ?\[\]/],
  ['h1: host ls', /h3 +ready \(witness\)/],
  ['wait: 90'],
  ['h1: secret vault', /^(?![^]*h3)[^]*h2/],
  ['h1: status'],
  ['h3: power off'],
  ['wait: 60'],
  ['h1: status', /h3.* unreachable/, 1],
  ['h3: power on'],
  ['wait: 20'],
  ['h1: role add main --host h3 --yes', /h3 is a witness/],
  ['h1: host set h3 witness= --yes'],
  ['wait: 30'],
  ['h1: secret vault', /h3 +open/],
  ['h1: project move shop h3 --yes'],
  ['h1: host drain h3 --wait --yes'],
  ['h1: role rm main --host h3 --yes'],
  ['h1: host set h3 witness=true --yes'],
  ['h1: host undrain h3 --yes'],
  ['wait: 60'],
  ['h1: secret vault', /^(?![^]*h3)[^]*h2/],
  ['h1: status'],
];

test('a witness only votes, and can become a regular host and a witness again', async () => {
  await using thread = new SimulatorThread();
  const script = { hosts: ['h1', 'h2', 'h3'], files, steps: steps.map(([step]) => step) };
  const outputs = await thread.runScript(script);
  for (const [index, [step, output = /^/, code = 0]] of steps.entries())
    expect.soft(outputs[index]).toEqual({ step, code, text: expect.stringMatching(output) });
}, 300_000);
