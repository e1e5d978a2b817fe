import { effect } from '@preact/signals';
import { expect, test } from 'vitest';
import type { LiveMessage } from '../../../daemon/answers/live.ts';
import { store, applyMessage } from '../../../daemon/ui/data/store.ts';
import { Table } from '../../../daemon/ui/data/table.ts';

test('re-renders only the view of the row that changed', () => {
  const table = new Table<number>();
  table.take({ mail: 1, site: 1 }, [], true);
  const drawn: string[] = [];
  effect(() => void drawn.push(`mail ${table.row('mail')}`));
  effect(() => void drawn.push(`site ${table.row('site')}`));
  drawn.length = 0;
  table.take({ mail: 2 }, [], false);
  expect(drawn).toEqual(['mail 2']);
  expect(table.all()).toEqual([2, 1]);
});

test('removes rows that are listed as gone or missing from a full snapshot', () => {
  const table = new Table<number>();
  table.take({ a: 1, b: 2, c: 3 }, [], true);
  table.take({}, ['a'], false);
  expect(table.all()).toEqual([2, 3]);
  table.take({ b: 2, d: 4 }, [], true);
  expect(table.all()).toEqual([2, 4]);
  expect(table.row('c')).toBeUndefined();
});

test('updates the view of a missing row when the row appears or reappears', () => {
  const table = new Table<number>();
  const drawn: unknown[] = [];
  effect(() => void drawn.push(table.row('mail')));
  table.take({ site: 1 }, [], true);
  table.take({ mail: 1 }, [], false);
  table.take({}, ['mail'], false);
  table.take({ site: 1 }, [], true);
  table.take({ mail: 2 }, [], false);
  expect(drawn).toEqual([undefined, 1, undefined, 2]);
});

test('drops instances that disappeared during a disconnect, and keeps other rows', () => {
  const message = (instances: object, isWhole: boolean, set: object = {}) =>
    ({ mark: 'a.1', at: '', isWhole, set: { ...set, instances }, gone: {} }) as LiveMessage;
  applyMessage(
    message({ 'site-0/h1': {}, 'site-1/h2': {} }, true, { services: { site: {} } }),
    true,
  );
  applyMessage(message({ 'site-1/h3': {} }, false), false);
  const shown = () =>
    ['site-0/h1', 'site-1/h2', 'site-1/h3'].filter((id) => store.instances.row(id));
  expect(shown()).toEqual(['site-0/h1', 'site-1/h2', 'site-1/h3']);
  applyMessage(message({ 'site-0/h1': {}, 'site-1/h3': {} }, false), true);
  expect(shown()).toEqual(['site-0/h1', 'site-1/h3']);
  expect(store.services.row('site')).toBeDefined();
});
