/** `trellis promote`: chooses the changes, publishes what is still waiting, and records both with the merged fields. */
import { equalLeaves, type LeafPut, type LeafValue } from '../../../crdt/document/leaves.ts';
import { firstOf, listed } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { memberOf, nodeOf, sessionOf } from '../../../daemon/operations/operation.ts';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';
import type { PromoteAnswer, Question } from '../answers.ts';
import type commands from '../commands.ts';
import {
  compose,
  renamed,
  snapshotOf,
  where,
  type Fields,
  imagePathOf,
  ownValues,
} from '../model/fields.ts';
import { hasChange, ledgerOf, openEditsOf, waitingOf } from '../model/ledger.ts';
import type { Merged } from '../model/merge.ts';
import { isCovered, ownerOf, imageTitle, isImagePath } from '../model/paths.ts';
import { settingPut, type Offer, entryPut, offerOf } from '../model/records.ts';
import { openSiteWarnings, withAccessRules } from '../model/site-access.ts';
import { isInEffect, undoneOf } from '../model/undone.ts';
import { confirmUntested, untestedIn } from '../rules/untested.ts';
import { fileSource, localSource, openSource, type Source } from '../sources.ts';
import { deploy, type Deployment, type MergeParams } from './deploy.ts';
import { newOffer, promotersOf, publish } from './publish.ts';
import { blocker, sitePairs, siteQuestions, supportQuestions } from './questions.ts';
import { select, waitingIn } from './select.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { digestOf } from '../model/change.ts';
import { failureWarnings, servicesOf, statesIn } from './states.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';
import { commit, proposePresent } from '../../../daemon/operations/planning/planning.ts';
import { waitForServices, watchMsDefault } from '../../../daemon/operations/services/waiting.ts';
import { localFields } from '../model/images.ts';

type Given = ParamsOf<(typeof commands)['promote']>;

interface Chosen {
  readonly source: Source;
  readonly offers: readonly Offer[];
  readonly warnings: readonly string[];
  /** More writes for the target. */
  readonly puts?: readonly LeafPut[];
  /** Publishes the last of the changes, if it consists of fields that were waiting. */
  readonly publish?: () => Promise<void>;
}

export async function promote(
  context: OperationContext,
  tools: HostTools,
  given: Given,
): Promise<PromoteAnswer> {
  const node = memberOf(context, given);
  sessionOf(context, 'promote');
  const chosen = await choose(context, tools, given);
  const { source, offers } = chosen;
  const known = [...chosen.warnings, ...failureWarnings(node, offers)];
  if (offers.length === 0) return await resume(context, given, source.name, known);
  const names = listed(offers.map(({ change }) => change.name));
  const forbidden = permissionQuestions(context, offers);
  if (forbidden[0] !== undefined && !given.dryRun) {
    await chosen.publish?.();
    const reason = `${forbidden[0].text}, so ${names} ${offers.length === 1 ? 'is' : 'are'} pending`;
    throw new ClusterError('CONFLICT', { reason, todo: forbidden[0].todo });
  }
  const view = node.envView();
  const pairs = sitePairs(given.site);
  const sites = new Map([...ledgerOf(view).sites, ...pairs]);
  const { steps: published, dependencyOf } = stepsOf(view, chosen, sites);
  const isIncoming = source.name !== node.env;
  const original = isIncoming ? source.context && nodeOf(source.context).envView() : undefined;
  const envs = { target: view, source: original, sites };
  const steps = withAccessRules(published, envs);
  const review = (merged: Merged): ReturnType<Deployment['review']> => {
    const untested =
      source.isPreviousLink === true ? new Map() : untestedIn(node, merged.writes, sites);
    const warnings = [...known, ...forbidden.map(({ text, todo }) => `${text}; ${todo}`)];
    if (untested.size > 0)
      warnings.push(`not tested in the previous environment: ${firstOf([...untested.keys()])}`);
    const paths = source.name === node.env ? merged.writes.keys() : sites.values();
    return {
      puts: [
        ...[...pairs].map(([from, to]) => settingPut(to, 'sites', from)),
        ...(chosen.puts ?? []),
        ...entryPuts(view, offers, steps, sites, merged),
      ],
      questions: [
        ...supportQuestions(view, offers),
        ...siteQuestions(view, merged.writes, new Set(paths)),
      ],
      warnings: [
        ...warnings,
        ...rebuiltImages(source, merged.writes),
        ...(isIncoming ? openSiteWarnings(merged.writes, envs) : []),
      ],
      start: async () => {
        const override = confirmUntested(context, untested);
        await chosen.publish?.();
        return `promote ${names} from ${source.name}${override}`;
      },
    };
  };
  const deployment = { source, offers, steps, sites, dependencyOf, review };
  return await deploy(context, given, { ...deployment, isIncoming }).catch((error: unknown) => {
    if (!(error instanceof ClusterError) || error.code !== 'SERVICE_FAILED') throw error;
    // There is no answer to carry the warnings, and one of them may explain the failure.
    for (const text of known) context.progress(`${warningMark}${text}`);
    const revert = `trellis change revert ${offers.map(({ change }) => change.name).join(' ')} --env ${node.env}`;
    const todo = `${String(error.details['todo'])}; to undo the whole promotion, run \`${revert}\``;
    throw new ClusterError(error.code, { ...error.details, todo });
  });
}

