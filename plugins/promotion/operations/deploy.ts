/** Merges changes into an environment and deploys the result like `apply`. `promote` and `change revert` both end here. */
import { equalLeaves, promotionSource, type LeafPut } from '../../../crdt/document/leaves.ts';
import { listed } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { isProjectStorage } from '../../../crdt/projects/ownership.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { PromoteAnswer, Question } from '../answers.ts';
import type commands from '../commands.ts';
import { digestOf } from '../model/change.ts';
import { rowsMax } from '../model/display.ts';
import { compose, ownValues, renamedPath, snapshotOf, type Fields } from '../model/fields.ts';
import { ledgerOf, siteNames } from '../model/ledger.ts';
import { merge, type Merged } from '../model/merge.ts';
import { isCovered, ownerOf, travels, placeOf } from '../model/paths.ts';
import { settingPut, type Offer } from '../model/records.ts';
import { apiSitesIn } from '../model/sites.ts';
import { refusal } from '../refusal.ts';
import type { Source } from '../sources.ts';
import { describeFields } from './diff.ts';
import { MergedFile } from './merged-file.ts';
import { fetchBlobs, withExamples, obstacleQuestion } from './questions.ts';
import { deploy as deployObjects } from '../../../daemon/operations/desired/run-apply.ts';
import { objectTree, parse } from '../../../daemon/operations/desired/compare-file.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';
import { tryDocument } from '../../../daemon/operations/edit-document.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';
import { notFound } from '../../../daemon/base/only-match.ts';
import { completeImagePuts } from '../../../daemon/operations/images/image-config.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

export type MergeParams = Omit<ParamsOf<(typeof commands)['change revert']>, 'names'>;

export interface Deployment {
  readonly source: Source;
  readonly offers: readonly Offer[];
  /** The fields to merge, with the names that the target uses. */
  readonly steps: readonly Fields[];
  /** The target's paths for sites, including those that `--site` gives. */
  readonly sites?: ReadonlyMap<string, string>;
  /** For a revert, the target's earlier values of local fields. */
  readonly restored?: ReadonlyMap<string, string>;
  /** Set if the changes come from another environment, unlike a draft or a revert. */
  readonly isIncoming?: boolean;
  dependencyOf?(this: void, path: string): string | undefined;
  /** Returns the records to write together with the fields, and what else the operator must know or answer. */
  review(merged: Merged): {
    readonly puts: readonly LeafPut[];
    readonly questions?: readonly Question[];
    readonly warnings?: readonly string[];
    /** Runs after all validation, right before the write. Returns the message for the history. */
    start(): Promise<string>;
  };
}

export async function deploy(
  context: OperationContext,
  given: MergeParams,
  deployment: Deployment,
): Promise<PromoteAnswer> {
  const { source, offers, isIncoming = false } = deployment;
  const node = nodeOf(context);
  const view = node.envView();
  const isViewer = context.isViewer === true;
  const choices = choicesOf(given, view, deployment);
  const [target, own] = [snapshotOf(view), ownValues(view)];
  const found = merge({ ...deployment, ...choices, target, own });
  const pins = withOwnHosts(node, found.writes, given.set);
  const merged = { ...found, writes: pins.writes };
  const newId = objectIds(context, node);
  const objects = new MergedFile(view, merged.writes, pins.set, newId, deployment.restored);
  const { rows, set, secrets } = objects.values();
  const review = deployment.review(merged);
  const questions = [
    ...(review.questions ?? []),
    ...merged.obstacles.map((one) => obstacleQuestion(one, view.env, own, isViewer)),
    ...pins.questions,
    ...withExamples(objects.questions, source),
  ];
  questions.push(
    ...(await fetchBlobs(source, merged.writes, given.dryRun || questions.length > 0)),
  );
  const changes = offers.map(({ change }) => change.name);
  const stays = staying(view, deployment, objects.owners, merged);
  const answer: PromoteAnswer = {
    from: source.name,
    to: node.env,
    changes,
    authors: [...new Set(offers.flatMap(({ authors }) => authors))].toSorted(),
    ...(await describeFields(target, merged.writes, isViewer)),
    stays: stays.slice(0, rowsMax),
    values: isViewer ? rows.map(({ name, state }) => ({ name, state })) : rows,
    questions,
    warnings: [...(review.warnings ?? []), ...newProjectWarnings(node, merged.writes)],
    // A hash of a hidden value would let a viewer test guesses.
    digest: digestOf([...(isViewer ? merged.writes.keys() : merged.writes)]),
    plan: null,
    hash: null,
    dryRun: given.dryRun,
  };
  if (questions.length > 0 && given.dryRun) return answer;
  if (questions.length > 0) throw refusal(node.env, questions);
  refuseUnexpected(given, answer);
  const fileName = `the result of ${listed(changes)} in ${node.env}`;
  await parse(context, node, { text: objectTree(objects.objects), fileName, set });
  const images = objects.puts.filter(({ pointer }) => pointer.startsWith('/images/'));
  const imagePuts = await completeImagePuts(context, images);
  const extraPuts = [...objects.puts, ...imagePuts, ...choices.puts, ...review.puts];
  const { plan, hash, unused } = await deployObjects(
    context,
    { ...given, noPush: true, fileName, set, secrets, extraPuts },
    {
      ...objects.files(fileName),
      hasImages: true,
      beforeWrite: async (edit) => {
        tryDocument(context, edit);
        const mark = isIncoming && { source: promotionSource };
        return { ...edit, ...mark, isAtomic: true, message: await review.start() };
      },
    },
  );
  const warnings = [...unused.flatMap(({ text }) => text ?? []), ...(plan?.warnings ?? [])];
  return { ...answer, plan: plan && { ...plan, warnings }, hash };
}

