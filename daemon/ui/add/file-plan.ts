/**
 * Previews and applies a file. A dry run produces the plan first, and the file is applied only if that plan is still
 * current.
 */
import { signal } from '@preact/signals';
import type { FileError } from '../../../crdt/file/file-tree.ts';
import type { DesiredInput } from '../../compose/file-input.ts';
import type { ApplyAnswer } from '../../answers/desired.ts';
import { ApiError, callApi } from '../data/api.ts';
import { applyReviewedPlan, isStale } from '../actions/execute.ts';
import type { Params } from '../client/api.ts';

interface FileCalls {
  'desired/apply': { readonly operation?: never; readonly params: Params<'desired/apply'> };
  'package/import': {
    readonly operation: 'package/import';
    readonly params: Params<'package/import'>;
  };
}

export type PreparedFile<Name extends keyof FileCalls = keyof FileCalls> = FileCalls[Name] &
  FileExtras;

interface FileExtras {
  /** Warnings about the file itself. */
  readonly notes: readonly string[];
  readonly report?: DesiredInput['report'];
  /** Uploads the additional files to the cluster. Omitted if there are none. */
  readonly send?: (onProgress: (text: string) => void) => Promise<void>;
  /** Translates an error in the generated configuration into an error that refers to the user's original file. */
  readonly inFile?: DesiredInput['inFile'];
}

/** Apply options that the user must explicitly confirm after seeing a warning. */
export interface ApplyOptions {
  /** Overwrite fields that other operators have changed since the file was last applied. */
  readonly overwrite?: true;
  /** Remove objects that the file created earlier but no longer defines. */
  readonly prune?: true;
}

/** Returns the owner that a file's objects get, or '' if it names none. */
export function sourceOf(file: PreparedFile | undefined): string {
  return file !== undefined && 'source' in file.params ? (file.params.source ?? '') : '';
}

export interface Preview {
  readonly brought: PreparedFile;
  readonly answer: ApplyAnswer;
  /** A snapshot of the form input that this plan was computed for. */
  readonly of: string;
  /** Whether this plan replaces an earlier one that was out of date when the user tried to apply it. */
  readonly isOther: boolean;
}

export interface ApplyError {
  readonly text: string;
  /** The errors with their line numbers. Empty if the problem is not in the file's text. */
  readonly errors: readonly FileError[];
  /**
   * Whether the apply was rejected because another operator changed the same fields. The user can choose to overwrite
   * them.
   */
  readonly isStale: boolean;
  /** Whether a template was refused only because it needs access to its host. */
  readonly needsPrivileges: boolean;
}

export class FilePlan {
  readonly looked = signal<Preview | null>(null);
  readonly refusal = signal<ApplyError | null>(null);
  /** The progress message for the current request, or null when idle. */
  readonly progress = signal<string | null>(null);

  async look(
    of: string,
    bring: () => Promise<PreparedFile>,
    more: ApplyOptions = {},
  ): Promise<void> {
    await this.#attempt('Computing the plan…', async () => {
      this.looked.value = null;
      const brought = withOptions(await bring(), more);
      const answer = await dryRun(brought);
      this.looked.value = { brought, answer, of, isOther: false };
    });
  }

  /**
   * Applies the file. Returns null if the request failed, or if the cluster has changed and the user must review a new
   * plan.
   */
  async apply(): Promise<ApplyAnswer | null> {
    const shown = this.looked.peek();
    if (shown === null) return null;
    const { brought } = shown;
    const { operation = 'desired/apply' } = brought;
    return await this.#attempt('Applying…', async () => {
      const onProgress = (text: string): void => void (this.progress.value = text);
      await brought.send?.(onProgress);
      const act = (more: object): Promise<ApplyAnswer> =>
        callApi(operation, { ...brought.params, ...more }, { onProgress });
      try {
        return await inFile(brought, applyReviewedPlan(shown.answer.plan, act));
      } catch (error) {
        if (!isStale(error)) throw error;
        // If the apply was rejected because another operator changed the same fields, this dry run fails too and its
        // error is shown.
        const answer = await dryRun(brought);
        this.looked.value = { ...shown, answer, isOther: true };
        return null;
      }
    });
  }

  /** Runs a request and shows its progress. On failure, stores the error in `refusal` and returns null. */
  async #attempt<T>(words: string, work: () => Promise<T>): Promise<T | null> {
    if (this.progress.peek() !== null) return null;
    this.refusal.value = null;
    this.progress.value = words;
    try {
      return await work();
    } catch (error) {
      this.refusal.value = toApplyError(error);
      return null;
    } finally {
      this.progress.value = null;
    }
  }
}

function withOptions<File extends PreparedFile>(file: File, more: ApplyOptions): File {
  return { ...file, params: { ...file.params, ...more } };
}

function dryRun(brought: PreparedFile): Promise<ApplyAnswer> {
  const params = { ...brought.params, dryRun: true };
  return inFile(brought, callApi(brought.operation ?? 'desired/apply', params));
}

function inFile<T>(brought: PreparedFile, answer: Promise<T>): Promise<T> {
  return answer.catch((error: unknown) => Promise.reject(brought.inFile?.(error) ?? error));
}

/** Converts an API or validation error for display. Any other error is a bug in the web UI and is rethrown. */
function toApplyError(error: unknown): ApplyError {
  const { code, message, details } = error as Partial<ApiError>;
  if (!(error instanceof Error) || typeof code !== 'string') throw error;
  const errors = Array.isArray(details?.['errors']) ? (details['errors'] as FileError[]) : [];
  // The usual advice is to correct the file, but here the mistake may be in the form.
  const text =
    code === 'FILE_INVALID' && details?.['isTaken'] !== true
      ? `${String(details?.['file'])} is not valid: ${String(details?.['reason'])}; nothing was changed`
      : (message ?? '');
  return {
    text,
    errors,
    isStale: code === 'STALE',
    needsPrivileges: details?.['needsPrivileges'] === true,
  };
}

/** Returns the name that error messages use for a file. `fileName` is '' for pasted text. */
export function nameOf(fileName: string): string {
  return fileName || 'the pasted text';
}
