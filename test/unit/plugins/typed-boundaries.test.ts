/** The type checker verifies the lines that expect an error. */
import { expect, expectTypeOf, test } from 'vitest';
import { z } from 'zod';
import { defineFact, readFact } from '../../../crdt/facts/topic.ts';
import { listOf, optional } from '../../../crdt/shapes.ts';
import {
  callOf,
  type Answers,
  type CallName,
  type TypedCall,
} from '../../../daemon/commands/call.ts';
import type { HostRow } from '../../../daemon/answers/host.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { command, section, typed } from '../../../daemon/commands/command.ts';
import { readOnlyAccess } from '../../../daemon/commands/flags.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';

const topic = defineFact(
  'example',
  z.object({ id: z.string(), ports: listOf(z.int()), note: optional(z.string()) }),
);

test('a call is typed by its command', () => {
  expect(callOf('host/ls', {})).toEqual({ group: 'host', command: 'ls', params: {} });
  expectTypeOf(callOf('host/ls', {})).toExtend<TypedCall<readonly HostRow[]>>();
  expectTypeOf<Exclude<CallName, keyof Answers>>().toBeNever();
  // @ts-expect-error: no such command
  callOf('host/list', {});
  // @ts-expect-error: no such parameter
  callOf('volume/rm', { names: [], dryrun: true });
  // @ts-expect-error: a required parameter is missing
  callOf('volume/rm', {});
});

test('a fact is typed and parsed by its shape', () => {
  const fact = readFact(topic, { id: 'a', ports: [80, 'x'], note: 7, newer: true });
  expect(fact).toEqual({ id: 'a', ports: [80] });
  expect(readFact(topic, { ports: [] })).toBeNull();
  // @ts-expect-error: no such field
  expect(fact?.newer).toBeUndefined();
  const publish: NodeApi['publishFact'] = () => {};
  // @ts-expect-error: a field has the wrong type
  publish(topic, { id: 1, ports: [] });
  // @ts-expect-error: not a defined topic
  publish('example', {});
});

test('a command without flags has only its own parameters', () => {
  const commands = section('looking', {
    'team ls': command({
      summary: '',
      ...readOnlyAccess,
      positionals: [{ name: 'PREFIX', param: 'prefix' }],
      answer: typed<null>(),
    }),
  });
  expect(commands['team ls'].call).toBe('team/ls');
  expectTypeOf<keyof ParamsOf<(typeof commands)['team ls']>>().toEqualTypeOf<'prefix' | 'env'>();
});