async function choose(context: OperationContext, tools: HostTools, given: Given): Promise<Chosen> {
  const node = nodeOf(context);
  const { what, from, text } = given;
  if (text !== undefined) {
    if (what.length > 0 || from !== undefined)
      throw new ClusterError('USAGE', {
        reason: 'a file is promoted as a whole, without --from or names',
        command: 'promote',
      });
    const source = fileSource(context, text, given.fileName);
    const offers = source.offers.filter(({ change }) => !isInEffect(node.envView(), change.id));
    return { source, offers, warnings: [] };
  }
  const drafts = [...openEditsOf(node.envView())].filter(
    ([name, [edit]]) => edit!.isDraft && what.includes(name),
  );
  if (from !== undefined || what.length === 0 || drafts.length < new Set(what).size)
    return chooseFrom(context, await openSource(context, tools, from), what);
  const offers = drafts.map(([name, edits]) =>
    newOffer(context, compose(edits.map(({ fields }) => fields)), {
      name,
      authors: edits.map(({ author }) => author),
    }),
  );
  const puts = drafts.flatMap(([, edits]) =>
    edits.map(({ key }) => settingPut(null, 'edits', key)),
  );
  return { source: localSource(context, node.env, offers), offers, warnings: [], puts };
}

function chooseFrom(context: OperationContext, source: Source, what: readonly string[]): Chosen {
  const view = nodeOf(context).envView();
  const ledger = ledgerOf(view);
  const there = source.context;
  const node = nodeOf(there ?? context);
  const selection = select(node, source.offers, what);
  const all: Fields = there === undefined ? new Map() : waitingOf(node.envView());
  const waiting = there === undefined || what.length === 0 ? all : waitingIn(node, selection);
  const mayPublish = there !== undefined && context.may('operator', source.name);
  const fresh = mayPublish && waiting.size > 0 ? [newOffer(there, waiting)] : [];
  const lacking = source.offers.filter(({ change }) => !isInEffect(view, change.id));
  const matching = lacking.filter(
    ({ change }) =>
      what.length === 0 || change.fields.keys().some((path) => isCovered(path, selection.paths)),
  );
  const news = [...matching.filter(({ change }) => !ledger.entries.has(change.id)), ...fresh];
  const wanted = withReturning(view, news, matching);
  const ids = new Set([
    ...selection.ids,
    ...wanted.flatMap(({ change }) => [change.id, ...change.includes]),
  ]);
  const published = lacking.filter(({ change }) => ids.has(change.id));
  const undone = lacking.filter(
    ({ change }) => undoneOf(view).has(change.id) && !ids.has(change.id),
  );
  const again = `trellis promote ${undone.map(({ change }) => change.name).join(' ')}`;
  const warnings = lacking.flatMap(({ change: { id, name } }) => {
    if (ids.has(id) && ledger.entries.has(id))
      return `${name} was reverted here, and is deployed again`;
    const paths = undoneOf(view).get(id);
    if (paths === undefined) return [];
    return `${name} was rolled back here in ${firstOf([...paths])}; deploy it again with \`${again}\``;
  });
  const skipped = matching.flatMap(({ change }) =>
    undoneOf(view).has(change.id) ? [] : change.name,
  );
  if (published.length + fresh.length === 0 && skipped.length > 0)
    warnings.push(
      `skipped ${listed(skipped)}, reverted here; deploy again with \`trellis promote ${skipped.join(' ')}\``,
    );
  if (waiting.size > 0 && !mayPublish)
    warnings.push(
      `${source.name} has unpublished fields, which only one of its operators can publish`,
    );
  const isPartial =
    published.length < lacking.length ||
    all.entries().some(([path, step]) => !mayPublish || !isSameValue(waiting.get(path), step));
  if (isPartial && published.length + fresh.length > 0)
    warnings.push(
      `${source.name} has other edits too, so this combination may not have run anywhere`,
    );
  const [offer] = fresh;
  return {
    source,
    offers: [...published, ...fresh],
    warnings,
    ...(there && offer && { publish: () => publish(there, offer) }),
  };
}

