/** Copies an environment's definitions to a new one, for `env create --before`. */
import { applyEdits } from '../../../crdt/file/apply-file.ts';
import { count, firstOf } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { nodeOf, sessionOf } from '../../../daemon/operations/operation.ts';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { difference, isLocal, snapshotOf, where, type Fields } from '../model/fields.ts';
import { ledgerOf } from '../model/ledger.ts';
import { merge } from '../model/merge.ts';
import { ownerOf } from '../model/paths.ts';
import { entryPut } from '../model/records.ts';
import { MergedFile } from './merged-file.ts';
import { newOffer, publish } from './publish.ts';
import { envDoc } from '../../../daemon/node-api.ts';
import { completeImagePuts } from '../../../daemon/operations/images/image-config.ts';
import { editAndPlan } from '../../../daemon/operations/planning/planning.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';
import { localFields } from '../model/images.ts';

/** Missing values do not stop the copy, because the new environment has no hosts yet. Returns notes for the operator. */
export async function seedEnvironment(
  context: OperationContext,
  from: string,
): Promise<readonly string[]> {
  const [node, there] = [nodeOf(context), context.at(from)];
  const [view, original] = [node.envView(), nodeOf(there).envView()];
  const { fields, left } = copiedFields(original);
  const steps = [localFields(view, fields, new Map())];
  const { writes } = merge({ target: snapshotOf(view), steps, take: new Set(), keep: new Set() });
  const notes: string[] = [];
  if (left.size > 0)
    notes.push(
      `not copied, because they need their own domain or variables: ${firstOf([...left], 10)}; apply them with --env ${node.env}`,
    );
  if (writes.size === 0) return notes;
  const newId = objectIds(context, node);
  const objects = new MergedFile(view, writes, {}, newId);
  const files = objects.files(from);
  const current = { view, reader: node.reader(envDoc(node)) };
  const { edit } = applyEdits({
    ...files,
    source: from,
    current,
    lastApplied: null,
    options: { prune: false, overwrite: false },
    newId,
  });
  const offer = newOffer(there, writes, { authors: [sessionOf(context, 'env create').operator] });
  await publish(there, offer);
  const images = objects.puts.filter(({ pointer }) => pointer.startsWith('/images/'));
  const entry = entryPut({ ...offer, seq: ledgerOf(view).nextSeq, action: 'promoted' });
  // A job would repeat the other environment's work, such as sending invoices, as soon as a host joins.
  const stopped = files.file.services.flatMap(({ name, run }) =>
    run !== undefined || original.services.get(name)?.isEnabled === false ? name : [],
  );
  const puts = [
    ...edit.puts,
    ...objects.puts,
    ...stopped.map((name) => ({
      object: newId('service', name),
      pointer: '/isEnabled',
      value: false,
    })),
    ...(await completeImagePuts(context, images)),
    entry,
  ];
  await editAndPlan(
    context,
    { wait: false, timeoutMs: 0 },
    { message: `copy definitions from ${from}`, puts },
  );
  if (stopped.length > 0)
    notes.push(
      `copied as stopped, because they are jobs or are stopped in ${from}: ${firstOf(stopped, 10)}; start one with \`trellis service start NAME --env ${node.env}\``,
    );
  const missing = objects
    .values()
    .rows.flatMap(({ name, state }) => (['missing', 'generated'].includes(state) ? name : []));
  if (missing.length > 0)
    notes.push(
      `${node.env} has no value for ${firstOf(missing, 10)}; set them with \`trellis config set\` or \`trellis secret put\`, or apply their file`,
    );
  return [`copied ${count(files.file.services.length, 'service')} from ${from}`, ...notes];
}

/** Returns the fields to copy, and the projects and objects that are left out. */
function copiedFields(original: EnvView): { fields: Fields; left: ReadonlySet<string> } {
  const snapshot = snapshotOf(original);
  // A project cannot start without its own variables, nor a site without its own domain.
  const unitOf = (path: string): string => {
    const source = String(snapshot.get(`${ownerOf(path)}/source`));
    return projectOf(original, source).storage === null ? ownerOf(path) : `project ${source}`;
  };
  const left = new Set(
    [...snapshot].flatMap(([path, value]) =>
      isLocal(value) ? unitOf(path) : path.startsWith('sites/') ? ownerOf(path) : [],
    ),
  );
  const isCopied = (path: string): boolean => !left.has(unitOf(path)) && !left.has(ownerOf(path));
  return { fields: where(difference(new Map(), snapshot), isCopied), left };
}
