/**
 * Summarizes the differences between two specs of a service for display, such as 'image demo/site:1 → :2' or 'env
 * LOG_LEVEL'. All functions in this module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import { imageWithoutTag } from '../../../crdt/containers/image-name.ts';
import { fieldTitles } from '../../../crdt/kinds/object.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { Service, ImageEntry } from '../../../crdt/objects.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { describeGivenChanges } from '../files/file-diff.ts';

/** A service spec together with the image that the cluster stores for it. */
export interface Version {
  readonly service: Service;
  /** The stored image, or null if each host uses a local image or pulls it from a registry. */
  readonly image: Pick<ImageEntry, 'manifest'> | null;
}

const variablesNamedMax = 3;
const digestChars = 12;

/** Fields that control a service's scale, placement and scheduling. Changing them does not replace any instance. */
const nonContainerFields: ReadonlySet<string> = new Set(
  'id name source role needs count placement relocatable isEnabled lease update window onIsolation runSince runAsked'.split(
    ' ',
  ),
);

const describedSeparately = ['image', 'env', 'restarts', 'given', 'dependencyRevisions'];

/** Lists the differences between two versions as short phrases. Empty if both produce the same containers. */
export function describeVersionChanges(before: Version, after: Version): readonly string[] {
  const fields = changedFields(before.service, after.service).filter(
    (field) => !nonContainerFields.has(field) && !describedSeparately.includes(field),
  );
  const variables = changedFields(before.service.env, after.service.env);
  return [
    ...describeImageChange(before, after),
    ...(variables.length === 0 ? [] : [`env ${firstOf(variables, variablesNamedMax)}`]),
    ...describeGivenChanges(before.service.given, after.service.given),
    ...(fields.length === 0 ? [] : [fieldTitles('service', fields)]),
    ...(isRestarted(before.service, after.service) ? ['restart'] : []),
  ];
}

function isRestarted(before: Service, after: Service): boolean {
  const [was, is] = [before.dependencyRevisions, after.dependencyRevisions];
  return before.restarts !== after.restarts || (is !== undefined && was !== is);
}

export function isOtherImage(before: Version, after: Version): boolean {
  return describeImageChange(before, after).length > 0;
}

function describeImageChange(
  { service: was, image: held }: Version,
  { service, image }: Version,
): string[] {
  if (was.image !== service.image)
    return [`image ${shortImage(was.image)} → ${imageAfter(was.image, service.image)}`];
  const isRebuilt = image !== null && held !== null && image.manifest !== held.manifest;
  return isRebuilt ? [`image ${service.image} rebuilt`] : [];
}

/**
 * Abbreviates an image to its tag (':2'), or keeps the full name ('demo/shop:2') if the previous image had a different
 * name.
 */
function imageAfter(before: string, image: string): string {
  return imageWithoutTag(before) === imageWithoutTag(image) ? tagOf(image) : shortImage(image);
}

/**
 * Returns an image's tag (':2' for 'demo/site:2'), its shortened digest ('@sha256:0123456789ab'), or ':latest' if it
 * has neither.
 */
function tagOf(image: string): string {
  return shortImage(image).slice(imageWithoutTag(image).length) || ':latest';
}

function shortImage(image: string): string {
  return image.replace(/(?<=@\w+:)[0-9a-f]+$/i, (digits) => digits.slice(0, digestChars));
}

export function previousVersionName(previous: Service, now: Service): string {
  return previous.image === now.image
    ? 'the previous version'
    : imageAfter(now.image, previous.image);
}

export function newVersionName(previous: Service, now: Service): string {
  return previous.image === now.image ? 'the new version' : imageAfter(previous.image, now.image);
}

export function changedFields(before: object, after: object): string[] {
  const [was, is] = [before, after] as Readonly<Record<string, unknown>>[];
  return [...new Set([...Object.keys(before), ...Object.keys(after)])]
    .filter((name) => !isSameValue(was?.[name] ?? null, is?.[name] ?? null))
    .toSorted(compareText);
}
