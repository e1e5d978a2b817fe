/** `trellis change ls`, `show`, `publish` and `rm`. */
import { ClusterError } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import type { ChangeDetails, ChangeList, ListedChange, PublishAnswer } from '../answers.ts';
import { laterOf, previousName, previousOf } from '../chain.ts';
import commands from '../commands.ts';
import { formatChangeFile } from '../model/change-file.ts';
import { fieldRows } from '../model/display.ts';
import { compose, snapshotOf, type Fields } from '../model/fields.ts';
import { baselineOf, ledgerOf, openEditsOf, waitingOf } from '../model/ledger.ts';
import { settingPut, type Entry } from '../model/records.ts';
import { describeFields } from './diff.ts';
import { newOffer, promotersOf, publish, refuseTakenName } from './publish.ts';
import { findOffer, select, waitingIn } from './select.ts';
import { stateFinder, statesIn } from './states.ts';
import { isoTime } from '../../../daemon/base/format-time.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { editDocument } from '../../../daemon/operations/edit-document.ts';
import { forbidden, mayView } from '../../../daemon/operations/environments/access.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { notFound } from '../../../daemon/base/only-match.ts';

const unpublished = '(unpublished)';

export const changeOperations: readonly Operation[] = [
  handle(commands['change ls'], (context, given) => list(context, given.max)),
  handle(commands['change show'], show),
  handle(commands['change publish'], publishNamed),
  handle(commands['change rm'], (context, { name }) => {
    const node = nodeOf(context);
    const edits = openEditsOf(node.envView()).get(name);
    if (edits === undefined) {
      refuseTakenName(node, name, `undo it with \`trellis change revert ${name}\``);
      throw notFound('draft or label', name, 'trellis change ls');
    }
    const puts = edits.map(({ key }) => settingPut(null, 'edits', key));
    return editDocument(context, { message: `remove change set ${name}`, puts });
  }),
];

/** Returns the environments of the chain that the caller may see, or only the caller's if it is not in the chain. */
function visible(context: OperationContext): readonly NodeApi[] {
  const node = nodeOf(context);
  const names = node.chain().includes(node.env) ? node.chain() : [node.env];
  return names
    .filter((env) => node.environments().includes(env) && mayView(context, env))
    .map((env) => node.at(env));
}

function list(context: OperationContext, max: number): ChangeList {
  const nodes = visible(context).map((node) => {
    const stateOf = stateFinder(node);
    const { env, past } = node;
    return { env, past, view: node.envView(), stateOf, states: statesIn(node, stateOf) };
  });
  const open = nodes.flatMap(({ env, view, stateOf }) => {
    const row = (
      name: string,
      type: ListedChange['type'],
      fields: Fields,
      authors: readonly string[],
    ): ListedChange => ({
      name,
      id: null,
      type,
      origin: env,
      authors: [...new Set(authors)].toSorted(),
      at: null,
      fieldCount: fieldRows(fields).fieldCount,
      includes: [],
      states: { [env]: type === 'draft' ? 'pending' : stateOf(fields) },
    });
    const named = [...openEditsOf(view)].map(([name, edits]) =>
      row(
        name,
        edits[0]!.isDraft ? 'draft' : 'label',
        compose(edits.map(({ fields }) => fields)),
        edits.map(({ author }) => author),
      ),
    );
    return waitingOf(view).size === 0
      ? named
      : [row(unpublished, 'waiting', waitingOf(view), []), ...named];
  });
  const entries = new Map(readableEntries(context).map((entry) => [entry.change.id, entry]));
  const published = [...entries.values()]
    .toReversed()
    .toSorted((a, b) => b.publishedMs - a.publishedMs)
    .slice(0, max)
    .map(
      ({ change: { id, name, fields, includes }, origin, authors, publishedMs }): ListedChange => ({
        name,
        id,
        type: 'published',
        origin,
        authors,
        at: isoTime(publishedMs),
        fieldCount: fieldRows(fields).fieldCount,
        includes: includes.map((one) => entries.get(one)?.change.name ?? one),
        states: Object.fromEntries(
          nodes.map(({ env, states }) => [env, states.get(id) ?? 'pending']),
        ),
      }),
    );
  return {
    env: nodeOf(context).env,
    revision: `${entries.size} ${nodes.map(({ past }) => past.edits().length).join(' ')}`,
    environments: nodes.map(({ env }) => env),
    previous: previousName(nodeOf(context)),
    changes: [...open, ...published],
  };
}

