/** Derives the state of an environment's changes from its configuration and its active plan. */
import { equalLeaves } from '../../../crdt/document/leaves.ts';
import { listedIn, objectKinds, tableOf, type ObjectLists } from '../../../crdt/kinds/kinds.ts';
import { listed } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { ChangeState } from '../answers.ts';
import {
  snapshotOf,
  where,
  type Fields,
  type Snapshot,
  difference,
  imagePathIn,
} from '../model/fields.ts';
import { ledgerOf } from '../model/ledger.ts';
import { objectPath, ownerOf } from '../model/paths.ts';
import type { Offer } from '../model/records.ts';
import { undoneOf } from '../model/undone.ts';
import type { ImageEntry, Service } from '../../../crdt/objects.ts';
import type { ConfigFile } from '../../../crdt/files/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { activeRollouts } from '../../../daemon/health/services/rollout-progress.ts';
import { imageKey, imageOf } from '../../../crdt/stored-images.ts';
import { imageTagOf } from '../../../crdt/projects/image-tags.ts';
import { localFields, localImagePaths } from '../model/images.ts';
import { definedFields } from '../../../daemon/base/defined.ts';

/** From worst to best. A change has the worst state of its parts. */
const ranking: readonly ChangeState[] = ['reverted', 'failed', 'saved', 'deploying', 'deployed'];

function worst(states: readonly (ChangeState | undefined)[]): ChangeState {
  return ranking.find((state) => states.includes(state)) ?? 'deployed';
}

/** Returns the paths that make up a service's containers: the service, its image and its files. */
function partsOf(view: EnvView, service: Service): readonly string[] {
  const { name, files = [] } = service;
  return [
    objectPath('service', name),
    imagePathIn(view, service),
    ...files.map(({ file }) => objectPath('file', file)),
  ];
}

export function servicesOf(view: EnvView, fields: Fields): readonly string[] {
  const owners = new Set(fields.keys().flatMap(localImagePaths(view, fields)).map(ownerOf));
  return [...view.services.values()].flatMap((service) =>
    partsOf(view, service).some((path) => owners.has(path)) ? service.name : [],
  );
}

/** Returns the fields that rollouts are bringing to their services, or failed to. */
export function rolloutFields(node: NodeApi): ReadonlyMap<string, 'failed' | 'deploying'> {
  const view = node.envView();
  const found = new Map<string, 'failed' | 'deploying'>();
  const rollouts = new Map(node.committedPlan()?.inputs.changes?.map((one) => [one.service, one]));
  for (const [name, { state }] of activeRollouts(node)) {
    const service = view.services.get(name);
    const rollout = service && rollouts.get(service.id);
    if (service === undefined || rollout === undefined || state === 'done') continue;
    const { former, formerImage, isFirst } = rollout;
    const files = (service.files ?? []).flatMap(({ file }) => view.configFiles.get(file) ?? []);
    const formerFiles = files.flatMap((file) =>
      (former.given?.files ?? [])
        .filter((one) => one.name === file.name)
        .map((one) => ({ ...file, ...one })),
    );
    const snapshotWith = (version: Service, configFiles: ConfigFile[], image?: ImageEntry | null) =>
      snapshotOfLists(view, {
        services: [version],
        configFiles,
        images: image ? [{ ...image, ...definedFields(imageTagOf(view, version)) }] : [],
      });
    const before = isFirst ? new Map() : snapshotWith(former, formerFiles, formerImage);
    const after = snapshotWith(service, files, imageOf(service, view.images));
    for (const path of difference(before, after).keys())
      found.set(path, state === 'back' || state === 'halted' ? 'failed' : 'deploying');
  }
  return found;
}

function snapshotOfLists(
  view: EnvView,
  { images = [], ...lists }: Partial<ObjectLists> & Pick<PlanInputs, 'images'> = {},
): Snapshot {
  const sections = objectKinds.map((kind): [string, unknown] => [
    tableOf(kind).section,
    new Map(listedIn(lists, kind).map((one) => [one.name, one])),
  ]);
  return snapshotOf({
    ...view,
    ...Object.fromEntries(sections),
    images: new Map(images.map((one) => [imageKey(one), one])),
  });
}

/** Returns a function that gives the state of fields that have been written in an environment. */
export function stateFinder(node: NodeApi): (fields: Fields) => ChangeState {
  const view = node.envView();
  const rolling = rolloutFields(node);
  const planned = snapshotOfLists(view, node.committedPlan()?.inputs);
  const next = snapshotOfLists(view, node.planInputs());
  const stateOf = (path: string): ChangeState | undefined =>
    equalLeaves(planned.get(path) ?? null, next.get(path) ?? null) ? rolling.get(path) : 'saved';
  return (fields) => {
    const current = where(fields, (path, [, to]) =>
      equalLeaves(snapshotOf(view).get(path) ?? null, to),
    );
    return worst([...current.keys()].map(stateOf));
  };
}

export function statesIn(
  node: NodeApi,
  stateOf = stateFinder(node),
): ReadonlyMap<string, ChangeState> {
  const { entries, sites } = ledgerOf(node.envView());
  const own = new Map<string, ChangeState>();
  // A failure is attributed to the newest change of its object, and not also to the one that created the object.
  const blamed = new Set<string>();
  for (const [id, { action, change }] of [...entries].toReversed()) {
    const fields = where(
      localFields(node.envView(), change.fields, sites),
      (path) => !blamed.has(ownerOf(path)),
    );
    const state = action === 'reverted' ? action : stateOf(fields);
    // Rolling back one service must not hide that another one is still failing.
    own.set(id, state === 'deployed' && undoneOf(node.envView()).has(id) ? 'reverted' : state);
    if (own.get(id) === 'failed') for (const path of fields.keys()) blamed.add(ownerOf(path));
  }
  return new Map(
    [...entries].map(([id, { change }]) => [
      id,
      worst([id, ...change.includes].map((one) => own.get(one))),
    ]),
  );
}

/** Warns of earlier changes whose rollout has failed here, unless the offers change their services again. */
export function failureWarnings(node: NodeApi, offers: readonly Offer[]): readonly string[] {
  const view = node.envView();
  const states = statesIn(node);
  const changed = new Set(offers.flatMap(({ change }) => servicesOf(view, change.fields)));
  const rolling = rolloutFields(node);
  return ledgerOf(view).active.flatMap(({ change: { id, name, fields } }) => {
    const failed = where(fields, (path) => rolling.get(path) === 'failed');
    const left = servicesOf(view, failed).filter((one) => !changed.has(one));
    return states.get(id) === 'failed' && left.length > 0
      ? `the rollout of ${name} has failed here for ${listed(left)}; fix it, or run \`trellis change revert ${name} --env ${node.env}\``
      : [];
  });
}
