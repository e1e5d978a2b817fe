/**
 * Adds a timestamp to edits that change a job. The timestamp identifies the run that the change triggers. It is part of
 * the configuration, so all hosts identify that run in the same way without having to communicate.
 */
import type { ObjectId } from '../../crdt/ids.ts';
import type { Edit, LeafPut, LeafReader, LeafValue } from '../../crdt/document/leaves.ts';
import { segmentsOf } from '../../crdt/document/leaves.ts';
import type { LeafSource } from '../../crdt/document/leaf-source.ts';
import type { Field } from '../../crdt/kinds/field.ts';
import { runOnce } from '../../crdt/kinds/run.ts';
import { serviceKind } from '../../crdt/kinds/service.ts';
import { imageLeafOf, manifestIn, parseImageKey } from '../../crdt/stored-images.ts';

const since = '/runSince';
const scheduleLeaves: readonly string[] = ['/run', '/timeZone', '/isEnabled'];

interface Document extends LeafSource {
  /** Returns the writes that would change a value. */
  differing(puts: readonly LeafPut[]): readonly LeafPut[];
}

/**
 * Updates the `runSince` timestamp of each job for which the edit triggers new runs: a run-once job whose container
 * settings or image change, or a scheduled job that is started or rescheduled.
 */
export function withRunTimestamps(edit: Edit, document: Document, wallMs: number): Edit {
  const after = new Map(edit.puts.map((put) => [`${put.object}${put.pointer}`, put.value]));
  const leaf: LeafReader['leaf'] = (object, pointer) => {
    const put = after.get(`${object}${pointer}`);
    return put === undefined ? document.leaf(object, pointer) : put;
  };
  const concerned = new Set<ObjectId>();
  for (const { object } of edit.puts)
    if (object !== 'names' && object !== 'settings' && leaf(object, '/run') !== null)
      concerned.add(object);
  const images = imagesIn(edit);
  if (images.size > 0)
    for (const object of document.objectIds())
      if (leaf(object, '/run') === runOnce && images.has(leaf(object, '/image')))
        concerned.add(object);
  if (concerned.size === 0) return edit;
  const changed = document.differing(edit.puts);
  const hasNewImage = (object: ObjectId): boolean => {
    const user = { image: String(leaf(object, '/image')), source: String(leaf(object, '/source')) };
    const was = imageLeafOf(user, (pointer) => document.leaf('settings', pointer));
    return (
      manifestIn(was) !== manifestIn(imageLeafOf(user, (pointer) => leaf('settings', pointer)))
    );
  };
  const timestamps = [...concerned].flatMap((object): LeafPut[] => {
    const isOnce = leaf(object, '/run') === runOnce;
    const isNew = changed.some(
      (put) =>
        put.object === object && (isOnce ? isWork(put) : scheduleLeaves.includes(put.pointer)),
    );
    if (!isNew && !(isOnce && hasNewImage(object))) return [];
    const previous = document.leaf(object, since);
    const next = typeof previous === 'number' ? previous + 1 : 0;
    // Always increase the timestamp, so that each change triggers its own run even if two happen within a second or the
    // clock is behind.
    return [{ object, pointer: since, value: Math.max(next, Math.floor(wallMs / 1_000)) }];
  });
  if (timestamps.length === 0) return edit;
  const own = new Set(timestamps.map(({ object }) => object));
  const others = edit.puts.filter(({ object, pointer }) => pointer !== since || !own.has(object));
  return { ...edit, puts: [...others, ...timestamps] };
}

function imagesIn({ puts }: Pick<Edit, 'puts'>): ReadonlySet<LeafValue> {
  return new Set(
    puts.flatMap(({ object, pointer }) => {
      const [group, key] = object === 'settings' ? segmentsOf(pointer) : [];
      return group === 'images' && key !== undefined ? [parseImageKey(key).reference] : [];
    }),
  );
}

function isWork({ pointer }: LeafPut): boolean {
  const [name = ''] = segmentsOf(pointer);
  const fields: Readonly<Record<string, Field>> = serviceKind.fields;
  return name === 'run' || (Object.hasOwn(fields, name) && fields[name]?.change === 'restart');
}
