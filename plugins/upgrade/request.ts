/** Reads and writes the upgrade request, which names the hosts in order and the build for each. */
import { z } from 'zod';
import { createHash } from 'node:crypto';
import type { EnvView } from '../../crdt/model.ts';
import { hashPattern, buildShape } from './builds.ts';
import { approvedPointer, requestPointer } from './schema.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import {
  textOrEmpty,
  numberOrZero,
  flagOrFalse,
  optional,
  orNull,
  parseAs,
  type Parsed,
} from '../../crdt/shapes.ts';
import { isApprovalOn } from '../../daemon/operations/planning/approval.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

/** `blob` is the hash of the bundle's archive. A rollback omits it, and uses the build that the host has kept. */
const targetShape = buildShape.extend({ blob: optional(z.string().regex(hashPattern)) });
export type Target = Parsed<typeof targetShape>;

export interface Request {
  /** The time of the request, which is always later than that of the request before it. */
  readonly atMs: number;
  readonly operator: string;
  readonly isRollback: boolean;
  readonly observeMs: number;
  /** The build for each host ID, in the order of the hosts' turns. */
  readonly targets: ReadonlyMap<string, Target>;
}

export interface Upgrade extends Request {
  /** A hash of the whole request, so that an approval cannot apply to a different one. */
  readonly id: string;
  readonly isCanceled: boolean;
  /** Whether two different operators have signed the request. */
  readonly isApproved: boolean;
}

/** The message of every edit that this plugin writes starts with this word. */
export const editPrefix = 'upgrade';

export function formatRequest({ targets, ...rest }: Request): string {
  const builds = [...new Map([...targets.values()].map((one) => [one.content, one])).values()];
  const hosts = [...targets].map(([id, target]) => [
    id,
    builds.findIndex(({ content }) => content === target.content),
  ]);
  return JSON.stringify({ ...rest, builds, hosts });
}

export function requestId(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 32);
}

const storedShape = z.object({
  atMs: numberOrZero,
  operator: textOrEmpty,
  isRollback: flagOrFalse,
  observeMs: z.number().min(0).catch(0),
  builds: orNull(targetShape).array(),
  hosts: z.tuple([textOrEmpty, z.number()], z.unknown()).array(),
});

/** Returns null if the text is not a valid request. */
export function parseRequest(text: string): Request | null {
  const stored = parseAs(storedShape, jsonOrNull(text));
  if (!stored?.hosts.every(([, index]) => stored.builds[index])) return null;
  const { builds, hosts, ...rest } = stored;
  return { ...rest, targets: new Map(hosts.map(([id, index]) => [id, builds[index]!])) };
}

const parsed = new WeakMap<EnvView, Upgrade | null>();

/** Returns the environment's latest upgrade, or null if there has been none. */
export function latestUpgrade(node: NodeApi): Upgrade | null {
  const view = node.envView();
  if (view.upgrade === undefined) return null;
  if (!parsed.has(view)) {
    const { request: text, approved, canceled } = view.upgrade;
    const [request, id] = [parseRequest(text), requestId(text)];
    const isApproved = approved === id && hasTwoSigners(node, text, id);
    parsed.set(view, request && { ...request, id, isCanceled: canceled === id, isApproved });
  }
  return parsed.get(view) ?? null;
}

export function awaitsApproval(node: NodeApi, upgrade: Upgrade): boolean {
  return isApprovalOn(node) && !upgrade.isApproved;
}

/** Takes the operators from the signed history, because the request's own `operator` is only a claim. */
function hasTwoSigners({ past }: NodeApi, text: string, id: string): boolean {
  const edits = past
    .edits()
    .filter((edit) => edit.message.startsWith(editPrefix) && !past.isBySignOn(edit));
  const signersOf = (pointer: string, value: string): string[] =>
    edits
      .filter((edit) =>
        past.writes(edit).some((put) => put.pointer === pointer && put.value === value),
      )
      .map((edit) => past.operatorOf(edit));
  const authors = signersOf(requestPointer, text);
  return signersOf(approvedPointer, id).some((one) => authors.some((author) => author !== one));
}