/** Adds the reverted changes that come back with the chosen ones, so that no field ends at a value in between. */
function withReturning(
  view: EnvView,
  chosen: readonly Offer[],
  all: readonly Offer[],
): readonly Offer[] {
  const fields = compose(chosen.map(({ change }) => renamed(change.fields, ledgerOf(view).sites)));
  const more = all.filter((offer) => !chosen.includes(offer) && returnsWith(view, offer, fields));
  return more.length === 0 ? chosen : withReturning(view, [...more, ...chosen], all);
}

/** Whether later changes bring back one that was reverted here. Otherwise it comes back only by name. */
function returnsWith(view: EnvView, { change }: Offer, later: Fields): boolean {
  const undone = undoneOf(view).get(change.id);
  // A field may have been set back as a hotfix, which a change of another field must not overwrite.
  if (undone !== undefined)
    return undone.values().some((path) => later.has(path) && snapshotOf(view).has(ownerOf(path)));
  const objectsIn = (fields: Fields): ReadonlySet<string> =>
    new Set([...fields.keys().map(ownerOf), ...servicesOf(view, fields)]);
  return !objectsIn(renamed(change.fields, ledgerOf(view).sites)).isDisjointFrom(objectsIn(later));
}

function permissionQuestions(
  context: OperationContext,
  offers: readonly Offer[],
): readonly Question[] {
  const node = nodeOf(context);
  const { operator } = sessionOf(context, 'promote');
  const authors = offers.flatMap((offer) => offer.authors);
  const isAuthor = node.envView().approvesChanges === true && authors.includes(operator);
  if (context.may('operator', node.env) && !isAuthor) return [];
  const text = isAuthor
    ? `${operator} is an author, and ${node.env} requires another operator`
    : `${operator} may not change ${node.env}`;
  const names = offers.map(({ change }) => change.name).join(' ');
  const who = firstOf(promotersOf(node, authors)) || 'an operator who is not an author';
  const todo = `${who} can finish with \`trellis promote ${names} --env ${node.env}\``;
  return [blocker(operator, text, todo)];
}

/** Leaves out the fields that a later change has already brought, and finds the earlier changes that were left out. */
function stepsOf(
  view: EnvView,
  { source, offers }: Chosen,
  sites: ReadonlyMap<string, string>,
): Required<Pick<Deployment, 'steps' | 'dependencyOf'>> {
  const all = [...new Set([...source.offers, ...offers])].map((offer) => ({
    name: offer.change.name,
    fields: localFields(view, offer.change.fields, sites),
    isChosen: offers.includes(offer),
    isHere: hasChange(ledgerOf(view), offer.change.id),
    undone: undoneOf(view).get(offer.change.id),
  }));
  const steps = all.flatMap(({ fields, isChosen, undone }, index) => {
    if (!isChosen) return [];
    if (undone !== undefined) {
      const images = [...undone].map((path) =>
        imagePathOf(path, fields.get(path)?.[1] ?? null, fields),
      );
      return where(fields, (path) => undone.has(path) || images.includes(path));
    }
    const later = all.slice(index + 1).filter(({ isHere }) => isHere);
    return where(fields, (path) => !later.some((one) => one.fields.has(path)));
  });
  const dependencyOf = (path: string): string | undefined => {
    const prefixes = new Set([path]);
    const first = all.findIndex(
      ({ isChosen, fields }) =>
        isChosen && (fields.has(path) || fields.keys().some((one) => isCovered(one, prefixes))),
    );
    const writer = all.slice(0, first).findLast(({ fields }) => fields.has(path));
    return writer?.isHere === false || writer?.undone?.has(path) ? writer.name : undefined;
  };
  return { steps, dependencyOf };
}

