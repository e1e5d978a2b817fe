/** The hooks of a plugin's `hooks.ts`, through which it takes part in the core's commands. */
import type { Deployment } from '../../crdt/deployment-records.ts';
import type { DesiredFile } from '../../crdt/file/desired-file.ts';
import type { ObjectKind } from '../../crdt/kinds/kinds.ts';
import type { EnvView, HostView } from '../../crdt/model.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type { BackgroundWork } from '../base/problem.ts';
import type { ProtectionReason } from '../answers/protection.ts';
import type { NodeApi } from '../node-api.ts';
import type { EditAnswer } from '../answers/edit.ts';
import type { OperationContext } from './operation.ts';
import type { EditOptions } from './planning/planning.ts';
import type { LeafPut, Edit } from '../../crdt/document/leaves.ts';
import type { NamedCheck } from '../health/check-result.ts';
import type { Control, InitRequest } from './cluster/lifecycle.ts';
import type { HostNote } from '../answers/host.ts';
import type { Recommendation } from '../plan/explain/advice.ts';
import type { CopySurvey, SoleCopy } from './data/copy-survey.ts';
import type { Check } from '../health/check.ts';
import { type InstanceFact } from '../../crdt/facts/instances-fact.ts';
import { type StartedFork } from '../answers/desired.ts';

export interface OperationHooks {
  /** The plugin's keys for `trellis env set` and `trellis env show`. */
  readonly settings?: Readonly<Record<string, EnvSetting>>;
  /** Roles that hosts can be given without being defined first. */
  readonly roles?: readonly string[];
  /** Finds the plugin's problems, which appear in `status`, `findings`, `alert ls` and `doctor`. */
  readonly checks?: readonly Check[];
  /** Returns the plugin's reasons why services would not be usable after the loss of a host. Must be fast and do no I/O. */
  protection?(
    node: NodeApi,
    inputs: PlanInputs,
  ): readonly (Omit<ProtectionReason, 'subject'> & { readonly service: string })[];
  /** Returns checks of this host that only `doctor` runs. Unlike `checks`, they may do I/O. */
  doctorChecks?(node: NodeApi, timers: OperationContext['timers']): readonly NamedCheck[];
  /** Opens a backup for `init --restore`, and returns the request that creates its cluster. It changes nothing. */
  openBackup?(request: RestoreRequest, control: Control): Promise<InitRequest>;
  /** Returns what an invitation for this host name gives unless the operator says otherwise, and notes to show. */
  inviteDefaults?(node: NodeApi, hostName: string | undefined): InviteDefaults;
  /** Lists the plugin's data that only `host` has. Any entry stops a command that would take the host away. */
  soleCopies?(host: HostView, survey: CopySurvey): Promise<readonly SoleCopy[]>;
  /** Returns more fields for `host remove` to write, and warnings for it to show. The host is still a member. */
  beforeHostRemoval?(
    context: OperationContext,
    host: HostView,
  ): { readonly puts: readonly LeafPut[]; readonly warnings: readonly string[] };
  /** Throws to stop `trellis leave` for a reason other than a sole copy. It is not called with `--force`, or on a host that has been removed. */
  beforeLeave?(node: NodeApi): void;
  /** Returns lines for the confirmation prompt of `trellis leave`. */
  previewLeave?(node: NodeApi, self: HostView): readonly string[];
  /** Describes conditions of a host for `host ls`, `host show` and the web UI. Must be fast and do no I/O. */
  hostNotes?(node: NodeApi, host: HostView, nowMs: number): readonly HostNote[];
  /** Returns more lines for `host show`, by their labels. */
  hostDetails?(node: NodeApi, host: HostView, nowMs: number): Readonly<Record<string, string>>;
  /** Returns more fields for `alert ack` to write, given the IDs of the acknowledged alerts. */
  acknowledge?(context: OperationContext, ids: readonly string[]): readonly LeafPut[];
  /** Returns more lines for `role show`, by their labels. */
  roleDetails?(node: NodeApi, role: string): Readonly<Record<string, string>>;
  /** Returns recommendations for `plan advise`. */
  advice?(node: NodeApi): readonly Recommendation[];
  /** Lists long-running work that needs no action, for `status`, `findings` and commands that wait. */
  backgroundWork?(node: NodeApi): readonly BackgroundWork[];
  /** Changes a parsed file before `apply` compares it with the cluster. `inputs` are those of the committed plan. */
  adjustFile?(file: DesiredFile, inputs: PlanInputs | undefined, node: NodeApi): DesiredFile;
  /**
   * Returns more fields for `apply` to write with the file, or null. `write` stores the data that they refer to, and is
   * called after all validation, except in a dry run.
   */
  prepareApply?(
    context: OperationContext,
    file: DesiredFile,
    given: ApplyValues,
  ): Promise<{
    readonly puts: readonly LeafPut[];
    readonly secrets?: readonly { readonly name: string; readonly isChanged: boolean }[];
    /** Costs that the user should confirm. */
    readonly costs?: readonly string[];
    write(): Promise<unknown>;
  } | null>;
  /** Extends or replaces a command's edit of the environment before it is written, or throws to reject it. */
  beforeEdit?(context: OperationContext, edit: Edit): Edit;
  /** Returns more fields to write when a deployment begins or changes its state. `edit` is set if the project changes too. */
  deploymentPuts?(
    context: OperationContext,
    deployment: Deployment,
    edit?: Edit,
  ): readonly LeafPut[];
  /** Runs on the host that has stored a deployment's result. */
  afterOutcome?(node: NodeApi, deployment: Deployment): void;
  /** Implemented by the plugin that runs copies of projects. */
  readonly forks?: ForkHooks;
  /** Rejects to stop `apply` before it writes anything. */
  validate?(context: OperationContext, after: PlanInputs, fileName: string): Promise<void>;
  waitUntilReady?(context: OperationContext, file: DesiredFile, timeoutMs: number): Promise<void>;
  /** Waits until the hosts have applied an undone change. `before` is the configuration that it replaced. */
  waitAfterUndo?(context: OperationContext, before: EnvView, timeoutMs: number): Promise<void>;
  /** Describes the access that a removed operator still has, with the command that `operator rm` offers to run. */
  remainingAccess?(
    view: EnvView,
    operator: string,
  ): readonly { readonly text: string; readonly command?: readonly string[] }[];
  /** Names the plugin's objects that depend on an object, such as 'site example.com', which prevents its removal. */
  dependents?(view: EnvView, kind: ObjectKind, name: string): readonly string[];
}

