/**
 * Paths name fields independently of an environment: 'services/shop/image' is a field, 'services/shop' is the existence
 * of the service, and 'images/demo/shop:4' is the content of an image. A project has its own version of a tag, so
 * the image of one of its services is 'serviceImages/shop-web/demo/shop:4'.
 */
import { pointerOf, segmentsOf, type LeafValue } from '../../../crdt/document/leaves.ts';
import type { Promotion } from '../../../crdt/kinds/field.ts';
import { objectKinds, sectionInFile, tableOf, type ObjectKind } from '../../../crdt/kinds/kinds.ts';
import { isFileLeaf } from '../../../crdt/kinds/object.ts';

export interface FieldPlace {
  readonly kind: ObjectKind;
  readonly name: string;
  /** The field's pointer within the object, or '' for the object itself. */
  readonly pointer: string;
}

export function imagePath(reference: string, service?: string): string {
  return service === undefined ? `images/${reference}` : `serviceImages/${service}/${reference}`;
}

export function isImagePath(path: string): boolean {
  return path.startsWith('images/') || path.startsWith('serviceImages/');
}

/** Returns null for a path that is not an image's. */
export function parseImagePath(path: string): { reference: string; service?: string } | null {
  if (!isImagePath(path)) return null;
  const [section, ...rest] = path.split('/');
  return section === 'images'
    ? { reference: rest.join('/') }
    : { reference: rest.slice(1).join('/'), service: rest[0]! };
}

/** Names the image of a path for people, as 'demo/shop:4' or 'demo/shop:4 of shop-web'. */
export function imageTitle(path: string): string {
  const { reference, service } = parseImagePath(path)!;
  return service === undefined ? reference : `${reference} of ${service}`;
}

const kindsBySection = new Map(objectKinds.map((kind) => [sectionInFile(kind), kind]));
const fieldsByLeaf = new Map(
  objectKinds.map((kind) => [
    kind,
    new Map(Object.entries(tableOf(kind).fields).map(([key, one]) => [one.leaf ?? key, one])),
  ]),
);
const promotedKinds = new Set(
  objectKinds.filter((kind) =>
    Object.values(tableOf(kind).fields).some(({ promotion }) => promotion !== 'stays'),
  ),
);

export function objectPath(kind: ObjectKind, name: string): string {
  return sectionInFile(kind) + pointerOf(name);
}

export function ownerOf(path: string): string {
  const end = path.indexOf('/', path.indexOf('/') + 1);
  return end < 0 || isImagePath(path) ? path : path.slice(0, end);
}

/** Returns null for an image, and for a kind that this release does not know. */
export function placeOf(path: string): FieldPlace | null {
  const owner = ownerOf(path);
  const [section = '', name] = segmentsOf(`/${owner}`);
  const kind = kindsBySection.get(section);
  if (kind === undefined || name === undefined) return null;
  return { kind, name, pointer: path.slice(owner.length) };
}

export function promotionOf(path: string, value: LeafValue = null): Promotion {
  if (isImagePath(path)) return 'travels';
  const place = placeOf(path);
  return place === null ? 'stays' : leafPromotion(place.kind, place.pointer, value);
}

export function leafPromotion(kind: ObjectKind, pointer: string, value: LeafValue): Promotion {
  if (!promotedKinds.has(kind)) return 'stays';
  if (pointer === '') return 'travels';
  if (pointer === '/source') return 'initial';
  const rule = fieldsByLeaf.get(kind)?.get(pointer.split('/', 2)[1] ?? '')?.promotion;
  if (rule === undefined || !isFileLeaf(kind, pointer)) return 'stays';
  return typeof rule === 'function' ? rule(value) : rule;
}

/** Whether every change of the field is promoted, and not just its first value. */
export function travels(path: string): boolean {
  return ['travels', 'local'].includes(promotionOf(path));
}

/** Whether a set contains the path or one of its parents, such as 'services/shop/env' or 'services/shop'. */
export function isCovered(path: string, prefixes: ReadonlySet<string>): boolean {
  for (let end = path.length; end > 0 && prefixes.size > 0; end = path.lastIndexOf('/', end - 1))
    if (prefixes.has(path.slice(0, end))) return true;
  return false;
}