/** What the previous environment has published is offered to this one, so it needs no permission there. */
function readableEntries(
  context: OperationContext,
): readonly (Entry & { readonly isHidden: boolean; readonly node: NodeApi })[] {
  const previous = previousOf(nodeOf(context));
  return [...new Set([...visible(context), ...(previous === null ? [] : [previous])])].flatMap(
    (node) => {
      const isHidden =
        context.at(node.env).isViewer === true && (node !== previous || context.isViewer === true);
      return [...ledgerOf(node.envView()).entries.values()].map((entry) => ({
        ...entry,
        isHidden,
        node,
      }));
    },
  );
}

async function show(
  context: OperationContext,
  { name, format }: ParamsOf<(typeof commands)['change show']>,
): Promise<ChangeDetails> {
  const node = nodeOf(context);
  const entries = readableEntries(context).toSorted(
    (a, b) => Number(a.isHidden) - Number(b.isHidden),
  );
  const entry = name === undefined ? undefined : findOffer(entries, name);
  if (entry === undefined) {
    const home = [node, ...visible(context)].find(
      (one) => name === undefined || openEditsOf(one.envView()).has(name),
    );
    if (home === undefined) throw notFound('change set', name!, 'trellis change ls');
    if (format !== undefined)
      throw new ClusterError('CONFLICT', {
        reason: 'only a published change set can be written as a file',
        todo: `run \`trellis change publish ${name ?? 'NAME'}\` first`,
      });
    const edits = openEditsOf(home.envView()).get(name ?? '');
    const fields =
      edits === undefined ? waitingOf(home.envView()) : compose(edits.map((edit) => edit.fields));
    return {
      name: name ?? unpublished,
      id: null,
      ...(await describeFields(snapshotOf(home.envView()), fields, context.at(home.env).isViewer)),
    };
  }
  const { change, isHidden } = entry;
  const included = change.includes.flatMap((id) => findOffer(entries, id)?.change ?? []);
  // The caller may have no access to that environment's unpublished fields.
  const base = baselineOf(entry.node.envView());
  const fields = compose([...included, change].map((one) => one.fields));
  const described = await describeFields(base, fields, isHidden);
  const details = { name: change.name, id: change.id, ...described };
  if (format === undefined) return details;
  if (isHidden) throw forbidden(context, 'export a change set, which may contain passwords');
  return { ...details, text: formatChangeFile(change, included, format) };
}

async function publishNamed(
  context: OperationContext,
  { name, what, dryRun, ifChanged }: ParamsOf<(typeof commands)['change publish']>,
): Promise<PublishAnswer> {
  const node = nodeOf(context);
  const view = node.envView();
  if (!ifChanged) refuseTakenName(node, name);
  const { active } = ledgerOf(view);
  const words = openEditsOf(view).has(name) ? [name, ...what] : what;
  const selection = select(node, active, words);
  const fields = words.length === 0 ? waitingOf(view) : waitingIn(node, selection);
  const included = active.filter(({ change }) => selection.ids.has(change.id));
  const isEmpty = fields.size + included.length === 0;
  if (isEmpty && ifChanged) return { name, id: null, ...fieldRows(fields), next: null, dryRun };
  if (isEmpty)
    throw new ClusterError('CONFLICT', {
      reason: `there is nothing to publish in ${node.env}`,
      todo: 'see `trellis change ls` for what is already published',
    });
  const offer = newOffer(context, fields, {
    name,
    includes: included.map(({ change }) => change.id),
  });
  if (!dryRun) await publish(context, offer);
  const [target] = laterOf(node);
  const all = [...included, offer];
  const authors = all.flatMap((one) => one.authors);
  const next = target ? { env: target.env, operators: promotersOf(target, authors) } : null;
  return {
    name,
    id: offer.change.id,
    ...(await describeFields(snapshotOf(view), compose(all.map(({ change }) => change.fields)))),
    next,
    dryRun,
  };
}