/** Combines the operator's choices with those that the environment remembers. `--take` ends an earlier `--stay`. */
function choicesOf(
  { take, keep, stay }: MergeParams,
  view: EnvView,
  { steps, isIncoming = false }: Deployment,
): { take: ReadonlySet<string>; keep: ReadonlySet<string>; puts: readonly LeafPut[] } {
  const { stays } = ledgerOf(view);
  for (const path of [...take, ...keep, ...stay]) {
    const prefixes = new Set([path]);
    if (take.includes(path) && [...keep, ...stay].includes(path))
      throw new ClusterError('INVALID', { reason: `${path} cannot be both taken and kept` });
    if (
      !stays.has(path) &&
      !steps.some((step) => step.keys().some((one) => isCovered(one, prefixes)))
    )
      throw notFound('changed field', path, 'trellis promote --dry-run');
  }
  const ended = new Set(take).intersection(stays);
  const apiSites = isIncoming ? apiSitesIn(view, compose(steps)) : [];
  return {
    take: new Set(take),
    keep: new Set([...stays.difference(ended), ...keep, ...stay, ...apiSites]),
    puts: [
      ...stay.map((path) => settingPut(true, 'stays', path)),
      ...[...ended].map((path) => settingPut(null, 'stays', path)),
    ],
  };
}

/** Lists the fields of the promoted objects that were kept, or differ from the source and are never promoted. */
function staying(
  view: EnvView,
  { source, sites }: Deployment,
  owners: ReadonlySet<string>,
  { writes, kept }: Merged,
): readonly string[] {
  if (source.context === undefined) return kept;
  const original = nodeOf(source.context).envView();
  const names = new Map([...siteNames(view, original, sites)].map(([own, other]) => [other, own]));
  const here = snapshotOf(view);
  const there = new Map(
    [...snapshotOf(original)].map(([path, value]) => [renamedPath(path, names), value]),
  );
  const paths = [...here.keys(), ...there.keys()].filter(
    (path) =>
      owners.has(ownerOf(path)) &&
      !travels(path) &&
      !writes.has(path) &&
      !path.endsWith('/source') &&
      !equalLeaves(here.get(path) ?? null, there.get(path) ?? null),
  );
  return [...new Set([...kept, ...paths.map((path) => path.split('/', 3).join('/'))])];
}

function refuseUnexpected(given: MergeParams, answer: PromoteAnswer): void {
  if ((given.expect ?? answer.digest) !== answer.digest)
    throw new ClusterError('STALE', {
      what: 'the fields to promote',
      since: 'they were shown',
      look: '--dry-run',
      override: 'the same command again',
    });
}

/** Asks for the hosts of objects that are pinned to hosts of another environment, and takes the answers out of `--set`. */
function withOwnHosts(node: NodeApi, fields: Fields, given: Readonly<Record<string, string>>) {
  const own = envMembers(node).map(({ name }) => name);
  const [writes, set] = [new Map(fields), { ...given }];
  const questions: Question[] = [];
  for (const [path, [from, to]] of fields) {
    const policy = fields.get(`${ownerOf(path)}/placement/policy`)?.[1];
    if (policy !== 'pinned' || !path.endsWith('/placement/hosts') || !Array.isArray(to)) continue;
    const hosts = set[path]?.split(',') ?? to.map(String);
    delete set[path];
    writes.set(path, [from, hosts]);
    if (hosts.some((host) => own.includes(host))) continue;
    const text = `${ownerOf(path)} is pinned to ${listed(hosts)}, which ${node.env} does not have`;
    questions.push({ kind: 'value', subject: path, text, todo: `add --set ${path}=HOST` });
  }
  return { writes, set, questions };
}

function newProjectWarnings(node: NodeApi, writes: Fields): readonly string[] {
  return [...writes].flatMap(([path, [, to]]) => {
    const { kind, name = '', pointer } = placeOf(path) ?? {};
    if (pointer !== '' || to !== true) return [];
    const source = String(writes.get(`${path}/source`)?.[1]);
    const isProject = kind === 'storage' && isProjectStorage({ name, source });
    if (isProject && !writes.has(`${path}/isExclusive`) && envMembers(node).length > 1)
      return `project ${name} will not be replicated or fail over, because it was first applied where no host could hold leases; to avoid that, apply its file in ${node.env} before you promote it`;
    return [];
  });
}
