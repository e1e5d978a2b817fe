/** Records and reports the host, directory and profiles with which a project was last applied. */
import { imageWithoutTag } from '../../../crdt/containers/image-name.ts';
import { levelOfPuts, firstLevel } from '../../../crdt/levels.ts';
import { equalLeaves, type LeafPut, type LeafValue } from '../../../crdt/document/leaves.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import {
  originOf,
  originPointer,
  namesIn,
  profilesPointer,
  secretChoicesPointer,
  volumeNamesPointer,
} from '../../../crdt/file/project-origin.ts';
import { ownerOf } from '../../../crdt/projects/project.ts';
import { hostNames } from '../../member/host-names.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import type { ProjectGround } from '../../answers/project.ts';
import type { FormerProject } from '../../answers/apply.ts';
import { overlay } from '../planning/plan-after.ts';

export interface ProjectOrigin {
  /** The directory on this host from which a project is applied. */
  readonly directory?: string | undefined;
  /** The Compose profiles to enable for the project. If omitted, the profiles are unchanged. */
  readonly profiles?: readonly string[] | undefined;
  /** The `--secret` and `--plain` flags for the project to remember. If omitted, they are unchanged. */
  readonly secretChoices?: readonly string[] | undefined;
  readonly volumeNames?: readonly string[] | undefined;
}

/**
 * Builds the field writes that record from which host and directory, and with which Compose profiles, a project was
 * applied. Skips unchanged values and those that the environment's feature level does not support. `after` is the
 * configuration after `puts`.
 */
export function originPuts(
  node: NodeApi,
  project: ProjectOrigin & { readonly source: string },
  { after, puts }: { readonly after: EnvView; readonly puts: readonly LeafPut[] },
): readonly LeafPut[] {
  const storage = after.storage.get(project.source);
  if (storage === undefined) return [];
  const reader = overlay(node.reader(envDoc(node)), node.envView(), puts);
  const { directory, profiles, secretChoices, volumeNames } = project;
  const origin = directory === undefined ? null : [node.self.host, directory];
  const wanted: readonly (readonly [pointer: string, value: LeafValue | undefined])[] = [
    [originPointer, origin ?? undefined],
    [profilesPointer, profiles?.length === 0 ? null : profiles],
    [secretChoicesPointer, secretChoices?.length === 0 ? null : secretChoices],
    [volumeNamesPointer, volumeNames?.length === 0 ? null : volumeNames],
  ];
  return wanted.flatMap(([pointer, value]) => {
    if (value === undefined || equalLeaves(reader.leaf(storage.id, pointer), value)) return [];
    const put = { object: storage.id, pointer, value };
    const level = levelOfPuts([put], reader)?.level ?? firstLevel;
    return level > (after.needs ?? firstLevel) ? [] : [put];
  });
}

export function originRow(
  node: NodeApi,
  storage: Storage,
): Pick<NonNullable<ProjectGround['project']>, 'origin' | 'profiles' | 'secretChoices' | 'images'> {
  const { id } = storage;
  const reader = node.reader(envDoc(node));
  const profiles = namesIn(reader.leaf(id, profilesPointer));
  const secretChoices = namesIn(reader.leaf(id, secretChoicesPointer));
  const kept = {
    images: imagesOf(node, storage),
    ...(profiles.length === 0 ? {} : { profiles }),
    ...(secretChoices.length === 0 ? {} : { secretChoices }),
  };
  const origin = originOf(reader.leaf(id, originPointer));
  if (origin === null) return kept;
  const { host, directory } = origin;
  const name = hostNames(node).get(host) ?? 'a former member';
  return { ...kept, origin: { host: name, isSelf: host === node.self.host, directory } };
}

/** Returns a project's images without their tags, keyed by the service names in its file. */
function imagesOf(node: NodeApi, storage: Storage): Readonly<Record<string, string>> {
  const own = ownerOf(node.envView(), storage).services;
  const plain = (text: string): string => text.replace(`${storage.name}-`, '');
  return Object.fromEntries(
    own.map((service) => [plain(service.name), plain(imageWithoutTag(service.image))]),
  );
}

/** Returns the projects that were last applied from a directory on this host, or else on the other hosts. */
export function projectsFrom(node: NodeApi, { isSelf }: { isSelf: boolean }): FormerProject[] {
  const { storage } = node.envView();
  const reader = node.reader(envDoc(node));
  return [...storage.values()].flatMap((one) => {
    const origin = originOf(reader.leaf(one.id, originPointer));
    if (origin === null || (origin.host === node.self.host) !== isSelf) return [];
    const images = imagesOf(node, one);
    return [{ name: one.name, directory: origin.directory, services: Object.keys(images), images }];
  });
}
