/** Differences between two descriptions of a service, in a few words for people: 'image demo/site:1 → :2', 'env LOG_LEVEL'. Pure. */
import { compareText } from '../../crdt/codec.ts';
import { imageWithoutTag } from '../../crdt/containers/image-name.ts';
import { fieldWords } from '../../crdt/kinds/object.ts';
import { firstOf } from '../../crdt/listed.ts';
import type { ImageEntry } from '../../crdt/model.ts';
import type { Service } from '../../crdt/objects.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import { givenNews } from './files/given-words.ts';

/** A description, with the image as the cluster holds it. */
export interface Version {
  readonly service: Service;
  /** Null: every host has its own, or gets it from a registry. */
  readonly image: Pick<ImageEntry, 'manifest'> | null;
}

const variablesNamedMax = 3;
const digestChars = 12;

/** Fields that say how much there is of a service, and where: changes of them replace no instance. */
const aroundIt: ReadonlySet<string> = new Set(
  'id name source role needs count placement relocatable isEnabled lease update window onIsolation runSince runAsked'.split(
    ' ',
  ),
);

/** Each completes 'site: '. Empty: both are made of the same. */
export function versionNews(before: Version, after: Version): readonly string[] {
  const fields = changedFields(before.service, after.service).filter(
    (field) => !aroundIt.has(field) && !['image', 'env', 'restarts', 'given'].includes(field),
  );
  const variables = changedFields(before.service.env, after.service.env);
  return [
    ...imageNews(before, after),
    ...(variables.length === 0 ? [] : [`env ${firstOf(variables, variablesNamedMax)}`]),
    ...givenNews(before.service.given, after.service.given),
    ...(fields.length === 0 ? [] : [fieldWords('service', fields)]),
    ...(before.service.restarts === after.service.restarts ? [] : ['restart']),
  ];
}

function imageNews({ service: was, image: held }: Version, { service, image }: Version): string[] {
  if (was.image !== service.image)
    return [`image ${shortImage(was.image)} → ${imageAfter(was.image, service.image)}`];
  const isAnew = image !== null && held !== null && image.manifest !== held.manifest;
  return isAnew ? [`image ${service.image} built anew`] : [];
}

/** ':2', 'demo/shop:2' where the former image has another name. */
function imageAfter(before: string, image: string): string {
  return imageWithoutTag(before) === imageWithoutTag(image) ? tagOf(image) : shortImage(image);
}

/** ':2' of 'demo/site:2', '@sha256:0123456789ab' of one that is named by its digest, and ':latest' of 'demo/site'. */
function tagOf(image: string): string {
  return shortImage(image).slice(imageWithoutTag(image).length) || ':latest';
}

function shortImage(image: string): string {
  const digest = /@\w+:[0-9a-f]+$/i.exec(image)?.[0] ?? '';
  const [algorithm = '', digits = ''] = digest.split(':');
  return digest === ''
    ? image
    : `${image.slice(0, -digest.length)}${algorithm}:${digits.slice(0, digestChars)}`;
}

/** The version of a service before a change: its tag, where that tells the two apart. */
export function formerName(former: Service, now: Service): string {
  return former.image === now.image ? 'the former version' : imageAfter(now.image, former.image);
}

/** The version after a change, likewise. */
export function laterName(former: Service, now: Service): string {
  return former.image === now.image ? 'the new version' : imageAfter(former.image, now.image);
}

/** Names of what differs, sorted. */
export function changedFields(before: object, after: object): string[] {
  const [was, is] = [before, after] as Readonly<Record<string, unknown>>[];
  return [...new Set([...Object.keys(before), ...Object.keys(after)])]
    .filter((name) => !isSameValue(was?.[name] ?? null, is?.[name] ?? null))
    .toSorted(compareText);
}
