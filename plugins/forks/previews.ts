/** On the host that deploys from Git: keeps one fork for each branch that matches a project's patterns. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { reasonOf } from '../../daemon/base/errors.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { gitProjects, type Remote } from '../git/service.ts';
import type { GitProject } from '../git/schema.ts';
import { announce } from '../notifications/service.ts';
import { backoff } from '../timers.ts';
import {
  automationLogin,
  automationSecret,
  deployerOf,
  readSecret,
  withDeploymentLease,
} from '../tokens/service.ts';
import { settingsOf } from '../../crdt/file/project-settings.ts';
import type { Forks } from './runner/forks.ts';
import { forksMax } from './operations/launch.ts';
import { matchesBranch, previewOperator, previewSource, subdomainsOf } from './preview-names.ts';
import type { Previews } from './schema.ts';
import { liveForks, type HostedFork } from './service.ts';

const retryMs = 10_000;
const leaseWaitMs = 600_000;

interface Branch {
  readonly branch: string;
  readonly name: string;
  readonly commit: string;
}

interface Turn {
  /** Everything whose change causes a poll at once. */
  trigger: string;
  dueMs: number;
  failures: number;
  /** The version that each preview was last given, and why that failed, by name. */
  readonly attempts: Map<
    string,
    Branch & { version: string; error: string | null; isFinal: boolean }
  >;
  error: string | null;
}

export class PreviewPoller {
  readonly #forks: Forks;
  readonly #node: NodeApi;
  readonly #turns = new Map<string, Turn>();

  constructor(forks: Forks) {
    [this.#forks, this.#node] = [forks, forks.context.member.node];
  }

  /** Polls the projects that are due, one after another. */
  async round(signal: AbortSignal): Promise<void> {
    const [node, { context }] = [this.#node, this.#forks];
    const { previews = new Map<string, Previews>(), gitProjects } = node.envView();
    if (previews.size + this.#turns.size === 0) return;
    const isDeployer = context.isSynced() && deployerOf(node)?.id === node.self.host;
    for (const project of this.#turns.keys())
      if (!isDeployer || !previews.has(project)) this.#turns.delete(project);
    for (const [project, settings] of isDeployer ? previews : []) {
      const git = gitProjects?.get(project);
      if (git === undefined) continue;
      const turn = this.#turns.get(project) ?? {
        trigger: '',
        dueMs: 0,
        failures: 0,
        attempts: new Map(),
        error: null,
      };
      this.#turns.set(project, turn);
      const trigger = this.#triggerOf(git, settings);
      if (trigger === turn.trigger && context.clock.monotonicMs() < turn.dueMs) continue;
      turn.trigger = trigger;
      turn.error = await this.#poll(git, settings, turn, signal).then(() => null, reasonOf);
      const mayRetry =
        turn.error !== null ||
        turn.attempts.values().some(({ error, isFinal }) => error !== null && !isFinal);
      turn.failures = mayRetry ? turn.failures + 1 : 0;
      const { intervalMs } = git.source;
      turn.dueMs =
        context.clock.monotonicMs() +
        (mayRetry ? backoff(turn.failures, retryMs, intervalMs) : intervalMs);
    }
    this.#report();
  }

  #triggerOf(git: GitProject, settings: Previews): string {
    const pushes = this.#node
      .facts(gitProjects.topic)
      .flatMap(({ value }) => value.pushes[git.project] ?? []);
    return [this.#setupOf(git, settings), ...pushes].join();
  }

  /** Everything apart from its commit that a preview is built from. `git sync` changes the request. */
  #setupOf({ project, source, request }: GitProject, settings: Previews): string {
    const view = this.#node.envView();
    const name = previewSource(project, settings);
    const variables = [...settingsOf(view, name).variables].map(([key, value]) => [
      key,
      value === true ? view.secrets.get(`${name}.${key}`)?.version : value,
    ]);
    return JSON.stringify([source, settings, request, variables]);
  }

  async #poll(git: GitProject, settings: Previews, turn: Turn, signal: AbortSignal): Promise<void> {
    const { project, source } = git;
    const heads = await (await this.#remoteOf(git, source.branch, signal)).heads();
    const matching = [...heads.keys()].filter(
      (branch) =>
        branch !== source.branch &&
        settings.branches.some((pattern) => matchesBranch(pattern, branch)),
    );
    const wanted = [...subdomainsOf(matching)].map(([branch, subdomain]) => ({
      branch,
      name: `${project}-${subdomain}`,
      commit: heads.get(branch)!,
    }));
    const running = (): readonly HostedFork[] => this.#running(project);
    await this.#removeUnwanted(project, settings, wanted, signal);
    for (const name of turn.attempts.keys())
      if (!wanted.some((one) => one.name === name)) turn.attempts.delete(name);
    for (const one of wanted.slice(0, 50)) {
      const version = `${one.commit} ${this.#setupOf(git, settings)}`;
      const [last, fork] = [
        turn.attempts.get(one.name),
        running().find(({ name }) => name === one.name),
      ];
      const isSame = last === undefined ? fork?.commit === one.commit : last.version === version;
      if (isSame && (last?.error == null ? fork !== undefined : last.isFinal)) {
        turn.attempts.set(one.name, last ?? { ...one, version, error: null, isFinal: false });
        continue;
      }
      const isFull = fork === undefined && running().length >= forksMax.preview;
      const cause = isFull
        ? new Error(
            `${project} already has ${forksMax.preview} previews, which is the limit; delete a branch`,
          )
        : await this.#deploy(git, settings, one, signal).then(
            () => null,
            (error: unknown) => error,
          );
      const error = cause === null ? null : reasonOf(cause).slice(0, 1_500);
      turn.attempts.set(one.name, {
        ...one,
        version,
        error,
        isFinal: gitProjects.isBadCommit(cause),
      });
      if (gitProjects.isBadCommit(cause))
        announce(
          this.#node,
          'preview.failed',
          project,
          `the preview of branch ${one.branch} failed: ${error}`,
        );
      this.#report();
    }
  }

  #running(project: string): readonly HostedFork[] {
    return liveForks(this.#node).filter(
      (one) => one.project === project && one.purpose === 'preview',
    );
  }

