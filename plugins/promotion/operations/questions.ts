/** Finds and words the questions that must be answered before a promotion writes anything. */
import { tableOf } from '../../../crdt/kinds/kinds.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { asClusterError, invalid } from '../../../daemon/base/errors.ts';
import type { Question } from '../answers.ts';
import { formatValue } from '../format.ts';
import { fieldRow } from '../model/display.ts';
import { blobsIn, snapshotOf, type Fields, ownValues } from '../model/fields.ts';
import type { Obstacle } from '../model/merge.ts';
import { objectPath, placeOf, promotionOf, imageTitle, isImagePath } from '../model/paths.ts';
import type { Offer } from '../model/records.ts';
import { promotionLevel } from '../schema.ts';
import type { Source } from '../sources.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import { segmentsOf } from '../../../crdt/document/leaves.ts';
import { fieldInFile, inFileSyntax } from '../../../daemon/commands/views/format-change.ts';

export function blocker(subject: string, text: string, todo: string): Question {
  return { kind: 'blocker', subject, text, todo };
}

/** Shows how the source combines secrets with other text in a variable, because the answer must do the same. */
export function withExamples(
  questions: readonly Question[],
  { context, name }: Source,
): readonly Question[] {
  if (context === undefined || context.isViewer === true || questions.length === 0)
    return questions;
  const own = ownValues(nodeOf(context).envView());
  return questions.map((question) => {
    const value = own.get(question.subject) ?? '';
    return value.includes('{{secret.')
      ? { ...question, text: `${question.text} (${name} has ${value.slice(0, 200)})` }
      : question;
  });
}

/** Names an object or field for a sentence, such as 'service shop' or 'update.watch of service shop'. */
function titleOf(path: string): string {
  const place = placeOf(path);
  if (place === null) return isImagePath(path) ? `image ${imageTitle(path)}` : path;
  const object = `${place.kind} ${place.name}`;
  if (place.pointer === '') return object;
  const keys = segmentsOf(`/${fieldInFile(place.pointer.slice(1))}`);
  return `${keys[0] === 'env' ? `variable ${keys[1]}` : keys.join('.')} of ${object}`;
}

/** `own` has the target's values of its local fields. */
export function obstacleQuestion(
  obstacle: Obstacle,
  env: string,
  own: ReadonlyMap<string, string>,
  isViewer: boolean,
): Question {
  const subject = obstacle.path;
  const title = titleOf(subject);
  const todo = `add --take, --keep or --stay ${subject}`;
  switch (obstacle.kind) {
    case 'dependency':
      return blocker(
        subject,
        `${title} builds on ${obstacle.change}, which ${env} lacks`,
        `add ${obstacle.change} to the command`,
      );
    case 'absent':
      return {
        kind: 'absent',
        subject,
        text: `the change set edits ${title}, which ${env} does not have`,
        todo: `create it there, or add --keep or --stay ${subject}`,
      };
    case 'changed-before-removal':
      return {
        kind: 'conflict',
        subject,
        text: `the change set removes ${title}, which was also edited in ${env}`,
        todo,
      };
    case 'conflict': {
      const [before, after] = obstacle.values;
      const row = fieldRow(subject, [own.get(subject) ?? before, after], isViewer);
      const field = placeOf(subject)?.pointer.slice(1) ?? '';
      const { from, to } = inFileSyntax({ ...row, object: title, field });
      const [current, wanted] = [formatValue(from), formatValue(to)];
      // Values that are hidden or shortened can look the same.
      const text =
        current === wanted
          ? `${title} has a different value in ${env}, which the change set would overwrite`
          : `${title} is ${current} in ${env}, and the change set would overwrite it with ${wanted}`;
      return { kind: 'conflict', subject, text, todo };
    }
  }
}

/** Reports what the target's release or feature level cannot store. */
export function supportQuestions(
  { env, needs = firstLevel }: EnvView,
  offers: readonly Offer[],
): readonly Question[] {
  const unknown = offers.flatMap(({ change }) =>
    [...change.fields]
      .filter(
        ([path, [, to]]) =>
          promotionOf(path) === 'stays' ||
          (isImagePath(path) && blobsIn(new Map([[path, [null, to]]])).size === 0),
      )
      .map(([path]) =>
        blocker(
          path,
          `${change.name} has ${path}, which this release cannot promote`,
          'correct the change set, or upgrade this cluster',
        ),
      ),
  );
  if (needs >= promotionLevel) return unknown;
  const todo = `upgrade its hosts and run \`trellis env set level ${promotionLevel}\``;
  return [blocker(env, `${env} is at feature level ${needs}`, todo), ...unknown];
}

/** Parses `--site FROM=TO` into pairs of paths. */
export function sitePairs(given: Readonly<Record<string, string>>): ReadonlyMap<string, string> {
  const pathOf = (text: string): string => {
    const read = tableOf('site').readName!(text);
    if ('fault' in read) throw invalid(`--site ${text}: the name ${read.fault}`);
    return objectPath('site', read.name);
  };
  return new Map(Object.entries(given).map(([from, to]) => [pathOf(from), pathOf(to)]));
}

/** Asks for the domain of each new site. `known` has the paths that an operator has chosen. */
export function siteQuestions(
  view: EnvView,
  writes: Fields,
  known: ReadonlySet<string>,
): readonly Question[] {
  return [...writes.keys()].flatMap((path): readonly Question[] => {
    const place = placeOf(path);
    if (place?.kind !== 'site' || place.pointer !== '' || snapshotOf(view).has(path)) return [];
    if (known.has(path)) return certificateQuestions(view, `${path}/tls`, writes);
    const text = `${view.env} has no domain for site ${place.name}`;
    const todo = `add --site ${place.name}=DOMAIN, or --stay ${path} to leave it out`;
    return [{ kind: 'site', subject: place.name, text, todo }];
  });
}

function certificateQuestions(
  { env, siteSettings }: EnvView,
  subject: string,
  writes: Fields,
): readonly Question[] {
  const name = String(writes.get(subject)?.[1] ?? 'acme');
  if (['acme', 'off', ...Object.keys(siteSettings?.certificates ?? {})].includes(name)) return [];
  const text = `${titleOf(subject)} is the certificate ${name}, which ${env} does not have`;
  const todo = `run \`trellis cert put ${name} CHAIN KEY\` in ${env}, or add --keep ${subject} to use ACME`;
  return [{ kind: 'absent', subject, text, todo }];
}

/** Brings the images and files to this host, and reports those that are not available. */
export async function fetchBlobs(
  source: Source,
  writes: Fields,
  isDryRun: boolean,
): Promise<readonly Question[]> {
  const questions: Question[] = [];
  for (const [blob, path] of blobsIn(writes)) {
    try {
      await source.fetch(blob, isDryRun);
    } catch (error) {
      if (asClusterError(error).code !== 'BLOB_UNAVAILABLE') throw error;
      const todo = 'bring a host that has it back online, or upload it to this cluster';
      questions.push(blocker(path, `no reachable host has the content of ${path}`, todo));
    }
  }
  return questions;
}
