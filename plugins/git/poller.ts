/** Polls the repositories while this host is the one that deploys, and deploys each new commit under a lease. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Limiter } from '../docker/queues.ts';
import { asClusterError, reasonOf } from '../../daemon/base/errors.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { errorCharsMax, shortCommit } from './answers.ts';
import { applyCommit } from './apply-commit.ts';
import { limitFlags } from './build-limits.ts';
import { BadCommit, Remote, type RemoteOptions } from './remote.ts';
import { type GitProject, rehearsalSuffix } from './schema.ts';
import { gitProjects, gitTopic, holdOf, operatorOf, type Work } from './status.ts';
import { backoff } from '../timers.ts';
import {
  automationSecret,
  deployerOf,
  readSecret,
  withDeploymentLease,
  automationLogin,
} from '../tokens/service.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { randomToken } from '../../daemon/trust/text-forms.ts';
import { BuildLog } from '../../daemon/operations/deployments/build-log.ts';
import { openDeployment } from '../../daemon/operations/deployments/deployments.ts';
import { type GitDirectories } from './read-repository.ts';
import { projectOf } from '../../crdt/projects/project.ts';

const retryMs = 10_000;
const leaseWaitMs = 30_000;
const buildsMax = 2;

interface Turn {
  /** Everything whose change causes a poll at once. */
  trigger: string;
  dueMs: number;
  failures: number;
  isRunning: boolean;
}

export class Poller implements GitDirectories {
  readonly runDir: string;
  readonly checkoutsDir: string;
  readonly #context: HostContext;
  readonly #node: NodeApi;
  readonly #turns = new Map<string, Turn>();
  readonly #work = new Map<string, Work>();
  readonly #pushes = new Map<string, string>();
  readonly #builds = new Limiter(buildsMax);
  /** Cancels the fetch and the build of a project. */
  readonly #building = new Map<string, AbortController>();
  #cancelTimer = (): void => {};