  async #removeUnwanted(
    project: string,
    settings: Previews,
    wanted: readonly { readonly name: string; readonly branch: string }[],
    signal: AbortSignal,
  ): Promise<void> {
    const { context } = this.#forks;
    const running = (): readonly HostedFork[] => this.#running(project);
    const { client } = await automationLogin(
      context,
      previewOperator(this.#node.env, project, settings.withData),
    );
    for (const fork of running()) {
      const isLatest = running().findLast(({ name }) => name === fork.name)?.id === fork.id;
      const isWanted = wanted.some(
        ({ name, branch }) => name === fork.name && branch === fork.branch,
      );
      const hasOldSettings =
        fork.allowsOutgoing !== settings.allowsOutgoing ||
        fork.isPublic !== (settings.isPublic || !settings.withData);
      if (isLatest && isWanted && !hasOldSettings) continue;
      await client.call('project/remove-fork', { id: fork.id, on: fork.host.id }, { signal });
      await context.timers.poll(
        { everyMs: 100, timeoutMs: 5_000, signal },
        () => !running().some(({ id }) => id === fork.id),
      );
    }
  }

  async #remoteOf(
    { project, source }: GitProject,
    branch: string,
    signal: AbortSignal,
  ): Promise<Remote> {
    const { context } = this.#forks;
    const credentials = source.hasCredentials
      ? await readSecret(context, automationSecret('git', project))
      : null;
    const runDir = join(context.runDir, `git-${this.#node.self.host.slice(0, 8)}`);
    return gitProjects.openRemote({
      source: { ...source, branch },
      credentials,
      runDir,
      timers: context.timers,
      signal,
    });
  }

  async #deploy(
    git: GitProject,
    settings: Previews,
    { branch, name, commit: head }: Branch,
    stopped: AbortSignal,
  ): Promise<void> {
    const [{ context }, view] = [this.#forks, this.#node.envView()];
    const project = previewSource(git.project, settings);
    if (project !== git.project && view.storage.has(project))
      throw new Error(`previews need the name ${project}, which a project has`);
    const { token } = await automationLogin(
      context,
      previewOperator(this.#node.env, git.project, settings.withData),
    );
    const stateDir = context.store.pluginDir('git');
    const directory = join(stateDir, 'checkouts', `${git.project}.preview`);
    const source = {
      ...git.source,
      role: git.source.role ?? view.storage.get(git.project)?.role ?? null,
    };
    // Builds under one project name use the same image tags.
    await withDeploymentLease(context, project, leaseWaitMs, async (lease) => {
      const signal = AbortSignal.any([stopped, lease.signal]);
      try {
        const commit = await (await this.#remoteOf(git, branch, signal)).checkOut(directory, head);
        const flags = [...gitProjects.limitFlags(view), `--fork=${name}`, `--branch=${branch}`];
        await gitProjects.applyCommit(
          { project, source },
          { directory, stateDir, commit, socket: context.socket, token, signal, flags },
        );
      } finally {
        await rm(directory, { recursive: true, force: true });
      }
    });
  }

  #report(): void {
    const failed = [...this.#turns].flatMap(([project, { attempts, error: stall }]) => [
      ...(stall === null
        ? []
        : [{ project, name: `${project}-previews`, branch: '*', error: stall }]),
      ...attempts
        .values()
        .flatMap(({ name, branch, error }) =>
          error === null ? [] : [{ project, name, branch, error }],
        ),
    ]);
    this.#forks.noteFailedPreviews(failed.slice(0, 100));
  }
}
