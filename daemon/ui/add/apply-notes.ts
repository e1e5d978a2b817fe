/** Builds notes about effects of an apply on existing resources that the plan's steps do not show. */
import type { ApplyAnswer } from '../../operations/desired/desired-answers.ts';
import { apartGroups } from '../../operations/desired/apart-words.ts';
import { unseenImageWords } from '../../operations/images/image-words.ts';
import { replicationLines } from '../../operations/storage/replication-words.ts';
import { settledWords } from '../../operations/storage/settled-words.ts';

type Noted = Pick<
  ApplyAnswer,
  | 'stopped'
  | 'unused'
  | 'apart'
  | 'settled'
  | 'foreign'
  | 'madeRole'
  | 'unseenImages'
  | 'replication'
>;

export function notesOf({
  stopped,
  unused,
  apart = [],
  settled = [],
  foreign,
  madeRole,
  unseenImages = [],
  replication = [],
}: Noted): readonly string[] {
  return [
    ...(madeRole === undefined
      ? []
      : [`role ${madeRole.name} is made, and given to ${madeRole.hosts.join(', ')}`]),
    ...unused.map(({ path, service, instead }) =>
      service === undefined
        ? `nobody uses ${path} any more; its files stay there`
        : `${service} uses ${instead} now, without the files of ${path}, which stay there`,
    ),
    ...apartGroups(apart).map(
      ({ services, networks }) => `${services} share ${networks} only while they run on one host`,
    ),
    ...settled.map(settledWords),
    ...replicationLines(replication),
    ...unseenImages.map(unseenImageWords),
    ...stopped.map((name) => `${name} is stopped, and stays so until somebody starts it`),
    ...foreign.map(
      ({ object, source, fields }) =>
        `${object} belongs to ${source}, and keeps what this file leaves out: ${fields.join(', ')}`,
    ),
  ];
}
