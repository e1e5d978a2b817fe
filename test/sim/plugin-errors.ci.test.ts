import { expect, test } from 'vitest';
import { SimulatorThread } from './machines/thread.ts';

test("a change that a plugin cannot handle ends no daemon, is reported until it is undone, and counts as the explorer's crash", async () => {
  await using thread = new SimulatorThread();
  const outputs = await thread.runScript({
    hosts: ['h1', 'h2'],
    files: { '/root/pass': 'vk7qa-m2xdw-9hrtz-c4bne', '/etc/buggy-plugin': '' },
    steps: [
      'h1: init --name acme --role main --passphrase-file /root/pass',
      'h1: invite --role main --json',
      'h2: join',
      'wait: 10s',
      'h1: env set frozen on --yes',
      'wait: 15s',
      'h2: status',
      'h1: env set frozen off --yes',
      'wait: 40s',
      'h2: status',
      'crashes',
    ],
  });
  const [broken, repaired] = outputs.filter(({ step }) => step === 'h2: status');
  expect(outputs.filter(({ code }) => code !== 0)).toEqual([broken]);
  for (const host of ['h1', 'h2'])
    expect(broken!.text).toContain(`${host}: plugin buggy failed in a background task`);
  expect(repaired!.text).not.toContain('buggy');
  expect(outputs.at(-1)!.text.split('\n').toSorted()).toEqual([
    expect.stringMatching(/^daemon on h1: plugin\.error .*the environment is frozen/),
    expect.stringMatching(/^daemon on h2: plugin\.error .*the environment is frozen/),
  ]);
}, 120_000);