export interface ForkHooks {
  /**
   * Tries a project's edit on a fork, if the command or the project's setting asks for that, and otherwise returns null.
   * Rejects if it cannot be tried. `log` takes lines for the deployment's log.
   */
  rehearse(
    context: OperationContext,
    deployment: { readonly project: string; readonly edit: Edit; readonly isAsked?: boolean },
    log: (lines: readonly string[]) => Promise<void>,
  ): Promise<{ readonly hasPassed: boolean; readonly text: string } | null>;
  /** Throws if the feature level is too low for forks. */
  requireLevel(node: NodeApi): void;
  /** Removes from a file what a fork does not get, so that it conflicts with nothing in production. */
  forkable(file: DesiredFile): DesiredFile;
  /** Implements `apply --fork`. */
  start(
    context: OperationContext,
    request: {
      readonly name: string;
      readonly project: string;
      readonly edit: Edit;
      readonly branch?: string | undefined;
    },
  ): Promise<StartedFork>;
  /** Lists the forks that run now. Each is deleted with the storage of its project. */
  list(node: NodeApi): readonly { readonly name: string; readonly project: string }[];
  /** Lists the containers of a host's forks, under the names by which `logs` and `exec` reach them. */
  instances(node: NodeApi, host: HostView): readonly InstanceFact[];
}

/** `name`, `env` and `hostName` are null unless the user gave them. */
export interface RestoreRequest extends Omit<InitRequest, 'name' | 'env'> {
  readonly name: string | null;
  readonly env: string | null;
  readonly file: string;
  /** The backup's recovery key. If null, `passphrase` opens the backup. */
  readonly recovery: string | null;
}

export interface InviteDefaults {
  readonly roles?: readonly string[];
  readonly meta?: Readonly<Record<string, string>>;
  readonly notes?: readonly string[];
}

/** The values that are sent together with a file. */
export interface ApplyValues {
  readonly source?: string | undefined;
  readonly prune?: boolean;
  readonly set?: Readonly<Record<string, string>> | undefined;
  /** The values of secrets in base64, by name. */
  readonly secrets?: Readonly<Record<string, string>> | undefined;
  /** The variables of each Compose service whose values came from outside its file. */
  readonly localVariables?: Readonly<Record<string, readonly string[]>> | undefined;
  /** Set if the file is an edit of these objects. */
  readonly was?: DesiredFile | undefined;
  /** How each image is obtained; see `PullPolicies`. */
  readonly looks?: Readonly<Record<string, unknown>> | undefined;
  readonly uploaded?: Readonly<Record<string, string>> | undefined;
  readonly dryRun: boolean;
}

export interface EnvSetting {
  /** Changes the setting to the words that the operator typed. Throws INVALID. */
  set(
    context: OperationContext,
    options: EditOptions,
    words: readonly string[],
  ): Promise<EditAnswer>;
  /** Returns the value in the form that `set` accepts, or undefined if it is the default. */
  show(view: EnvView): string | undefined;
}

export function defineHooks(hooks: OperationHooks): OperationHooks {
  return hooks;
}
