/** Tests the job fields of services in desired-state files. */
import { expect, test } from 'vitest';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import { objectFromLeaves, objectInFile, objectToLeaves } from '../../../crdt/kinds/object.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { ObjectId } from '../../../crdt/ids.ts';

function read(fields: string): ReturnType<typeof parseDesiredFile> {
  const text = `apiVersion: trellis/v1\nroles: { web: {} }\nservices:\n  backup: { role: web, image: 'demo/backup:1', ${fields} }\n`;
  return parseDesiredFile(text, 'jobs.yaml');
}

function faultOf(fields: string): string {
  const made = read(fields);
  return 'errors' in made ? made.errors.map(({ message }) => message).join('\n') : 'none';
}

test('makes a job exclusive, requires a release that supports jobs, and exports it unchanged', () => {
  const made = read(`run: '0 3 * * MON', timeZone: Europe/Berlin`);
  if ('errors' in made) throw new Error(faultOf(`run: '0 3 * * MON'`));
  const leaves = objectToLeaves('service', made.ok.services[0]!);
  const service = objectFromLeaves('service', 'a'.repeat(16) as ObjectId, leaves) as Service;
  expect(service).toMatchObject({ run: '0 3 * * mon', isExclusive: true, needs: 5 });
  expect(objectInFile('service', service)).toEqual({
    role: 'web',
    image: 'demo/backup:1',
    count: { perRole: { min: 1, max: 1 } },
    run: '0 3 * * mon',
    timeZone: 'Europe/Berlin',
  });
});

test.each([
  [`run: '0 3 * *'`, 'has 4 fields'],
  [`run: '30 0 3 * * *'`, 'the first for seconds'],
  [`run: '@daily', timeZone: +2`, 'must be a time zone such as Europe/Berlin'],
  [`run: once, restart: on-error`, 'cannot be used for a job'],
  [`run: 'TZ=UTC 0 3 * * *', timeZone: UTC`, 'remove one of them'],
  [`run: once, count: 3`, 'one instance'],
])('rejects %s', (fields, words) => {
  expect(faultOf(fields)).toContain(words);
});

test('stores a time zone prefix of the schedule as `timeZone`', () => {
  const made = read(`run: 'CRON_TZ=Asia/Tokyo 0 3 * * *'`);
  if ('errors' in made) throw new Error(made.errors[0]?.message);
  const leaves = objectToLeaves('service', made.ok.services[0]!);
  const service = objectFromLeaves('service', 'a'.repeat(16) as ObjectId, leaves);
  expect(service).toMatchObject({ run: '0 3 * * *', timeZone: 'Asia/Tokyo' });
});

test.each(['*/5 * * * *', '* * * * *', '* 3 * * *'])('explains that %s needs quotes', (run) => {
  const text = `apiVersion: trellis/v1\nservices:\n  backup:\n    run: ${run}\n    role: web\n`;
  expect(JSON.stringify(parseDesiredFile(text, 'jobs.yaml'))).toContain('needs quotes');
});
