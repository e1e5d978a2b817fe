/** Tests the labels by which programs find the containers of a Compose project. */
import { expect, test } from 'vitest';
import { read } from './project.ts';

const readWith = (command: string, top = '') =>
  read(`name: My_Mail
${top}
services:
  cron: { image: x, command: "${command}", volumes: ['/var/run/docker.sock:/var/run/docker.sock:ro'] }
  Mail_Box: { image: x, scale: 2, volumes: ['/data'], labels: { a: b } }`);
const labelsOf = (...args: Parameters<typeof readWith>) =>
  Object.values(readWith(...args).services).map(({ labels }) => labels);
const labeled = (service: string) => ({
  'com.docker.compose.project': 'my_mail',
  'com.docker.compose.service': service,
});
const mailbox = { ...labeled('Mail_Box'), a: 'b' };
const filter = 'daemon -f label=com.docker.compose.project=my_mail';

test('labels every container if a service looks for the labels, or if the file asks for them', () => {
  expect(labelsOf(filter)).toEqual([labeled('cron'), mailbox, mailbox]);
  expect(labelsOf('daemon', 'x-trellis: { composeLabels: true }')).toEqual(labelsOf(filter));
});

test('leaves the containers of other projects unchanged', () => {
  const unlabeled = [undefined, { a: 'b' }, { a: 'b' }];
  expect(labelsOf('daemon')).toEqual(unlabeled);
  expect(labelsOf(filter, 'x-trellis: { composeLabels: false }')).toEqual(unlabeled);
});

test('rejects a setting that is not a boolean', () => {
  expect(readWith('daemon', 'x-trellis: { composeLabels: [] }').errors).toEqual([
    expect.stringContaining('2: x-trellis.composeLabels'),
  ]);
});
