/** Reads and writes the upgrade request, which names the hosts in order and the build for each. */
import { createHash } from 'node:crypto';
import { fieldsOf, numberOr, textOr } from '../../crdt/facts/fact-fields.ts';
import type { EnvView } from '../../crdt/model.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { isApprovalOn } from '../../daemon/operations/planning/approval.ts';
import { hashPattern, parseBuildId, type BuildId } from './builds.ts';
import { approvedPointer, requestPointer } from './schema.ts';
import { jsonOrNull } from '../../crdt/json.ts';

export interface Target extends BuildId {
  /** The hash of the bundle's archive. Omitted for a rollback, which uses the build that the host has kept. */
  readonly blob?: string;
}

export interface Request {
  /** The time of the request, which is always later than that of the request before it. */
  readonly atMs: number;
  readonly operator: string;
  readonly isRollback: boolean;
  /** How long the first host is observed. */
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

/** Returns null if the text is not a valid request. */
export function parseRequest(text: string): Request | null {
  const fields = fieldsOf(jsonOrNull(text));
  const { builds, hosts } = fields;
  if (!Array.isArray(builds) || !Array.isArray(hosts)) return null;
  const targets = new Map<string, Target>();
  for (const entry of hosts as unknown[]) {
    const listed: unknown = builds[numberOr(fieldsOf(entry)[1], -1)];
    const [build, blob] = [parseBuildId(listed), textOr(fieldsOf(listed)['blob'])];
    if (build === null) return null;
    targets.set(textOr(fieldsOf(entry)[0]), hashPattern.test(blob) ? { ...build, blob } : build);
  }
  return {
    atMs: numberOr(fields['atMs']),
    operator: textOr(fields['operator']),
    isRollback: fields['isRollback'] === true,
    observeMs: Math.max(0, numberOr(fields['observeMs'])),
    targets,
  };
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
  const edits = past.edits().filter(({ message }) => message.startsWith(editPrefix));
  const signersOf = (pointer: string, value: string): string[] =>
    edits
      .filter((edit) =>
        past.writes(edit).some((put) => put.pointer === pointer && put.value === value),
      )
      .map((edit) => past.operatorOf(edit));
  const authors = signersOf(requestPointer, text);
  return signersOf(approvedPointer, id).some((one) => authors.some((author) => author !== one));
}
