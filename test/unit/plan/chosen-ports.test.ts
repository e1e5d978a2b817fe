/** Tests published ports that fall within the cluster port range, as the ports of some game servers do. */
import { expect, test } from 'vitest';
import { applyEdits } from '../../../crdt/file/apply-file.ts';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import { levelOfPuts } from '../../../crdt/levels.ts';
import { buildEnvView } from '../../../crdt/view.ts';
import { idMaker, MemoryDocument } from '../../property/plan/arbitraries.ts';

const newId = idMaker();

function apply(doc: MemoryDocument, source: string, services: object) {
  const text = JSON.stringify({ apiVersion: 'trellis/v1', services });
  const parsed = parseDesiredFile(text, source);
  if ('errors' in parsed) throw new Error(JSON.stringify(parsed.errors));
  const current = { view: buildEnvView('prod', doc), reader: doc };
  const options = { prune: false, overwrite: false };
  const { edit } = applyEdits({
    file: parsed.ok,
    source,
    current,
    lastApplied: null,
    options,
    newId,
  });
  doc.put(edit.puts);
  return edit.puts;
}

const game = (host: number) => ({
  role: 'web',
  image: 'demo/game:1',
  ports: [{ name: 'play', container: 25_565, host }],
});
const site = { role: 'web', image: 'demo/site:1', ports: [{ name: 'http', container: 80 }] };

test('uses a published port as its own cluster port, and reassigns the service that had that number', () => {
  const doc = new MemoryDocument();
  apply(doc, 'site', { site });
  const had = buildEnvView('prod', doc).numbers.get('site/http') ?? 0;
  expect(had).toBeGreaterThanOrEqual(20_000);
  apply(doc, 'game', { game: game(had) });
  const { numbers, problems } = buildEnvView('prod', doc);
  expect(numbers.get('game/play')).toBe(had);
  expect(numbers.get('site/http')).not.toBe(had);
  expect(problems).toEqual([]);
  apply(doc, 'site', { site });
  expect(buildEnvView('prod', doc).numbers).toEqual(numbers);
});

test('requires feature level 4 for a published port in the cluster port range', () => {
  const doc = new MemoryDocument();
  expect(levelOfPuts(apply(doc, 'a', { a: game(8_080) }), doc)).toBeNull();
  expect(levelOfPuts(apply(doc, 'b', { b: game(25_565) }), doc)).toMatchObject({
    level: 4,
    field: 'service b: /ports/play/host',
  });
  const { services } = buildEnvView('prod', doc);
  expect([services.get('a')?.needs, services.get('b')?.needs]).toEqual([undefined, 4]);
});