  constructor(context: HostContext) {
    [this.#context, this.#node] = [context, context.member.node];
    this.runDir = join(context.runDir, `git-${this.#node.self.host.slice(0, 8)}`);
    this.checkoutsDir = join(context.store.pluginDir('git'), 'checkouts');
  }

  start(): void {
    const schedule = this.#context.timers.listener(() => this.#schedule());
    // Reports do not count as a successful run, which would clear an error.
    const onChange = (isOnlyReports?: boolean): unknown => isOnlyReports || schedule();
    const unsubscribe = this.#node.onChange(onChange);
    this.#context.timers.stopped.addEventListener('abort', unsubscribe);
    if (gitProjects(this.#node).length > 0) this.#publish();
    this.#schedule();
  }

  /** Removes the keys and checkouts that a killed daemon has left. */
  async cleanUp(): Promise<void> {
    for (const directory of [this.runDir, this.checkoutsDir])
      await rm(directory, { recursive: true, force: true });
  }

  notePush(project: string): void {
    this.#pushes.set(project, randomToken(6));
    this.#publish();
  }

  #schedule(): void {
    const [node, { clock, timers }] = [this.#node, this.#context];
    const all = gitProjects(node);
    if (all.length + this.#turns.size === 0 || timers.stopped.aborted) return;
    this.#cancelUnwanted();
    const isDeployer = deployerOf(node)?.id === node.self.host;
    const active = all.filter((git) => isDeployer && holdOf(node.envView(), git) === null);
    for (const [project, { isRunning }] of this.#turns)
      if (!isRunning && !active.some((git) => git.project === project)) {
        this.#turns.delete(project);
        this.#report(project, null);
      }
    const nowMs = clock.monotonicMs();
    const facts = node.facts(gitTopic);
    const isSynced = this.#context.isSynced();
    let nextMs = Infinity;
    for (const git of active) {
      const pushes = facts.flatMap(({ value }) => value.pushes[git.project] ?? []);
      const trigger = [git.request, ...pushes].join();
      const first: Turn = { trigger, dueMs: nowMs, failures: 0, isRunning: false };
      const turn = this.#turns.get(git.project) ?? first;
      this.#turns.set(git.project, turn);
      if (turn.isRunning) continue;
      if (isSynced && (turn.trigger !== trigger || turn.dueMs <= nowMs))
        timers.once(() => this.#run(git, Object.assign(turn, { trigger })));
      else nextMs = Math.min(nextMs, turn.dueMs);
    }
    this.#cancelTimer();
    if (nextMs < Infinity)
      this.#cancelTimer = timers.after(Math.max(1_000, nextMs - nowMs), () => this.#schedule());
  }

  /** A pause or a removal ends a build, but not a deployment that has already changed the project. */
  #cancelUnwanted(): void {
    for (const [project, build] of this.#building) {
      const git = this.#node.envView().gitProjects?.get(project);
      const reason = git === undefined ? 'its repository was removed' : git.paused;
      if (reason !== null && openDeployment(this.#node, project)?.trigger !== 'git')
        build.abort(new BadCommit(`the build was canceled, because ${reason}`));
    }
  }

  async #run(git: GitProject, turn: Turn): Promise<void> {
    const { project, request, source, outcome } = git;
    turn.isRunning = true;
    try {
      await this.#poll(git);
      await this.#addSite(project);
      turn.failures = 0;
      this.#report(project, null);
    } catch (cause) {
      const isTokenLost = asClusterError(cause).code === 'TOKEN_REFUSED';
      const error = isTokenLost
        ? 'its token was revoked; run `trellis git add` again'
        : reasonOf(cause).slice(0, 400);
      // One failed poll is not worth a notification, unless a person waits for the result.
      const isShown = ++turn.failures > 1 || outcome?.[1] !== request;
      this.#context.log.info('git.stalled', { project, reason: error });
      this.#report(project, isShown ? { request, step: null, error } : null);
    }
    const delayMs =
      turn.failures === 0 ? source.intervalMs : backoff(turn.failures, retryMs, source.intervalMs);
    Object.assign(turn, { isRunning: false, dueMs: this.#context.clock.monotonicMs() + delayMs });
    this.#context.timers.run(() => this.#schedule());
  }

  async #poll({ project, source, request }: GitProject): Promise<void> {
    const { timers } = this.#context;
    let unfinished: unknown = null;
    // The host that began a deployment may have failed.
    if (openDeployment(this.#node, project)?.trigger === 'git')
      await withDeploymentLease(this.#context, project, leaseWaitMs, ({ signal }) =>
        this.#finish(project, request, signal),
      ).catch((error: unknown) => (unfinished = error));
    const credentials = source.hasCredentials
      ? await readSecret(this.#context, automationSecret('git', project))
      : null;
    const options = { source, credentials, runDir: this.runDir, timers, signal: timers.stopped };
    const head = await new Remote(options).head();
    const due = (): GitProject | null => {
      const git = this.#node.envView().gitProjects?.get(project);
      const open = openDeployment(this.#node, project);
      const [commit, answered] =
        open?.trigger === 'git' ? [open.commit, open.request] : (git?.outcome ?? []);
      const isDone = commit === head && answered === request && git?.isPending !== true;
      return git?.request !== request || isDone ? null : git;
    };
    // A new commit may correct one that is stuck.
    if (due() === null && unfinished !== null) throw asClusterError(unfinished);
    if (due() === null) return;
    await withDeploymentLease(this.#context, project, leaseWaitMs, async ({ signal }) => {
      // The previous holder may have deployed the commit.
      const git = due();
      if (git !== null) await this.#deploy(git, head, { ...options, signal });
    });
  }

  /** A site cannot exist before its service. `hooks.ts` clears the record in the edit that adds it. */
  async #addSite(project: string): Promise<void> {
    const { repository, services } = projectOf(this.#node.envView(), project);
    const [domain, service = '', port, tls] = repository?.site ?? [];
    if (domain === undefined || services.length === 0) return;
    const { client } = await automationLogin(this.#context, operatorOf(this.#node, project));
    const site = { domain, service, tls, noWait: true, ...(port && { port }) };
    await client
      .call('site/add', site, { signal: this.#context.timers.stopped })
      .catch((error: unknown) => {
        throw new Error(
          `the domain ${domain} was not added, so add it or another one yourself: ${reasonOf(error)}`,
        );
      });
  }

  async #deploy(git: GitProject, head: string, options: RemoteOptions): Promise<void> {
    const { project, request } = git;
    const [{ socket, store }, { signal }] = [this.#context, options];
    const { token, client } = await automationLogin(this.#context, operatorOf(this.#node, project));
    const directory = join(this.checkoutsDir, project);
    const log = new BuildLog(client, { project });
    let commit = head;
    const step = (verb: string): void => {
      log.write(`${verb} commit ${shortCommit(commit)}`);
      this.#step(project, request, `${verb} commit ${shortCommit(commit)}`);
    };
    const build = new AbortController();
    const either = AbortSignal.any([signal, build.signal]);
    this.#building.set(project, build);
    try {
      await log.send({ isNew: true, isQueued: true, commit, request });
      step('fetching');
      await this.#builds.run(async () => {
        const remote = new Remote({ ...options, signal: either });
        commit = await remote.checkOut(directory, head);
        step('building and applying');
        await log.send({ isQueued: false, commit, ...remote.lastCommit });
        if (log.error !== null) throw asClusterError(log.error);
        const stateDir = store.pluginDir('git');
        const isRehearsed = request.endsWith(rehearsalSuffix) && git.outcome?.[1] !== request;
        const flags = [...limitFlags(this.#node.envView()), ...(isRehearsed ? ['--rehearse'] : [])];
        await applyCommit(git, {
          directory,
          stateDir,
          commit,
          socket,
          token,
          flags,
          signal: either,
        });
      });
    } catch (thrown) {
      const cause: unknown = build.signal.reason ?? thrown;
      if (!(cause instanceof BadCommit)) throw cause;
      const error = cause.message.slice(0, errorCharsMax);
      await client.call(
        'project/finish-deployment',
        { project, commit, request, error },
        { signal },
      );
      return;
    } finally {
      this.#building.delete(project);
      await log.close({ isOver: true });
      await rm(directory, { recursive: true, force: true });
    }
    await this.#finish(project, request, signal);
  }

  async #finish(project: string, request: string, signal: AbortSignal): Promise<void> {
    const open = openDeployment(this.#node, project);
    if (open?.trigger !== 'git') return;
    const { client } = await automationLogin(this.#context, operatorOf(this.#node, project));
    this.#step(
      project,
      request,
      `waiting for the services of commit ${shortCommit(open.commit ?? '')}`,
    );
    await client.call('project/finish-deployment', { project }, { signal });
  }

  /** An error stays visible while its cause is tried again, because it is not resolved yet. */
  #step(project: string, request: string, step: string): void {
    const earlier = this.#work.get(project);
    const error = earlier?.request === request ? earlier.error : null;
    this.#report(project, { request, step, error });
  }

  #report(project: string, work: Work | null): void {
    if (work !== null) this.#work.set(project, work);
    else if (!this.#work.delete(project)) return;
    this.#publish();
  }

  #publish(): void {
    if (this.#context.timers.stopped.aborted) return;
    this.#node.publishFact(gitTopic, {
      work: Object.fromEntries(this.#work),
      pushes: Object.fromEntries(this.#pushes),
    });
  }
}
