/** The deployments whose images are being built. They get a record only with their outcome, which saves an edit. */
import { z } from 'zod';
import { defineFact, type FactOf } from '../../../crdt/facts/topic.ts';
import { hex } from '../../../crdt/ids.ts';
import { isOnline, type HostView } from '../../../crdt/model.ts';
import {
  flagOrFalse,
  listOf,
  numberOrZero,
  textOrEmpty,
  textOrNull,
} from '../../../crdt/shapes.ts';
import { isOfEarlierRun } from '../../exclusive/storage-facts.ts';
import type { NodeApi } from '../../node-api.ts';
import { nodeOf, sessionOf, type OperationContext } from '../operation.ts';
import type { Timer } from '../../base/ports.ts';
import type { DeploymentLogs } from './deployment-log.ts';

const buildsTopic = defineFact(
  'builds',
  z.object({
    builds: listOf(
      z.object({
        project: z.string(),
        id: z.string().regex(/^[0-9a-f]{16}$/),
        atMs: numberOrZero,
        operator: textOrEmpty,
        isQueued: flagOrFalse,
        commit: textOrNull,
        author: textOrNull,
        message: textOrEmpty,
        request: textOrEmpty,
      }),
    ),
  }),
);

export type Build = FactOf<typeof buildsTopic>['builds'][number];
export type BuildSource = Partial<Omit<Build, 'project' | 'id' | 'atMs' | 'operator'>>;

/** Beyond this size, only the last lines of a build are kept, because they have its error. */
const outputCharsMax = 16 << 20;
const lastLinesMax = 200;
/** A client reports at least every few seconds, unless it was interrupted. */
const silenceMsMax = 30_000;

interface Draft {
  build: Build;
  chars: number;
  last: readonly string[];
  /** Null once the client has fallen silent. */
  timer: Timer | null;
}

export function newDeploymentId(): string {
  return hex(crypto.getRandomValues(new Uint8Array(8)));
}

/** Returns the latest build of a project on any online host. */
export function buildOf(node: NodeApi, project: string): (Build & { host: HostView }) | undefined {
  return node
    .hosts()
    .filter(isOnline)
    .flatMap((host) => {
      const fact = node.fact(buildsTopic, host.node);
      // Other hosts keep the fact of a daemon that has restarted since.
      if (fact === null || isOfEarlierRun(node, fact)) return [];
      return fact.value.builds.map((one) => ({ ...one, host }));
    })
    .filter((one) => one.project === project)
    .toSorted((a, b) => b.atMs - a.atMs)[0];
}

/** This host's builds. Each operator has one per project, which their next `apply` takes over. */
export class Builds {
  readonly #logs: DeploymentLogs;
  readonly #drafts = new Map<string, Draft>();

  constructor(logs: DeploymentLogs) {
    this.#logs = logs;
  }

  get ids(): readonly string[] {
    return [...this.#drafts.values()].map(({ build }) => build.id);
  }

  async report(
    context: OperationContext,
    project: string,
    given: { isNew: boolean; lines: readonly string[]; source: BuildSource },
  ): Promise<void> {
    const [key, { clock }] = [keyOf(context, project), context];
    const earlier = this.#drafts.get(key);
    earlier?.timer?.cancel();
    if (!given.isNew && earlier === undefined) return;
    const draft = earlier === undefined || given.isNew ? newDraft(context, project) : earlier;
    draft.build = { ...draft.build, ...given.source };
    draft.timer = clock.setTimer(silenceMsMax, () => {
      draft.timer = null;
      this.#publish(context);
    });
    this.#drafts.set(key, draft);
    this.#publish(context);
    const { lines } = given;
    if (draft.chars >= outputCharsMax) draft.last = [...draft.last, ...lines].slice(-lastLinesMax);
    else {
      draft.chars += lines.reduce((sum, line) => sum + line.length + 1, 0);
      await this.#logs.append({ env: nodeOf(context).env, ...draft.build }, lines);
    }
  }

  find(context: OperationContext, project: string): Build | undefined {
    return this.#drafts.get(keyOf(context, project))?.build;
  }

  /** Ends the caller's build, and returns the lines that its log still lacks. */
  end(context: OperationContext, project: string): readonly string[] {
    const draft = this.#drafts.get(keyOf(context, project));
    if (draft === undefined) return [];
    draft.timer?.cancel();
    this.#drafts.delete(keyOf(context, project));
    this.#publish(context);
    const gap = `(the output exceeds ${outputCharsMax >> 20} MiB; only its last lines follow)`;
    return draft.last.length === 0 ? [] : [gap, ...draft.last];
  }

  #publish(context: OperationContext): void {
    const node = nodeOf(context);
    const builds = [...this.#drafts].flatMap(([key, { build, timer }]) =>
      timer !== null && key.startsWith(`${node.homeEnv} `) ? build : [],
    );
    node.at(node.homeEnv).publishFact(buildsTopic, { builds });
  }
}

function keyOf(context: OperationContext, project: string): string {
  return `${nodeOf(context).env} ${project} ${sessionOf(context, 'deploying').operator}`;
}

function newDraft(context: OperationContext, project: string): Draft {
  const { operator } = sessionOf(context, 'deploying');
  const source = { isQueued: false, commit: null, author: null, message: '', request: '' };
  const atMs = Math.round(context.clock.wallMs());
  const build = { ...source, project, id: newDeploymentId(), atMs, operator };
  return { build, chars: 0, last: [], timer: null };
}