function rebuiltImages({ context, name }: Source, writes: Fields): readonly string[] {
  const there = context && snapshotOf(nodeOf(context).envView());
  return [...writes]
    .filter(([path, [, to]]) => isImagePath(path) && !equalLeaves(there?.get(path) ?? to, to))
    .map(
      ([path]) =>
        `${imageTitle(path)} has since been rebuilt in ${name}; the published image is deployed`,
    );
}

/** Records each change with the values that it replaces here, so that `change revert` restores exactly those. */
function entryPuts(
  view: EnvView,
  offers: readonly Offer[],
  steps: readonly Fields[],
  sites: ReadonlyMap<string, string>,
  merged: Merged,
): readonly LeafPut[] {
  const values = new Map(snapshotOf(view));
  const local = [...ownValues(view)];
  const skipped = new Set(merged.kept);
  return offers.flatMap((offer, index) => {
    // A change that was rolled back still has its record.
    if (undoneOf(view).has(offer.change.id)) return [];
    const step = steps[index]!;
    const before = new Map<string, LeafValue>();
    const kept: string[] = [];
    for (const [path, [from]] of merged.writes)
      if (step.get(ownerOf(path))?.[1] === null && !step.has(path)) before.set(path, from);
    for (const [path, [from, to]] of localFields(view, offer.change.fields, sites)) {
      const own = values.get(path) ?? null;
      const image = imagePathOf(path, own, values);
      if (!step.has(path) || isCovered(path, skipped)) {
        kept.push(path);
        continue;
      }
      if (!equalLeaves(own, from)) before.set(path, own);
      if (image !== null && !step.has(image) && values.has(image))
        before.set(image, values.get(image)!);
      values.set(path, to);
    }
    return entryPut({
      ...offerOf(offer),
      seq: ledgerOf(view).nextSeq + index,
      action: 'promoted',
      before: Object.fromEntries(before),
      kept,
      own: Object.fromEntries(
        local.filter(([path]) => step.has(path) || step.get(ownerOf(path))?.[1] === null),
      ),
      batch: ledgerOf(view).nextSeq,
    });
  });
}

const ignoredSet =
  '--set has no effect without a change set; use `trellis config set`, `trellis secret put` or `trellis service update`';

/** Handles a `promote` that has no fields left to write, and finishes an earlier one that was interrupted. */
async function resume(
  context: OperationContext,
  given: MergeParams,
  from: string,
  warnings: readonly string[],
): Promise<PromoteAnswer> {
  const node = nodeOf(context);
  const view = node.envView();
  const states = statesIn(node);
  const open = ledgerOf(view).active.filter(
    ({ action, change }) =>
      action === 'promoted' && !['deployed', 'reverted'].includes(states.get(change.id)!),
  );
  const isUnplanned = open.some(({ change }) => states.get(change.id) === 'saved');
  const proposal = isUnplanned && context.may('operator', node.env) ? proposePresent(node) : null;
  const { dryRun, timeoutMs, watchMs } = given;
  if (proposal?.isNews === true && !dryRun) await commit(context, proposal);
  const services = open.flatMap(({ change }) => servicesOf(view, change.fields));
  if (!dryRun && services.length > 0 && (given.wait || watchMs !== undefined))
    await waitForServices(context, { services, timeoutMs, watchMs: watchMs ?? watchMsDefault });
  return {
    from,
    to: node.env,
    changes: [],
    authors: [],
    fields: [],
    fieldCount: 0,
    stays: [],
    values: [],
    questions: [],
    warnings: Object.keys(given.set).length === 0 ? warnings : [...warnings, ignoredSet],
    digest: digestOf([]),
    plan: proposal?.isNews === true ? proposal.answer : null,
    hash: null,
    dryRun,
  };
}
